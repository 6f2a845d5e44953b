//! Proposes commands to the cluster. This is the only way a node changes the state.
//!
//! A limiter and a fair queue bound the number of concurrent commands. Urgent commands have their
//! own limiter and queue. Token requests are limited by the agents actor instead, and arrive in
//! batches.
//!
//! If a request has an `Idempotency-Key`, its reply is stored and returned for every retry. Any
//! secret in the stored reply is encrypted.

use std::time::Duration;

use authrai_cluster::{Committed, Handle, Unproposable};
use authrai_core::{
    Action, Command, Decide, Millis, Rejection, Resource, RetryEffect, Since, State, Version,
    Visible, codec,
    id::OrgId,
    idempotency::{IdempotencyClaim, StoredReply},
    reply::{Deleted, Outcome, Reply},
    verify::Views,
};
use authrai_scheduling::{FairQueue, Limiter, Permit};
use authrai_sys::clock;
use futures_util::future::BoxFuture;
use tokio::time::timeout;
use zeroize::Zeroizing;

use super::{CommandError, Completed, IdempotentRequest, Lane, ProposalResult, RequestContext};
use crate::{
    limits,
    machine::{AuthMachine, CommandResult},
};

const DEADLINE: Duration = Duration::from_millis(limits::PROPOSAL_DEADLINE_MS);

/// A secret in a reply.
pub(super) type ReplySecret = Zeroizing<String>;

/// The reply to any command, with its secret.
pub(super) type UntypedResult = ProposalResult<(Outcome, Option<ReplySecret>)>;

/// A command, plus what the proposer needs to decode its reply.
pub(super) struct Proposal {
    command: Command,
    reader: ReplyReader,
}

struct ReplyReader {
    secret: Option<ReplySecret>,
    idempotency: Option<IdempotentRequest>,
    /// The authentication tag of the encrypted secret in the command.
    tag: Option<[u8; authrai_secrets::TAG_BYTES]>,
}

/// A proposal that has passed admission control.
pub(super) struct Admitted {
    proposal: Proposal,
    permit: Permit<Share>,
}

/// Proposes commands to the cluster. Clones share its limits.
#[derive(Clone)]
pub struct Proposals {
    handle: Handle<AuthMachine>,
    views: Views,
    ordinary: ProposalQueue,
    urgent: ProposalQueue,
}

/// The fair-queuing key of a [`ProposalQueue`]. Callers with the same key share one quota.
type Share = (OrgId, Lane);

/// A limiter and queue through which commands reach the log.
#[derive(Clone)]
struct ProposalQueue {
    /// Limits in-flight commands.
    limiter: Limiter<Share>,
    /// Commands waiting to be proposed.
    queue: FairQueue<Share>,
}

impl ProposalQueue {
    fn new() -> Self {
        Self {
            limiter: Limiter::new(limits::COMMANDS_IN_FLIGHT),
            queue: FairQueue::new(limits::COMMANDS_PROPOSED),
        }
    }
}

impl Proposals {
    /// Creates a proposer for `handle`'s cluster, whose state machine publishes to `views`.
    pub fn new(handle: Handle<AuthMachine>, views: Views) -> Self {
        Self { handle, views, ordinary: ProposalQueue::new(), urgent: ProposalQueue::new() }
    }

    /// Returns the queue for commands in `lane`.
    fn queue_of(&self, lane: Lane) -> &ProposalQueue {
        if lane.is_urgent { &self.urgent } else { &self.ordinary }
    }

    /// Estimates the timestamp that the log would assign to a command proposed now: the earlier of
    /// the wall clock and cluster time, but not before the last command.
    pub(super) fn now_ms(&self) -> Millis {
        let cluster_ms = self.handle.time_bounds().map_or(Millis::MAX, |bounds| bounds.latest_ms);
        clock::now_ms().min(cluster_ms).max(self.views.load().state.clock)
    }

    /// Proposes a command and returns its reply once this node has applied it.
    ///
    /// # Errors
    ///
    /// [`CommandError::Rejected`] if the core rejects the command. Fails immediately with
    /// [`CommandError::Overloaded`] or [`CommandError::Share`] if too many commands are in flight.
    pub async fn propose<C: Decide + Into<Action>>(
        &self,
        context: RequestContext,
        command: C,
    ) -> ProposalResult<C::Reply> {
        let completed = into_typed_reply(self.run(context, command.into(), None).await?)?;
        Ok(completed.map(|(reply, _)| reply))
    }

    /// Like [`Proposals::propose`], but skips the log if this node's latest view shows that the
    /// command would be rejected or be a no-op. The node must be caught up. Never use this to
    /// revoke access: only the log can confirm a revocation.
    ///
    /// # Errors
    ///
    /// See [`Proposals::propose`].
    pub async fn propose_if_it_changes<C: Decide + Into<Action> + Clone>(
        &self,
        context: RequestContext,
        command: C,
    ) -> Result<C::Reply, CommandError> {
        let view = self.views.load_full();
        let dry_run =
            Proposal::new(&view.state, context.clone(), command.clone().into(), None).command;
        let decided = view.state.decide(self.now_ms(), &dry_run).map_err(CommandError::Rejected)?;
        let outcome = decided.reply.map_err(CommandError::Rejected)?;

        if decided.events.is_empty()
            && let Some(reply) = Reply::read(outcome)
        {
            return Ok(reply);
        }
        Ok(self.propose(context, command).await?.value)
    }

    /// Proposes a command whose reply contains `secret`. If an earlier request used the same
    /// `Idempotency-Key`, returns that request's secret instead.
    ///
    /// # Errors
    ///
    /// Fails like [`Proposals::propose`], or with [`CommandError::Unrecoverable`].
    pub async fn propose_with_secret<C: Decide + Into<Action>>(
        &self,
        context: RequestContext,
        command: C,
        secret: &str,
    ) -> ProposalResult<(C::Reply, ReplySecret)> {
        let secret = Some(Zeroizing::new(secret.to_owned()));
        let completed = into_typed_reply(self.run(context, command.into(), secret).await?)?;
        Ok(completed.map(|(reply, secret)| (reply, secret.unwrap_or_default())))
    }

    /// Admits and commits a command. The future is boxed to keep it out of every caller's future,
    /// and so that no other crate compiles the cluster's write path.
    fn run(
        &self,
        context: RequestContext,
        action: Action,
        secret: Option<ReplySecret>,
    ) -> BoxFuture<'_, UntypedResult> {
        let admitted = self.admit(context, action, secret);
        Box::pin(async move { self.commit(admitted?).await })
    }

    /// Admits a command, unless its organization and lane already have too many in flight.
    pub(super) fn admit(
        &self,
        context: RequestContext,
        action: Action,
        secret: Option<ReplySecret>,
    ) -> Result<Admitted, CommandError> {
        let lane = Lane { is_urgent: context.lane.is_urgent || action.is_urgent(), ..context.lane };
        let permit = self.queue_of(lane).limiter.enter((context.org, lane))?;
        let proposal = Proposal::new(&self.views.load().state, context, action, secret);
        Ok(Admitted { proposal, permit })
    }

    /// Waits in the queue, then proposes the command as its own log entry.
    pub(super) async fn commit(&self, Admitted { proposal, permit }: Admitted) -> UntypedResult {
        let Proposal { command, reader } = proposal;
        let (org, lane) = *permit.key();

        // A command that times out in the queue is never proposed, so it has no effect.
        let wait_max = Duration::from_secs(limits::REQUEST_TIMEOUT_S);
        let slot =
            timeout(wait_max, self.queue_of(lane).queue.take((org, lane), cost_of(&command)));
        let _slot = slot.await.map_err(|_| CommandError::Overloaded)?;

        let visible = command.action.visible();
        let retry_effect = command.repeat();
        let entry = vec![command];
        let Committed { index, reply, retried } = match (retry_effect, visible) {
            (RetryEffect::RestoresAccess, Visible::Everywhere | Visible::Committed) => {
                self.handle.propose_everywhere_once(entry, DEADLINE).await?
            }
            (RetryEffect::Harmless | RetryEffect::Deletes(_), Visible::Everywhere) => {
                self.handle.propose_everywhere(entry, DEADLINE).await?
            }
            (RetryEffect::Harmless | RetryEffect::Deletes(_), Visible::Committed) => {
                self.handle.propose(entry, DEADLINE).await?
            }
        };

        let reply = reply.into_iter().next().ok_or(CommandError::OutcomeUnknown)?;
        let reply = match retry_effect {
            RetryEffect::Deletes(resource) if retried => {
                reply_to_deletion(resource, reply, &self.views.load().state)
            }
            RetryEffect::Deletes(_) | RetryEffect::Harmless | RetryEffect::RestoresAccess => reply,
        };
        reader.read(Committed { index, reply, retried })
    }

    /// Proposes token requests as one entry, and returns the result of each.
    pub(super) async fn commit_batch(&self, batch: Vec<Proposal>) -> Vec<UntypedResult> {
        let (entry, readers): (Vec<_>, Vec<_>) =
            batch.into_iter().map(|Proposal { command, reader }| (command, reader)).unzip();
        if entry.is_empty() {
            return Vec::new();
        }

        let Committed { index, reply: replies, retried } =
            match self.handle.propose(entry, DEADLINE).await {
                Ok(committed) => committed,
                Err(error) => return vec![Err(error.into()); readers.len()],
            };
        if replies.len() != readers.len() {
            return vec![Err(CommandError::OutcomeUnknown); readers.len()];
        }

        readers
            .into_iter()
            .zip(replies)
            .map(|(reader, reply)| reader.read(Committed { index, reply, retried }))
            .collect()
    }
}

impl Proposal {
    /// Builds the command for a request. `secret` is the part of the reply that must not appear in
    /// the log.
    pub(super) fn new(
        state: &State,
        context: RequestContext,
        action: Action,
        secret: Option<ReplySecret>,
    ) -> Self {
        let RequestContext {
            actor,
            org,
            request_id,
            idempotency,
            credential,
            checked_in,
            revision,
            client_address,
            ..
        } = context;
        let client_address = match client_address {
            Some(address) if state.organizations.records_addresses(org) => Some(address),
            _ => None,
        };

        let sealed = match (&idempotency, &secret) {
            (Some(request), Some(secret)) => request.key.seal(secret.as_bytes()),
            _ => Vec::new(),
        };
        let tag = sealed.last_chunk().copied();
        let claim = idempotency.as_ref().map(|IdempotentRequest { key, request }| {
            IdempotencyClaim { record: key.record(), request: *request, sealed }
        });

        let command = Command {
            actor,
            request_id,
            revision: Since::new(revision.filter(|_| !action.only_stops())),
            action,
            idempotency: claim,
            credential,
            checked_in,
            client_address,
        };
        Self { command, reader: ReplyReader { secret, idempotency, tag } }
    }

    /// Rejects a command that needs a newer version than the `active` one. The cluster would reject
    /// it too, but along with the rest of its batch.
    pub(super) fn check_version(&self, active: Version) -> Result<(), CommandError> {
        // Except during an upgrade, there is no need to traverse the command.
        if active == Version::NEWEST {
            return Ok(());
        }

        let needs = codec::version_of(&self.command);
        if needs > active {
            let inactive = Unproposable::VersionNotActive { needs: needs.0, active: active.0 };
            return Err(CommandError::Unproposable(inactive));
        }
        Ok(())
    }
}

impl ReplyReader {
    fn read(self, Committed { index, reply, retried }: Committed<CommandResult>) -> UntypedResult {
        match reply {
            Ok(Outcome::Replayed(stored)) => {
                // If this node retried the command after an unknown outcome, the stored reply may
                // come from its own first attempt. That does not count as a replay. Nonces are
                // random, so an identical tag identifies this case.
                let replayed = self.tag.is_none_or(|tag| !stored.sealed.ends_with(&tag));
                Ok(Completed {
                    index,
                    value: replay(self.idempotency.as_ref(), &stored)?,
                    replayed,
                })
            }
            // The retry may have been rejected because the first attempt had already succeeded, so
            // the outcome is unknown.
            Ok(Outcome::Rejected(_)) | Err(_) if retried => Err(CommandError::OutcomeUnknown),
            Ok(Outcome::Rejected(rejection)) | Err(rejection) => {
                Err(CommandError::Rejected(rejection))
            }
            Ok(outcome) => Ok(Completed { index, value: (outcome, self.secret), replayed: false }),
        }
    }
}

/// Converts a command's outcome to its typed reply.
pub(super) fn into_typed_reply<R: Reply>(
    committed: Completed<(Outcome, Option<ReplySecret>)>,
) -> ProposalResult<(R, Option<ReplySecret>)> {
    committed.try_map(|(outcome, secret)| match R::read(outcome) {
        Some(reply) => Ok((reply, secret)),
        None => Err(CommandError::Failed("another node sent a reply of the wrong type".into())),
    })
}

/// Returns a command's cost in the proposal queue. The cost grows with the command's size, as does
/// the time needed to apply it.
fn cost_of(command: &Command) -> u64 {
    1 + (codec::encoded_len(command) / limits::COMMAND_BYTES_PER_COST_UNIT) as u64
}

/// Returns the reply for a deletion that was retried after an unknown outcome.
///
/// If the first attempt succeeded, the core rejects the retry because the resource, or the caller's
/// own key, no longer exists. The same rejection can have other causes, so the deletion counts as
/// successful only if the resource is absent from `state`, which reflects both attempts.
fn reply_to_deletion(resource: Resource, reply: CommandResult, state: &State) -> CommandResult {
    match reply {
        Err(Rejection::NotFound(_) | Rejection::CallerUnknown) if !resource.exists(state) => {
            Ok(Deleted.into())
        }
        reply => reply,
    }
}

/// Returns the stored reply to an earlier request, and decrypts its secret.
fn replay(
    request: Option<&IdempotentRequest>,
    stored: &StoredReply,
) -> Result<(Outcome, Option<ReplySecret>), CommandError> {
    let outcome = stored.outcome().map_err(|error| {
        CommandError::Failed(format!("cannot decode the reply to an earlier request: {error}"))
    })?;
    if stored.sealed.is_empty() {
        return Ok((outcome, None));
    }

    let request = request.ok_or(CommandError::Unrecoverable)?;
    let plaintext = request.key.open(&stored.sealed).ok_or(CommandError::Unrecoverable)?;
    let secret = str::from_utf8(&plaintext).map_err(|_| CommandError::Unrecoverable)?;
    Ok((outcome, Some(Zeroizing::new(secret.to_owned()))))
}

#[cfg(test)]
mod tests {
    use authrai_core::{
        ResourceKind,
        testing::world::{World, key, new_agent},
    };

    use super::*;

    #[test]
    fn a_batched_command_is_rejected_until_its_version_is_active() {
        let state = World::new().state;
        let proposal = Proposal::new(&state, RequestContext::of_node(1), new_agent(1).into(), None);

        assert!(proposal.check_version(Version::FIRST).is_ok());
        assert!(matches!(
            proposal.check_version(Version(0)),
            Err(CommandError::Unproposable(Unproposable::VersionNotActive { needs: 1, active: 0 }))
        ));
    }

    #[test]
    fn retried_deletion_succeeds_only_if_the_resource_is_gone() {
        let state = World::new().state;
        let (existing, deleted) = (key(1), key(99));
        let not_found = || Err(Rejection::NotFound(ResourceKind::ApiKey));
        let caller_unknown = || Err(Rejection::CallerUnknown);
        for (id, reply, expected) in [
            (deleted, not_found(), Ok(Deleted.into())),
            // The caller deleted its own key.
            (deleted, caller_unknown(), Ok(Deleted.into())),
            // The caller cannot see the key, or its own key was disabled. The first proposal had no
            // effect.
            (existing, not_found(), not_found()),
            (existing, caller_unknown(), caller_unknown()),
        ] {
            let reply = reply_to_deletion(Resource::ApiKey(id), reply, &state);
            assert_eq!(reply, expected, "{id}");
        }
    }
}
