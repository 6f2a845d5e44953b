//! Divides a cluster-wide limit fairly among tenants, and each tenant's share among its writers.
//!
//! If a few tenants could exhaust such a limit, they would starve everyone else. A tenant may
//! therefore add records only while it uses less than the cluster has free, which leaves room for
//! other tenants. Nodes apply the same rule to their local resources.

use super::{ShareOwner, Writer};
use crate::{Rejection, SecretHolders, limits};

/// A limit and its current usage.
pub(crate) struct Bound<'a> {
    pub(crate) used: u64,
    pub(crate) max: u64,
    /// What is being counted, for the error message.
    pub(crate) what: &'a str,
}

impl Bound<'_> {
    const fn free(&self) -> u64 {
        self.max.saturating_sub(self.used)
    }

    fn to_rejection(&self) -> Rejection {
        Rejection::too_many(self.what, self.max)
    }
}

/// Checks that a tenant may add `more` records, given its own limit and the cluster-wide one.
///
/// # Errors
///
/// [`Rejection::TooMany`] if a limit would be exceeded, or the tenant already holds as much as
/// remains free.
pub(crate) fn check(more: u64, tenant: &Bound<'_>, cluster: &Bound<'_>) -> Result<(), Rejection> {
    if more > tenant.free() {
        return Err(tenant.to_rejection());
    }
    if more > cluster.free() {
        return Err(cluster.to_rejection());
    }
    if tenant.used >= cluster.free() {
        let what = format!("{}, because others are using the rest", tenant.what);
        return Err(Rejection::too_many(&what, tenant.used));
    }
    Ok(())
}

/// Returns one party's share of `total`. `others` is the amount that everyone else uses, and the
/// party gets `quarters` / 4 of the remainder.
///
/// A few parties could still take nearly everything, one after another. So the last sixteenth is
/// handed out only in small pieces.
fn share(total: u64, others: u64, quarters: u64) -> u64 {
    let rest = total.saturating_sub(others);
    let large = rest.saturating_sub(total / 16) / 4 * quarters;
    let small = (rest / 2).min(total / 1024);
    large.max(small)
}

/// Returns an organization's share of `total` while other organizations use `others`.
pub(super) fn of_organization(total: u64, others: u64) -> u64 {
    share(total, others, 3)
}

/// A writer's usage, and the share that it exceeds.
pub(crate) struct Excess {
    pub(super) owner: ShareOwner,
    pub(super) used: u64,
    pub(super) limit: u64,
}

impl Excess {
    /// Converts this into a rejection. `what` describes the records.
    pub(crate) fn too_many(self, what: &str) -> Rejection {
        Rejection::too_many(&format!("{what} for this {}", self.owner.as_str()), self.limit)
    }
}

/// Checks that `writer` is within its share of `total`. `used` is the combined usage of all
/// writers, and `held` returns one writer's usage.
pub(crate) fn check_writer(
    writer: Writer,
    used: u64,
    total: u64,
    held: impl Fn(Writer) -> u64,
) -> Result<(), Excess> {
    let check = |writer, owner, all: u64, total| {
        let used = held(writer);
        let limit = share(total, all.saturating_sub(used), 2);
        if used > limit { Err(Excess { owner, used, limit }) } else { Ok((used, limit)) }
    };

    match writer {
        Writer::Agent(_) => check(writer, ShareOwner::Agent, used, total)?,
        Writer::Person(_) => check(writer, ShareOwner::Person, used, total)?,
        Writer::OnBehalf((agent, person)) => {
            check(Writer::Person(person), ShareOwner::Person, used, total)?;
            let (agent_used, agent_share) =
                check(Writer::Agent(agent), ShareOwner::Agent, used, total)?;
            check(writer, ShareOwner::Person, agent_used, agent_share)?
        }
    };
    Ok(())
}

impl SecretHolders {
    /// Returns the set if it is small enough to store, and an error otherwise. Truncating the set
    /// would be unsafe: an attacker could add holders until their own entry was dropped.
    pub(crate) fn bounded(self) -> Result<Self, Rejection> {
        self.check_at_most(limits::SECRET_HOLDERS_MAX)
    }

    /// Like [`Self::bounded`], but with a lower limit that leaves room for the callers who inherit
    /// these holders.
    pub(crate) fn bounded_for_sharing(self) -> Result<Self, Rejection> {
        self.check_at_most(limits::SHARED_SECRET_HOLDERS_MAX)
    }

    fn check_at_most(self, max: usize) -> Result<Self, Rejection> {
        if self.count() <= max {
            return Ok(self);
        }
        let what = "keys and people linked to one credential or request";
        Err(Rejection::too_many(what, max as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Adds one record for a tenant if the limits allow it.
    fn take(held: &mut [u64], tenant: usize, max: u64) -> bool {
        let own = Bound { used: held[tenant], max, what: "own" };
        let all = Bound { used: held.iter().sum(), max: 1_000, what: "all" };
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
    fn error_names_the_limit_or_the_share() {
        let bound = |used, max, what| Bound { used, max, what };
        let check_usage =
            |more, own, all| check(more, &bound(own, 10, "own"), &bound(all, 100, "all"));
        assert_eq!(check_usage(1, 9, 9), Ok(()));
        assert_eq!(check_usage(1, 10, 10), Err(Rejection::too_many("own", 10)));
        assert_eq!(check_usage(3, 8, 8), Err(Rejection::too_many("own", 10)));
        assert_eq!(check_usage(3, 1, 98), Err(Rejection::too_many("all", 100)));
        let share = Rejection::too_many("own, because others are using the rest", 5);
        assert_eq!(check_usage(1, 5, 95), Err(share));
    }
}
