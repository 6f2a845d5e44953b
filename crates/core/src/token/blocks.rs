//! The snapshot encoding of tokens: blocks of consecutive tokens in id order.
//!
//! A node must write or read a million tokens within a second. Each token therefore refers to its
//! agent and access by index, which is compact and needs no lookup, and its random bytes are copied
//! in bulk. A token takes about 70 bytes, 42 of them random.

use std::{collections::BTreeMap, iter, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{TokenAccess, TokenCharge, TokenFingerprint, TokenRecord, Tokens};
use crate::{
    State,
    id::{AgentId, TokenId},
    limits::SNAPSHOT_BLOCK_TOKENS,
};

/// The combined length of an id and a hash.
const FINGERPRINT_BYTES: usize = 16 + 32;

/// Up to [`SNAPSHOT_BLOCK_TOKENS`] tokens. Only the last block of a snapshot has fewer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TokenBlock {
    /// The id and the hash of each token.
    #[serde(with = "authrai_codec::bytes")]
    fingerprints: Vec<u8>,
    pub(super) tokens: Vec<StoredToken>,
    /// `TokenAccess` values not seen in an earlier block. They are numbered across all blocks in
    /// order of first use.
    pub(super) accesses: Vec<Arc<TokenAccess>>,
}

/// The fields of a [`super::LiveToken`] other than its id, which is in the block's fingerprints.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct StoredToken {
    /// The agent's index among all agents, in id order.
    pub(super) agent: u32,
    pub(super) signing_key: u32,
    pub(super) token_epoch: u32,
    pub(super) expires_at: u32,
    pub(super) revoked: bool,
    /// `None` for an unlisted token, which can never be valid again.
    pub(super) listed: Option<Listed>,
    pub(super) charge: TokenCharge,
}

impl StoredToken {
    /// Whether the token is consistent with `state`. Its agent must exist, and a listed token must
    /// be unrevoked and have a known signing key.
    fn fits(&self, state: &State) -> bool {
        if self.agent as usize >= state.agents.len() {
            return false;
        }
        self.listed.is_none() || (!self.revoked && state.signing_keys.contains(&self.signing_key))
    }
}

/// The [`TokenRecord`] fields that are stored only for listed tokens. The token's context is stored
/// in a separate snapshot record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Listed {
    pub(super) issued_at: u32,
    /// The index of the token's `TokenAccess`.
    pub(super) access: u32,
    pub(super) intent: Option<Arc<str>>,
}

impl TokenBlock {
    /// Returns the id and the hash of each token.
    pub(crate) fn fingerprints(&self) -> impl Iterator<Item = TokenFingerprint> {
        let (chunks, _) = self.fingerprints.as_chunks::<FINGERPRINT_BYTES>();
        chunks.iter().filter_map(|bytes| {
            Some(TokenFingerprint {
                id: TokenId(*bytes.first_chunk()?),
                hash: *bytes.last_chunk()?,
            })
        })
    }

    /// Counts the individually revoked tokens.
    pub(crate) fn count_revoked(&self) -> usize {
        self.tokens.iter().filter(|token| token.revoked).count()
    }

    /// Whether the block is non-empty, well formed and consistent with `state`.
    pub(crate) fn fits(&self, state: &State) -> bool {
        (1..=SNAPSHOT_BLOCK_TOKENS).contains(&self.tokens.len())
            && self.fingerprints.len() == self.tokens.len() * FINGERPRINT_BYTES
            && self.tokens.iter().all(|token| token.fits(state))
    }
}

/// The agent and access indexes shared by one snapshot's blocks.
struct Numbers<'a> {
    tokens: &'a Tokens,
    agents: Vec<AgentId>,
    /// Each access's index, keyed by pointer. Accesses are interned, so equal ones share an
    /// address.
    accesses: BTreeMap<usize, u32>,
}

impl Numbers<'_> {
    /// Returns the index of `access`, adding it to `block` on first use.
    fn access_index(&mut self, block: &mut TokenBlock, access: &Arc<TokenAccess>) -> u32 {
        let next = self.accesses.len() as u32;
        *self.accesses.entry(Arc::as_ptr(access).addr()).or_insert_with(|| {
            block.accesses.push(Arc::clone(access));
            next
        })
    }

    fn push(&mut self, block: &mut TokenBlock, record: &TokenRecord, is_listed: bool) {
        let live = &record.live;
        let person = self.tokens.charged_person(&live.id);
        let listed = match &record.access {
            Some(access) if is_listed => Some(Listed {
                issued_at: record.issued_at,
                access: self.access_index(block, access),
                intent: record.intent.clone(),
            }),
            Some(_) | None => None,
        };

        block.fingerprints.extend_from_slice(&live.id.0);
        block.fingerprints.extend_from_slice(&record.hash);
        block.tokens.push(StoredToken {
            // A token with an unknown agent makes the snapshot fail its check.
            agent: self.agents.binary_search(&live.agent).map_or(u32::MAX, |index| index as u32),
            signing_key: live.signing_key,
            token_epoch: live.token_epoch,
            expires_at: live.expires_at,
            revoked: live.revoked,
            listed,
            charge: TokenCharge { bytes: record.charged_bytes, person },
        });
    }
}

impl State {
    /// Encodes all tokens as blocks.
    pub(crate) fn token_blocks(&self) -> impl Iterator<Item = TokenBlock> {
        let agents = self.agents.values().map(|agent| agent.id).collect();
        let mut numbers = Numbers { tokens: &self.tokens, agents, accesses: BTreeMap::new() };
        let mut records = self.tokens.iter();
        let mut listed = self.tokens.lists.iter().peekable();

        iter::from_fn(move || {
            let mut block = TokenBlock::default();
            for record in records.by_ref().take(SNAPSHOT_BLOCK_TOKENS) {
                let is_listed = listed.next_if_eq(&record.live.id).is_some()
                    && self.signing_keys.contains(&record.live.signing_key);
                numbers.push(&mut block, record, is_listed);
            }
            (!block.tokens.is_empty()).then_some(block)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Party, SecretHolders,
        id::ApiKeyId,
        snapshot,
        testing::world::World,
        token::{InlineIndexer, LiveToken, RestoredTokens, TokenDetails},
    };

    /// Builds a state with more than two blocks of tokens that vary in every stored field.
    fn many_tokens() -> State {
        let mut state = World::new().state;
        let key = Arc::clone(state.signing_keys.values().next().expect("a key"));
        let agents: Vec<_> = state.agents.values().cloned().collect();
        for (n, agent) in (1_000..2_200_u32).zip(agents.iter().cycle()) {
            let (id, expires_at) = (TokenId::from_ulid(n.into()), u32::MAX - n % 7);
            let (signing_key, token_epoch) = (key.number, agent.token_epoch);
            let live = LiveToken {
                id,
                agent: agent.id,
                signing_key,
                token_epoch,
                expires_at,
                revoked: false,
            };
            let details = TokenDetails {
                id,
                agent: agent.id,
                hash: [n as u8; 32],
                signing_key: key.id,
                scope: Arc::from([format!("s{}", n % 3)]),
                target_service: format!("t{}", n / 400).into(),
                intent: n.is_multiple_of(5).then(|| n.to_string().into()),
                issued_at: n.into(),
                expires_at: expires_at.into(),
            };
            let by =
                SecretHolders::default().with(Party::ApiKey(ApiKeyId::from_ulid((n % 2).into())));
            state.tokens.issue(
                agent.tenant,
                live,
                &details,
                details.access(by, n % 5 < 2, 0),
                None,
            );
            if n.is_multiple_of(11) {
                state.tokens.revoke(agent.tenant, id, n.into());
            }
        }
        state
    }

    #[test]
    fn tokens_in_several_blocks_are_restored_with_their_details_and_lists() {
        let (state, mut bytes) = (many_tokens(), Vec::new());
        snapshot::write(&state, &mut bytes).expect("written");
        let restored = snapshot::read(&mut bytes.as_slice()).expect("restored");
        assert_eq!(restored.tokens, state.tokens);
        assert_eq!(restored.tokens.by_expiry, state.tokens.by_expiry);
        assert!(
            state.tokens.lists.iter().all(|id| restored.tokens.get(&id) == state.tokens.get(&id))
        );
        assert!(bytes.len() < 75 * state.tokens.len(), "{} bytes", bytes.len());
    }

    #[test]
    fn seventeen_records_fit_into_a_leaf() {
        assert!(17 * size_of::<TokenRecord>() <= 2_048);
    }

    #[test]
    fn impossible_blocks_are_rejected() {
        type Damage = fn(&mut Vec<TokenBlock>);
        let cases: [(&str, Damage); 8] = [
            ("a block twice", |blocks| {
                blocks[1] = TokenBlock { accesses: Vec::new(), ..blocks[0].clone() }
            }),
            ("a short block before another", |blocks| {
                blocks[0].tokens.pop();
                blocks[0].fingerprints.truncate((SNAPSHOT_BLOCK_TOKENS - 1) * FINGERPRINT_BYTES);
            }),
            ("a token without a fingerprint", |blocks| {
                blocks[2].fingerprints.truncate(FINGERPRINT_BYTES);
            }),
            ("an unknown agent", |blocks| blocks[1].tokens[0].agent = 1_000),
            ("listed tokens that are revoked", |blocks| {
                blocks[1].tokens.iter_mut().for_each(|it| it.revoked = true);
            }),
            ("a missing access", |blocks| drop(blocks[1].accesses.pop())),
            ("an unused access", |blocks| {
                blocks[2].accesses = [&*blocks[2].accesses, &blocks[0].accesses].concat();
            }),
            ("an access twice", |blocks| {
                blocks[1].accesses[0] = Arc::clone(&blocks[0].accesses[0]);
            }),
        ];
        let state = many_tokens();
        let is_restored = |blocks: &[TokenBlock]| {
            let mut tokens = RestoredTokens::<InlineIndexer>::new(&state).expect("started");
            blocks.iter().all(|block| block.fits(&state) && tokens.add(block).is_ok())
                && tokens.restore(&mut state.clone()).is_ok()
        };
        let whole: Vec<_> = state.token_blocks().collect();
        assert!(is_restored(&whole));
        for (case, damage) in cases {
            let mut blocks = whole.clone();
            damage(&mut blocks);
            assert!(!is_restored(&blocks), "{case}");
        }
    }
}
