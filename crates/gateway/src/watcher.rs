//! Verifies the tokens of requests in flight every second, so that a revocation also ends open
//! streams. That goes on after a token has expired, because its call may still be running.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock},
};

use authrai_client::{Caller, Error, ErrorKind, Verifier};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::limits;

/// The watched tokens, by token ID. An unused one stays until the next round, for its next call.
#[derive(Default)]
pub struct Watcher(Mutex<HashMap<String, Arc<Watch>>>);

/// A token that is rechecked periodically for as long as any request is using it.
pub struct Watch {
    verifier: Verifier,
    caller: Arc<Caller>,
    status: watch::Sender<Status>,
    /// The token's first [`Verifier::revocation_epoch`], once it has expired.
    epoch: OnceLock<u64>,
}

/// The latest verdict on a watched token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    Valid,
    /// No node responded.
    Unconfirmed,
    Expired,
    /// The token or its holder lost access. This is final.
    Revoked,
}

impl Watcher {
    /// Watches a token that a node has just confirmed.
    pub fn watch(&self, verifier: &Verifier, caller: &Arc<Caller>) -> Arc<Watch> {
        let mut watches = self.0.lock();
        if let Some(watch) = watches.get(&caller.token_id)
            && matches!(watch.status(), Status::Valid | Status::Unconfirmed)
        {
            watch.update(Status::Valid);
            return Arc::clone(watch);
        }

        let watch = Arc::new(Watch {
            verifier: verifier.clone(),
            caller: Arc::clone(caller),
            status: watch::Sender::new(Status::Valid),
            epoch: OnceLock::new(),
        });
        watches.insert(caller.token_id.clone(), Arc::clone(&watch));
        watch
    }

    /// Runs forever. A verifier combines each round's concurrent verifications into batches.
    pub async fn run(&self) {
        let mut rounds = tokio::time::interval(limits::RECHECK_INTERVAL);
        rounds.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            rounds.tick().await;
            join_all(self.in_use().iter().map(|watch| watch.recheck())).await;
        }
    }

    fn in_use(&self) -> Vec<Arc<Watch>> {
        let mut watches = self.0.lock();
        watches.retain(|_, watch| Arc::strong_count(watch) > 1);
        watches.values().filter(|watch| watch.status() != Status::Revoked).cloned().collect()
    }
}

impl Watch {
    /// Resolves once the token is revoked.
    pub async fn revoked(&self) {
        let _ = self.status.subscribe().wait_for(|status| *status == Status::Revoked).await;
    }

    /// Resolves once the token is not known to be valid.
    pub async fn lapsed(&self) -> Status {
        let mut changes = self.status.subscribe();
        let lapsed = changes.wait_for(|status| *status != Status::Valid).await;
        lapsed.map_or(Status::Revoked, |status| *status)
    }

    /// Verifies the token now. An expired token does not count as revoked.
    pub async fn may_be_revoked(&self) -> bool {
        self.recheck().await;
        matches!(self.status(), Status::Revoked | Status::Unconfirmed)
    }

    fn status(&self) -> Status {
        *self.status.borrow()
    }

    async fn recheck(&self) {
        self.update(match self.verify().await {
            Ok(status) => status,
            // A retired signing key is forgotten once its tokens have expired.
            Err(error) if error.code() == Some("unknown_key") => Status::Unconfirmed,
            Err(error) if error.kind() == ErrorKind::InvalidToken => Status::Revoked,
            Err(_) => Status::Unconfirmed,
        });
    }

    async fn verify(&self) -> Result<Status, Error> {
        let token = self.caller.expose_token();
        if self.epoch.get().is_none() {
            match self.verifier.authenticate(token).await {
                Ok(_) => return Ok(Status::Valid),
                Err(error) if error.code() == Some("expired") => self.update(Status::Expired),
                Err(error) => return Err(error),
            }
        }

        let epoch = self.verifier.revocation_epoch(token).await?;
        let has_risen = epoch.is_some_and(|epoch| epoch > *self.epoch.get_or_init(|| epoch));
        Ok(if has_risen { Status::Revoked } else { Status::Expired })
    }

    fn update(&self, new: Status) {
        self.status.send_if_modified(|status| {
            if *status == Status::Revoked || *status == new {
                return false;
            }
            *status = new;
            true
        });
    }
}
