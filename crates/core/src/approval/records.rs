//! Approval records.

use std::{collections::BTreeSet, sync::Arc};

use authrai_codec::Sha256;
use imbl::OrdSet;
use serde::{Deserialize, Serialize};

use super::{ApprovalStatus, Requester};
use crate::{
    Hash, Millis, Party, Rejection, Seconds, SecretHolders, Since, Sponsor, Target,
    call::Call,
    codec,
    collections::{Counts, Record, Table, deref_to_table},
    id::{AgentId, ApprovalId, OrgId, PolicyId, ResourceId, Tenant, TokenId},
    limits,
    person::OnBehalfOf,
    policy::{Approvers, EvaluationError, RuleRef},
};

/// One condition for an approval. Rules with equal approvers share a requirement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requirement {
    /// Who must approve.
    pub approvers: Approvers,
    /// The rules that impose this requirement, identified by their positions in their policies when
    /// the request was made. Never empty.
    pub rules: Vec<RuleRef>,
}

/// Identifies a set of approval rules by policy and content, regardless of their order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleDigests {
    pub rules: BTreeSet<(PolicyId, Hash)>,
    /// See [`crate::policy::ApprovalRules::is_truncated`].
    pub is_truncated: bool,
}

/// One reviewer's approval, or the subject's confirmation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    pub by: Party,
    /// The indexes in [`Approval::requirements`] that the review counts for. Never empty.
    pub counts_for: BTreeSet<u8>,
    /// The reviewer and their secret holders.
    pub secret_holders: SecretHolders,
    /// The person's epoch at review time, or 0 for a key.
    pub epoch: u64,
    /// The sponsors of the reviewer's session. The review no longer counts if any of them loses
    /// access.
    pub sponsors: Vec<Sponsor>,
    pub at: Millis,
    pub comment: Option<String>,
}

/// Identifies who the agent is acting for. An approval is bound to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalSource {
    /// The subject token of an exchange, unless it was issued directly from a grant. For a call,
    /// the caller's token if it is delegated.
    pub parent: Option<TokenId>,
    /// The person the agent acts on behalf of.
    pub on_behalf_of: Option<OnBehalfOf>,
    /// The token's `sub` claim.
    pub subject: String,
    /// An agent allowed to exchange the token.
    pub may_act: Option<AgentId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    pub id: ApprovalId,
    /// The owning tenant.
    pub tenant: Tenant,
    /// The agent that would get the token, or makes the call.
    pub agent: AgentId,
    /// The requested scopes.
    pub scope: Vec<String>,
    /// The requested lifetime, or `None` for a call.
    pub ttl_s: Option<Seconds>,
    /// The requested target.
    pub target_service: Target,
    /// The tenant's policy epoch when the request was made. See
    /// [`crate::protected_resource::RevokedTargets`].
    pub policy_epoch: u64,
    /// The stated purpose.
    pub intent: Option<String>,
    /// The first rule that requires the approval. The approval's audit events refer to this rule's
    /// policy.
    pub rule: RuleRef,
    /// All rules that require the approval. They must be unchanged when the approval is used.
    pub rule_digests: RuleDigests,
    /// The call to approve, with all its arguments.
    pub call: Option<Arc<Call>>,
    /// Who must approve, according to the rules. Never empty, and all must be met.
    pub requirements: Vec<Requirement>,
    /// The evaluation error, if a rule requires approval only because it failed to evaluate.
    pub error: Option<Arc<EvaluationError>>,
    /// The requesters' secret holders, none of whom may review the request.
    pub requesters: SecretHolders,
    /// The reviews so far, at most [`limits::REVIEWS_MAX`].
    pub reviews: Vec<Review>,
    /// The URL of the review page.
    pub url: String,
    /// The stored status. [`crate::State::approval_status`] returns the effective one.
    pub status: ApprovalStatus,
    /// When the request was made.
    pub created_at: Millis,
    /// When the approval expires, unless it has been used.
    pub expires_at: Millis,
    /// The caller who denied the request or gave the final review.
    pub decided_by: Option<Party>,
    /// When the request was approved or denied.
    pub decided_at: Option<Millis>,
    /// The issued token.
    pub token: Option<TokenId>,
    /// The reason for the denial.
    pub reason: Option<String>,
    /// A digest that covers the agent's credentials, and the agent and tool details that the
    /// approver saw.
    pub context_digest: Hash,
    /// Who the agent is acting for. `None` if it acts for itself, without delegation.
    pub source: Option<ApprovalSource>,
    /// The resource that was registered at the target when the request was made.
    pub resource: Option<ResourceId>,
    /// The client that the person had connected. Its grant may be gone before the approval is.
    pub client: Since<2, Option<ClientName>>,
}

/// The name that a person saw when they connected a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientName {
    pub name: String,
    /// Whether the client registered itself, and so could choose any name.
    pub is_unverified: bool,
}

impl Approval {
    /// Returns the status at `at`, ignoring staleness. An open approval counts as expired as soon
    /// as its deadline passes, even if no tick has recorded the expiry yet.
    pub fn status_at(&self, at: Millis) -> ApprovalStatus {
        if self.status.is_open() && at >= self.expires_at {
            ApprovalStatus::Expired
        } else {
            self.status
        }
    }

    /// Whether the request is for a token, rather than for a call made with an existing token.
    pub const fn is_for_token(&self) -> bool {
        self.ttl_s.is_some()
    }

    /// Whether the request is for a call with the same tool, arguments and `call_id`.
    pub(crate) fn has_call(&self, call: &Call) -> bool {
        self.call.as_ref().is_some_and(|stored| stored.digest == call.digest)
    }

    /// Returns the rejection for a request that cannot use the approval at `at`.
    pub(super) fn rejection(&self, at: Millis) -> Rejection {
        match self.status_at(at) {
            ApprovalStatus::Denied => Rejection::ApprovalDenied(self.reason.clone()),
            other => Rejection::ApprovalWrongStatus(other),
        }
    }

    /// Returns whether the request was made on behalf of `party`.
    pub fn is_on_behalf_of(&self, party: Party) -> bool {
        let on_behalf_of = self.source.as_ref().and_then(|source| source.on_behalf_of);
        on_behalf_of.is_some_and(|on_behalf_of| party == Party::Person(on_behalf_of.person))
    }

    /// Returns the requesters whose limits the approval counts against.
    pub(crate) fn charged_to(&self) -> Vec<Requester> {
        let on_behalf_of = self.source.as_ref().and_then(|source| source.on_behalf_of);
        Requester::all(
            self.tenant,
            self.agent,
            on_behalf_of.map(|on_behalf_of| on_behalf_of.person),
        )
    }

    fn request(&self) -> impl Serialize + PartialEq {
        // An approval must not cover a request that differs in a new field, so list every field.
        let Self {
            agent,
            scope,
            ttl_s,
            target_service,
            intent,
            source,
            call,
            id: _,
            tenant: _,
            policy_epoch: _,
            rule: _,
            rule_digests: _,
            requirements: _,
            error: _,
            requesters: _,
            reviews: _,
            url: _,
            status: _,
            created_at: _,
            expires_at: _,
            decided_by: _,
            decided_at: _,
            token: _,
            reason: _,
            context_digest: _,
            resource: _,
            client: _,
        } = self;

        let call_digest = call.as_ref().map(|call| call.digest);
        (agent, scope, ttl_s, target_service.as_str(), intent, source, call_digest)
    }

    /// Hashes the request, rules and context. Identical requests have the same digest.
    fn digest(&self) -> Hash {
        let all = (self.request(), &self.rule_digests, self.context_digest);
        Sha256::digest(codec::encode(&all))
    }

    /// Returns whether both approvals are for the same request.
    pub(super) fn has_request_of(&self, other: &Self) -> bool {
        self.tenant == other.tenant && self.request() == other.request()
    }

    /// Returns when the approval is due to expire or be removed.
    fn due(&self) -> Millis {
        if self.status.is_open() {
            return self.expires_at;
        }
        let ended_at = self.expires_at.max(self.decided_at.unwrap_or(0));
        ended_at.saturating_add(limits::APPROVAL_RETENTION_S * 1000)
    }
}

impl Record for Approval {
    type Id = ApprovalId;
    type List = (Tenant, ApprovalStatus);

    fn place(&self) -> (Self::List, Self::Id) {
        ((self.tenant, self.status), self.id)
    }

    fn due_at(&self) -> Option<Millis> {
        Some(self.due())
    }

    fn quota(&self) -> (OrgId, u64) {
        (self.tenant.org, codec::encoded_len(self) as u64 + limits::ITEM_INDEX_BYTES)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Approvals {
    pub(crate) table: Table<Approval>,
    /// Indexes approvals by whether they are open, then by tenant and [`Approval::digest`].
    /// Excludes consumed approvals, which cannot be used again.
    by_digest: OrdSet<(bool, Tenant, Hash, ApprovalId)>,
    /// Closed approvals in removal order, by requester.
    pub(crate) ended: OrdSet<(Requester, Millis, ApprovalId)>,
    /// Open approvals by requester, and by whether they have an [`ApprovalSource`].
    open: OrdSet<(Requester, bool, ApprovalId)>,
    pub(crate) open_counts: Counts<Requester>,
    /// State bytes used by each requester's approvals, open or closed.
    pub(super) bytes: Counts<Requester>,
}

deref_to_table!(Approvals, Approval);

impl Approvals {
    /// Looks up the approval in `tenant`.
    pub fn find(&self, tenant: Tenant, id: ApprovalId) -> Option<&Arc<Approval>> {
        self.get(&id).filter(|approval| approval.tenant == tenant)
    }

    /// Counts the tenant's approvals.
    pub(super) fn count_of(&self, tenant: Tenant) -> usize {
        ApprovalStatus::ALL.iter().map(|status| self.count(&(tenant, *status))).sum()
    }

    /// Returns one requester's closed approvals, in removal order.
    pub(super) fn ended_of(&self, requester: Requester) -> impl Iterator<Item = &Arc<Approval>> {
        let first = (requester, 0, ApprovalId([0; 16]));
        let last = (requester, Millis::MAX, ApprovalId([u8::MAX; 16]));
        self.ended.range(first..=last).filter_map(|(.., id)| self.get(id))
    }

    /// Returns a requester's open approvals. Approvals with an [`ApprovalSource`] come before the
    /// rest, and each group is sorted newest first.
    pub(crate) fn open_of(
        &self,
        requester: Requester,
    ) -> impl DoubleEndedIterator<Item = &Arc<Approval>> {
        let first = (requester, false, ApprovalId([0; 16]));
        let last = (requester, true, ApprovalId([u8::MAX; 16]));
        self.open.range(first..=last).rev().filter_map(|(.., id)| self.get(id))
    }

    /// Returns the open approvals with the same digest as `new`, oldest first. There is at most one
    /// per status, not counting those that are stale or have just expired.
    pub(super) fn open_like(
        &self,
        new: &Approval,
    ) -> impl Iterator<Item = &Arc<Approval>> + use<'_> {
        let are_open = true;
        self.find_by_digest(new, are_open)
    }

    /// Returns the newest closed approval with the same digest as `new`.
    pub(super) fn ended_like(&self, new: &Approval) -> Option<&Arc<Approval>> {
        let are_open = false;
        self.find_by_digest(new, are_open).next_back()
    }

    fn find_by_digest(
        &self,
        new: &Approval,
        are_open: bool,
    ) -> impl DoubleEndedIterator<Item = &Arc<Approval>> + use<'_> {
        let digest = new.digest();
        let first = (are_open, new.tenant, digest, ApprovalId([0; 16]));
        let last = (are_open, new.tenant, digest, ApprovalId([u8::MAX; 16]));
        self.by_digest.range(first..=last).filter_map(|(.., id)| self.get(id))
    }

    pub(crate) fn insert(&mut self, approval: Arc<Approval>) {
        self.remove(approval.id);

        if approval.status != ApprovalStatus::Consumed {
            self.by_digest.insert(digest_index_entry(&approval));
        }

        let (_, bytes) = approval.quota();
        for requester in approval.charged_to() {
            self.bytes.add(requester, bytes);
            if approval.status.is_open() {
                self.open.insert((requester, approval.source.is_some(), approval.id));
                self.open_counts.add(requester, 1);
            } else {
                self.ended.insert((requester, approval.due(), approval.id));
            }
        }

        self.table.insert(approval);
    }

    pub(super) fn remove(&mut self, id: ApprovalId) {
        let Some(old) = self.table.remove(&id) else { return };
        self.by_digest.remove(&digest_index_entry(&old));

        let (_, bytes) = old.quota();
        for requester in old.charged_to() {
            self.bytes.subtract(&requester, bytes);
            if old.status.is_open() {
                self.open.remove(&(requester, old.source.is_some(), id));
                self.open_counts.subtract(&requester, 1);
            } else {
                self.ended.remove(&(requester, old.due(), id));
            }
        }
    }
}

fn digest_index_entry(approval: &Approval) -> (bool, Tenant, Hash, ApprovalId) {
    (approval.status.is_open(), approval.tenant, approval.digest(), approval.id)
}
