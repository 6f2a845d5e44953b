//! The executor, which runs every simulated node's tasks on one thread, in an order determined by
//! the seed.
//!
//! The simulation runs in a single tokio runtime with paused time, which advances to the next timer
//! only when no task is runnable. tokio's wake order has no effect, because the executor collects
//! the runnable tasks in a set and picks one at random. A paused node's tasks do not run; a killed
//! node's tasks are dropped.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::{Future, poll_fn};
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use parking_lot::Mutex;
use tokio::time::Instant;

use super::clocks::Clocks;
use super::dice::SimRng;
use super::trace::Trace;
use crate::base::environment::tasks::Boxed;

/// The node id for everything outside the nodes: the network, the clients and fault injection.
pub const OUTSIDE: u64 = 0;
/// The number of steps without time advancing after which the run is considered livelocked.
const STEPS_AT_ONCE_MAX: u64 = 200_000;

thread_local! {
    static SIMULATION: RefCell<Option<Arc<Simulation>>> = const { RefCell::new(None) };
}

/// One run.
pub struct Simulation {
    inner: Mutex<Inner>,
    ready: Arc<Ready>,
    pub trace: Mutex<Trace>,
    pub world: super::world::Shared,
    begun: Instant,
}

struct Inner {
    tasks: BTreeMap<u64, (u64, Option<Boxed>)>,
    next: u64,
    order: SimRng,
    chance: SimRng,
    paused: BTreeSet<u64>,
    /// The node whose tasks are being dropped. Tasks that it spawns meanwhile are dropped as well.
    dying: Option<u64>,
    /// Nodes to kill before the next step.
    to_kill: BTreeSet<u64>,
    clocks: BTreeMap<u64, Clocks>,
}

#[derive(Default)]
struct Ready {
    tasks: Mutex<(BTreeSet<u64>, Option<Waker>)>,
}

struct TaskWaker {
    task: u64,
    ready: Arc<Ready>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        self.ready.add(self.task);
    }
}

impl Ready {
    fn add(&self, task: u64) {
        let root = {
            let mut tasks = self.tasks.lock();
            tasks.0.insert(task);
            tasks.1.take()
        };
        if let Some(root) = root {
            root.wake();
        }
    }
}

/// Returns the simulation that runs on this thread.
pub fn current() -> Option<Arc<Simulation>> {
    SIMULATION.with(|simulation| simulation.borrow().clone())
}

/// Removes the simulation from the thread when the run ends or panics.
struct RemoveOnDrop;

impl Drop for RemoveOnDrop {
    fn drop(&mut self) {
        let simulation = SIMULATION.with(|simulation| simulation.borrow_mut().take());
        if let Some(simulation) = simulation {
            let tasks = std::mem::take(&mut simulation.inner.lock().tasks);
            drop(tasks);
        }
    }
}

/// Runs `main` to completion, as a task outside the nodes.
pub fn run<T, F>(seed: u64, main: impl FnOnce(Arc<Simulation>) -> F) -> T
where
    T: Send + 'static,
    F: Future<Output = T> + Send + 'static,
{
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().expect("a runtime");
    runtime.block_on(async move {
        let simulation = Arc::new(Simulation::new(seed));
        SIMULATION.with(|current| *current.borrow_mut() = Some(simulation.clone()));
        let _remove = RemoveOnDrop;
        let result = Arc::new(Mutex::new(None));
        let (done, main) = (result.clone(), main(simulation.clone()));
        simulation.spawn(
            OUTSIDE,
            Box::pin(async move {
                let value = main.await;
                *done.lock() = Some(value);
            }),
        );
        let mut steps = (Instant::now(), 0);
        poll_fn(|cx| {
            loop {
                if let Some(value) = result.lock().take() {
                    return Poll::Ready(value);
                }
                let now = Instant::now();
                steps = if steps.0 == now { (now, steps.1 + 1) } else { (now, 0) };
                assert!(steps.1 < STEPS_AT_ONCE_MAX, "time does not advance");
                if !simulation.step(cx) {
                    return Poll::Pending;
                }
            }
        })
        .await
    })
}

impl Simulation {
    fn new(seed: u64) -> Simulation {
        let mut seeds = SimRng::new(seed);
        let mut dice = || SimRng::new(seeds.below(usize::MAX) as u64);
        let inner = Inner {
            tasks: BTreeMap::new(),
            next: 1,
            order: dice(),
            chance: dice(),
            paused: BTreeSet::new(),
            dying: None,
            to_kill: BTreeSet::new(),
            clocks: BTreeMap::new(),
        };
        Simulation {
            inner: Mutex::new(inner),
            ready: Arc::default(),
            trace: Mutex::default(),
            world: super::world::Shared::default(),
            begun: Instant::now(),
        }
    }

    /// Returns the nanoseconds since the start of the run.
    pub fn now_ns(&self) -> u64 {
        self.begun.elapsed().as_nanos() as u64
    }

    pub fn note(&self, line: std::fmt::Arguments<'_>) {
        self.trace.lock().note(self.now_ns(), line);
    }

    /// Draws a random value.
    pub fn chance<T>(&self, draw: impl FnOnce(&mut SimRng) -> T) -> T {
        draw(&mut self.inner.lock().chance)
    }

    /// Spawns a task on `node` and returns its id.
    pub fn spawn(&self, node: u64, task: Boxed) -> u64 {
        let mut inner = self.inner.lock();
        if inner.dying == Some(node) {
            drop(inner);
            drop(task);
            return 0;
        }
        let id = inner.next;
        inner.next += 1;
        inner.tasks.insert(id, (node, Some(task)));
        drop(inner);
        self.ready.add(id);
        id
    }

    pub fn abort(&self, task: u64) {
        let dropped = self.inner.lock().tasks.remove(&task);
        drop(dropped);
    }

    /// Suspends the tasks of `node` until [`Simulation::resume`].
    pub fn pause(&self, node: u64) {
        self.inner.lock().paused.insert(node);
    }

    pub fn resume(&self, node: u64) {
        self.inner.lock().paused.remove(&node);
    }

    /// Drops every task of `node`.
    pub fn kill(&self, node: u64) {
        let mut dropped = Vec::new();
        {
            let mut inner = self.inner.lock();
            inner.dying = Some(node);
            inner.paused.remove(&node);
            let tasks: Vec<u64> =
                inner.tasks.iter().filter(|(_, task)| task.0 == node).map(|(id, _)| *id).collect();
            dropped.extend(tasks.iter().map(|id| inner.tasks.remove(id)));
        }
        drop(dropped);
        self.inner.lock().dying = None;
    }

    /// Schedules `node` to be killed before the next step.
    pub fn schedule_kill(&self, node: u64) {
        self.inner.lock().to_kill.insert(node);
    }

    pub fn set_clocks(&self, node: u64, clocks: Clocks) {
        self.inner.lock().clocks.insert(node, clocks);
    }

    pub fn clocks(&self, node: u64) -> Clocks {
        self.inner.lock().clocks[&node]
    }

    /// Polls one random runnable task. Returns false if no task can run.
    fn step(&self, cx: &Context<'_>) -> bool {
        let to_kill = self.inner.lock().to_kill.pop_first();
        if let Some(node) = to_kill {
            self.kill(node);
            self.world.crashed(node);
        }
        let (id, mut task) = {
            let mut inner = self.inner.lock();
            let mut ready = self.ready.tasks.lock();
            let inner = &mut *inner;
            ready.0.retain(|id| inner.tasks.contains_key(id));
            let runs = |id: &&u64| {
                inner.tasks.get(id).is_some_and(|(node, _)| !inner.paused.contains(node))
            };
            let can_run: Vec<u64> = ready.0.iter().filter(runs).copied().collect();
            if can_run.is_empty() {
                ready.1 = Some(cx.waker().clone());
                return false;
            }
            let id = can_run[inner.order.below(can_run.len())];
            ready.0.remove(&id);
            let (_, task) = inner.tasks.get_mut(&id).expect("a runnable task");
            (id, task.take().expect("not running"))
        };
        let waker = Waker::from(Arc::new(TaskWaker { task: id, ready: self.ready.clone() }));
        let polled = {
            // The executor itself provides fairness between tasks.
            let mut step = std::pin::pin!(tokio::task::unconstrained(task.as_mut()));
            step.as_mut().poll(&mut Context::from_waker(&waker))
        };
        let mut inner = self.inner.lock();
        let dropped = match polled {
            Poll::Ready(()) => {
                inner.tasks.remove(&id);
                Some(task)
            }
            // The task may have aborted itself.
            Poll::Pending => match inner.tasks.get_mut(&id) {
                Some((_, place)) => place.replace(task),
                None => Some(task),
            },
        };
        drop(inner);
        drop(dropped);
        true
    }
}
