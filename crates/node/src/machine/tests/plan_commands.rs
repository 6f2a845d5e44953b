//! Random plan commands and idempotency claims.

use authrai_core::{
    Action,
    billing::{ChangePlan, Plan, SetPlans},
    idempotency::IdempotencyClaim,
    testing::world::*,
};
use proptest::{collection::vec, option, prelude::*, sample::select};

pub(super) fn plans() -> impl Strategy<Value = Action> {
    let name = || select(vec!["tiny", "small", "big", "other", "No Name"]);
    let most = option::weighted(0.7, prop_oneof![8 => 0u64..40, 1 => Just(u64::MAX)]);
    let set = vec((name(), most, any::<bool>()), 1..5).prop_map(|plans| {
        let ranked = plans.into_iter().zip(0..);
        let plans = ranked.map(|((name, most, self_service), rank)| Plan {
            self_service,
            ..new_plan(name, rank, most)
        });
        SetPlans(plans.collect()).into()
    });
    prop_oneof![
        2 => set,
        2 => (1u128..4, name()).prop_map(|(id, plan)| {
            Action::ChangePlan(ChangePlan { org: org(id), plan: plan.into() })
        }),
    ]
}

pub(super) fn claim() -> impl Strategy<Value = IdempotencyClaim> {
    let large = authrai_core::limits::ITEM_MAX_BYTES;
    let sealed = prop_oneof![20 => vec(any::<u8>(), 0..4), 1 => Just(vec![0; large])];
    (0u8..24, 0u8..3, sealed).prop_map(|(record, request, sealed)| IdempotencyClaim {
        record: hash(record),
        request: hash(request),
        sealed,
    })
}
