//! Approvals as the state keeps them.

use std::sync::Arc;

use imbl::OrdSet;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::{
    Backers, Hash, Millis, Party, Seconds, Sponsor,
    capacity::requester::Requester,
    codec::{self, stored_tags},
    collections::{Counts, Record, Table, deref_to_table},
    id::{AgentId, ApprovalId, OrgId, Tenant, TokenId},
    limits,
    person::Mandate,
    policy::{Approvers, RuleRef},
    token::{AuthorizationDetails, TokenFingerprint},
};

stored_tags! {
    pub enum ApprovalStatus {
        /// The approval waits for an answer.
        1 => Pending = "pending",
        /// The request is approved, and the token can be collected.
        2 => Approved = "approved",
        /// The request is denied.
        3 => Denied = "denied",
        /// The approval expired before it was answered, or before the token was collected.
        4 => Expired = "expired",
        /// The token was issued.
        5 => Consumed = "consumed",
        /// A revocation ended the approval before it was used.
        6 => Canceled = "canceled",
    }
}

impl ApprovalStatus {
    /// Returns whether the request can still lead to a token.
    pub(crate) const fn is_open(self) -> bool {
        matches!(self, Self::Pending | Self::Approved)
    }
}

/// The part of a request that shows on whose behalf the agent asks. An approval is bound to it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalSource {
    /// The token to exchange, unless it comes straight from a grant.
    pub parent: Option<TokenId>,
    /// The right to act on behalf of a person.
    pub mandate: Option<Mandate>,
    /// The `sub` of the token.
    pub subject: String,
    /// An agent that can exchange the token.
    pub may_act: Option<AgentId>,
}

/// The consent of one approver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    pub by: Party,
    /// The approver, and the parties that stood behind them.
    pub backers: Backers,
    /// The epoch of the person at the time of the review, or 0 for a key.
    pub epoch: u64,
    /// The sponsors of the reviewer's session. The review lapses with any of them.
    pub sponsors: Vec<Sponsor>,
    pub at: Millis,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    pub id: ApprovalId,
    /// The tenant to which the approval belongs.
    pub tenant: Tenant,
    /// The agent for which the token was requested.
    pub agent: AgentId,
    /// The requested scopes.
    pub scope: Vec<String>,
    /// The requested lifetime.
    pub ttl_s: Seconds,
    /// The requested target.
    pub target_service: String,
    /// The stated purpose.
    pub intent: Option<String>,
    /// The rule that requires the approval.
    pub rule: RuleRef,
    /// [`crate::policy::Rule::digest`] of that rule.
    pub rule_digest: Hash,
    /// The action that the token allows.
    pub details: Option<Arc<AuthorizationDetails>>,
    /// Whether the token works once.
    pub single_use: bool,
    /// Those who have to approve, as the rule names them.
    pub approvers: Approvers,
    /// The parties that stand behind the requests for the token. None of them can be a reviewer.
    pub requesters: Backers,
    /// Those who have approved so far.
    pub reviews: Vec<Review>,
    /// The page on which a person answers.
    pub url: String,
    /// The status. After [`Approval::expires_at`], use [`Approval::status_at`].
    pub status: ApprovalStatus,
    /// The time of the request.
    pub created_at: Millis,
    /// The time at which the approval expires unless the token was collected.
    pub expires_at: Millis,
    /// The caller who denied, or gave the last review.
    pub answered_by: Option<Party>,
    /// The time of the answer.
    pub answered_at: Option<Millis>,
    /// The issued token.
    pub token: Option<TokenId>,
    /// The reason for the denial.
    pub reason: Option<String>,
    /// A digest of the agent as the approver sees it, and of its credentials.
    pub agent_digest: Hash,
    /// The source of the request, if the token would have an origin.
    pub source: Option<ApprovalSource>,
    /// Earlier tokens that a repeated collection replaced.
    pub replaced: Vec<TokenFingerprint>,
}

impl Approval {
    /// Returns the status at `at`: an approval expires before the tick that records it.
    pub fn status_at(&self, at: Millis) -> ApprovalStatus {
        match self.status.is_open() && at >= self.expires_at {
            true => ApprovalStatus::Expired,
            false => self.status,
        }
    }

    /// Returns whether the agent asks on behalf of `party`.
    pub fn is_on_behalf_of(&self, party: Party) -> bool {
        let mandate = self.source.as_ref().and_then(|source| source.mandate);
        mandate.is_some_and(|mandate| party == Party::Person(mandate.person))
    }

    /// Returns the requesters whose limits the approval counts against.
    pub(crate) fn charged_to(&self) -> Vec<Requester> {
        let mandate = self.source.as_ref().and_then(|source| source.mandate);
        Requester::all(self.tenant, self.agent, mandate.map(|mandate| mandate.person))
    }

    /// Returns every token that was issued for the approval.
    fn tokens(&self) -> impl Iterator<Item = TokenId> {
        self.replaced.iter().map(|token| token.id).chain(self.token)
    }

    /// Returns a party that stands behind both `backers` and a reviewer. A subject who confirms is none.
    pub(super) fn reviewer_among(&self, backers: &Backers) -> Option<Party> {
        let Approvers::Reviewers(rule) = &self.approvers else { return None };
        self.reviews
            .iter()
            .find_map(|review| backers.shared_with(&review.backers, rule.allow_local))
    }

    fn request(&self) -> impl Serialize + PartialEq {
        let action = (self.details.as_ref().map(|details| &details.json), self.single_use);
        (
            self.agent,
            &self.scope,
            self.ttl_s,
            &self.target_service,
            &self.intent,
            &self.source,
            action,
        )
    }

    /// Returns a digest of the request, of the rule and of the agent. Equal requests have equal digests.
    fn digest(&self) -> Hash {
        let all = (self.request(), self.rule, self.rule_digest, self.agent_digest);
        Sha256::digest(codec::encode(&all)).into()
    }

    /// Returns whether both approvals are for the same request.
    pub(super) fn has_request_of(&self, other: &Self) -> bool {
        self.tenant == other.tenant && self.request() == other.request()
    }

    /// Returns when the approval expires, or when the state forgets it.
    fn due(&self) -> Millis {
        if self.status.is_open() {
            return self.expires_at;
        }
        let ended_at = self.expires_at.max(self.answered_at.unwrap_or(0));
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
    /// All approvals but those whose token cannot be collected again, by whether they are open, and by [`Approval::digest`].
    by_digest: OrdSet<(bool, Tenant, Hash, ApprovalId)>,
    /// Approvals that are no longer open, in the order in which the state forgets them: those of
    /// each requester, and all under `None`.
    pub(crate) ended: OrdSet<(Option<Requester>, Millis, ApprovalId)>,
    /// Open approvals by requester, and by whether they have an [`ApprovalSource`].
    open: OrdSet<(Requester, bool, ApprovalId)>,
    pub(super) open_counts: Counts<Requester>,
    /// The state bytes of each requester's approvals, open or not.
    pub(super) bytes: Counts<Requester>,
    by_token: OrdSet<(TokenId, ApprovalId)>,
}

deref_to_table!(Approvals, Approval);

impl Approvals {
    /// Returns the approval if `tenant` has it.
    pub fn find(&self, tenant: Tenant, id: ApprovalId) -> Option<&Arc<Approval>> {
        self.get(&id).filter(|approval| approval.tenant == tenant)
    }

    /// Returns the number of a tenant's approvals.
    pub(super) fn count_of(&self, tenant: Tenant) -> usize {
        ApprovalStatus::ALL.iter().map(|status| self.count(&(tenant, *status))).sum()
    }

    /// Returns the approval for which `token` was issued.
    pub fn of_token(&self, token: TokenId) -> Option<&Arc<Approval>> {
        let all = (token, ApprovalId([0; 16]))..=(token, ApprovalId([u8::MAX; 16]));
        self.by_token.range(all).next_back().and_then(|(_, id)| self.get(id))
    }

    /// Returns the closed approvals of a requester, or of all, in the order in which the state forgets them.
    pub(super) fn ended_of(&self, of: Option<Requester>) -> impl Iterator<Item = &Arc<Approval>> {
        let first = (of, 0, ApprovalId([0; 16]));
        let last = (of, Millis::MAX, ApprovalId([u8::MAX; 16]));
        self.ended.range(first..=last).filter_map(|(.., id)| self.get(id))
    }

    /// Returns a requester's open approvals: those with a source first, and the newest first.
    pub(super) fn open_of(&self, of: Requester) -> impl Iterator<Item = &Arc<Approval>> {
        let all = (of, false, ApprovalId([0; 16]))..=(of, true, ApprovalId([u8::MAX; 16]));
        self.open.range(all).rev().filter_map(|(.., id)| self.get(id))
    }

    /// Returns the open approvals with the digest of `new`, the oldest first. At most one of each status
    /// is open, unless an expired one waits for a tick.
    pub(super) fn open_like(
        &self,
        new: &Approval,
    ) -> impl Iterator<Item = &Arc<Approval>> + use<'_> {
        self.like(new, true)
    }

    /// Returns the newest approval with the digest of `new` that is no longer open.
    pub(super) fn ended_like(&self, new: &Approval) -> Option<&Arc<Approval>> {
        self.like(new, false).next_back()
    }

    fn like(
        &self,
        new: &Approval,
        are_open: bool,
    ) -> impl DoubleEndedIterator<Item = &Arc<Approval>> + use<'_> {
        let digest = new.digest();
        let bound = |byte| (are_open, new.tenant, digest, ApprovalId([byte; 16]));
        self.by_digest.range(bound(0)..=bound(u8::MAX)).filter_map(|(.., id)| self.get(id))
    }

    pub(crate) fn insert(&mut self, approval: Arc<Approval>) {
        self.remove(approval.id);
        if approval.status != ApprovalStatus::Consumed || approval.single_use {
            self.by_digest.insert(entry(&approval));
        }
        if !approval.status.is_open() {
            self.ended.insert((None, approval.due(), approval.id));
        }
        let (_, bytes) = approval.quota();
        for requester in approval.charged_to() {
            self.bytes.add(requester, bytes);
            if approval.status.is_open() {
                self.open.insert((requester, approval.source.is_some(), approval.id));
                self.open_counts.add(requester, 1);
            } else {
                self.ended.insert((Some(requester), approval.due(), approval.id));
            }
        }
        self.by_token.extend(approval.tokens().map(|token| (token, approval.id)));
        self.table.insert(approval);
    }

    pub(super) fn remove(&mut self, id: ApprovalId) {
        let Some(old) = self.table.remove(&id) else { return };
        self.by_digest.remove(&entry(&old));
        self.ended.remove(&(None, old.due(), id));
        let (_, bytes) = old.quota();
        for requester in old.charged_to() {
            self.bytes.subtract(requester, bytes);
            if old.status.is_open() {
                self.open.remove(&(requester, old.source.is_some(), id));
                self.open_counts.subtract(requester, 1);
            } else {
                self.ended.remove(&(Some(requester), old.due(), id));
            }
        }
        for token in old.tokens() {
            self.by_token.remove(&(token, id));
        }
    }
}

fn entry(approval: &Approval) -> (bool, Tenant, Hash, ApprovalId) {
    (approval.status.is_open(), approval.tenant, approval.digest(), approval.id)
}
