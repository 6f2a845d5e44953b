//! Finds other spellings of an argument's name.
//!
//! Decoders disagree on names: Go's ignores case, and protobuf's reads `rangeEnd` as `range_end`. A
//! rule that reads one spelling could otherwise be evaded with another.

use std::{
    collections::{BTreeMap, HashMap, btree_map::Entry},
    ptr,
};

use authrai_call::folded;
use serde_json::{Map, Value as Json};

use super::{cause::Cause, meter::Meter};

const SEPARATORS: [char; 2] = ['_', '-'];

/// Objects that exceed either of these limits are indexed instead of scanned.
const SCANNED_NAMES_MAX: usize = 16;
const SCANNED_NAME_MAX_BYTES: usize = 64;

/// Names that a scan compares per step.
const NAMES_PER_STEP: usize = 2;
/// The fixed cost of normalizing a name and looking it up.
const NORMALIZE_STEPS: u64 = 4;
const NORMALIZED_BYTES_PER_STEP: u64 = 4;

/// The normalized names of a call's large objects, keyed by each object's address.
///
/// Each object is indexed once per call, and that work is not charged to any condition. So a caller
/// cannot make a lookup more expensive by padding the object with extra members.
#[derive(Debug, Default)]
pub struct Spellings {
    by_address: BTreeMap<usize, HashMap<String, usize>>,
}

impl Spellings {
    /// Fails if `object` has another spelling of `name`. The object must outlive this index.
    pub(super) fn check(
        &mut self,
        object: &Map<String, Json>,
        name: &str,
        meter: &mut Meter,
    ) -> Result<(), Cause> {
        let is_small =
            object.len() <= SCANNED_NAMES_MAX && object.keys().all(|name| is_short_ascii(name));
        if is_small && is_short_ascii(name) {
            meter.charge((object.len() / NAMES_PER_STEP) as u64)?;
            let is_respelled = object.keys().any(|other| other != name && is_alike(other, name));
            return if is_respelled { Err(Cause::Spelling) } else { Ok(()) };
        }

        meter.charge(normalize_cost(name))?;
        let address = ptr::from_ref(object).addr();
        let index = match self.by_address.entry(address) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(index(object, meter)?),
        };

        let spellings = index.get(&normalized(name));
        let expected = usize::from(object.contains_key(name));
        if spellings.is_some_and(|count| *count > expected) { Err(Cause::Spelling) } else { Ok(()) }
    }
}

/// Fails if one of `names` is another spelling of `name`. Unlike [`Spellings`], it keeps no index.
pub fn check_each<'a>(
    names: impl Iterator<Item = &'a String>,
    name: &str,
    meter: &mut Meter,
) -> Result<(), Cause> {
    meter.charge(normalize_cost(name))?;
    let normalized_name = normalized(name);

    for other in names {
        meter.charge(normalize_cost(other))?;
        if other != name && normalized(other) == normalized_name {
            return Err(Cause::Spelling);
        }
    }
    Ok(())
}

/// Counts the spellings of each name in `object`.
fn index(object: &Map<String, Json>, meter: &mut Meter) -> Result<HashMap<String, usize>, Cause> {
    meter.charge_attempt(object.len() as u64)?;
    meter.charge_attempt(object.keys().map(|name| normalize_cost(name)).sum())?;

    let mut counts = HashMap::with_capacity(object.len());
    for name in object.keys() {
        *counts.entry(normalized(name)).or_default() += 1;
    }
    Ok(counts)
}

const fn normalize_cost(name: &str) -> u64 {
    NORMALIZE_STEPS + name.len() as u64 / NORMALIZED_BYTES_PER_STEP
}

const fn is_short_ascii(name: &str) -> bool {
    name.len() <= SCANNED_NAME_MAX_BYTES && name.is_ascii()
}

/// A name with its leading and trailing separators split off. They are significant: `_id` is not
/// `id`.
struct Parts<'a> {
    leading: &'a str,
    inner: &'a str,
    trailing: &'a str,
}

impl<'a> Parts<'a> {
    fn of(name: &'a str) -> Self {
        let (leading, rest) = name.split_at(name.len() - name.trim_start_matches(SEPARATORS).len());
        let (inner, trailing) = rest.split_at(rest.trim_end_matches(SEPARATORS).len());
        Self { leading, inner, trailing }
    }

    fn ascii_letters(&self) -> impl Iterator<Item = u8> {
        self.inner
            .bytes()
            .filter(|byte| !SEPARATORS.contains(&char::from(*byte)))
            .map(|byte| byte.to_ascii_lowercase())
    }
}

/// Returns the form that all spellings of `name` share.
pub fn normalized(name: &str) -> String {
    let Parts { leading, inner, trailing } = Parts::of(name);
    [leading, &folded(&inner.replace(SEPARATORS, "")), trailing].concat()
}

/// Whether two ASCII names have the same [`normalized`] form, without allocating.
fn is_alike(left: &str, right: &str) -> bool {
    let left = Parts::of(left);
    let right = Parts::of(right);

    left.ascii_letters().eq(right.ascii_letters())
        && left.leading == right.leading
        && left.trailing == right.trailing
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn a_scan_and_an_index_agree(one in "[aAb_-]{0,5}", other in "[aAb_-]{0,5}") {
            prop_assert_eq!(is_alike(&one, &other), normalized(&one) == normalized(&other));
        }
    }
}
