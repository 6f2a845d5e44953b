//! Fair shares of a limit that all tenants share.
//!
//! If the first tenants could use up such a limit, they could stop all others. So a tenant can
//! never hold more than is free: the dynamic threshold with which a node divides its own
//! resources (`src/fair/`), here for replicated records. However much some tenants hold, there is room
//! for the next.

use crate::{Backers, Refusal, limits};

/// A limit, and its usage.
pub(crate) struct Bound<'a> {
    pub(crate) used: u64,
    pub(crate) most: u64,
    /// The counted records, for the refusal.
    pub(crate) what: &'a str,
}

impl Bound<'_> {
    const fn free(&self) -> u64 {
        self.most.saturating_sub(self.used)
    }

    fn reached(&self) -> Refusal {
        Refusal::too_many(self.what, self.most)
    }
}

/// Checks that a tenant can add `more` records. `own` is the tenant's limit, `all` that of all
/// tenants.
///
/// # Errors
///
/// [`Refusal::TooMany`] if a limit would be exceeded, or the tenant holds as much as is free.
pub(crate) fn check(more: u64, own: &Bound<'_>, all: &Bound<'_>) -> Result<(), Refusal> {
    if more > own.free() {
        return Err(own.reached());
    }
    if more > all.free() {
        return Err(all.reached());
    }
    if own.used >= all.free() {
        let what = format!("{}, while others have the rest", own.what);
        return Err(Refusal::too_many(&what, own.used));
    }
    Ok(())
}

impl Backers {
    /// Returns the set if a record can store it.
    pub(crate) fn bounded(self) -> Result<Self, Refusal> {
        let most = limits::BACKERS_MAX;
        if self.parties(false).count() <= most {
            return Ok(self);
        }
        let what = "keys and people that stand behind one credential or one request";
        Err(Refusal::too_many(what, most as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds one record for a tenant if the limits allow it.
    fn take(held: &mut [u64], tenant: usize, most: u64) -> bool {
        let own = Bound { used: held[tenant], most, what: "own" };
        let all = Bound { used: held.iter().sum(), most: 1_000, what: "all" };
        let is_taken = check(1, &own, &all).is_ok();
        held[tenant] += u64::from(is_taken);
        is_taken
    }

    #[test]
    fn a_new_tenant_finds_room_however_much_the_others_take() {
        for attackers in [1, 3, 9, 40] {
            let mut held = vec![0; attackers + 1];
            while (0..attackers).filter(|tenant| take(&mut held, *tenant, 900)).count() > 0 {}
            let share = 1_000 / (attackers as u64 + 1);
            let are_equal = held[..attackers].iter().all(|held| held.abs_diff(share) <= 1);
            assert!(are_equal, "{attackers}: {held:?}");
            assert!(take(&mut held, attackers, 900), "{attackers}: no room is left");
        }
    }

    #[test]
    fn a_refusal_names_the_limit_or_the_share() {
        let bound = |used, most, what| Bound { used, most, what };
        let check_usage =
            |more, own, all| check(more, &bound(own, 10, "own"), &bound(all, 100, "all"));
        assert_eq!(check_usage(1, 9, 9), Ok(()));
        assert_eq!(check_usage(1, 10, 10), Err(Refusal::too_many("own", 10)));
        assert_eq!(check_usage(3, 8, 8), Err(Refusal::too_many("own", 10)));
        assert_eq!(check_usage(3, 1, 98), Err(Refusal::too_many("all", 100)));
        let share = Refusal::too_many("own, while others have the rest", 5);
        assert_eq!(check_usage(1, 5, 95), Err(share));
    }
}
