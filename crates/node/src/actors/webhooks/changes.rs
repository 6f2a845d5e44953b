//! Finds the endpoints affected by a state change without scanning all of them.

use std::{collections::BTreeSet, sync::Arc};

use authrai_core::{
    State,
    audit::ChainState,
    id::{Tenant, WebhookId},
    webhook::Outbox,
};
use imbl::{OrdMap, ordmap::DiffItem};

/// The chains and outboxes as of the previous call to [`Self::affected`].
#[derive(Default)]
pub(super) struct Changes {
    chains: OrdMap<Tenant, Arc<ChainState>>,
    outboxes: OrdMap<WebhookId, Arc<Outbox>>,
}

impl Changes {
    /// Returns the endpoints whose chain or outbox has changed since the previous call, including
    /// deleted ones. Creating, changing or disabling an endpoint appends an event to its chain.
    pub(super) fn affected(&mut self, state: &State) -> BTreeSet<WebhookId> {
        let chains = state.chains.clone();
        let outboxes = state.webhooks.outboxes.clone();

        let mut affected: BTreeSet<_> = changed_keys(&self.outboxes, &outboxes).collect();
        if !state.webhooks.is_empty() {
            for tenant in changed_keys(&self.chains, &chains) {
                affected.extend(state.webhooks.list(&tenant).map(|webhook| webhook.id));
            }
        }

        *self = Self { chains, outboxes };
        affected
    }
}

/// Returns the keys that were added, removed or updated. Subtrees shared by both maps are skipped,
/// so the cost is proportional to the number of changes.
fn changed_keys<K: Ord + Copy, V: PartialEq>(
    old: &OrdMap<K, V>,
    new: &OrdMap<K, V>,
) -> impl Iterator<Item = K> {
    old.diff(new).map(|item| match item {
        DiffItem::Add(key, _)
        | DiffItem::Remove(key, _)
        | DiffItem::Update { new: (key, _), .. } => *key,
    })
}

#[cfg(test)]
mod tests {
    use authrai_core::{
        testing::{
            samples::new_webhook,
            world::{ALICE, BOB, World, new_agent},
        },
        webhook::DeleteWebhook,
    };

    use super::*;

    #[test]
    fn a_change_affects_only_the_endpoints_of_its_tenant() {
        let (mut world, mut changes) = (World::new(), Changes::default());
        let [of_alice, of_bob] = [1, 2].map(|number| new_webhook(number).id);
        world.events(ALICE, new_webhook(1).into());
        world.events(BOB, new_webhook(2).into());
        assert_eq!(changes.affected(&world.state), [of_alice, of_bob].into());
        assert_eq!(changes.affected(&world.state), [].into());
        world.events(BOB, new_agent(9).into());
        assert_eq!(changes.affected(&world.state), [of_bob].into());
        world.events(ALICE, DeleteWebhook(of_alice).into());
        assert_eq!(changes.affected(&world.state), [of_alice].into());
    }
}
