//! Rows for values of any size that fit into the pages of the store.
//!
//! If a value is larger than a quarter of a segment, sled moves it to a separate file, together
//! with its page, and nothing syncs that file. Therefore each value is divided into parts of
//! limited size, under keys that end with the number of the part. Each part begins with the number
//! of parts. All parts of a value are written in one batch. This module must not know the content
//! of the values.

use crate::base::environment::rows::{Batch, Range, Tree};
use crate::base::error::{DamagedPart, Fatal};
use crate::base::limits::ROW_PART_MAX_BYTES;

const PART_BYTES: usize = 2;

pub(crate) type Row = (Vec<u8>, Vec<u8>);

/// The rows of a tree. Errors name the part of the store that `what` describes.
#[derive(Clone, Copy)]
pub(crate) struct Rows<'a> {
    pub tree: &'a Tree,
    pub what: DamagedPart,
}

fn part_key(key: &[u8], part: u16) -> Vec<u8> {
    [key, &part.to_be_bytes()].concat()
}

/// Adds `value` to `batch` under `key`.
pub(crate) fn put(batch: &mut Batch, key: &[u8], value: &[u8]) {
    let mut chunks = value.chunks(ROW_PART_MAX_BYTES);
    // The codec limits values to about a thousand parts. An empty value has one.
    let parts = chunks.len().max(1) as u16;
    for part in 0..parts {
        let bytes = [parts.to_le_bytes().as_slice(), chunks.next().unwrap_or_default()].concat();
        batch.insert(part_key(key, part), bytes);
    }
}

impl Rows<'_> {
    /// Applies `batch` to the tree. `doing` names the operation in errors.
    pub(crate) fn write(&self, batch: Batch, doing: &str) -> Result<(), Fatal> {
        self.tree.apply_batch(batch).map_err(|e| Fatal::sled(self.what, doing, e))
    }

    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fatal> {
        self.part(key, 0)?.map(|first| self.join(key, &first)).transpose()
    }

    /// Returns the last row whose key is in `low..=key`.
    pub(crate) fn last_up_to(&self, low: &[u8], key: &[u8]) -> Result<Option<Row>, Fatal> {
        self.last(low, &part_key(key, u16::MAX))
    }

    pub(crate) fn last_with_prefix(&self, prefix: &[u8]) -> Result<Option<Row>, Fatal> {
        self.last(prefix, &super::keys::prefix_end(prefix))
    }

    fn last(&self, low: &[u8], high: &[u8]) -> Result<Option<Row>, Fatal> {
        let found = self.tree.range(low, high).next_back().transpose();
        let Some((full_key, _)) = found.map_err(|e| self.error(e))? else { return Ok(None) };
        let key = self.strip(&full_key)?;
        let value = self.get(key)?.ok_or_else(|| self.missing(key, 0))?;
        Ok(Some((key.to_vec(), value)))
    }

    /// Returns the first key in `low..high`, without reading the value.
    pub(crate) fn first_key(&self, low: &[u8], high: &[u8]) -> Result<Option<Vec<u8>>, Fatal> {
        let found = self.tree.range(low, high).next().transpose().map_err(|e| self.error(e))?;
        found.map(|(full_key, _)| Ok(self.strip(&full_key)?.to_vec())).transpose()
    }

    /// Returns the rows whose keys are in `low..high`, in order.
    pub(crate) fn from<'b>(
        &'b self,
        low: &[u8],
        high: &[u8],
    ) -> impl Iterator<Item = Result<Row, Fatal>> + 'b {
        let mut parts = self.tree.range(low, high);
        std::iter::from_fn(move || self.next_row(&mut parts).transpose())
    }

    fn next_row(&self, parts: &mut Range) -> Result<Option<Row>, Fatal> {
        for part in parts {
            let (full_key, part) = part.map_err(|e| self.error(e))?;
            let key = self.strip(&full_key)?;
            // All parts are read with the first one. A row without a first part is damaged.
            if full_key.ends_with(&[0; PART_BYTES]) {
                return Ok(Some((key.to_vec(), self.join(key, &part)?)));
            }
            self.part(key, 0)?.ok_or_else(|| self.missing(key, 0))?;
        }
        Ok(None)
    }

    pub(crate) fn remove(&self, batch: &mut Batch, key: &[u8]) -> Result<(), Fatal> {
        let Some(first) = self.part(key, 0)? else { return Ok(()) };
        for part in 0..self.parts(key, &first)? {
            batch.remove(part_key(key, part));
        }
        Ok(())
    }

    fn part(&self, key: &[u8], part: u16) -> Result<Option<sled::IVec>, Fatal> {
        self.tree.get(&part_key(key, part)).map_err(|e| self.error(e))
    }

    fn parts(&self, key: &[u8], first: &[u8]) -> Result<u16, Fatal> {
        let parts = first.first_chunk::<PART_BYTES>().map(|p| u16::from_le_bytes(*p));
        parts
            .filter(|parts| *parts > 0)
            .ok_or_else(|| Fatal::damaged(self.what, place(key), "the number of parts is missing"))
    }

    fn join(&self, key: &[u8], first: &[u8]) -> Result<Vec<u8>, Fatal> {
        let parts = self.parts(key, first)?;
        let mut value = first[PART_BYTES..].to_vec();
        for n in 1..parts {
            let part = self.part(key, n)?.ok_or_else(|| self.missing(key, n))?;
            if self.parts(key, &part)? != parts {
                return Err(Fatal::damaged(self.what, place(key), "parts of different rows"));
            }
            value.extend_from_slice(&part[PART_BYTES..]);
        }
        Ok(value)
    }

    fn strip<'k>(&self, full_key: &'k [u8]) -> Result<&'k [u8], Fatal> {
        full_key
            .len()
            .checked_sub(PART_BYTES)
            .map(|len| &full_key[..len])
            .ok_or_else(|| Fatal::damaged(self.what, place(full_key), "the key is too short"))
    }

    fn missing(&self, key: &[u8], part: u16) -> Fatal {
        Fatal::damaged(self.what, place(key), format!("part {part} is missing"))
    }

    fn error(&self, e: sled::Error) -> Fatal {
        Fatal::sled_read(self.what, "reading rows", e)
    }
}

/// Returns the place of a row as text for messages.
pub(crate) fn place(key: &[u8]) -> String {
    format!("row {}", key.escape_ascii())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::suite::sled;

    fn tree() -> (sled::Db, Tree) {
        let db = sled::Config::new().temporary(true).open().expect("opens");
        let tree = db.open_tree("t").expect("opens");
        (db, Box::new(tree))
    }

    fn write(tree: &Tree, rows: &[(&[u8], &[u8])]) {
        let mut batch = Batch::default();
        for (key, value) in rows {
            put(&mut batch, key, value);
        }
        tree.apply_batch(batch).expect("writes");
    }

    #[test]
    fn values_of_any_size_are_stored_in_parts_within_the_limit() {
        let (_db, tree) = tree();
        let rows = Rows { tree: &tree, what: DamagedPart::Log };
        for len in [0, 1, ROW_PART_MAX_BYTES, ROW_PART_MAX_BYTES + 1, 5 * ROW_PART_MAX_BYTES] {
            let value = (0..len).map(|n| n as u8).collect::<Vec<_>>();
            write(&tree, &[(b"k", &value)]);
            assert_eq!(rows.get(b"k"), Ok(Some(value)), "{len}");
        }
        for part in sled(&tree).iter().values() {
            assert!(part.expect("reads").len() <= ROW_PART_MAX_BYTES + PART_BYTES);
        }
    }

    #[test]
    fn rows_of_any_number_of_parts_are_found() {
        let (_db, tree) = tree();
        let rows = Rows { tree: &tree, what: DamagedPart::Log };
        let big = vec![7; 3 * ROW_PART_MAX_BYTES];
        write(&tree, &[(b"a", b"1"), (b"b", &big), (b"d", b"4")]);
        let keys =
            |from: &[u8]| rows.from(from, b"z").map(|r| r.expect("reads").0).collect::<Vec<_>>();
        assert_eq!(keys(b"a"), [b"a".to_vec(), b"b".to_vec(), b"d".to_vec()]);
        assert_eq!(rows.last_up_to(b"a", b"c"), Ok(Some((b"b".to_vec(), big))));
        assert_eq!(rows.last_with_prefix(b"d"), Ok(Some((b"d".to_vec(), b"4".to_vec()))));
        let mut batch = Batch::default();
        rows.remove(&mut batch, b"b").expect("reads");
        tree.apply_batch(batch).expect("writes");
        assert_eq!(sled(&tree).len(), 2);
    }

    #[test]
    fn a_missing_part_is_damage() {
        let (_db, tree) = tree();
        let rows = Rows { tree: &tree, what: DamagedPart::Log };
        for gone in 0..3u16 {
            write(&tree, &[(b"a", &vec![7; 3 * ROW_PART_MAX_BYTES])]);
            sled(&tree).remove(part_key(b"a", gone)).expect("writes");
            let got = rows.from(b"a", b"b").next();
            assert!(matches!(got, Some(Err(Fatal::Damaged { .. }))), "{gone}: {got:?}");
        }
    }
}
