//! Random commands for OAuth clients, resources, trusted issuers, and tokens that have a token
//! context. Most exchange an existing token or use an existing trusted issuer.

use authrai_core::{
    agent::*,
    protected_resource::*,
    testing::{client_samples::*, world::*},
    token::*,
    trust::*,
    *,
};
use proptest::{collection::vec, option, prelude::*, sample::select};

use super::{commands::text, people_commands};

/// Adapts a token's source to the state: an existing token exchanged by its holder or by the agent
/// it designates, with proofs at the current epochs. Random epochs leave some of them stale.
pub(super) fn fit_issue(state: &State, at: Millis, new: &mut IssueToken) {
    let source = &mut new.request.source;
    new.request.approval = None;
    let signing_key = state.signing_keys.values().find(|key| key.can_sign());
    new.signing_key = signing_key.map_or(new.signing_key, |key| key.id);
    if let Basis::Exchange(parent) = &mut source.basis {
        let count = state.tokens.len().max(1);
        let chosen = state.tokens.iter().nth(usize::from(parent.0[15]) % count);
        let Some(TokenRecord { live, context, access, .. }) = chosen else { return };
        *parent = live.id;
        let may_act = context.as_ref().and_then(|context| context.may_act);
        new.request.agent =
            may_act.filter(|_| new.id.0[15].is_multiple_of(2)).unwrap_or(live.agent);
        if let Some(access) = access {
            new.request.scope = access.scope.to_vec();
            new.request.target_service = access.target_service.clone();
        }
        new.expires_at = new.expires_at.min(live.expires_at.into());
    }
    fit_source(state, at, &mut new.request);
}

pub(super) fn fit_source(state: &State, at: Millis, request: &mut TokenRequest) {
    people_commands::fit_request(state, at, request);
    let Some(proof) = &mut request.source.workload else { return };
    proof.expires_s = proof.expires_s.saturating_add(at.max(state.clock) / 1000 - S0);
    let Some(identity) = state.identities.list(&request.agent).next() else { return };
    (proof.identity, proof.issuer) = (identity.id, identity.issuer);
    proof.epoch += state.trusted_issuers.get(&identity.issuer).map_or(0, |issuer| issuer.epoch);
}

/// Chooses the agent that has the identity.
pub(super) fn fit_identity(state: &State, remove: &mut RemoveIdentity) {
    if let Some(identity) = state.identities.get(&remove.id) {
        remove.agent = identity.agent;
    }
}

/// Generates the source of a token.
pub(super) fn sources() -> impl Strategy<Value = TokenSource> {
    let proof = || {
        (0u8..6, prop_oneof![9 => Just(0), 1 => Just(1u32)])
            .prop_map(|(nonce, epoch)| WorkloadProof { epoch, ..proof(1, 1, nonce) })
    };
    let parent = option::weighted(0.7, (0u128..256).prop_map(tok));
    let may_act = option::weighted(0.4, (1u128..7).prop_map(agent));
    (
        parent,
        may_act,
        option::weighted(0.2, proof()),
        option::weighted(0.3, people_commands::proofs()),
    )
        .prop_map(|(parent, may_act, workload, person)| {
            let basis = parent.map(Basis::Exchange).or(person).unwrap_or(Basis::Own);
            TokenSource { basis, may_act, workload, ..source() }
        })
}

fn changes() -> impl Strategy<Value = ClientChanges> {
    let scopes = || option::weighted(0.2, option::of(vec(text(), 0..3)));
    let keys = option::of(vec((1u8..9).prop_map(named_key), 0..6));
    (keys, scopes(), scopes(), option::of(0u8..10)).prop_map(
        |(keys, allowed_scope, default_scope, max_delegation_depth)| ClientChanges {
            keys,
            allowed_scope,
            default_scope,
            max_delegation_depth,
            public_client: max_delegation_depth.map(|depth| depth > 4),
            redirect_uris: None,
        },
    )
}

pub(super) fn clients() -> impl Strategy<Value = Action> {
    let kinds = || select(IssuerKind::ALL.to_vec());
    prop_oneof![
        3 => (1u8..7, changes()).prop_map(|(id, changes)| {
            let mut create = CreateAgent { secret_hash: (id % 2 != 0).then_some([1; 32]), ..new_agent(id) };
            changes.apply(&mut create.client);
            create.into()
        }),
        3 => (1u128..7, changes()).prop_map(|(id, client)| update_client(id, client).into()),
        1 => (0u8..6).prop_map(|nonce| UseAssertion(signed(nonce, S0)).into()),
        3 => (1u8..5, 1u8..4, option::of(1u8..4), text()).prop_map(|(id, url, other, name)| {
            // The core cannot check that the identifier matches the key.
            let identifier = other.map_or(new_resource(url).identifier, |it| new_resource(it).key);
            CreateResource { id: res(id.into()), identifier, name, ..new_resource(url) }.into()
        }),
        3 => (1u128..5, option::of(text()), option::weighted(0.2, option::of((1u128..7).prop_map(agent))))
            .prop_map(|(id, name, agent)| {
                UpdateResource { name, agent, ..update_resource(id) }.into()
            }),
        1 => (1u128..5, 1u8..4).prop_map(|(id, url)| {
            let CreateResource { identifier: url, key, .. } = new_resource(url);
            UpdateResource { identifier: Some(Identifier { url, key }), ..update_resource(id) }.into()
        }),
        1 => (1u128..5).prop_map(|id| DeleteResource(res(id)).into()),
        5 => (1u8..5, 1u8..4, kinds(), any::<bool>()).prop_map(|(id, url, kind, single_use)| {
            let new = new_issuer(url, kind);
            CreateTrustedIssuer { id: tis(id.into()), single_use, ..new }.into()
        }),
        1 => (1u128..5, option::of(text()), option::of(any::<bool>())).prop_map(
            |(id, name, enabled)| UpdateTrustedIssuer { name, enabled, ..update_issuer(id) }.into()
        ),
        1 => (1u128..5).prop_map(|id| DeleteTrustedIssuer(tis(id)).into()),
        4 => (1u128..5, 1u128..7, 1u128..5).prop_map(|(id, of, issuer)| {
            new_identity(id, of, issuer).into()
        }),
        1 => (1u128..5, 1u128..7).prop_map(|(id, of)| {
            RemoveIdentity { agent: agent(of), id: idn(id) }.into()
        }),
    ]
}
