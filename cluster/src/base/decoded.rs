//! The decoded form of a command, which the leader keeps from its check until it applies the command.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};

type AnyCommand = Box<dyn Any + Send>;

/// A decoded command, if this node has one. It is neither stored nor sent, and all values are equal.
#[derive(Clone, Default)]
pub(crate) struct Decoded(Option<Arc<Mutex<Option<AnyCommand>>>>);

impl Decoded {
    pub(crate) fn new<C: Send + 'static>(command: Option<C>) -> Decoded {
        let erase = |command| Box::new(command) as AnyCommand;
        Decoded(command.map(|command| Arc::new(Mutex::new(Some(erase(command))))))
    }

    /// Returns the command, but only once: the entry stays in the cache of the log, and the decoded
    /// form is much larger.
    pub(crate) fn take<C: 'static>(&self) -> Option<C> {
        let command = self.0.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner).take()?;
        command.downcast().ok().map(|command| *command)
    }
}

impl PartialEq for Decoded {
    fn eq(&self, _: &Decoded) -> bool {
        true
    }
}

impl Eq for Decoded {}
