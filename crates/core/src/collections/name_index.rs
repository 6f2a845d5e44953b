//! Finds records by a name that ignores case.

use imbl::{OrdMap, OrdSet};

/// An index of names and their [keys](crate::spelling), per scope.
///
/// Which letters have a lowercase depends on Unicode's version, so a name's key can differ between
/// the releases that store it and look it up. A name therefore always finds itself as it is spelled,
/// and two names that one release told apart can share a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct NameIndex<Scope: Ord + Copy, Id: Ord + Copy> {
    by_key: OrdSet<(Scope, String, Option<Id>)>,
    /// Omits ASCII names, whose keys never change.
    by_spelling: OrdMap<(Scope, String), Id>,
}

impl<Scope: Ord + Copy, Id: Ord + Copy> Default for NameIndex<Scope, Id> {
    fn default() -> Self {
        Self { by_key: OrdSet::new(), by_spelling: OrdMap::new() }
    }
}

impl<Scope: Ord + Copy, Id: Ord + Copy> NameIndex<Scope, Id> {
    /// Returns the record with exactly this name, or else the first with this key.
    pub(crate) fn find(&self, scope: Scope, name: &str, key: &str) -> Option<Id> {
        if !name.is_ascii()
            && let Some(id) = self.by_spelling.get(&(scope, name.to_owned()))
        {
            return Some(*id);
        }

        // `None` sorts before every ID.
        let (next_scope, next_key, id) = self.by_key.get_next(&(scope, key.to_owned(), None))?;
        id.filter(|_| *next_scope == scope && next_key == key)
    }

    pub(crate) fn insert(&mut self, scope: Scope, name: &str, key: &str, id: Id) {
        self.by_key.insert((scope, key.to_owned(), Some(id)));
        if !name.is_ascii() {
            self.by_spelling.insert((scope, name.to_owned()), id);
        }
    }

    pub(crate) fn remove(&mut self, scope: Scope, name: &str, key: &str, id: Id) {
        self.by_key.remove(&(scope, key.to_owned(), Some(id)));
        self.by_spelling.remove(&(scope, name.to_owned()));
    }
}
