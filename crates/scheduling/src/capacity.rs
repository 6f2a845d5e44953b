//! The capacity of a shared resource, and a macro for declaring a crate's capacities.

/// How much of a resource a node has, and how much of it one key may hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Capacity {
    /// The maximum units held across all keys.
    pub total: usize,
    /// The maximum units per key, regardless of how many are free.
    pub per_key: usize,
}

impl Capacity {
    /// Creates a capacity. Both values are clamped to at least 1.
    pub const fn new(total: usize, per_key: usize) -> Self {
        Self {
            total: if total == 0 { 1 } else { total },
            per_key: if per_key == 0 { 1 } else { per_key },
        }
    }

    /// Lowers the total to at most `total`, and the per-key limit in proportion.
    pub fn shrink_to(self, total: usize) -> Self {
        let total = total.min(self.total);
        Self::new(total, self.per_key * total / self.total)
    }

    /// Lowers the per-key limit to at most `per_key`.
    pub fn per_key_at_most(self, per_key: usize) -> Self {
        Self::new(self.total, per_key.min(self.per_key))
    }
}

/// Returns half the number of CPUs, rounded down.
pub fn half_the_cpus() -> usize {
    std::thread::available_parallelism().map_or(0, |cpus| cpus.get() / 2)
}

/// Declares a [`Capacity`] constant for each row. Also generates a test that checks, for each
/// capacity, that one key cannot starve another. A row is a doc comment followed by
/// `NAME { total: 64, per_key: 8 }`.
#[doc(hidden)]
#[macro_export]
macro_rules! __capacities {
    ($($(#[$doc:meta])+ $name:ident { total: $total:expr, per_key: $per_key:expr })+) => {
        $(
            $(#[$doc])+
            pub const $name: $crate::Capacity = $crate::Capacity::new($total, $per_key);
        )+

        #[test]
        fn no_key_can_starve_another() {
            $($crate::check::assert_fair(stringify!($name), $name);)+
        }
    };
}

#[doc(inline)]
pub use __capacities as capacities;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjustments_only_lower_a_capacity_and_never_to_zero() {
        let capacity = Capacity::new(512, 256);
        let sizes = |Capacity { total, per_key }| (total, per_key);
        let shrunk = [9_999, 101, 0].map(|total| sizes(capacity.shrink_to(total)));
        assert_eq!(shrunk, [(512, 256), (101, 50), (1, 1)]);
        let capped = [9_999, 3, 0].map(|per_key| sizes(capacity.per_key_at_most(per_key)));
        assert_eq!(capped, [(512, 256), (512, 3), (512, 1)]);
    }
}
