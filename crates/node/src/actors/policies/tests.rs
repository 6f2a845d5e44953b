//! Tests for the compiled policy cache.

use super::*;

/// Caches one tenant's policies per `(organization, steps)` pair, and returns the cache.
fn cache(tenants: impl Iterator<Item = (u128, u64)>) -> PoliciesState {
    let handle = Policies::new(Views::default(), Scheduler::new().expect("a runtime"));
    let mut state =
        PoliciesState { handle, entries: OrdMap::new(), size: 0, evicted: None, deleted: 0 };
    for (org, steps) in tenants {
        let tenant = Tenant::live(OrgId::from_ulid(org));
        state.insert(tenant, CacheEntry { epoch: 1, steps, latest: Arc::default() });
        assert!(state.entries.contains_key(&tenant));
        assert!(state.size <= limits::COMPILED_POLICIES_MAX_STEPS);
    }
    assert_eq!(state.size, state.entries.values().map(CacheEntry::size).sum::<u64>());
    state
}

#[test]
fn the_size_of_compiled_policies_is_bounded_and_the_newest_stay() {
    let most = authrai_core::limits::POLICY_STEPS_PER_TENANT_MAX;
    let state = cache((0..200).map(|n| (n % 50, if n % 3 == 0 { 1 } else { most })));
    assert!(state.entries.len() > 5);
}

#[test]
fn small_policies_of_ten_thousand_organizations_stay_compiled() {
    assert_eq!(cache((0..10_000).map(|org| (org, 300))).entries.len(), 10_000);
}

#[test]
fn the_compiled_policies_of_a_deleted_organization_are_evicted() {
    use authrai_core::{organization::DeleteOrganization, testing::world::*};
    let mut state = cache([1, 2].into_iter().map(|n| (u128::from_be_bytes(org(n).0), 1)));
    let mut world = World::new();
    world.events(OPERATOR, DeleteOrganization(org(2)).into());
    state.evict_deleted(&world.state);
    assert!(state.entries.keys().eq([&ALICE_TENANT]));
}
