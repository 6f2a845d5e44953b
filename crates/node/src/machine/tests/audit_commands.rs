//! Random commands for log keys, the archive, retention and capacity.

use authrai_core::{
    audit::*,
    id::Tenant,
    testing::{
        audit_samples::*,
        samples::{hardware_report, memory_capacity},
        world::*,
    },
    *,
};
use proptest::{option, prelude::*, sample::select};

pub(super) fn audit() -> impl Strategy<Value = Action> {
    let chain = || select(vec![ALICE_TENANT, Tenant::SYSTEM, Tenant::live(org(9))]);
    let retention = prop_oneof![Just(Retention::Forever), (0u64..3).prop_map(Retention::Seconds)];
    prop_oneof![
        1 => (1u32..4).prop_map(|above| key_file::ReserveKeyVersion { above }.into()),
        2 => (1u32..9, 1u8..3).prop_map(|(version, n)| activation(version, n).into()),
        1 => (1u8..4, 1u8..4).prop_map(|(n, new)| resealing(n, new).into()),
        1 => (1u8..4).prop_map(|n| new_log_key(n).into()),
        1 => select(vec![
            Action::from(hardware_report(512)),
            memory_capacity(64).into(),
            memory_capacity(0).into(),
        ]),
        3 => any::<bool>().prop_map(|has_archive| audit_settings(has_archive).into()),
        1 => (1u128..4, option::of(retention))
            .prop_map(|(id, retention)| SetRetention { org: org(id), retention, confirmed: true }.into()),
        2 => (chain(), 1u64..4, 1u64..4)
            .prop_map(|(chain, first, last)| BeginUpload { chain, first, last }.into()),
        2 => (chain(), 1u64..4, 1u64..4)
            .prop_map(|(chain, first, last)| FinishUpload { chain, first, last }.into()),
        3 => (chain(), 0u64..6).prop_map(|(chain, seq)| prune(chain, seq).into()),
    ]
}
