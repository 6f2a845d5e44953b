//! Forecasts when a disk will fill up, given sources that grow at a constant rate until they level
//! off.

/// One source of disk growth.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Growth {
    /// The growth rate. Never negative.
    pub bytes_per_s: f64,
    /// How long the growth continues, or infinity if it never levels off.
    pub lasts_s: f64,
}

/// Projected disk usage at the current rates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Forecast {
    /// Bytes added per day, ignoring deletions.
    pub bytes_per_day: u64,
    /// Seconds until the disk is full, or `None` if growth levels off first.
    pub full_in_s: Option<u64>,
}

impl Forecast {
    /// Combines `growths` into a forecast for a disk with `free_bytes` free.
    pub fn new(growths: &[Growth], free_bytes: u64) -> Self {
        // The total rate is constant until the next source levels off.
        let mut growths = growths.to_vec();
        growths.sort_by(|left, right| left.lasts_s.total_cmp(&right.lasts_s));
        let mut rate: f64 = growths.iter().map(|growth| growth.bytes_per_s).sum();
        let bytes_per_day = (rate * 86_400.0) as u64;

        let mut free = free_bytes as f64;
        for next in growths.iter().filter(|growth| growth.bytes_per_s > 0.0) {
            // Use `max`, because rounding in earlier subtractions can leave `rate` below this
            // source's own rate.
            let full_in_s = free / rate.max(next.bytes_per_s);
            if full_in_s <= next.lasts_s {
                return Self { bytes_per_day, full_in_s: Some(full_in_s as u64) };
            }

            rate -= next.bytes_per_s;
            free -= next.bytes_per_s * next.lasts_s;
        }
        Self { bytes_per_day, full_in_s: None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_full_when_the_sum_of_all_growths_reaches_its_free_space() {
        const FOR_EVER: f64 = f64::INFINITY;
        for (growths, full_in_s) in [
            (vec![], None),
            (vec![(0.0, FOR_EVER)], None),
            (vec![(10.0, FOR_EVER)], Some(100)),
            (vec![(10.0, 0.0)], None),
            (vec![(10.0, 99.0)], None),
            (vec![(10.0, 101.0)], Some(100)),
            (vec![(10.0, 60.0), (10.0, 60.0)], Some(50)),
            (vec![(1.0, FOR_EVER), (10.0, 60.0), (500.0, 0.0)], Some(400)),
        ] {
            let growth = |&(bytes_per_s, lasts_s)| Growth { bytes_per_s, lasts_s };
            let all: Vec<_> = growths.iter().map(growth).collect();
            assert_eq!(Forecast::new(&all, 1_000).full_in_s, full_in_s, "{growths:?}");
        }
    }
}
