//! Tasks and threads, backed by tokio and the operating system or by a custom scheduler such as the
//! simulation's.

use std::future::Future;
use std::marker::PhantomData;
use std::panic::resume_unwind;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::Duration;

use authrai_scheduling::{Job, Output};
use futures_util::FutureExt;
use openraft::{AsyncRuntime, OptionalSend, TokioRuntime};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::sync::oneshot;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument;

use super::network::Pending;
use super::runtime::{self, Runtime};
use crate::base::error::Fatal;

pub(crate) type Boxed = Pin<Box<dyn Future<Output = ()> + Send>>;
pub(crate) type Abort = Box<dyn Fn() + Send + Sync>;

/// A task scheduler that replaces tokio.
pub(crate) trait Scheduler: Send + Sync {
    fn spawn(&self, task: Boxed) -> Abort;
    /// Spawns work that writes to disk. In production, it gets a dedicated thread.
    fn spawn_worker(&self, work: Boxed) -> Abort;
    fn fill_random(&self, bytes: &mut [u8]);
}

tokio::task_local! {
    /// The spawner of the current task's environment.
    static CURRENT: Tasks;
}

/// Spawns tasks. Clones share the scheduler.
#[derive(Clone, Default)]
pub(crate) enum Tasks {
    /// On the caller's runtime.
    #[default]
    Current,
    /// On the node's own runtime.
    Dedicated(Arc<Runtime>),
    Custom(Arc<dyn Scheduler>),
}

impl Tasks {
    /// Starts a runtime, which runs until the last clone is dropped.
    pub(crate) fn dedicated() -> Result<Tasks, Fatal> {
        match Runtime::new() {
            Ok(runtime) => Ok(Tasks::Dedicated(Arc::new(runtime))),
            Err(error) => {
                Err(Fatal::Consensus { detail: format!("cannot start its runtime: {error}") })
            }
        }
    }

    #[cfg_attr(not(test), expect(dead_code, reason = "production runs on tokio"))]
    pub(crate) fn on(scheduler: Arc<dyn Scheduler>) -> Tasks {
        Tasks::Custom(scheduler)
    }

    pub(crate) fn spawn<F>(&self, future: F) -> Task<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        Task::new(self.spawn_erased(Box::pin(future.map(Output::new))))
    }

    fn spawn_erased(&self, future: Pending<'static, Output>) -> AnyTask {
        match self {
            Tasks::Current => AnyTask::Tokio(tokio::spawn(future)),
            Tasks::Dedicated(runtime) => AnyTask::Tokio(runtime.handle.spawn(future)),
            Tasks::Custom(scheduler) => {
                self.spawn_on_scheduler(future, |task| scheduler.spawn(task))
            }
        }
    }

    /// Runs `future` on the node's runtime, even if the caller is on another runtime. Dropping the
    /// returned future cancels the work.
    ///
    /// Use this for work that opens a socket or takes an async lock. If it ran on an overloaded
    /// application runtime, it would stall every other user of that socket or lock.
    pub(crate) async fn run<T: Send + 'static>(&self, future: Pending<'static, T>) -> T {
        let runtime = match self {
            Tasks::Dedicated(runtime) if !runtime::is_current() => runtime,
            Tasks::Dedicated(_) | Tasks::Current | Tasks::Custom(_) => return future.await,
        };

        let future: Pending<'static, Output> = Box::pin(future.map(Output::new).in_current_span());
        let task = AbortOnDropHandle::new(runtime.handle.spawn(future));
        // `self` keeps the runtime alive, so the task can only fail by panicking.
        task.await.unwrap_or_else(|error| resume_unwind(error.into_panic())).take()
    }

    /// Runs `work`, which may block.
    pub(crate) fn spawn_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Task<T> {
        Task::new(self.spawn_job(Job::new(work)))
    }

    fn spawn_job(&self, job: Job) -> AnyTask {
        match self {
            Tasks::Current => AnyTask::Tokio(job.spawn()),
            Tasks::Dedicated(runtime) => AnyTask::Tokio(job.spawn_on(&runtime.handle)),
            Tasks::Custom(_) => self.spawn_erased(Box::pin(async move { job.run() })),
        }
    }

    /// Like [`Tasks::spawn_blocking`], but waits for the result. A panic is a fatal error.
    pub(crate) async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Fatal> + Send + 'static,
    ) -> Result<T, Fatal> {
        self.spawn_blocking(work).await.map_err(|error| Fatal::Consensus {
            detail: format!("a storage task failed: {error}"),
        })?
    }

    /// Runs `work` on a dedicated thread, where it may block.
    pub(crate) fn worker(&self, work: impl Future<Output = ()> + Send + 'static) -> Worker {
        match self {
            Tasks::Current | Tasks::Dedicated(_) => {
                Worker::Thread(thread::spawn(move || block_on(work)))
            }
            Tasks::Custom(scheduler) => {
                let work = Box::pin(work.map(Output::new));
                let task = self.spawn_on_scheduler(work, |task| scheduler.spawn_worker(task));
                Worker::Task(Task::new(task))
            }
        }
    }

    /// Runs a read-only check on a dedicated thread, where it may block. With a custom scheduler,
    /// the check is skipped.
    pub(crate) fn background_check(&self, check: impl FnOnce() + Send + 'static) -> Worker {
        match self {
            Tasks::Current | Tasks::Dedicated(_) => Worker::Thread(thread::spawn(check)),
            Tasks::Custom(_) => Worker::Omitted,
        }
    }

    pub(crate) fn fill_random(&self, bytes: &mut [u8]) -> Result<(), getrandom::Error> {
        match self {
            Tasks::Current | Tasks::Dedicated(_) => getrandom::fill(bytes),
            Tasks::Custom(scheduler) => {
                scheduler.fill_random(bytes);
                Ok(())
            }
        }
    }

    /// Runs `future` with `self` as the task-local spawner. The consensus engine finds its
    /// scheduler through this task-local, because it takes its runtime as a type parameter, which
    /// cannot carry a value.
    pub(crate) async fn scope<F: Future>(&self, future: F) -> F::Output {
        CURRENT.scope(self.clone(), future).await
    }

    fn spawn_on_scheduler(
        &self,
        future: Pending<'static, Output>,
        spawn: impl FnOnce(Boxed) -> Abort,
    ) -> AnyTask {
        let (done, value) = oneshot::channel();
        let task = async move {
            // It is fine if the receiver was dropped.
            let _ = done.send(future.await);
        };
        let abort = spawn(Box::pin(CURRENT.scope(self.clone(), task)));
        AnyTask::Scheduled { value, abort }
    }
}

/// A handle to a spawned task. Dropping it detaches the task.
pub(crate) struct Task<T> {
    task: AnyTask,
    output: PhantomData<fn() -> T>,
}

/// A task whose type is erased, so that the runtime's code for it is compiled only once.
enum AnyTask {
    Tokio(tokio::task::JoinHandle<Output>),
    Scheduled { value: oneshot::Receiver<Output>, abort: Abort },
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum TaskError {
    #[error(transparent)]
    Tokio(tokio::task::JoinError),
    #[error("the task was aborted")]
    Aborted,
}

impl<T> Task<T> {
    fn new(task: AnyTask) -> Self {
        Self { task, output: PhantomData }
    }

    pub(crate) fn abort(&self) {
        match &self.task {
            AnyTask::Tokio(task) => task.abort(),
            AnyTask::Scheduled { abort, .. } => abort(),
        }
    }
}

impl<T: 'static> Future for Task<T> {
    type Output = Result<T, TaskError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let output = match &mut self.task {
            AnyTask::Tokio(task) => Pin::new(task).poll(cx).map_err(TaskError::Tokio),
            AnyTask::Scheduled { value, .. } => {
                Pin::new(value).poll(cx).map_err(|_| TaskError::Aborted)
            }
        };
        output.map_ok(Output::take)
    }
}

/// Background work that runs for the node's lifetime.
pub(crate) enum Worker {
    Thread(thread::JoinHandle<()>),
    Task(Task<()>),
    Omitted,
}

impl Worker {
    /// Joins a worker that has been told to stop. If it panicked, logs an error with its `name`.
    pub(crate) async fn join(self, name: &str) {
        let succeeded = match self {
            Worker::Thread(thread) => {
                let joining = tokio::task::spawn_blocking(move || thread.join().is_ok());
                joining.await.unwrap_or(false)
            }
            Worker::Task(task) => task.await.is_ok(),
            Worker::Omitted => true,
        };

        if !succeeded {
            tracing::error!(worker = name, "a worker panicked");
        }
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Runs `future` on this thread, without a runtime.
fn block_on(future: impl Future<Output = ()>) {
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    let mut future = pin!(future);
    while future.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
        thread::park();
    }
}

/// The consensus engine's runtime: tokio, spawning through the current environment.
#[derive(Debug)]
pub(crate) struct Engine(TokioRuntime);

fn current() -> Tasks {
    CURRENT.try_with(Clone::clone).unwrap_or_default()
}

impl AsyncRuntime for Engine {
    type JoinError = TaskError;
    type JoinHandle<T: OptionalSend + 'static> = Task<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = <TokioRuntime as AsyncRuntime>::Instant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> =
        <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = SmallRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Task<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        current().spawn(future)
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        TokioRuntime::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        TokioRuntime::timeout_at(deadline, future)
    }

    fn is_panic(error: &TaskError) -> bool {
        matches!(error, TaskError::Tokio(error) if error.is_panic())
    }

    /// Random numbers for election timeouts.
    fn thread_rng() -> SmallRng {
        let mut seed = <SmallRng as SeedableRng>::Seed::default();
        match current().fill_random(&mut seed) {
            Ok(()) => SmallRng::from_seed(seed),
            Err(_) => SmallRng::from_rng(&mut rand::rng()),
        }
    }

    fn new(threads: usize) -> Engine {
        Engine(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}
