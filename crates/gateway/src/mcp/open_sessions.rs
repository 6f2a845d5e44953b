//! Caps the sessions that each caller opens, since each takes memory or a process in the upstream.
//!
//! Many clients never close their sessions, and others close them through another replica. So when
//! a caller reaches the cap, its least recently used session is evicted, provided that the session
//! is idle or has already ended at the upstream.

use std::{collections::HashMap, sync::Arc, time::Duration};

use authrai_scheduling::{Limiter, Permit};
use authrai_sys::clock::Instant;
use axum::http::{HeaderValue, StatusCode, header};
use parking_lot::Mutex;

use super::peer::{Peer, ProbeError};
use crate::{exchange::Exchange, limits, rejection::Rejection, shared::CallerKey};

type ByCaller = HashMap<CallerKey, HashMap<HeaderValue, Arc<Session>>>;

/// The sessions that were opened through this replica, by their IDs at the upstream.
pub struct OpenSessions {
    limiter: Limiter<CallerKey>,
    by_caller: Mutex<ByCaller>,
    /// How long a session must be idle before it can be evicted.
    idle_min: Duration,
}

struct Session {
    _permit: Permit<CallerKey>,
    times: Mutex<Times>,
}

struct Times {
    /// When the session's last request ended.
    used: Instant,
    /// When the session was last used, or when evicting it last failed. Sessions are evicted in
    /// this order, so one that cannot be closed moves to the back of the queue.
    queued: Instant,
}

impl Times {
    fn now() -> Self {
        Self { used: Instant::now(), queued: Instant::now() }
    }
}

/// Protects a session from eviction.
pub struct InUse(Arc<Session>);

impl Drop for InUse {
    fn drop(&mut self) {
        *self.0.times.lock() = Times::now();
    }
}

fn is_in_use(session: &Arc<Session>) -> bool {
    Arc::strong_count(session) > 1
}

impl OpenSessions {
    /// Set `are_shared` if other replicas may be serving a session that looks idle here.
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

    /// Reserves capacity for a new session, evicting an idle one if necessary.
    pub async fn reserve(
        &self,
        exchange: &Exchange,
        peer: &Peer,
    ) -> Result<Permit<CallerKey>, Rejection> {
        let caller = exchange.caller_key();
        if let Ok(permit) = self.limiter.enter(*caller) {
            return Ok(permit);
        }

        exchange.admit_undecided().await?;
        self.make_room(caller, peer).await;
        let permit = self.limiter.enter(*caller).map_err(|_| too_many(self.idle_min))?;

        // The token may have been revoked while waiting for the upstream.
        let upstream = &exchange.upstream;
        upstream.authenticate(&upstream.verifier, exchange.caller.expose_token()).await?;
        Ok(permit)
    }

    async fn make_room(&self, caller: &CallerKey, peer: &Peer) {
        let Some((id, session)) = self.oldest(caller) else { return };
        let peer = peer.in_session(id.clone());
        let idle = session.times.lock().used.elapsed();

        let mut has_ended = idle >= self.idle_min && peer.clone().close().await;
        if !has_ended && let Err(ProbeError::SessionEnded(status, _)) = peer.probe().await {
            // The session may just be uninitialized, and still hold resources in the upstream.
            has_ended = status == StatusCode::NOT_FOUND || peer.close().await;
        }

        if has_ended || idle >= limits::UNCLOSABLE_SESSION_IDLE_MAX {
            self.remove(caller, &id);
        } else {
            session.times.lock().queued = Instant::now();
        }
    }

    fn oldest(&self, caller: &CallerKey) -> Option<(HeaderValue, Arc<Session>)> {
        let by_caller = self.by_caller.lock();
        let unused = by_caller.get(caller)?.iter().filter(|(_, session)| !is_in_use(session));
        let (id, session) = unused.min_by_key(|(_, session)| {
            let times = session.times.lock();
            (times.used.elapsed() < self.idle_min, times.queued)
        })?;
        Some((id.clone(), Arc::clone(session)))
    }

    pub fn insert(&self, id: HeaderValue, permit: Permit<CallerKey>) {
        let caller = *permit.key();
        let session = Session { _permit: permit, times: Mutex::new(Times::now()) };
        self.by_caller.lock().entry(caller).or_default().insert(id, Arc::new(session));
    }

    pub fn touch(&self, caller: &CallerKey, id: &HeaderValue) -> Option<InUse> {
        self.by_caller.lock().get(caller)?.get(id).cloned().map(InUse)
    }

    pub fn remove(&self, caller: &CallerKey, id: &HeaderValue) {
        if let Some(sessions) = self.by_caller.lock().get_mut(caller) {
            sessions.remove(id);
        }
    }

    /// Stops tracking long-idle sessions.
    pub fn sweep(&self) {
        self.by_caller.lock().retain(|_, sessions| {
            sessions.retain(|_, session| {
                is_in_use(session) || session.times.lock().used.elapsed() < limits::SESSION_IDLE_MAX
            });
            !sessions.is_empty()
        });
    }
}

fn too_many(idle_min: Duration) -> Rejection {
    let detail = "The caller has too many active sessions. Reuse one, close some with DELETE, or \
                  raise sessions_per_caller.";
    Rejection::new(StatusCode::TOO_MANY_REQUESTS, "too_many_sessions", detail)
        .with_header(header::RETRY_AFTER, idle_min.as_secs())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use axum::{Json, Router, http::HeaderMap, routing::post};
    use serde_json::json;
    use tokio::{net::TcpListener, sync::mpsc, time};

    use super::*;
    use crate::{config::UpstreamConfig, endpoint::Endpoint, mcp_names::SESSION};

    const FIRST: HeaderValue = HeaderValue::from_static("first");
    const SECOND: HeaderValue = HeaderValue::from_static("second");

    /// A caller with two sessions, which is its cap.
    struct Capped {
        sessions: OpenSessions,
        caller: CallerKey,
        peer: Peer,
        /// The sessions that the upstream was asked to close.
        deleted: mpsc::Receiver<HeaderValue>,
    }

    impl Capped {
        async fn new(are_shared: bool, delete_status: StatusCode) -> Self {
            let (sender, deleted) = mpsc::channel(8);
            let methods = post(|| async { Json(json!({"result": {}})) }).delete(
                move |headers: HeaderMap| async move {
                    sender.try_send(headers[SESSION].clone()).unwrap();
                    delete_status
                },
            );
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let peer = peer_at(&format!("http://{}", listener.local_addr().unwrap()));
            tokio::spawn(axum::serve(listener, Router::new().route("/", methods)).into_future());

            let sessions = OpenSessions::new(2, are_shared);
            let caller = 1;
            for id in [FIRST, SECOND] {
                sessions.insert(id, sessions.limiter.enter(caller).unwrap());
            }
            Self { sessions, caller, peer, deleted }
        }

        async fn has_room_after(&self, idle: Duration) -> bool {
            // A clock that stayed paused would skip to the request's timeout.
            time::pause();
            time::advance(idle).await;
            time::resume();

            self.sessions.make_room(&self.caller, &self.peer).await;
            self.sessions.limiter.check(&self.caller).is_ok()
        }
    }

    fn peer_at(url: &str) -> Peer {
        authrai_net::install_crypto_provider();

        let own = UpstreamConfig {
            url: Some(crate::config::Setting::Plain(url.to_owned())),
            ..UpstreamConfig::default()
        };
        let endpoint = Endpoint::of("pay", &own, Path::new("")).unwrap();
        Peer { endpoint: Arc::new(endpoint), headers: HeaderMap::new() }
    }

    #[tokio::test]
    async fn the_least_recently_used_session_is_closed_at_the_cap_once_it_is_idle() {
        for (are_shared, idle_min) in
            [(false, limits::SESSION_IDLE_MIN), (true, limits::SHARED_SESSION_IDLE_MIN)]
        {
            let mut capped = Capped::new(are_shared, StatusCode::OK).await;
            assert!(!capped.has_room_after(idle_min / 4).await);
            drop(capped.sessions.touch(&capped.caller, &FIRST));

            assert!(capped.has_room_after(idle_min).await);
            assert_eq!(capped.deleted.try_recv(), Ok(SECOND));
            assert!(capped.deleted.is_empty());
        }
    }

    #[tokio::test]
    async fn a_session_with_an_open_request_is_never_idle() {
        let capped = Capped::new(false, StatusCode::OK).await;
        let _requests = [FIRST, SECOND].map(|id| capped.sessions.touch(&capped.caller, &id));

        assert!(!capped.has_room_after(limits::SESSION_IDLE_MAX).await);
        assert!(capped.deleted.is_empty());
    }

    #[tokio::test]
    async fn a_session_that_the_upstream_will_not_close_counts_for_longer() {
        let capped = Capped::new(false, StatusCode::METHOD_NOT_ALLOWED).await;

        assert!(!capped.has_room_after(limits::SESSION_IDLE_MIN).await);
        assert!(capped.has_room_after(limits::UNCLOSABLE_SESSION_IDLE_MAX).await);
    }
}
