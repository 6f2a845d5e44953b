//! Lets a tenant's checked writes on this node take turns.
//!
//! Each such write makes the check of every concurrent one stale. Without turns, a burst of writes
//! would be checked and proposed a quadratic number of times.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use authrai_core::id::Tenant;
use tokio::sync::{Mutex as Lock, OwnedMutexGuard};

/// The locks of the tenants that are writing. Clones share them.
#[derive(Clone, Default)]
pub struct WriteTurns(Arc<Mutex<BTreeMap<Tenant, Weak<Lock<()>>>>>);

impl WriteTurns {
    /// Waits for `tenant`'s earlier writes. The turn ends when the guard is dropped.
    pub async fn take(&self, tenant: Tenant) -> OwnedMutexGuard<()> {
        self.lock_of(tenant).lock_owned().await
    }

    fn lock_of(&self, tenant: Tenant) -> Arc<Lock<()>> {
        let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(lock) = locks.get(&tenant).and_then(Weak::upgrade) {
            return lock;
        }

        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = Arc::default();
        locks.insert(tenant, Arc::downgrade(&lock));
        lock
    }
}
