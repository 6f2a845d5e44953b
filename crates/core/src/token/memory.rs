//! Accounts for the memory used by tokens.
//!
//! A token is charged from its issuance until its record is removed. Revoking it frees nothing.

use super::{TokenAccess, TokenCharge, TokenContext, TokenRecord};
use crate::{codec, limits};

impl TokenCharge {
    /// Estimates a token's memory use. Its `TokenAccess` is counted in full even if other tokens
    /// share it, because replicas can differ in which values are shared.
    pub(super) fn new(
        access: &TokenAccess,
        intent: Option<&str>,
        context: Option<&TokenContext>,
    ) -> Self {
        let fixed = limits::TOKEN_MEMORY_BYTES
            + access.scope.len() as u64 * limits::SCOPE_MEMORY_BYTES
            + context.map_or(0, |_| limits::TOKEN_CONTEXT_MEMORY_BYTES);
        // The allocator rounds sizes up by as much as a quarter.
        let variable = codec::encoded_len(&(access, intent, context)) as u64 * 5 / 4;

        Self {
            bytes: u32::try_from(fixed + variable).unwrap_or(u32::MAX),
            person: context
                .and_then(|context| context.on_behalf_of)
                .map(|authority| authority.person),
        }
    }
}

/// Returns the bytes a live token is charged against its tenant's quota.
pub(super) fn bytes_of(token: &TokenRecord) -> u64 {
    // List every field, so that a new one cannot escape the quota.
    let TokenRecord { access, intent, context, live: _, hash: _, issued_at: _, charged_bytes: _ } =
        token;

    let texts = codec::encoded_len(&(access, intent)) as u64;
    let mut bytes = limits::TOKEN_FIXED_BYTES + texts + limits::ITEM_INDEX_BYTES;
    if let Some(context) = context {
        bytes += codec::encoded_len(context) as u64 + limits::ITEM_INDEX_BYTES;
    }
    bytes
}
