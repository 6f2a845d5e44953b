//! Index tags for journal records, which let queries find events without scanning.
//!
//! On disk, a frequent tag costs about one byte per event and a unique tag about eight. Tokens and
//! sessions are therefore not tagged, and the request id is the only unique tag on a typical
//! `token.issued`.
//!
//! Each filter maps to a set of tags, and no event has more than one tag from that set. The number
//! of matching events is therefore the sum of the tags' counts.

use std::collections::BTreeMap;

use authrai_codec::Sha256;
use authrai_token::scope;
use serde_json::value::RawValue;

use crate::{
    Actor, Fact, Target,
    approval::ApprovalEvent,
    call::CallEvent,
    grant::GrantEvent,
    id::{AgentId, GrantId, PersonId, ProviderId, ResourceId},
    limits,
    token::{Provenance, TokenEvent},
};

/// The fields of event data that hold an object's id. The event is tagged with each such id, so
/// that it appears in that object's history.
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

// An event's tags must fit within the limit. The name, agent, policy, request and target take one
// tag each, and the actor takes two, which makes seven. The rest are for ids and scopes. A tool tag
// needs no extra slot, because an event with a tool never has a `webhook_id`.
const _: () = assert!(7 + MEMBERS.len() + limits::SCOPES_MAX <= limits::EVENT_TAGS_MAX);

/// Returns the tag of all events with this name.
pub fn name_tag(name: &str) -> Vec<u8> {
    [b"e:", name.as_bytes()].concat()
}

/// Returns the tag of all events with this `agent_id`.
pub fn agent_tag(agent: AgentId) -> Vec<u8> {
    [b"a:", agent.0.as_slice()].concat()
}

/// Returns the tags that make up an object's history. No event has more than one of them.
pub fn about_tags(id: &str) -> Vec<Vec<u8>> {
    let mut tags = vec![id_tag(id)];
    if let Ok(agent) = id.parse() {
        tags.push(agent_tag(agent));
    }
    tags
}

/// Returns the tag of all events caused by this actor.
pub fn actor_tag(id: &str) -> Vec<u8> {
    tag(b'c', id)
}

/// Returns the tag of all events with this `request_id`.
pub fn request_tag(id: &str) -> Vec<u8> {
    tag(b'q', id)
}

/// Returns the tag of the events whose `target_service` has this normal form.
pub(crate) fn normal_target_tag(normal: &str) -> Vec<u8> {
    tag(b'r', normal)
}

/// Returns the tag of all events about a call to this tool.
pub fn tool_tag(tool: &str) -> Vec<u8> {
    tag(b't', tool)
}

/// Returns the tag of the events that hold results for the calls in this [page](crate::call::page_of).
pub fn results_tag(page: u64) -> Vec<u8> {
    [b"o:", page.to_be_bytes().as_slice()].concat()
}

/// Returns the tags of all events whose scopes cover `scope`. For example, the scope `a.b` yields
/// the tags for `a.b`, `a.*` and `*`.
pub fn scope_tags(scope: &str) -> Vec<Vec<u8>> {
    let stems = scope.match_indices('.').map(|(dot, _)| &scope[..=dot]).chain([""]);
    let wider = stems.map(|stem| format!("{stem}*")).filter(|wider| wider != scope);
    wider.map(|wider| scope_tag(&wider)).chain([scope_tag(scope)]).collect()
}

fn scope_tag(scope: &str) -> Vec<u8> {
    tag(b's', scope)
}

/// Returns the tag of events that refer to an object in a field other than `agent_id`.
fn id_tag(id: &str) -> Vec<u8> {
    tag(b'i', id)
}

/// Builds a tag. A short value is kept verbatim, because it also appears in the event and so
/// compresses well. A longer value is hashed.
fn tag(kind: u8, value: &str) -> Vec<u8> {
    if value.len() + 2 <= limits::EVENT_TAG_MAX_BYTES {
        [[kind, b':'].as_slice(), value.as_bytes()].concat()
    } else {
        [[kind, b'#'].as_slice(), Sha256::digest(value).as_slice()].concat()
    }
}

/// Returns an event's tags.
pub(super) fn of(
    name: &str,
    fact: &Fact,
    data: &[u8],
    actor: &Actor,
    request_id: &str,
) -> Vec<Vec<u8>> {
    let subject = fact.subject();
    let actor_id = actor.id();

    let mut tags = Vec::with_capacity(8);
    tags.push(name_tag(name));
    tags.extend(subject.agent.map(agent_tag));
    tags.push(actor_tag(&actor_id));
    if !request_id.is_empty() {
        tags.push(request_tag(request_id));
    }

    // The agent's own tag already puts the event in its history.
    let mut add_to_history = |id: &str| {
        if !id.parse().is_ok_and(|agent| subject.agent == Some(agent)) {
            push_new(&mut tags, id_tag(id));
        }
    };
    if let Some(policy) = subject.policy {
        add_to_history(&policy.text());
    }
    match actor {
        Actor::Node(_) | Actor::Setup => {}
        // Token issuance would drown out the rest of the key's history.
        Actor::ApiKey(_) if matches!(fact, Fact::Token(TokenEvent::Issued(..))) => {}
        Actor::ApiKey(_)
        | Actor::Agent(_)
        | Actor::Operator(_)
        | Actor::Person(_)
        | Actor::Provider(_) => add_to_history(&actor_id),
    }
    if let Fact::Call(CallEvent::Results(reported)) = fact {
        let (_, page) = reported.id;
        tags.push(results_tag(page));
        return tags;
    }
    match provenance(fact) {
        Some(provenance) => for_each_party(provenance, add_to_history),
        None => referenced_ids(data).iter().map(String::as_str).for_each(add_to_history),
    }

    for tag in access(fact) {
        push_new(&mut tags, tag);
    }
    tags
}

fn push_new(tags: &mut Vec<Vec<u8>>, tag: Vec<u8>) {
    if !tags.contains(&tag) {
        tags.push(tag);
    }
}

/// Returns tags for the target, scopes and tool that an event grants, denies or requests.
fn access(fact: &Fact) -> Vec<Vec<u8>> {
    let mut tags = if let Fact::Token(event) = fact {
        token_access(event)
    } else if let Fact::Call(CallEvent::Allowed(call)) = fact {
        access_tags(Some(&call.target_service), &call.scope)
    } else if let Fact::Approval(event) = fact {
        approval_access(event)
    } else if let Fact::Grant(event) = fact {
        grant_access(event)
    } else {
        Vec::new()
    };

    if let Some(provenance) = provenance(fact)
        && let Some(facts) = &provenance.call
    {
        tags.push(tool_tag(&facts.call.tool));
    }
    tags
}

fn token_access(event: &TokenEvent) -> Vec<Vec<u8>> {
    match event {
        TokenEvent::Issued(token, ..) => access_tags(Some(&token.target_service), &token.scope),
        TokenEvent::Denied(denial, _) | TokenEvent::CallDenied(denial, _) => {
            access_tags(Some(&denial.target_service), &denial.scope)
        }
        TokenEvent::DenialsCoalesced(series) | TokenEvent::CallDenialsCoalesced(series) => {
            let (target, scopes, tool) = series.access();
            access_tags(Some(&target), &scopes)
                .into_iter()
                .chain(tool.as_deref().map(tool_tag))
                .collect()
        }
        TokenEvent::Revoked(..)
        | TokenEvent::NonceUsed(..)
        | TokenEvent::NonceForgotten(..)
        | TokenEvent::DenialCounted(..)
        | TokenEvent::SeriesForgotten(..)
        | TokenEvent::DenialForgotten(_)
        | TokenEvent::DenialBudgetRefilled(_)
        | TokenEvent::Expired(_)
        | TokenEvent::Forgotten(_) => Vec::new(),
    }
}

fn approval_access(event: &ApprovalEvent) -> Vec<Vec<u8>> {
    match event {
        ApprovalEvent::Requested(approval, _)
        | ApprovalEvent::Reviewed(approval)
        | ApprovalEvent::Approved(approval)
        | ApprovalEvent::Denied(approval)
        | ApprovalEvent::Canceled(approval)
        | ApprovalEvent::Consumed(approval) => {
            let tool = approval.call.as_ref().map(|call| tool_tag(&call.tool));
            access_tags(Some(&approval.target_service), &approval.scope)
                .into_iter()
                .chain(tool)
                .collect()
        }
        ApprovalEvent::Joined(_) | ApprovalEvent::Expired(_) | ApprovalEvent::Forgotten(_) => {
            Vec::new()
        }
    }
}

fn grant_access(event: &GrantEvent) -> Vec<Vec<u8>> {
    let Some(grant) = event.audited() else { return Vec::new() };
    access_tags(None, &[grant.scope.as_slice(), grant.on_approval.as_slice()].concat())
}

/// Returns the tags for a target and its scopes. A scope gets no tag if a wildcard in the same list
/// covers it. A query for that scope finds the wildcard's tag, and so counts the event only once.
fn access_tags(target: Option<&Target>, scopes: &[String]) -> Vec<Vec<u8>> {
    let mut tags = Vec::new();
    if let Some(target) = target.filter(|target| !target.is_empty()) {
        tags.push(normal_target_tag(&target.recorded().normal()));
    }

    if scopes.len() > limits::SCOPES_MAX {
        // `decide` rejects this many scopes, but fall back to the wildcard just in case: too many
        // tags would halt every node, and dropping some would hide the event from queries.
        tags.push(scope_tag("*"));
        return tags;
    }

    let wildcards: Vec<_> = scopes.iter().filter(|scope| scope.ends_with('*')).collect();
    for scope in scopes {
        let is_covered =
            wildcards.iter().any(|wider| *wider != scope && scope::covers(wider, scope));
        if !is_covered {
            tags.push(scope_tag(scope));
        }
    }
    tags
}

/// Returns the provenance of a token or call event. These are the most frequent events, and reading
/// ids from the provenance avoids parsing their JSON data.
fn provenance(fact: &Fact) -> Option<&Provenance> {
    if let Fact::Call(CallEvent::Allowed(call)) = fact {
        return Some(&call.provenance);
    }
    let Fact::Token(event) = fact else { return None };
    event.provenance()
}

/// Visits the ids of a token request's subject, resource, intermediaries and vouching parties.
fn for_each_party(from: &Provenance, visit: impl FnMut(&str)) {
    let approval = from.call.as_ref().and_then(|call| call.approval.as_ref());
    [
        from.person().map(PersonId::text).as_deref(),
        from.delegation_chain.grant().map(GrantId::text).as_deref(),
        from.resource.map(ResourceId::text).as_deref(),
        from.attributes.parent_agent_id.as_deref(),
        from.workload.as_ref().map(|(issuer, _)| issuer.text()).as_deref(),
        from.provider.map(ProviderId::text).as_deref(),
        approval.map(|(id, _)| id.text()).as_deref(),
    ]
    .into_iter()
    .flatten()
    .for_each(visit);
}

fn referenced_ids(data: &[u8]) -> Vec<String> {
    let fields: BTreeMap<&str, &RawValue> = serde_json::from_slice(data).unwrap_or_default();
    let values = MEMBERS.iter().filter_map(|name| fields.get(name));
    values.filter_map(|value| serde_json::from_str(value.get()).ok()).collect()
}

#[cfg(test)]
mod tests {
    use proptest::{collection::btree_set, prelude::*};
    use serde_json::to_vec;

    use super::*;
    use crate::id::TokenId;

    fn some_scope() -> impl Strategy<Value = String> {
        // Two long segments make a scope that must be hashed.
        r"\*|(a|b{40})(\.(a|b{40})){0,2}(\.\*)?"
    }

    proptest! {
        #[test]
        fn an_event_has_exactly_one_tag_of_each_scope_that_it_covers(
            granted in btree_set(some_scope(), 1..6),
            wanted in some_scope(),
        ) {
            let granted = Vec::from_iter(granted);
            let tags = access_tags(None, &granted);
            prop_assert!(tags.iter().all(|tag| tag.len() <= limits::EVENT_TAG_MAX_BYTES));
            let found = scope_tags(&wanted).iter().filter(|tag| tags.contains(tag)).count();
            let is_covered = granted.iter().any(|it| scope::covers(it, &wanted));
            prop_assert_eq!(found, usize::from(is_covered));
        }
    }

    #[test]
    fn long_values_are_hashed_and_never_dropped() {
        let fact: Fact =
            TokenEvent::Revoked(TokenId::from_ulid(1), AgentId::from_ulid(2), 0).into();
        for length in [limits::EVENT_TAG_MAX_BYTES - 2, limits::EVENT_TAG_MAX_BYTES - 1] {
            let data = BTreeMap::from(MEMBERS.map(|name| (name, format!("{name:length$}"))));
            let (json, request) = (to_vec(&data).expect("JSON"), "x".repeat(length));
            let tags = of("token.revoked", &fact, &json, &Actor::Setup, &request);
            assert!(tags.iter().all(|tag| tag.len() <= limits::EVENT_TAG_MAX_BYTES));
            assert!(data.values().all(|id| tags.contains(&id_tag(id))));
            assert!(tags.contains(&request_tag(&request)));
            assert!(!tags.contains(&request_tag(&format!("{request}y"))));
        }
    }

    #[test]
    fn an_overlong_scope_list_matches_every_scope() {
        let scopes = Vec::from_iter((0..=limits::SCOPES_MAX).map(|n| format!("s{n}")));
        assert_eq!(access_tags(None, &scopes), [scope_tag("*")]);
        assert_eq!(access_tags(None, &scopes[1..]).len(), limits::SCOPES_MAX);
    }
}
