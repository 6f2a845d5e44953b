//! The scan that finds chains with pending work, a bounded number per round.

use std::ops::Bound;

use authrai_core::{State, id::Tenant};

use crate::limits::CHAINS_SCANNED_PER_ROUND_MAX;

/// Returns how many rounds it takes to scan every chain once.
pub(super) fn rounds_per_scan(state: &State) -> usize {
    state.chains.len().div_ceil(CHAINS_SCANNED_PER_ROUND_MAX).max(1)
}

/// The scan's cursor.
#[derive(Default)]
pub(super) struct ChainScan {
    last_scanned: Option<Tenant>,
}

impl ChainScan {
    /// Returns the chains to scan in this round, continuing where the previous round stopped.
    pub fn next_round(&mut self, state: &State) -> Vec<Tenant> {
        let after = self.last_scanned.map_or(Bound::Unbounded, Bound::Excluded);
        let count = state.chains.len().min(CHAINS_SCANNED_PER_ROUND_MAX);
        let tenants: Vec<_> = state
            .chains
            .range((after, Bound::Unbounded))
            .chain(&state.chains) // Wrap around.
            .map(|(tenant, _)| *tenant)
            .take(count)
            .collect();

        self.last_scanned = tenants.last().copied();
        tenants
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use authrai_core::id::OrgId;

    use super::*;

    fn tenant(number: u128) -> Tenant {
        Tenant::live(OrgId::from_ulid(number))
    }

    #[test]
    fn bounded_rounds_scan_every_chain() {
        for chains in [1, 3, 10_000] {
            let (mut state, mut scan) = (State::default(), ChainScan::default());
            for number in 0..chains {
                state.chain_mut(tenant(number));
            }
            for _ in 0..2 {
                let mut seen = BTreeSet::new();
                for _ in 0..rounds_per_scan(&state) {
                    let round = scan.next_round(&state);
                    assert!(round.len() <= CHAINS_SCANNED_PER_ROUND_MAX);
                    seen.extend(round);
                }
                assert!(seen.iter().eq(state.chains.keys()));
            }
        }
    }
}
