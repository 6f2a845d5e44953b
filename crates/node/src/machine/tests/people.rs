//! Random commands for people and their tokens only, so that they interact far more often than in
//! the full mix.

use authrai_core::{testing::world::*, *};
use proptest::{collection::vec, prelude::*};

use super::{
    agreement::{Replicas, run},
    commands::{issue_from, with_caller},
    people_commands::{people, setup},
    restoration_commands::restorations,
    step::{Jump, Step},
    upstream_commands::upstreams,
};

fn step() -> impl Strategy<Value = Step> {
    let action = prop_oneof![
        40 => people().boxed(),
        16 => upstreams().boxed(),
        8 => issue_from().boxed(),
        3 => Just(Tick.into()).boxed(),
        1 => restorations().boxed(),
    ];
    let jump = prop_oneof![40 => 0u64..3_000, 1 => Just(30 * 60_000)];
    (jump, action.prop_flat_map(with_caller)).prop_map(|(by, (actor, action))| Step {
        jump: Jump::Forward(by),
        command: command(actor, action),
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, ..ProptestConfig::default() })]

    #[tier::randomized]
    #[test]
    fn replicas_agree_on_people_and_their_tokens_stay_revoked(
        // Every other step restores a machine.
        steps in vec((step(), 16u8..20), 1..100),
    ) {
        let mut replicas = Replicas::new();
        for command in setup() {
            replicas.apply(&command).expect("accepted");
        }
        run(replicas, &steps);
    }
}
