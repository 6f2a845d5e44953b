//! The representation of a call in requests, approvals and tokens.

use std::sync::Arc;

use authrai_call::{CALL_ID_MAX_BYTES, ToolCall, check_tool_name, visible::Visible};
use authrai_codec::Sha256;
use serde::{Deserialize, Serialize};

use super::AuditedArgument;
use crate::{Hash, Rejection, Version, fields::Fields, limits, text::invalid};

/// A tool call. Only the receiving node has the full data; see [`Call::for_log`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    pub tool: String,
    /// See [`ToolCall::call_id`].
    pub call_id: Option<String>,
    /// See [`ToolCall::digest`]. It is never published, because anyone could use it to confirm a
    /// guess at the arguments.
    pub digest: Hash,
    /// Random bytes that are hashed with the digest, so that events do not reveal the digest.
    pub salt: [u8; 16],
    /// The length of the arguments as compact JSON.
    pub bytes: u64,
    /// [`ToolCall::arguments`]. Written to the log only if a reviewer needs to see them.
    pub arguments: Option<Arc<str>>,
    /// The arguments that are recorded in audit events.
    pub audited: Vec<AuditedArgument>,
    /// The arguments that policy conditions can read. Never stored.
    #[serde(skip)]
    pub visible: Option<Arc<Visible>>,
}

impl Call {
    /// Wraps a call that a node received. `salt` must be fresh.
    pub fn new(call: ToolCall, salt: [u8; 16]) -> Self {
        let ToolCall { tool, call_id, arguments, visible, digest } = call;
        Self {
            tool,
            call_id,
            digest,
            salt,
            bytes: arguments.len() as u64,
            arguments: Some(arguments),
            audited: Vec::new(),
            visible: Some(visible),
        }
    }

    /// Returns the copy of the call that is written to the replicated log. The copy normally holds
    /// only the arguments named in `audited`. If `opens_approval` is true, it also keeps the full
    /// arguments for the reviewers, provided that they are small enough.
    #[must_use]
    pub fn for_log(&self, audited: &[&str], version: Version, opens_approval: bool) -> Self {
        let mut call = Self { arguments: None, audited: Vec::new(), visible: None, ..self.clone() };
        let Some(arguments) = &self.arguments else { return call };

        call.audited = AuditedArgument::pick(arguments, audited, version);
        if opens_approval && self.is_reviewable() {
            call.arguments = Some(Arc::clone(arguments));
        }
        call
    }

    /// Whether the arguments are small enough for an approval to store.
    pub const fn is_reviewable(&self) -> bool {
        self.bytes <= limits::REVIEWED_ARGUMENTS_MAX_BYTES
    }

    /// Returns the hex SHA-256 of the salt and the digest, which identifies the call in events.
    pub fn hash(&self) -> String {
        let hash = Sha256::new().chain_update(self.salt).chain_update(self.digest).finalize();
        hex::encode(hash)
    }

    /// Checks that every part is within its limit.
    pub(crate) fn check(&self, version: Version) -> Result<(), Rejection> {
        check_tool_name(&self.tool).map_err(|rule| invalid("tool", rule))?;

        let are_arguments_storable = self
            .arguments
            .as_ref()
            .is_none_or(|json| json.len() as u64 == self.bytes && self.is_reviewable());
        let is_bounded = self.call_id.as_ref().is_none_or(|id| id.len() <= CALL_ID_MAX_BYTES)
            && are_arguments_storable
            && AuditedArgument::are_bounded(&self.audited, version);
        if is_bounded { Ok(()) } else { Err(invalid("arguments", "are too large to store")) }
    }

    /// Sets the event fields that are the same whenever this call is made.
    pub(crate) fn add_to(&self, data: &mut Fields) {
        AuditedArgument::add_to(&self.audited, data);
        data.set("tool", &self.tool);
    }
}
