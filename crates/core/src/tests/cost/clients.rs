//! Cost fixtures for OAuth clients, resources, trusted issuers and long delegation chains.

use super::*;

/// The first and last tokens of the chain built by [`add_chain`].
const CHAIN: std::ops::RangeInclusive<u128> = 20..=26;

/// Adds a chain with room for one more token.
pub(super) fn add_chain(world: &mut World) {
    let mut parent = None;
    for n in CHAIN {
        let source = TokenSource { basis: parent.map_or(Basis::Own, Basis::Exchange), ..source() };
        parent = Some(issue(world, n, source));
    }
}

fn issue(world: &mut World, n: u128, source: TokenSource) -> TokenId {
    let evaluation = world.evaluate(4, Vec::new(), PolicyDecision::Allow(None));
    let token = hashed(IssueToken { evaluation, ..new_token(n, 4, S0, 300) });
    world.run_as(ALICE, token.with(|it| it.source = source).into()).expect("accepted");
    tok(n)
}

/// Adds many records of each kind.
pub(super) fn fill(state: &mut State) {
    let resource = Arc::clone(&state.resources[&res(1)]);
    let issuer = Arc::clone(&state.trusted_issuers[&tis(1)]);
    let identity = Arc::clone(&state.identities[&idn(1)]);
    let ancestors = state.tokens.get(&tok(*CHAIN.end())).expect("a record").chain().collect();
    let context = Arc::new(TokenContext { ancestors, ..TokenContext::default() });
    for n in 1_000..1_000 + MANY {
        let of = agent(n);
        state.restore_context(tok(n), Arc::clone(&context));
        if n < 1_000 + u128::from(limits::IDENTITIES_PER_ISSUER_MAX) - 10 {
            let new = Identity { id: idn(n), agent: of, ..Identity::clone(&identity) };
            state.identities.insert(Arc::new(new));
        }
    }
    for n in 1_000..1_000 + limits::RESOURCES_PER_TENANT_MAX as u128 - 10 {
        let url: Arc<str> = format!("https://r{n}.example").into();
        let new = ProtectedResource {
            id: res(n),
            identifier: Arc::clone(&url),
            key: url,
            ..ProtectedResource::clone(&resource)
        };
        state.resources.insert(Arc::new(new));
    }
    for n in 1_000..1_000 + limits::TRUSTED_ISSUERS_PER_TENANT_MAX as u128 - 10 {
        let url = format!("https://i{n}.example");
        let new = TrustedIssuer { id: tis(n), issuer: url, ..TrustedIssuer::clone(&issuer) };
        state.trusted_issuers.insert(Arc::new(new));
    }
}

pub(super) fn commands(world: &World) -> Vec<(Actor, Action)> {
    let evaluation = |decision| world.evaluate(4, Vec::new(), decision);
    let parent = Some(tok(*CHAIN.end()));
    let source = TokenSource {
        basis: parent.map_or(Basis::Own, Basis::Exchange),
        workload: Some(proof(1, 1, 9)),
        ..source()
    };
    let allowed = evaluation(PolicyDecision::Allow(None));
    let token = hashed(IssueToken { evaluation: allowed, ..new_token(9, 4, S0, 300) });
    let request = deny_token(9, 4, evaluation(PolicyDecision::Deny(None)));
    let keys = ClientChanges { keys: Some(vec![named_key(9)]), ..ClientChanges::default() };
    vec![
        (ALICE, new_client(9).into()),
        (ALICE, update_client(4, keys).into()),
        (ALICE, token.with(|it| it.source = source.clone()).into()),
        (ALICE, request.with(|it| it.source = source).into()),
        (Actor::Agent(agent(1)), UseAssertion(signed(9, S0)).into()),
        (ALICE, record_rejection(9, 1).into()),
        (ALICE, new_resource(9).into()),
        (ALICE, UpdateResource { name: Some("x".into()), ..update_resource(1) }.into()),
        (ALICE, DeleteResource(res(1)).into()),
        (ALICE, new_issuer(9, IssuerKind::Workload).into()),
        (ALICE, UpdateTrustedIssuer { name: Some("x".into()), ..update_issuer(1) }.into()),
        (ALICE, DeleteTrustedIssuer(tis(1)).into()),
        (ALICE, new_identity(9, 4, 1).into()),
        (ALICE, RemoveIdentity { agent: agent(4), id: idn(1) }.into()),
    ]
}
