//! In-memory values that the leader attaches to a command. They are never persisted or replicated.

use std::sync::Arc;

use parking_lot::Mutex;

/// An optional, node-local value that can be taken once. Clones share it. It is not part of the
/// command, so all instances compare equal.
pub(crate) struct Attached<T>(Option<Arc<Mutex<Option<T>>>>);

impl<T> Attached<T> {
    pub(crate) fn new(value: Option<T>) -> Attached<T> {
        Attached(value.map(|value| Arc::new(Mutex::new(Some(value)))))
    }

    /// Takes the value. The command stays in the log cache, so a value that was left attached would
    /// stay in memory with it.
    pub(crate) fn take(&self) -> Option<T> {
        self.0.as_ref()?.lock().take()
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
