//! The tags of journal records, by which a query finds events without reading the others.
//!
//! A tag costs its event a place in a posting list, and a rare tag costs a row on disk. So no token and no session
//! has a tag, and the usual `token.issued` has only two. This module must not know how the journal stores tags.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use crate::{
    Actor, Fact,
    id::AgentId,
    limits,
    token::{Provenance, TokenEvent},
};

/// The members of an event's data that name an object with a history.
const MEMBERS: [&str; 17] = [
    "agent_id",
    "api_key_id",
    "approval_id",
    "domain_id",
    "grant_id",
    "identity_id",
    "identity_provider_id",
    "kid",
    "operator_key_id",
    "organization_id",
    "person_id",
    "resource_id",
    "scim_user_id",
    "subject",
    "trust_anchor_id",
    "trusted_issuer_id",
    "webhook_id",
];

/// Returns the tag of all events with this name.
pub fn name_tag(name: &str) -> Vec<u8> {
    [b"e:", name.as_bytes()].concat()
}

/// Returns the tag of all events with this `agent_id`.
pub fn agent_tag(agent: AgentId) -> Vec<u8> {
    [b"a:", agent.0.as_slice()].concat()
}

/// Returns the tags of the history of the object with this id. No event has more than one of them.
pub fn about_tags(id: &str) -> Vec<Vec<u8>> {
    [id_tag(id)].into_iter().chain(id.parse().ok().map(agent_tag)).collect()
}

/// Returns tags of which every event of the actor with this id has one. There are none for an API key, whose
/// `token.issued` lacks its tag, nor for a node or the setup.
pub fn actor_tags(id: &str) -> Vec<Vec<u8>> {
    let is_tagged = ["agent_", "idp_", "op_", "usr_"].into_iter().any(|it| id.starts_with(it));
    if is_tagged { about_tags(id) } else { Vec::new() }
}

/// Returns the tag of the events that name an object other than as their `agent_id`.
fn id_tag(id: &str) -> Vec<u8> {
    [b"i:", id.as_bytes()].concat()
}

/// Returns the tags of the event with this `name` and this `data`, which `actor` has caused.
pub(super) fn of(name: &str, fact: &Fact, data: &RawValue, actor: &Actor) -> Vec<Vec<u8>> {
    let subject = fact.subject();
    let is_issued = matches!(fact, Fact::Token(TokenEvent::Issued(..)));
    let mut ids = Vec::from_iter(subject.policy.map(|id| id.to_string()));
    ids.extend(match *actor {
        Actor::ApiKey(id) => (!is_issued).then(|| id.to_string()),
        Actor::Agent(id) => (subject.agent != Some(id)).then(|| id.to_string()),
        Actor::Operator(id) => Some(id.to_string()),
        Actor::Person(id) => Some(id.to_string()),
        Actor::Provider(id) => Some(id.to_string()),
        Actor::Node(_) | Actor::Setup(()) => None,
    });
    match provenance(fact) {
        Some(provenance) => ids.extend(parties(provenance)),
        None => ids.extend(members(data)),
    }
    let mut tags = vec![name_tag(name)];
    tags.extend(subject.agent.map(agent_tag));
    for id in ids {
        let (tag, is_agent) = (id_tag(&id), id.parse().is_ok_and(|it| subject.agent == Some(it)));
        // A record that the journal refuses would stop every node.
        let fits = tag.len() <= limits::EVENT_TAG_MAX_BYTES && tags.len() < limits::EVENT_TAGS_MAX;
        if fits && !is_agent && !tags.contains(&tag) {
            tags.push(tag);
        }
    }
    tags
}

/// Returns the provenance of the most frequent events, whose data is then not read again.
fn provenance(fact: &Fact) -> Option<&Provenance> {
    let Fact::Token(event) = fact else { return None };
    event.provenance()
}

/// Returns the ids of those for whom, through whom and on whose word a token was requested.
fn parties(from: &Provenance) -> impl Iterator<Item = String> {
    let ids = [
        from.lineage.mandate.map(|it| it.person.to_string()),
        from.lineage.grant().map(|id| id.to_string()),
        from.asked.parent_agent_id.clone(),
        from.workload.as_ref().map(|(issuer, _)| issuer.to_string()),
        from.provider.map(|id| id.to_string()),
    ];
    ids.into_iter().flatten()
}

fn members(data: &RawValue) -> Vec<String> {
    let all: BTreeMap<&str, &RawValue> = serde_json::from_str(data.get()).unwrap_or_default();
    let values = MEMBERS.iter().filter_map(|name| all.get(name));
    values.filter_map(|value| serde_json::from_str(value.get()).ok()).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::value::to_raw_value;

    use super::*;
    use crate::id::TokenId;

    #[test]
    fn no_data_gives_an_event_more_or_longer_tags_than_the_journal_takes() {
        let fact: Fact =
            TokenEvent::Revoked(TokenId::from_ulid(1), AgentId::from_ulid(2), 0).into();
        let count = |padding: usize| {
            let data = BTreeMap::from(MEMBERS.map(|name| (name, format!("{name:padding$}"))));
            let data = to_raw_value(&data).expect("JSON");
            of("token.revoked", &fact, &data, &Actor::Setup(())).len()
        };
        assert_eq!(count(limits::EVENT_TAG_MAX_BYTES - 2), limits::EVENT_TAGS_MAX);
        assert_eq!(count(limits::EVENT_TAG_MAX_BYTES - 1), 2);
    }
}
