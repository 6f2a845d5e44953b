//! An upstream's processes, and the limits on their number.

use std::{collections::VecDeque, path::PathBuf, sync::Arc, time::Duration};

use axum::http::{StatusCode, header};
use governor::{DefaultDirectRateLimiter, RateLimiter};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{
    listeners::Listeners,
    owner::{Owner, Share},
    pacing::{Pacing, Starter},
    process::{InUse, Process},
    program::Program,
    session::Session,
    supervisor::Supervisor,
};
use crate::{
    limits,
    rejection::{Rejection, UNREACHABLE},
};

pub struct Pool {
    pub program: Arc<Program>,
    pub listeners: Arc<Listeners>,
    /// Canceled once a reload has replaced the program. Its processes then stop when they are idle.
    pub retired: CancellationToken,
    pacing: Arc<Pacing>,
    log_rate: Arc<DefaultDirectRateLimiter>,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    /// A process stays listed until it has exited, or until a successor is waiting for it to exit.
    processes: Vec<Arc<Process>>,
    /// The sessions that were closed most recently.
    closed: VecDeque<Session>,
}

impl Pool {
    pub fn new(program: Program) -> Self {
        Self {
            program: Arc::new(program),
            listeners: Arc::default(),
            retired: CancellationToken::new(),
            pacing: Arc::default(),
            log_rate: Arc::new(RateLimiter::direct(limits::LOGGED_LINES)),
            table: Mutex::default(),
        }
    }

    /// Returns the session's process if it has one, which may still be starting.
    ///
    /// # Errors
    /// If the session was closed.
    pub fn find(&self, owner: &Owner, session: &Session) -> Result<Option<InUse>, Rejection> {
        self.table.lock().find(owner, session)
    }

    /// Like [`Pool::find`], but starts a process if there is none.
    pub fn acquire(&self, owner: &Owner, session: &Session) -> Result<InUse, Rejection> {
        let mut table = self.table.lock();
        match table.find(owner, session)? {
            Some(in_use) => Ok(in_use),
            None => self.start(&mut table, owner, session, Vec::new()),
        }
    }

    /// Starts a new session's process. By default it replaces the caller's processes that have no
    /// open request or stream, because a host that restarts rarely ends its old session.
    pub fn open(&self, owner: &Owner, session: &Session) -> Result<InUse, Rejection> {
        let mut table = self.table.lock();
        let share = owner.share();
        let mut replaced = Vec::new();
        if self.program.replaces_processes {
            for process in table.processes.iter().filter(|process| process.share == share) {
                if !self.listeners.is_open(&process.session) {
                    process.stop_if_idle_for(Duration::ZERO);
                }
                if process.stopping.is_cancelled() {
                    replaced.push(Arc::clone(process));
                }
            }
        }

        self.start(&mut table, owner, session, replaced)
    }

    fn start(
        &self,
        table: &mut Table,
        owner: &Owner,
        session: &Session,
        mut evicted: Vec<Arc<Process>>,
    ) -> Result<InUse, Rejection> {
        let handshake = session.handshake().ok_or_else(session_ended)?;
        let share = owner.share();
        if let Some(wait) = self.pacing.retry_after(&Starter::new(&share, session)) {
            return Err(self.backing_off(wait));
        }
        match table.take_predecessor(owner, session) {
            Some(predecessor) => evicted.push(predecessor),
            None => evicted.extend(table.make_room(&self.program, &share)?),
        }

        let (in_use, queue) = Process::create(owner.clone(), session.clone());
        table.processes.push(Arc::clone(&in_use.process));
        let supervisor = Supervisor {
            process: Arc::clone(&in_use.process),
            handshake,
            evicted,
            program: Arc::clone(&self.program),
            listeners: Arc::clone(&self.listeners),
            pacing: Arc::clone(&self.pacing),
            log_rate: Arc::clone(&self.log_rate),
            retired: self.retired.clone(),
        };
        tokio::spawn(supervisor.run(queue));
        Ok(in_use)
    }

    /// Ends a session, and stops its process.
    pub fn close(&self, owner: &Owner, session: Session) -> Result<(), Rejection> {
        let mut table = self.table.lock();
        if let Some(in_use) = table.find(owner, &session)? {
            in_use.process.stopping.cancel();
        }
        self.listeners.close(&session);

        if table.closed.len() == limits::CLOSED_SESSIONS_MAX {
            table.closed.pop_front();
        }
        table.closed.push_back(session);
        Ok(())
    }

    /// Keeps a reload from reviving the sessions that were closed in the pool it replaces.
    pub fn inherit_closed_sessions(&self, previous: &Self) {
        let closed = previous.table.lock().closed.clone();
        self.table.lock().closed = closed;
    }

    /// Stops every process, whether or not it is in use, and waits until all are gone.
    pub async fn stop(&self) {
        let processes = self.table.lock().processes.clone();
        for process in &processes {
            process.stopping.cancel();
        }
        for process in &processes {
            process.exited.cancelled().await;
        }
    }

    /// Returns the temporary directories in which the latest processes left files.
    pub fn leftovers(&self) -> Vec<PathBuf> {
        self.table
            .lock()
            .processes
            .iter()
            .filter_map(|process| process.leftovers.get().cloned())
            .collect()
    }

    /// Returns whether any process has yet to exit.
    pub fn has_processes(&self) -> bool {
        self.table.lock().processes.iter().any(|process| !process.exited.is_cancelled())
    }

    fn backing_off(&self, wait: Duration) -> Rejection {
        let seconds = wait.as_secs() + 1;
        let detail = format!(
            "The upstream {} keeps crashing, so nothing was sent. The gateway's log says why. Try \
             again in {seconds} s.",
            self.program.name
        );
        Rejection::new(StatusCode::BAD_GATEWAY, UNREACHABLE, detail)
            .with_header(header::RETRY_AFTER, seconds)
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        for process in &self.table.lock().processes {
            process.stopping.cancel();
        }
    }
}

impl Table {
    fn find(&self, owner: &Owner, session: &Session) -> Result<Option<InUse>, Rejection> {
        let in_use = self
            .processes
            .iter()
            .filter(|process| process.session == *session && process.owner == *owner)
            .find_map(Process::try_use);

        if in_use.is_none() && self.closed.contains(session) {
            return Err(session_ended());
        }
        Ok(in_use)
    }

    /// Removes the session's stopped process, which may hold a lock or a port until it has exited.
    fn take_predecessor(&mut self, owner: &Owner, session: &Session) -> Option<Arc<Process>> {
        let index = self
            .processes
            .iter()
            .position(|process| process.session == *session && process.owner == *owner)?;
        Some(self.processes.swap_remove(index))
    }

    fn count(&self, share: &Share) -> usize {
        self.processes.iter().filter(|process| process.share == *share).count()
    }

    /// Evicts the process that has been idle the longest, if a limit has been reached.
    ///
    /// A caller that has reached its own limit can evict only its own processes. If only the
    /// upstream's limit has been reached, it can also evict from a caller that has at least two
    /// more processes than it does.
    fn make_room(
        &mut self,
        program: &Program,
        share: &Share,
    ) -> Result<Option<Arc<Process>>, Rejection> {
        self.processes.retain(|process| !process.exited.is_cancelled());
        let caller_count = self.count(share);
        let is_at_cap = caller_count >= program.processes_per_caller;
        if !is_at_cap && self.processes.len() < program.max_processes {
            return Ok(None);
        }

        let candidates = self.processes.iter().enumerate().filter_map(|(index, process)| {
            let is_stopping = process.stopping.is_cancelled();
            let idle = if is_stopping { Duration::MAX } else { process.idle_time()? };
            let can_yield = process.share == *share
                || (!is_at_cap && (is_stopping || self.count(&process.share) > caller_count + 1));
            can_yield.then_some((idle, index))
        });
        let (_, index) = candidates.max().ok_or_else(|| too_many(is_at_cap))?;

        let evicted = self.processes.swap_remove(index);
        evicted.stopping.cancel();
        Ok(Some(evicted))
    }
}

fn session_ended() -> Rejection {
    let detail = "This session has ended. Start a new one.";
    Rejection::new(StatusCode::NOT_FOUND, "session_not_found", detail)
}

fn too_many(is_at_cap: bool) -> Rejection {
    let why = if is_at_cap {
        "all of the caller's processes are busy. Use fewer sessions, or raise processes_per_caller"
    } else {
        "the upstream has too many processes. Try again later, or raise max_processes"
    };

    let detail = format!("The request has not run: {why}.");
    Rejection::new(StatusCode::TOO_MANY_REQUESTS, "too_many_processes", detail)
        .with_header(header::RETRY_AFTER, 1)
}
