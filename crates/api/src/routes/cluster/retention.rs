//! Tells an operator how many audit events a change would remove before they confirm it.
//!
//! The core rejects an unconfirmed change too, but cannot read the journal to count the events.

use authrai_api_base::{
    app::App,
    problem::{Code, FieldError, Problem},
};
use authrai_core::{
    State,
    audit::{Retention, SetAuditSettings, SetRetention},
    id::OrgId,
};
use authrai_node::audit::Expired;
use authrai_sys::clock;

/// Rejects an unconfirmed change that shortens the cluster's retention or turns its archive off.
pub(super) async fn check_cluster(
    app: &App,
    state: &State,
    change: &SetAuditSettings,
) -> Result<(), Problem> {
    if change.confirmed {
        return Ok(());
    }

    let mut effects = Vec::new();
    if change.stops_archiving(state) {
        effects.push(format!(
            "This turns the archive off, so audit events will be permanently deleted when their \
             retention ends. Events not archived yet: {}.",
            state.archive_backlog()
        ));
    }
    if let Some(new) = change.shortens_to(state) {
        let archives = change.archive_url.as_ref().unwrap_or(&state.audit.archive_url).is_some();
        let old = state.audit.retention;
        let loss = describe_loss(
            app,
            state,
            |org| !state.audit.retention_of.contains_key(&org),
            new,
            archives,
        )
        .await;
        effects.push(format!("This shortens the cluster's retention from {old} to {new}. {loss}"));
    }

    if effects.is_empty() { Ok(()) } else { Err(confirmation_required(effects.join(" "))) }
}

/// Rejects an unconfirmed change that shortens an organization's retention.
pub(super) async fn check_organization(
    app: &App,
    state: &State,
    change: SetRetention,
) -> Result<(), Problem> {
    if change.confirmed {
        return Ok(());
    }
    let Some(new) = change.shortens_to(state) else { return Ok(()) };
    let Some(org) = state.organizations.get(&change.org) else { return Ok(()) };

    let loss =
        describe_loss(app, state, |id| id == org.id, new, state.audit.archive_url.is_some()).await;
    let name = &org.name;
    let old = state.retention(org.id);
    Err(confirmation_required(format!(
        "This shortens the retention of {name} from {old} to {new}. {loss}"
    )))
}

/// Describes what `retention` would remove from the logs of the affected organizations.
async fn describe_loss(
    app: &App,
    state: &State,
    is_affected: impl Fn(OrgId) -> bool,
    retention: Retention,
    archives: bool,
) -> String {
    let chains: Vec<_> =
        state.chains.keys().copied().filter(|tenant| is_affected(tenant.org)).collect();
    let stored: u64 = chains
        .iter()
        .map(|tenant| state.chain(*tenant))
        .map(|chain| chain.head.seq - chain.pruned.seq)
        .sum();
    let cutoff = retention.seconds().map_or(0, |kept| clock::now_ms().saturating_sub(kept * 1_000));
    let Expired { events, is_exact } = app.audit.count_before(&chains, cutoff).await;

    format!(
        "{}{events} of {stored} audit events will be {} now, and any others once they reach that age.",
        if is_exact { "" } else { "At least " },
        if archives { "moved to the archive" } else { "permanently deleted" },
    )
}

fn confirmation_required(effect: String) -> Problem {
    let message = "must be true to make this change. No changes were made".into();
    let errors = vec![FieldError { field: "confirm".into(), message }];
    Problem { errors, ..Code::CONFIRMATION_REQUIRED.problem(effect) }
}
