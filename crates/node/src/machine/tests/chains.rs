//! Random commands on delegation chains. Snapshots omit the context of dead tokens, so no decision
//! may depend on it: a machine restored after every command must agree with one that is never
//! restored.

use authrai_core::{
    agent::*,
    testing::{client_samples::*, world::*},
    token::*,
    *,
};
use proptest::{collection::vec, option, prelude::*};

use super::{
    agreement::Replicas,
    step::{Jump, Step},
};

const AGENTS: std::ops::Range<u8> = 4..7;

fn step() -> impl Strategy<Value = Step> {
    let any_agent = || AGENTS.prop_map(u128::from);
    let any_token = || 0..=u8::MAX;
    let issue =
        (1u128..1_000, any_agent(), any_agent(), 1u64..20, option::weighted(0.8, any_token()))
            .prop_map(|(id, of, next, ttl_s, parent)| {
                let basis = parent.map_or(Basis::Own, |n| Basis::Exchange(tok(n.into())));
                let source = TokenSource { basis, may_act: Some(agent(next)), ..source() };
                command(ALICE, new_token(id, of, S0, ttl_s).with(|it| it.source = source).into())
            });
    let revoke = (any_agent(), any_token()).prop_map(|(by, token)| {
        let token = TokenFingerprint { id: tok(0), hash: hash(token) };
        command(Actor::Agent(agent(by)), RevokeToken(TokenRef::Text(token)).into())
    });
    let commands = prop_oneof![
        10 => issue,
        5 => revoke,
        1 => any_agent().prop_map(|of| command(ALICE, RevokeAgentTokens(agent(of)).into())),
        2 => Just(command(NODE, Tick.into())),
    ];
    (0u64..500, commands).prop_map(|(by, command)| Step { jump: Jump::Forward(by), command })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[tier::randomized]
    #[test]
    fn restored_machine_agrees_on_dead_tokens(steps in vec(step(), 1..80)) {
        let mut replicas = Replicas::new();
        for n in AGENTS {
            replicas.apply(&command(ALICE, new_client(n).into())).expect("a new agent");
        }
        for step in steps {
            replicas.stamp = step.jump.from(replicas.stamp);
            let command = step.command_in(replicas.first.state(), replicas.stamp);
            let _ = replicas.apply(&command);
            replicas.restore(1);
        }
        replicas.assert_agreement();
    }
}
