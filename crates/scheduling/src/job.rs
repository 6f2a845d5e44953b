//! Work for another thread, with its type erased.
//!
//! Tokio compiles its whole task machinery for each type of closure or future that it spawns, and
//! so does every generic queue in front of it. Behind a [`Job`], all of that is compiled once.

use std::any::Any;

use tokio::{runtime::Handle, task::JoinHandle};

/// A closure whose result is an [`Output`].
pub struct Job(Box<dyn FnOnce() -> Output + Send>);

impl Job {
    /// Erases the type of `work`.
    pub fn new<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Self {
        Self(Box::new(move || Output::new(work())))
    }

    /// Makes the job own `guard` until it finishes, even if its caller is dropped.
    #[must_use]
    pub fn holding(self, guard: impl Send + 'static) -> Self {
        Self(Box::new(move || {
            let _guard = guard;
            self.run()
        }))
    }

    /// Starts the job on a blocking thread of the current runtime.
    ///
    /// # Panics
    ///
    /// Outside a Tokio runtime.
    pub fn spawn(self) -> JoinHandle<Output> {
        self.spawn_on(&Handle::current())
    }

    /// Starts the job on a blocking thread of `runtime`.
    pub fn spawn_on(self, runtime: &Handle) -> JoinHandle<Output> {
        runtime.spawn_blocking(self.0)
    }

    /// Runs the job on this thread.
    pub fn run(self) -> Output {
        (self.0)()
    }
}

/// The result of a [`Job`] or a task.
pub struct Output(Box<dyn Any + Send>);

impl Output {
    /// Erases the type of `value`.
    pub fn new<T: Send + 'static>(value: T) -> Self {
        Self(Box::new(value))
    }

    /// Returns the value. Call this next to the code that erased it, so that the compiler infers
    /// the same `T` for both.
    ///
    /// # Panics
    ///
    /// If the value has another type.
    pub fn take<T: 'static>(self) -> T {
        *self.0.downcast().expect("the output has the type that its job returns")
    }
}
