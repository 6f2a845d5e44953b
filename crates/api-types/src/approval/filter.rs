//! Filters for listing approvals.

use authrai_api_base::extract::query_parameters;
use authrai_core::{
    Party, SearchTerms, State,
    approval::{Approval, ApprovalStatus},
    id::{AgentId, PersonId, ResourceId},
    limits,
};
use authrai_node::{actors::Forecaster, audit::Order};
use authrai_token::target::is_same;

use super::Viewer;
use crate::{A_PERSON_ID, AN_AGENT_ID, audit::filter::one_tool, bool_name, schema};

query_parameters! {
    /// Filters for listing approvals.
    pub struct ApprovalFilter {
        /// Only return approvals with this status.
        status: ApprovalStatus as schema::ApprovalStatus =
            one_of(ApprovalStatus::ALL, ApprovalStatus::as_str),
        /// `true` returns only the pending approvals that you can approve now, and `false` only the
        /// others.
        decidable: bool as bool = one_of([true, false], bool_name),
        /// Only return this agent's requests.
        agent_id: AgentId as schema::AgentId = parsed(AN_AGENT_ID),
        /// Only return requests that an agent made for this person.
        person_id: PersonId as schema::PersonId = parsed(A_PERSON_ID),
        /// Only return requests with this target, whether or not it is a registered resource.
        target_service: String as schema::TargetService =
            text(1..=limits::TARGET_SERVICE_MAX_CHARS),
        /// Only return calls to this tool.
        tool: String as schema::ToolName = read_with(one_tool),
        /// Only return requests that match all of these words. Searches the agent's name and owner, the
        /// tool, the scopes, and the resource's name and URL. Case-insensitive.
        q: String as schema::Name = text(1..=limits::NAME_MAX_CHARS),
        /// `asc` for oldest first. Defaults to `desc`, newest first.
        order: Order as schema::OrderName = one_of(Order::ALL, Order::as_str),
    }
}

impl ApprovalFilter {
    /// Returns the stored statuses that can match.
    pub fn statuses(&self) -> Vec<ApprovalStatus> {
        match self.status {
            _ if self.decidable == Some(true) => vec![ApprovalStatus::Pending],
            Some(ApprovalStatus::Stale) => vec![ApprovalStatus::Pending, ApprovalStatus::Approved],
            Some(status) => vec![status],
            None => ApprovalStatus::ALL.to_vec(),
        }
    }

    /// Returns a predicate for the filters, or `None` if all in [`Self::statuses`] match. If
    /// `limited_to` is given, the predicate matches only approvals that name that person.
    pub fn matcher(
        &self,
        viewer: &Viewer<'_>,
        forecaster: &Forecaster,
        resource: Option<ResourceId>,
        limited_to: Option<Party>,
    ) -> Option<impl Fn(&Approval) -> bool> {
        let Viewer { state, at, .. } = *viewer;
        let terms = self.q.as_deref().map(SearchTerms::new);
        let is_set = self.agent_id.is_some()
            || self
                .status
                .is_some_and(|status| status.is_open() || status == ApprovalStatus::Stale)
            || self.person_id.is_some()
            || self.decidable.is_some()
            || resource.is_some()
            || self.target_service.is_some()
            || self.tool.is_some()
            || terms.is_some()
            || limited_to.is_some();
        if !is_set {
            return None;
        }

        Some(move |approval: &Approval| {
            let tool = approval.call.as_ref().map(|call| &call.tool);
            limited_to.is_none_or(|person| state.is_named_in(approval, person))
                && self.agent_id.is_none_or(|id| id == approval.agent)
                && self.person_id.is_none_or(|id| approval.is_on_behalf_of(Party::Person(id)))
                && resource.is_none_or(|id| approval.resource == Some(id))
                && self
                    .target_service
                    .as_ref()
                    .is_none_or(|target| is_same(target, &approval.target_service))
                && self.tool.as_ref().is_none_or(|name| tool == Some(name))
                && terms.as_ref().is_none_or(|terms| has_terms(state, approval, terms))
                && self.status.is_none_or(|status| forecaster.status(state, approval, at) == status)
                && self.decidable.is_none_or(|can| viewer.can_approve(approval, forecaster) == can)
        })
    }
}

fn has_terms(state: &State, approval: &Approval, terms: &SearchTerms) -> bool {
    let agent = state.agents.get(&approval.agent);
    let resource = approval.resource_in(state);

    let texts = agent
        .into_iter()
        .flat_map(|agent| [&agent.name, &agent.owner])
        .chain(approval.call.as_ref().map(|call| &call.tool))
        .chain(&approval.scope)
        .chain(resource.map(|resource| &resource.name))
        .map(String::as_str)
        .chain([approval.target_service.as_str()]);
    terms.are_in(texts)
}
