//! Shows each requirement of an approval: who must approve, why, and who has.

use std::collections::BTreeSet;

use authrai_core::{
    State,
    approval::{ApprovalStatus, Progress, Requirement},
    policy::Approvers,
};
use authrai_sys::{units::counted, untrusted::line};
use authrai_wire::approval::name_of;
use maud::{Markup, html};

use crate::api::pages::layout::{name, untrusted};

/// Renders one paragraph per requirement.
pub fn list(state: &State, progress: &[Progress<'_>], status: ApprovalStatus) -> Markup {
    let has_several = progress.len() > 1;
    let verb = if progress.iter().all(Progress::is_met) { "Approved" } else { "Given" };

    html! {
        @for progress in progress {
            p.muted {
                @if has_several { (badge(progress, status)) " " }
                (approvers(&progress.requirement.approvers)) ", required by "
                (policies(state, progress.requirement)) ". "
                (reviewers(state, progress, verb))
            }
        }
    }
}

fn badge(progress: &Progress<'_>, status: ApprovalStatus) -> Markup {
    html! {
        @if progress.is_met() {
            span.badge.good { "done" }
        } @else if status == ApprovalStatus::Pending {
            span.badge.warn { "waiting" }
        } @else {
            span.badge.warn { "not met" }
        }
    }
}

fn approvers(approvers: &Approvers) -> Markup {
    html! {
        @match approvers {
            Approvers::Subject(()) => { "Confirmation by the person the agent is acting for" }
            Approvers::Reviewers(rule) => {
                (counted(usize::from(rule.count), "reviewer"))
                @if let Some(groups) = rule.group_names() { " in " span.name { (line(&groups)) } }
            }
        }
    }
}

fn policies(state: &State, requirement: &Requirement) -> Markup {
    let ids: BTreeSet<_> = requirement.rules.iter().map(|rule| rule.policy).collect();

    html! {
        @for (index, id) in ids.iter().enumerate() {
            @if index > 0 { " and " }
            @match state.policies.get(id) {
                Some(policy) => { "the policy " span.name { (untrusted(&policy.name)) } }
                None => { "a deleted policy" }
            }
        }
    }
}

fn reviewers(state: &State, progress: &Progress<'_>, verb: &str) -> Markup {
    let needed = progress.requirement.approvers.count();

    html! {
        @if needed > 1 && !progress.is_met() {
            (progress.approved_by.len()) " of " (needed) " approvals so far. "
        }
        @for (index, party) in progress.approved_by.iter().enumerate() {
            @if index == 0 { (verb) " by " } @else { ", " }
            (name(name_of(state, *party), party))
        }
        @if !progress.approved_by.is_empty() { "." }
    }
}
