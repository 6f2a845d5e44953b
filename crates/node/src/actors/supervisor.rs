//! The supervisor starts the actors and restarts those that fail.
//!
//! An actor's first few restarts are immediate. Later ones are delayed, so that a crash loop does
//! not hog a CPU.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use ractor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, SpawnErr, SupervisionEvent};
use tokio::{task::JoinHandle, time::timeout};
use tracing::{error, warn};

use super::{
    Agents, ArchiveReports, KeyUse, Keys, NodeContext, Policies,
    agents::{Admission, AgentsActor},
    archive, domains,
    keys::KeysActor,
    policies::PoliciesActor,
    slot::Slot,
    summaries, upkeep,
    webhooks::{DeliveryContext, WebhooksActor, WebhooksMessage},
};
use crate::limits;

/// How many times an actor is restarted without a delay.
const QUICK_RESTARTS_MAX: u32 = 3;
const RESTART_PAUSE: Duration = Duration::from_millis(500);

/// Handles to a node's actors. They stay valid across restarts, and clones refer to the same
/// actors.
#[derive(Clone)]
pub struct Actors {
    /// The components shared by the actors.
    pub node: Arc<NodeContext>,
    /// Issues tokens and updates agents.
    pub agents: Agents,
    /// Evaluates policies and checks new rules.
    pub policies: Policies,
    /// Rotates and revokes signing keys.
    pub keys: Keys,
    /// Tracks when each API key was last used.
    pub key_use: KeyUse,
    /// Reports the audit archive's health.
    pub archive: ArchiveReports,
    deliveries: Arc<DeliveryContext>,
    webhooks: Slot<WebhooksMessage>,
}

/// A node's running actors.
pub struct Supervisor {
    root: ActorRef<Child>,
    finished: JoinHandle<()>,
    /// Handles to the actors.
    pub actors: Actors,
}

impl Supervisor {
    /// Starts the actors.
    ///
    /// # Errors
    ///
    /// Fails if an actor cannot be started.
    pub fn start(node: NodeContext) -> BoxFuture<'static, Result<Self, SpawnErr>> {
        // Boxed, so that the actors are compiled in this crate instead of in the caller's.
        Box::pin(Self::spawn(node))
    }

    async fn spawn(node: NodeContext) -> Result<Self, SpawnErr> {
        let policies = Policies::new(node.views.clone(), node.scheduler.clone());
        let node = Arc::new(node);
        let actors = Actors {
            agents: Agents {
                slot: Slot::default(),
                admission: Admission::default(),
                node: Arc::clone(&node),
                policies: policies.clone(),
            },
            policies,
            keys: Keys::default(),
            key_use: KeyUse::default(),
            archive: ArchiveReports::default(),
            deliveries: Arc::new(DeliveryContext::new(Arc::clone(&node))),
            webhooks: Slot::default(),
            node,
        };

        let (root, finished) = Actor::spawn(None, SupervisorActor, actors.clone()).await?;
        Ok(Self { root, finished, actors })
    }

    /// Stops the actors. In-flight commands continue, and in-flight deliveries get a grace period.
    pub async fn stop(self) {
        self.actors.deliveries.drain().await;
        self.root.stop(None);

        let wait_max = Duration::from_millis(limits::ACTORS_STOP_MAX_MS);
        match timeout(wait_max, self.finished).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => warn!(%error, "the actor supervisor failed during shutdown"),
            // An actor may be stuck waiting for a commit. Killing it leaves its command's outcome
            // unknown, as in a crash.
            Err(_) => self.root.kill(),
        }
    }

    /// Kills the agents actor, to test crash recovery.
    pub fn kill_agents(&self) {
        kill(&self.actors.agents.slot);
    }

    /// Kills the policies actor, to test crash recovery.
    pub fn kill_policies(&self) {
        kill(&self.actors.policies.slot);
    }

    /// Kills the webhooks actor and its endpoint actors, to test crash recovery.
    pub fn kill_webhooks(&self) {
        kill(&self.actors.webhooks);
    }

    /// Kills the keys actor, to test crash recovery.
    pub fn kill_keys(&self) {
        kill(&self.actors.keys.slot);
    }
}

fn kill<M: ractor::Message>(slot: &Slot<M>) {
    if let Some(actor) = slot.load_full() {
        actor.kill();
    }
}

/// A supervised actor. Sent as a message, it requests that actor's restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Child {
    Agents,
    Keys,
    Policies,
    Upkeep,
    Webhooks,
    Rechecks,
    Archive,
    Summaries,
}

const CHILDREN: [Child; 8] = [
    Child::Keys,
    Child::Policies,
    Child::Agents,
    Child::Upkeep,
    Child::Webhooks,
    Child::Rechecks,
    Child::Archive,
    Child::Summaries,
];

impl Actors {
    async fn start(&self, child: Child, root: ActorCell) -> Result<ActorId, SpawnErr> {
        let node = Arc::clone(&self.node);
        match child {
            Child::Agents => {
                let Agents { slot, admission, .. } = &self.agents;
                spawn(AgentsActor, (node, self.keys.clone(), admission.clone()), slot, root).await
            }
            Child::Keys => {
                let actor = KeysActor { node, signer: Arc::clone(&self.keys.signer) };
                spawn(actor, (), &self.keys.slot, root).await
            }
            Child::Policies => {
                spawn(PoliciesActor, self.policies.clone(), &self.policies.slot, root).await
            }
            Child::Webhooks => {
                spawn(WebhooksActor, Arc::clone(&self.deliveries), &self.webhooks, root).await
            }
            Child::Upkeep => {
                spawn_loop(Box::pin(upkeep::run(node, self.key_use.clone())), root).await
            }
            Child::Archive => {
                spawn_loop(Box::pin(archive::run(node, self.archive.clone())), root).await
            }
            Child::Summaries => spawn_loop(Box::pin(summaries::run(node)), root).await,
            Child::Rechecks => spawn_loop(Box::pin(domains::run(node)), root).await,
        }
    }
}

/// Starts an actor, and stores its address in `slot`.
async fn spawn<A: Actor>(
    actor: A,
    arguments: A::Arguments,
    slot: &Slot<A::Msg>,
    root: ActorCell,
) -> Result<ActorId, SpawnErr> {
    let (actor, _) = Actor::spawn_linked(None, actor, arguments, root).await?;
    let id = actor.get_id();
    slot.store(Some(Arc::new(actor)));
    Ok(id)
}

async fn spawn_loop(work: Loop, root: ActorCell) -> Result<ActorId, SpawnErr> {
    spawn(LoopActor, work, &Slot::default(), root).await
}

/// Periodic work that receives no messages.
type Loop = BoxFuture<'static, Result<(), ActorProcessingErr>>;

/// Runs a [`Loop`] under supervision, so that it is restarted if it fails or panics.
struct LoopActor;

impl Actor for LoopActor {
    type Msg = ();
    type State = Loop;
    type Arguments = Loop;

    async fn pre_start(&self, _: ActorRef<()>, work: Loop) -> Result<Loop, ActorProcessingErr> {
        Ok(work)
    }

    async fn post_start(&self, _: ActorRef<()>, work: &mut Loop) -> Result<(), ActorProcessingErr> {
        work.await
    }
}

struct SupervisorActor;

struct SupervisorState {
    actors: Actors,
    /// The running actors, keyed by id.
    running: BTreeMap<u64, Child>,
    /// How many times each actor has failed.
    failures: BTreeMap<Child, u32>,
}

impl Actor for SupervisorActor {
    type Msg = Child;
    type State = SupervisorState;
    type Arguments = Actors;

    async fn pre_start(
        &self,
        myself: ActorRef<Child>,
        actors: Actors,
    ) -> Result<SupervisorState, ActorProcessingErr> {
        let mut running = BTreeMap::new();
        for child in CHILDREN {
            let id = actors.start(child, myself.get_cell()).await?;
            running.insert(id.pid(), child);
        }
        Ok(SupervisorState { actors, running, failures: BTreeMap::new() })
    }

    async fn handle(
        &self,
        myself: ActorRef<Child>,
        child: Child,
        state: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        match state.actors.start(child, myself.get_cell()).await {
            Ok(id) => {
                state.running.insert(id.pid(), child);
            }
            Err(error) => {
                error!(?child, %error, "failed to restart an actor; retrying");
                myself.send_after(RESTART_PAUSE, move || child);
            }
        }
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<Child>,
        event: SupervisionEvent,
        state: &mut SupervisorState,
    ) -> Result<(), ActorProcessingErr> {
        let (actor, reason) = match &event {
            SupervisionEvent::ActorTerminated(actor, _, reason) => (actor, reason.clone()),
            SupervisionEvent::ActorFailed(actor, error) => (actor, Some(error.to_string())),
            _ => return Ok(()),
        };
        let Some(child) = state.running.remove(&actor.get_id().pid()) else { return Ok(()) };

        let failures = state.failures.entry(child).or_default();
        *failures += 1;
        warn!(?child, why = ?reason, failures = *failures, "an actor failed; restarting it");

        if *failures <= QUICK_RESTARTS_MAX {
            myself.send_message(child)?;
        } else {
            myself.send_after(RESTART_PAUSE, move || child);
        }
        Ok(())
    }
}
