//! Values that the leader attaches to a command in its memory. They are neither stored nor sent.

use std::sync::{Arc, Mutex, PoisonError};

/// A value for one later use, if this node has one. Clones share it. It is not a part of the
/// command, so all values are equal.
pub(crate) struct Attached<T>(Option<Arc<Mutex<Option<T>>>>);

impl<T> Attached<T> {
    pub(crate) fn new(value: Option<T>) -> Attached<T> {
        Attached(value.map(|value| Arc::new(Mutex::new(Some(value)))))
    }

    /// Returns the value, but only once: the command stays in the cache of the log, and must not
    /// keep the value alive.
    pub(crate) fn take(&self) -> Option<T> {
        self.0.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

impl<T> Clone for Attached<T> {
    fn clone(&self) -> Attached<T> {
        Attached(self.0.clone())
    }
}

impl<T> PartialEq for Attached<T> {
    fn eq(&self, _: &Attached<T>) -> bool {
        true
    }
}

impl<T> Eq for Attached<T> {}
