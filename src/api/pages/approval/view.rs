//! Renders an approval.
//!
//! What is asked, and by whom, comes first. Text that the agent wrote follows in full, and the
//! buttons stay in view however long it is.

use authrai_core::{
    Millis, State,
    approval::{Approval, ApprovalStatus, waiting_for},
    id::AgentId,
    limits,
    token::ANY_TARGET,
};
use authrai_http::{
    auth::session::FORM_TOKEN_FIELD,
    problem::{ApiResult, Code},
};
use authrai_node::{
    call_details::CallDetails,
    call_summary::{SummaryPart, SummaryPartKind, address, summary},
};
use authrai_sys::untrusted::{line, shortened};
use authrai_wire::approval::{ApprovalClient, grant_of, name_of, subject_name};
use maud::{Markup, html};

use super::{arguments, details, earlier, requirements};
use crate::api::pages::layout::{Page, name, untrusted, untrusted_whole};

/// What the person can do with an approval.
pub struct AvailableActions {
    /// The approve form's token, `None` if approving would change nothing, or why it is not
    /// allowed.
    pub approve: ApiResult<Option<String>>,
    pub can_deny: bool,
    /// Whether the person can read other approvals, and so may see how they were decided.
    pub can_read: bool,
    /// The path of the page.
    pub path: String,
}

/// Renders the request, with either the buttons or the outcome.
pub fn request(state: &State, at: Millis, approval: &Approval, choices: &AvailableActions) -> Page {
    let status = approval.status_at(at);
    let progress = state.approval_progress(approval, at);
    let missing = waiting_for(&progress);
    let missing = missing.as_deref();

    let title = match status {
        ApprovalStatus::Pending if approval.call.is_some() => "Approve this action?",
        ApprovalStatus::Pending => "Approve this access?",
        ApprovalStatus::Approved if missing.is_some() => "This approval is no longer valid",
        ApprovalStatus::Approved | ApprovalStatus::Consumed => "Approved",
        ApprovalStatus::Denied => "Denied",
        ApprovalStatus::Canceled => "This request was canceled",
        ApprovalStatus::Expired => "This request has expired",
    };
    let is_relevant = choices.can_read && status == ApprovalStatus::Pending;
    let earlier = is_relevant.then(|| earlier::answers(state, at, approval)).flatten();
    let body = html! {
        (outcome(state, approval, status, missing))
        (facts(state, approval))
        (requirements::list(state, &progress, status))
        @for review in &approval.reviews {
            @if let Some(comment) = &review.comment {
                p { (name(name_of(state, review.by), &review.by)) " commented: " (words(comment)) }
            }
        }
        @if let Some(error) = &approval.error {
            p.notice.warn { "A rule applies only because it could not be evaluated: " (line(&error.detail)) "." }
        }
        @if let Some(earlier) = earlier { p.muted { (earlier) } }
        @if status == ApprovalStatus::Pending { (obstacle(choices, missing)) }
        (details::cards(&CallDetails::of(state, approval)))
        @if let Some(call) = &approval.call { (arguments::card(call)) }
        @if let Some(intent) = approval.intent.as_ref().filter(|it| !it.is_empty()) {
            div.card.quote { p.muted { "The agent's own words (unverified)" } p { (words(intent)) } }
        }
        (buttons(status, choices))
    };
    let page = Page::new(title, body).of(state, approval.tenant);
    match status {
        ApprovalStatus::Pending | ApprovalStatus::Approved => page.aside(format!(
            "expires in {}",
            roughly(approval.expires_at.saturating_sub(at) / 1000)
        )),
        ApprovalStatus::Denied
        | ApprovalStatus::Expired
        | ApprovalStatus::Canceled
        | ApprovalStatus::Consumed => page,
    }
}

/// Renders the page that asks why the request is being denied.
pub fn denial(state: &State, approval: &Approval, path: &str, token: &str) -> Page {
    let body = html! {
        (facts(state, approval))
        form method="post" action={ (path) "/deny" } {
            input type="hidden" name=(FORM_TOKEN_FIELD) value=(token);
            label.field {
                "Reason (optional)"
                input name="reason" maxlength=(limits::DESCRIPTION_MAX_CHARS) autocomplete="off";
            }
            p { "The agent will see this reason, so you can tell it what to do instead." }
            p.muted.small { "The audit log keeps it permanently, so leave out personal data." }
            div.actions { a.button href=(path) { "Back" } button.danger { "Deny" } }
        }
    };
    Page::new("Deny this request?", body).of(state, approval.tenant)
}

/// Renders who asks, such as "Claude, for Dana".
fn requester(state: &State, approval: &Approval) -> Markup {
    let grant = grant_of(state, approval);
    let source = approval.source.as_ref().filter(|it| it.subject != approval.agent.to_string());
    html! {
        @match grant {
            Some(grant) => (client(&grant.into())),
            None => (agent(state, approval.agent)),
        }
        @if let Some(source) = source { ", for " (name(subject_name(state, approval), &source.subject)) }
        @if grant.is_some_and(|it| it.agent != approval.agent) { ", through " (agent(state, approval.agent)) }
    }
}

fn client(ApprovalClient { name, verified, host }: &ApprovalClient) -> Markup {
    html! {
        span.name { (untrusted(name)) }
        @if let Some(host) = host { " from " (host) }
        @if !*verified { " " span.badge.warn { "unverified" } }
    }
}

/// Names are not unique, so this adds the owner and the end of the ID.
fn agent(state: &State, id: AgentId) -> Markup {
    let (agent, text) = (state.agents.get(&id), id.to_string());
    html! {
        (name(agent.map(|agent| agent.name.clone()), &id))
        @if let Some(agent) = agent {
            span.muted { " (" (untrusted(&agent.owner)) " · …" (text[text.len() - 5..]) ")" }
        }
    }
}

/// Quotes untrusted text. It is truncated only if escaping makes it too long.
fn words(text: &str) -> Markup {
    let shown = shortened(&line(text), limits::DESCRIPTION_MAX_CHARS);
    untrusted_whole(&format!("“{shown}”"))
}

fn outcome(
    state: &State,
    approval: &Approval,
    status: ApprovalStatus,
    missing: Option<&str>,
) -> Markup {
    let either = |of_call: &'static str, of_token: &'static str| {
        if approval.call.is_some() { of_call } else { of_token }
    };
    html! {
        @match status {
            ApprovalStatus::Pending => {}
            ApprovalStatus::Approved if missing.is_some() => p.notice.warn role="status" {
                "A reviewer has lost the right to approve. The agent must ask again."
            }
            ApprovalStatus::Approved => p.notice.good role="status" {
                (either("The agent can now do this, once.", "The agent can now collect its token."))
            }
            ApprovalStatus::Consumed => p.notice.good role="status" {
                (either("The agent has used this approval.", "The agent has collected its token."))
            }
            ApprovalStatus::Canceled => p.notice.warn role="status" { "The access behind the request was revoked." }
            ApprovalStatus::Expired => p.notice.warn role="status" { "Nothing was allowed. The agent must ask again." }
            ApprovalStatus::Denied => p.notice.danger role="status" {
                @if let Some(by) = approval.answered_by { (name(name_of(state, by), &by)) " denied the request. " }
                @if approval.token.is_some() { "Its token was revoked before use." } @else {
                    (either("The agent cannot do this.", "No token will be issued."))
                }
                @if let Some(reason) = &approval.reason { br; (words(reason)) }
            }
        }
    }
}

/// Renders the card with the facts that the node vouches for. A call's headline says what matters,
/// so the rest is collapsed.
fn facts(state: &State, approval: &Approval) -> Markup {
    let summary = summary(state, approval);
    html! {
        section.card.accent.request {
            h2.headline {
                @match &summary {
                    Some(parts) => { @for part in parts { (summary_part(part)) } }
                    None if approval.single_use => { "Get access once" }
                    None => { "Get access" @if let Some(ttl_s) = approval.ttl_s { " for " (exactly(ttl_s)) } }
                }
            }
            p { span.muted { "Asked by " } (requester(state, approval)) }
            @if summary.is_some() {
                details { summary { "Technical details" } (access(state, approval)) }
            } @else {
                (access(state, approval))
            }
        }
    }
}

/// Renders what the approval gives access to.
fn access(state: &State, approval: &Approval) -> Markup {
    let resource = state.resources.at(approval.tenant, &approval.target_service);
    let description = |scope: &String| {
        resource?.scopes.iter().find(|it| it.name == *scope)?.description.as_deref()
    };
    html! {
        dl.facts {
            dt { "Resource" } dd { (service(state, approval)) }
            @if let Some(call) = &approval.call { dt { "Tool" } dd { code { (call.tool) } } } @else if let Some(ttl_s) = approval.ttl_s {
                dt { "Valid for" }
                dd { (exactly(ttl_s)) @if !approval.single_use { span.muted { "any number of times" } } }
            }
            @if let Some(other) = approval.source.as_ref().and_then(|source| source.may_act) {
                dt { "Can delegate to" } dd { (agent(state, other)) }
            }
            dt { @if approval.scope.len() == 1 { "Scope" } @else { "Scopes" } }
            dd {
                @for scope in &approval.scope {
                    code { (scope) } " "
                    @if let Some(text) = description(scope) { span.muted { (untrusted(text)) } }
                }
            }
        }
    }
}

fn summary_part(SummaryPart { kind, text }: &SummaryPart) -> Markup {
    match kind {
        SummaryPartKind::Text => html! { (text) },
        SummaryPartKind::Tool => html! { code { (text) } },
        SummaryPartKind::Value => html! { span.value { (arguments::inline(text)) } },
        SummaryPartKind::Missing => html! { span.missing { (text) } },
        SummaryPartKind::Resource => untrusted(text),
        SummaryPartKind::Omitted => html! { span.muted { (text.trim_start_matches(',')) } },
    }
}

fn service(state: &State, approval: &Approval) -> Markup {
    let target = approval.target_service.as_str();
    let shown = untrusted_whole(&address(target));
    html! {
        @match state.resources.at(approval.tenant, target) {
            _ if target == ANY_TARGET => strong { "Every resource" }
            Some(resource) => { strong { (untrusted(&resource.name)) } span.muted { (shown) } }
            None => { strong { (shown) } span.muted { "not a registered resource" } }
        }
    }
}

/// Explains why the person cannot approve a pending request.
fn obstacle(choices: &AvailableActions, missing: Option<&str>) -> Markup {
    html! {
        @match &choices.approve {
            Err(problem) => p.notice.warn {
                strong { "You cannot approve this. " } (line(&problem.detail))
                @if problem.code == Code::FORBIDDEN { " Send this page's link to someone who can approve it." }
            }
            Ok(None) => p.notice.good role="status" {
                "Your review is recorded."
                @if let Some(missing) = missing { " The request is still waiting for " (line(missing)) "." }
            }
            Ok(Some(_)) => {}
        }
    }
}

fn buttons(
    status: ApprovalStatus,
    AvailableActions { approve, can_deny, path, .. }: &AvailableActions,
) -> Markup {
    let is_pending = status == ApprovalStatus::Pending;
    html! {
        @if let Ok(Some(_)) = approve {
            details {
                summary { "Add a comment" }
                label.field {
                    "Comment (optional)"
                    // In an `input`, the Enter key would approve the request.
                    textarea name="comment" form="review" rows="2" maxlength=(limits::DESCRIPTION_MAX_CHARS) {}
                }
                p.muted.small { "It is saved with your approval. The audit log keeps it permanently, so leave out personal data." }
            }
        }
        div.actions.pinned {
            @if *can_deny {
                a.button href={ (path) "/deny" } { @if is_pending { "Deny…" } @else { "Withdraw the approval…" } }
            }
            @if let Ok(Some(token)) = approve {
                form method="post" action={ (path) "/approve" } id="review" {
                    input type="hidden" name=(FORM_TOKEN_FIELD) value=(token);
                    button.primary { "Approve" }
                }
            }
        }
    }
}

/// Formats a duration in the largest unit that divides it evenly.
fn exactly(seconds: u64) -> String {
    let units = [(3600, "hour"), (60, "minute")];
    let divides = |(length, _): &(u64, &str)| seconds > 60 && seconds.is_multiple_of(*length);
    let (length, unit) = units.into_iter().find(divides).unwrap_or((1, "second"));
    format!("{} {unit}{}", seconds / length, if seconds == length { "" } else { "s" })
}

/// Formats a duration, rounded down.
fn roughly(seconds: u64) -> String {
    match seconds {
        ..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        _ => format!("{} h", seconds / 3600),
    }
}
