//! Builds and verifies the audit hash chain.
//!
//! An event's text is its RFC 8785 (JCS) form without the two hash fields. Its hash is the SHA-256
//! of the previous hash (32 bytes) followed by the text. A journal record is:
//!
//! ```text
//! hash (32 bytes), count u8, count roots (32 bytes each), text
//! ```
//!
//! `roots` are the roots of the subtrees that this event completes, from [`STORED_LEVEL`] up.
//! Because the Merkle tree is stored inside the records, it is copied, repaired and removed along
//! with them.

use core::net::IpAddr;

use authrai_codec::Sha256;

use super::tags;
use crate::{
    Actor, Event, Hash, Head, Millis,
    fields::Fields,
    id::{AgentId, EventId, PolicyId, Tenant, TokenId},
    rfc3339,
};

/// The lowest tree level whose hashes are stored in records, at an average cost of 4 bytes per
/// event. Smaller subtrees are recomputed from their events, which are adjacent in the journal.
pub const STORED_LEVEL: u32 = 4;

/// A journal record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The event's 1-based sequence number in its chain.
    pub seq: u64,
    /// Index entries; see [`tags`].
    pub tags: Vec<Vec<u8>>,
    /// The hash, the roots and the text.
    pub bytes: Vec<u8>,
}

/// Why a journal record does not extend its chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChainError {
    /// The record does not consist of hashes followed by a UTF-8 JSON object.
    #[error("the record is not a hash and a JSON object")]
    NotARecord,
    /// The hash does not match the previous hash and the text.
    #[error("the hash does not match this event and the previous one")]
    WrongHash,
}

/// Appends `event` to the chain and advances `head`. Returns `None` for bookkeeping events, which
/// are not chained.
pub fn link(
    head: &mut Head,
    at: Millis,
    (actor, address): (&Actor, Option<IpAddr>),
    request_id: &str,
    event: &Event,
) -> Option<Row> {
    let name = event.fact.name()?;
    let seq = head.seq.saturating_add(1);
    let subject = event.fact.subject();
    let id = event_id(event.chain, &head.hash, seq, at);
    let data = event.fact.data();

    let mut text = Fields::new();
    text.set_json("actor", &actor.to_json(address));
    text.set_text("agent_id", subject.agent.map(AgentId::text));
    text.set_text("at", rfc3339::short_millis(at));
    text.set_json("data", &data);
    text.set("event", name);
    text.set_text("id", id.text());
    text.set_text("policy_id", subject.policy.map(PolicyId::text));
    text.set("request_id", request_id);
    text.set("seq", seq);
    text.set_text("token_id", subject.token.map(TokenId::text));

    let bytes = append(head, &text.into_json());
    let tags = tags::of(name, &event.fact, &data, actor, request_id);
    Some(Row { seq, tags, bytes })
}

/// Advances `head` by the event with this `text`, and returns the event's journal record.
pub fn append(head: &mut Head, text: &[u8]) -> Vec<u8> {
    let hash = event_hash(&head.hash, text);
    let stored = head.push(hash).into_iter().filter(|(subtree, _)| subtree.level >= STORED_LEVEL);
    let roots: Vec<Hash> = stored.map(|(_, root)| root).collect();
    // A tree has at most 64 levels, so the count fits in a byte.
    [&hash, [roots.len() as u8].as_slice(), roots.as_flattened(), text].concat()
}

/// Derives a ULID from the event's time and position, so every node generates the same id.
fn event_id(chain: Tenant, prev: &Hash, seq: u64, at: Millis) -> EventId {
    let digest = Sha256::new()
        .chain_update(chain.chain_key())
        .chain_update(prev)
        .chain_update(seq.to_be_bytes())
        .finalize();
    let mut id = [0; 16];
    id[..6].copy_from_slice(&at.to_be_bytes()[2..]);
    id[6..].copy_from_slice(&digest[..10]);
    EventId(id)
}

/// Returns the hash of the event with the text `jcs`. `prev` is the hash of the previous event.
pub fn event_hash(prev: &Hash, jcs: &[u8]) -> Hash {
    Sha256::new().chain_update(prev).chain_update(jcs).finalize()
}

/// Splits a journal record into the hash and the text of the event.
///
/// # Errors
///
/// [`ChainError::NotARecord`].
pub fn split(record: &[u8]) -> Result<(Hash, &str), ChainError> {
    let (hash, _, text) = parse_record(record).ok_or(ChainError::NotARecord)?;
    let text = std::str::from_utf8(text).map_err(|_| ChainError::NotARecord)?;
    if !(text.len() > 2 && text.starts_with('{') && text.ends_with('}')) {
        return Err(ChainError::NotARecord);
    }
    Ok((*hash, text))
}

/// Returns the root of the subtree at `level` completed by the record's event, if the record stores
/// it.
pub fn stored_root(record: &[u8], level: u32) -> Option<Hash> {
    let (_, roots, _) = parse_record(record)?;
    roots.get(level.checked_sub(STORED_LEVEL)? as usize).copied()
}

/// Returns the event hash from a record or its [`remnant`].
pub fn stored_hash(record: &[u8]) -> Option<Hash> {
    parse_record(record).map(|(hash, ..)| *hash)
}

/// Returns the hashes to keep when a record's text is dropped, or an empty slice if none are
/// needed.
///
/// The hashes are kept if they include subtree roots, which proofs need. They are also kept for the
/// last dropped record (`is_last`), because the next event is verified against its hash.
pub fn remnant(record: &[u8], is_last: bool) -> &[u8] {
    match parse_record(record) {
        Some((_, roots, text)) if is_last || !roots.is_empty() => {
            &record[..record.len() - text.len()]
        }
        Some(_) | None => &[],
    }
}

fn parse_record(record: &[u8]) -> Option<(&Hash, &[Hash], &[u8])> {
    let (hash, rest) = record.split_first_chunk()?;
    let (count, rest) = rest.split_first()?;
    let (roots, text) = rest.split_at_checked(usize::from(*count) * size_of::<Hash>())?;
    Some((hash, roots.as_chunks().0, text))
}

/// Checks that a journal record follows the event with hash `prev`, and [`split`]s it.
///
/// # Errors
///
/// If the record is corrupt or follows a different event.
pub fn check<'a>(prev: &Hash, record: &'a [u8]) -> Result<(Hash, &'a str), ChainError> {
    let (hash, text) = split(record)?;
    (event_hash(prev, text.as_bytes()) == hash).then_some((hash, text)).ok_or(ChainError::WrongHash)
}

/// Returns an event's full JSON: `jcs` plus the two hash fields.
pub fn full_json(prev: &Hash, hash: &Hash, jcs: &str) -> String {
    let open = jcs.strip_suffix('}').unwrap_or(jcs);
    let prev = hex::encode(prev);
    let hash = hex::encode(hash);
    [open, r#","prev_hash":""#, &prev, r#"","hash":""#, &hash, r#""}"#].concat()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::{Map, Value};

    use super::*;
    use crate::{
        api_key::ApiKeyEvent,
        id::{ApiKeyId, OrgId},
        organization::{Organization, OrganizationEvent},
        token::TokenEvent,
    };

    /// The RFC 8785 examples, plus other I-JSON inputs.
    #[test]
    fn canonical_json_conforms_to_rfc_8785() {
        // The examples of sections 3.2.2 and 3.2.3.
        let literals = r#"{
            "numbers": [333333333.33333329, 1E30, 4.50, 2e-3, 0.000000000000000000000000001],
            "string": "\u20ac$\u000F\u000aA'\u0042\u0022\u005c\\\"\/",
            "literals": [null, true, false]
        }"#;
        let sorting = r#"{
            "\u20ac": "Euro Sign", "\r": "Carriage Return",
            "\ufb33": "Hebrew Letter Dalet With Dagesh", "1": "One",
            "\ud83d\ude00": "Emoji: Grinning Face", "\u0080": "Control",
            "\u00f6": "Latin Small Letter O With Diaeresis"
        }"#;
        for (text, canonical) in [
            (
                literals,
                "{\"literals\":[null,true,false],\
                 \"numbers\":[333333333.3333333,1e+30,4.5,0.002,1e-27],\
                 \"string\":\"\u{20ac}$\\u000f\\nA'B\\\"\\\\\\\\\\\"/\"}",
            ),
            (
                sorting,
                "{\"\\r\":\"Carriage Return\",\"1\":\"One\",\"\u{80}\":\"Control\",\
                 \"\u{f6}\":\"Latin Small Letter O With Diaeresis\",\"\u{20ac}\":\"Euro Sign\",\
                 \"\u{1f600}\":\"Emoji: Grinning Face\",\
                 \"\u{fb33}\":\"Hebrew Letter Dalet With Dagesh\"}",
            ),
            (r#"{"a":9007199254740991,"b":0}"#, r#"{"a":9007199254740991,"b":0}"#),
            (r#"{ "a" : "\u202e\u0000\u001f\u007f" }"#, "{\"a\":\"\u{202e}\\u0000\\u001f\u{7f}\"}"),
        ] {
            let value: Value = serde_json::from_str(text).expect("JSON");
            let got = serde_json_canonicalizer::to_string(&value).expect("canonical");
            assert_eq!(got, canonical);
        }
    }

    fn revoked(n: u128) -> Event {
        Event {
            is_from_apply: false,
            chain: Tenant::live(OrgId::from_ulid(1)),
            fact: TokenEvent::Revoked(
                TokenId::from_ulid(n),
                AgentId::from_ulid(2),
                1_782_914_400_123,
            )
            .into(),
        }
    }

    fn linked(mut head: Head, event: &Event) -> (Head, Row) {
        let actor = Actor::ApiKey(ApiKeyId::from_ulid(4));
        let row = link(&mut head, 1_782_914_400_123, (&actor, None), "req \"1\" é", event);
        (head, row.expect("audited"))
    }

    #[test]
    fn event_text_has_the_documented_form_and_is_fully_hashed() {
        let (head, first) = linked(Head::START, &revoked(7));
        let id = event_id(revoked(7).chain, &Head::START.hash, 1, 1_782_914_400_123);
        let text = "{\"actor\":{\"id\":\"key_00000000000000000000000004\",\"type\":\"api_key\"},\
            \"agent_id\":\"agent_00000000000000000000000002\",\
            \"at\":\"2026-07-01T14:00:00.123Z\",\
            \"data\":{\"revoked_at\":\"2026-07-01T14:00:00Z\"},\
            \"event\":\"token.revoked\",\
            \"id\":\"ID\",\
            \"request_id\":\"req \\\"1\\\" é\",\"seq\":1,\
            \"token_id\":\"tok_00000000000000000000000007\"}"
            .replace("ID", &id.to_string());
        // According to the documentation: the SHA-256 of 32 zero bytes and the text.
        let hash = Sha256::new().chain_update([0; 32]).chain_update(&text).finalize();
        assert_eq!(first.bytes, [hash.as_slice(), &[0], text.as_bytes()].concat());
        assert_eq!(first.seq, 1);
        let agent = [b"a:".as_slice(), &AgentId::from_ulid(2).0].concat();
        let key = ApiKeyId::from_ulid(4);
        let [actor, history] = ["c", "i"].map(|kind| format!("{kind}:{key}").into_bytes());
        let request = "q:req \"1\" é".as_bytes().to_vec();
        assert_eq!(first.tags, [b"e:token.revoked".to_vec(), agent, actor, request, history]);
        assert_eq!((head.seq, head.hash), (1, hash));
        assert_eq!(id.minted_at_ms(), 1_782_914_400_123);

        let (_, second) = linked(head.clone(), &revoked(7));
        let (own, text) = split(&second.bytes).expect("a record");
        let whole = full_json(&head.hash, &own, text);
        let whole: Map<String, Value> = serde_json::from_str(&whole).expect("JSON");
        assert_eq!(whole["prev_hash"], hex::encode(hash));
        assert_ne!(whole["id"], id.to_string(), "the id depends on the position");
        assert_eq!(whole["seq"], 2);
        assert_eq!(whole.len(), 11);
    }

    #[test]
    fn an_event_without_a_subject_has_no_members_for_it() {
        let org = Organization {
            id: OrgId::from_ulid(1),
            name: "A".into(),
            plan: "free".into(),
            status: Default::default(),
            created_at: 0,
            updated_at: 0,
            quarantines: Default::default(),
            edits: Default::default(),
        };
        let fact = OrganizationEvent::Created(Arc::new(org));
        let (_, only) = linked(Head::START, &Event::new(Tenant::SYSTEM, fact));
        let (_, text) = split(&only.bytes).expect("a record");
        let event: Map<String, Value> = serde_json::from_str(text).expect("JSON");
        let members: Vec<&String> = event.keys().collect();
        assert_eq!(members, ["actor", "at", "data", "event", "id", "request_id", "seq"]);
    }

    #[test]
    fn bookkeeping_events_are_not_chained() {
        let fact = ApiKeyEvent::RetiredSecretForgotten([1; 32]);
        let event = Event::new(Tenant::SYSTEM, fact);
        assert_eq!(link(&mut Head::default(), 1, (&Actor::Node(1), None), "", &event), None);
    }

    #[test]
    fn any_changed_byte_breaks_the_chain() {
        let (head, first) = linked(Head::START, &revoked(7));
        let (next, second) = linked(head.clone(), &revoked(8));
        assert_eq!(check(&[0; 32], &first.bytes).map(|(hash, _)| hash), Ok(head.hash));
        assert_eq!(check(&head.hash, &second.bytes).map(|(hash, _)| hash), Ok(next.hash));
        // The first row is missing.
        assert_eq!(check(&[0; 32], &second.bytes), Err(ChainError::WrongHash));
        for place in 0..second.bytes.len() {
            let mut changed = second.bytes.clone();
            changed[place] ^= 1;
            assert!(check(&head.hash, &changed).is_err(), "byte {place}");
        }
        for cut in [0, 31, 32, 33, second.bytes.len() - 1] {
            let checked = check(&head.hash, &second.bytes[..cut]);
            assert_eq!(checked, Err(ChainError::NotARecord), "cut at {cut}");
        }
    }
}
