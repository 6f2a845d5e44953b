//! The DTO for a rule's approvers.

use authrai_api_base::extract::{Checked, fields, request_body, rules};
use authrai_core::{
    limits,
    policy::{self, Reviewers},
};
use serde::Serialize;
use serde_json::Value;

use crate::schema;

request_body! {
    /// Who must approve: either `subject`, or reviewers as described by the other fields. A
    /// reviewer must be independent of the requester and of the other reviewers. If several rules
    /// match a request, the approvers of each must approve.
    #[derive(Clone, Default, Serialize)]
    pub struct Approvers {
        /// Requires approval by the person the agent is acting for. If there is no such person, the
        /// rule denies the request.
        omittable subject: bool as schema::True = only_true,
        /// Each reviewer must be a person in one of these groups, and needs no role if their identity
        /// provider has `groups_can_approve`. By default, any person or key with `approvals:write` can review.
        omittable groups: Vec<String> as schema::GroupNames = groups,
        /// The number of reviewers required. Defaults to 1.
        omittable count: u64 as schema::ReviewerCount = rules::integer(1..=limits::REVIEWERS_MAX.into(), ""),
        /// Whether a local person counts as independent of whoever issued their sign-in link.
        /// Defaults to false, because the issuer could have used the link to sign in as them.
        omittable allow_local: bool,
    }
}

fn only_true(value: Value) -> Checked<bool> {
    if rules::boolean(value)? {
        Ok(true)
    } else {
        Err("must be true; omit it to specify reviewers".into())
    }
}

/// Validates group names.
fn groups(value: Value) -> Checked<Vec<String>> {
    rules::set(1..=limits::GROUPS_MAX, rules::text(1..=limits::GROUP_MAX_CHARS))(value)
}

/// Validates approvers.
pub(super) fn approvers(value: Value) -> Checked<Approvers> {
    let approvers: Approvers = fields::object(value)?;
    let names_reviewers =
        approvers.groups.is_some() || approvers.count.is_some() || approvers.allow_local.is_some();
    if approvers.subject.is_some() && names_reviewers {
        return Err("must have either subject, or groups, count and allow_local".into());
    }
    Ok(approvers)
}

impl From<Approvers> for policy::Approvers {
    fn from(Approvers { subject, groups, count, allow_local }: Approvers) -> Self {
        if subject.is_some() {
            return Self::Subject;
        }

        Self::Reviewers(Reviewers {
            groups: groups.map(|names| names.into_iter().collect()),
            count: count.map_or(1, |count| u8::try_from(count).unwrap_or(u8::MAX)),
            allow_local: allow_local.unwrap_or(false),
        })
    }
}

impl From<&policy::Approvers> for Approvers {
    fn from(approvers: &policy::Approvers) -> Self {
        match approvers {
            policy::Approvers::Subject => Self { subject: Some(true), ..Self::default() },
            policy::Approvers::Reviewers(Reviewers { groups, count, allow_local }) => Self {
                subject: None,
                groups: groups.as_ref().map(|names| names.iter().cloned().collect()),
                count: Some((*count).into()),
                allow_local: Some(*allow_local),
            },
        }
    }
}
