//! Caps the sessions that each caller opens, since each takes memory or a process in the upstream.
//!
//! Many clients never close theirs, and others close them through another replica. At the cap, the
//! caller's least recently used session therefore makes room, if it is idle or already gone.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use authrai_sys::fair::{Limiter, Permit};
use axum::http::{HeaderValue, StatusCode, header};
use tokio::time::Instant;

use super::peer::{Peer, ProbeError};
use crate::{exchange::Exchange, limits, rejection::Rejection, shared::CallerKey};

type ByCaller = HashMap<CallerKey, HashMap<HeaderValue, Arc<Session>>>;

/// The sessions that were opened through this replica, by their IDs at the upstream.
pub struct OpenSessions {
    limiter: Limiter<CallerKey>,
    by_caller: Mutex<ByCaller>,
    /// How long a session must be idle before it is closed to make room.
    idle_min: Duration,
}

struct Session {
    _permit: Permit<CallerKey>,
    times: Mutex<Times>,
}

struct Times {
    /// When its last request ended.
    used: Instant,
    /// That, or when it last failed to make room, so that it does not block the others.
    queued: Instant,
}

impl Session {
    fn times(&self) -> MutexGuard<'_, Times> {
        self.times.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Times {
    fn now() -> Self {
        Self { used: Instant::now(), queued: Instant::now() }
    }
}

/// Keeps a session from being closed to make room.
pub struct InUse(Arc<Session>);

impl Drop for InUse {
    fn drop(&mut self) {
        *self.0.times() = Times::now();
    }
}

fn is_in_use(session: &Arc<Session>) -> bool {
    Arc::strong_count(session) > 1
}

impl OpenSessions {
    /// `are_shared` if other replicas may be serving a session that looks idle here.
    pub fn new(per_caller: usize, are_shared: bool) -> Self {
        Self {
            limiter: Limiter::new(limits::SESSIONS.per_key_at_most(per_caller)),
            by_caller: Mutex::default(),
            idle_min: if are_shared {
                limits::SHARED_SESSION_IDLE_MIN
            } else {
                limits::SESSION_IDLE_MIN
            },
        }
    }

    /// Returns a place for a new session.
    pub async fn reserve(
        &self,
        exchange: &Exchange,
        peer: &Peer,
    ) -> Result<Permit<CallerKey>, Rejection> {
        let caller = exchange.caller_key();
        if let Ok(permit) = self.limiter.enter(Arc::clone(caller)) {
            return Ok(permit);
        }

        exchange.admit_undecided().await?;
        self.make_room(caller, peer).await;
        let permit = self.limiter.enter(Arc::clone(caller)).map_err(|_| too_many())?;

        // The token may have been revoked while the upstream took its time.
        let upstream = &exchange.upstream;
        upstream.authenticate(&upstream.verifier, exchange.caller.expose_token()).await?;
        Ok(permit)
    }

    async fn make_room(&self, caller: &CallerKey, peer: &Peer) {
        let Some((id, session)) = self.oldest(caller) else { return };
        let peer = peer.in_session(id.clone());
        let idle = session.times().used.elapsed();

        let mut has_ended = idle >= self.idle_min && peer.clone().close().await;
        if !has_ended && let Err(ProbeError::SessionEnded(status, _)) = peer.probe().await {
            // The session may only be uninitialized, and still take room in the upstream.
            has_ended = status == StatusCode::NOT_FOUND || peer.close().await;
        }

        if has_ended || idle >= limits::UNCLOSABLE_SESSION_IDLE_MAX {
            self.remove(caller, &id);
        } else {
            session.times().queued = Instant::now();
        }
    }

    fn oldest(&self, caller: &CallerKey) -> Option<(HeaderValue, Arc<Session>)> {
        let by_caller = self.lock();
        let unused = by_caller.get(caller)?.iter().filter(|(_, session)| !is_in_use(session));
        let (id, session) = unused.min_by_key(|(_, session)| {
            let times = session.times();
            (times.used.elapsed() < self.idle_min, times.queued)
        })?;
        Some((id.clone(), Arc::clone(session)))
    }

    pub fn insert(&self, id: HeaderValue, permit: Permit<CallerKey>) {
        let caller = Arc::clone(permit.key());
        let session = Session { _permit: permit, times: Mutex::new(Times::now()) };
        self.lock().entry(caller).or_default().insert(id, Arc::new(session));
    }

    pub fn touch(&self, caller: &CallerKey, id: &HeaderValue) -> Option<InUse> {
        self.lock().get(caller)?.get(id).cloned().map(InUse)
    }

    pub fn remove(&self, caller: &CallerKey, id: &HeaderValue) {
        if let Some(sessions) = self.lock().get_mut(caller) {
            sessions.remove(id);
        }
    }

    /// Forgets the sessions that have long been idle.
    pub fn sweep(&self) {
        self.lock().retain(|_, sessions| {
            sessions.retain(|_, session| {
                is_in_use(session) || session.times().used.elapsed() < limits::SESSION_IDLE_MAX
            });
            !sessions.is_empty()
        });
    }

    fn lock(&self) -> MutexGuard<'_, ByCaller> {
        self.by_caller.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn too_many() -> Rejection {
    let detail = "The caller has too many active sessions. Reuse one, close some with DELETE, or \
                  raise sessions_per_caller.";
    Rejection::new(StatusCode::TOO_MANY_REQUESTS, "too_many_sessions", detail)
        .with_header(header::RETRY_AFTER, limits::SESSION_IDLE_MIN.as_secs())
}
