//! Serializes each tenant's checked writes on this node. A checked write is one that must pass a
//! policy check before it is proposed.
//!
//! Committing such a write invalidates the checks of all concurrent writes, so without
//! serialization a burst would need a quadratic number of retries. Each [`Writer`] has at most one
//! write in the tenant's queue, so deleting a resource or hiding a tool never waits behind someone
//! else's backlog.

use authrai_core::id::Tenant;
use authrai_scheduling::{Capacity, FairQueue, Slot};

const ONE_PER_KEY: Capacity = Capacity::new(usize::MAX, 1);

/// The sender of a checked write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Writer {
    /// The key's or person's ID.
    pub id: [u8; 16],
    /// Whether the write revokes or restricts access.
    pub is_urgent: bool,
}

/// The queues of checked writes. Clones share them.
#[derive(Clone)]
pub struct WriteTurns {
    writers: FairQueue<Writer>,
    tenants: FairQueue<Tenant>,
}

impl Default for WriteTurns {
    fn default() -> Self {
        Self { writers: FairQueue::new(ONE_PER_KEY), tenants: FairQueue::new(ONE_PER_KEY) }
    }
}

impl WriteTurns {
    /// Waits for `tenant`'s turn, which ends when the slots are dropped.
    pub async fn take(&self, tenant: Tenant, writer: Writer) -> (Slot<Tenant>, Slot<Writer>) {
        let writer_slot = self.writers.take(writer, 1).await;
        let tenant_slot = self.tenants.take(tenant, 1).await;
        (tenant_slot, writer_slot)
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use authrai_scheduling::check::poll;

    use super::*;

    #[test]
    fn a_write_overtakes_another_writers_backlog() {
        let busy = Writer { id: [1; 16], is_urgent: false };
        for other in [Writer { id: [2; 16], ..busy }, Writer { is_urgent: true, ..busy }] {
            let turns = WriteTurns::default();
            let running = poll(pin!(turns.take(Tenant::SYSTEM, busy))).expect("a free turn");
            let mut backlog = pin!(turns.take(Tenant::SYSTEM, busy));
            let mut late = pin!(turns.take(Tenant::SYSTEM, other));
            assert!(poll(backlog.as_mut()).is_none());
            assert!(poll(late.as_mut()).is_none());

            drop(running);
            assert!(poll(backlog).is_none());
            assert!(poll(late).is_some());
        }
    }
}
