//! Plans the `webhooks` section. Webhooks grant no access, so their order does not matter.

use authrai_api_base::{
    app::App,
    objects::Object,
    problem::{ApiResult, FieldError, Problem},
};
use authrai_api_types::{
    configuration::{ConfiguredWebhook, plan::ConfiguredKind},
    policy::references::ResourceNames,
    webhook::{CreateWebhook, events_or_default, resolve_resources},
};
use authrai_core::{
    Permission, State,
    change_set::Change,
    id::WebhookId,
    mark::ConfigObject,
    webhook::{DeleteWebhook, UpdateWebhook, Webhook},
};
use authrai_net::outbound::{self, PrivateHosts};
use authrai_protocol::webhook::format_of;

use super::{
    entries::Phase,
    export,
    matching::Index,
    planner::{Planner, Subject, check_unchanged, invalid},
};
use crate::routes::webhooks::{blocks_deletion, check_url};

pub(super) fn plan(planner: &mut Planner, entries: Vec<ConfiguredWebhook>, names: &ResourceNames) {
    let before = planner.before.clone();
    let existing =
        before.webhooks.list(&planner.tenant).map(|webhook| (webhook.id, webhook.name.as_deref()));
    let keys: Vec<_> = entries.iter().map(|entry| (entry.id, entry.name.as_deref())).collect();
    let (matches, unlisted) = planner.assign(&Index::new("name", existing), &keys);

    for old in planner.pruned(unlisted).iter().filter_map(|id| before.webhooks.get(id)) {
        planner.delete(
            subject(old, "webhooks"),
            Phase::Removal,
            Change::DeleteWebhook(DeleteWebhook(old.id)),
        );
    }

    planner.each(
        "webhooks",
        entries.into_iter().zip(matches),
        |planner, path, (entry, matched)| {
            let old = matched.map_err(invalid)?.and_then(|id| before.webhooks.get(&id));
            match (planner.app.clone(), old) {
                (Some(app), Some(old)) => update(planner, &app, path, old, entry, names),
                (Some(app), None) => create(planner, &app, path, entry, names),
                (None, _) => check_offline(entry, names),
            }
        },
    );
}

/// Rejects a plan that deletes a resource that is still in a webhook's filter. Call this after
/// planning every section.
pub(super) fn check_deleted_resources(planner: &mut Planner) {
    // A webhook whose entry failed still has its old filter, which could cause a false error here.
    if planner.has_errors() {
        return;
    }

    let before = planner.before.clone();
    let after = planner.state().clone();
    for resource in before.resources.list(&planner.tenant) {
        if !after.resources.contains(&resource.id)
            && let Some(message) = blocks_deletion(&after, resource)
        {
            planner.reject(FieldError { field: "configuration.resources".to_owned(), message });
        }
    }
}

/// Runs the checks that need neither a node nor the existing webhook. The entry may omit its URL
/// and format, because the existing webhook could supply them. No webhook is created, since
/// webhooks do not affect access decisions.
fn check_offline(entry: ConfiguredWebhook, names: &ResourceNames) -> ApiResult<()> {
    resolve_resources(entry.resources.as_deref(), names)?;

    if let Some(url) = &entry.url {
        outbound::check_url(url, &PrivateHosts::All)
            .map_err(|why| Problem::invalid_field("url", why))?;
    }

    if let Some(format) = entry.format.or_else(|| entry.url.as_deref().map(format_of)) {
        events_or_default(entry.events, format)?;
    }
    Ok(())
}

fn create(
    planner: &mut Planner,
    app: &App,
    path: &str,
    entry: ConfiguredWebhook,
    names: &ResourceNames,
) -> ApiResult<()> {
    let ConfiguredWebhook {
        name,
        url,
        url_env,
        format,
        events,
        resources,
        approver_groups,
        include_self_confirmations,
        include_arguments,
        description,
        enabled,
        ..
    } = entry;
    let url = url.ok_or_else(|| match url_env {
        Some(name) => Problem::invalid_field(
            "url_env",
            format!("names {name}, which is not set, and a new webhook needs its URL"),
        ),
        None => Problem::invalid_field(
            "url",
            "is required for a new webhook; use url_env to keep it out of the file",
        ),
    })?;
    check_url(app, &url)?;

    let new = CreateWebhook {
        url,
        events,
        resources,
        approver_groups,
        include_self_confirmations,
        description,
        name,
        format,
        include_arguments,
    }
    .into_new(names)?;

    let (create, _) = app.requests.webhook_creation(planner.tenant, new)?;
    let id = create.id;
    planner.locate(&id, path);
    planner.rehearse(Phase::Addition, Change::CreateWebhook(create))?;
    planner.rehearse(
        Phase::Addition,
        Change::UpdateWebhook(UpdateWebhook { id, enabled, ..UpdateWebhook::default() }),
    )?;

    if let Some(new) = planner.state().webhooks.get(&id).cloned() {
        let entry = export::webhook(planner.state(), &new);
        planner.record(subject(&new, path), None, Some(entry));
    }
    Ok(())
}

fn update(
    planner: &mut Planner,
    app: &App,
    path: &str,
    old: &Webhook,
    entry: ConfiguredWebhook,
    names: &ResourceNames,
) -> ApiResult<()> {
    check_unchanged("format", old.format, entry.format.unwrap_or(old.format), "webhook")?;
    if old.disabled.is_none() || entry.enabled.is_some() {
        planner.adopt(path, &ConfigObject::webhook(old));
    }
    if entry.url.is_none() {
        planner.skip_url(path, entry.url_env.as_deref(), Permission::WebhooksWrite);
    }

    let url = entry.url.filter(|url| old.format.is_chat() || *url != old.url);
    let moved = match url {
        Some(url) => {
            check_url(app, &url)?;
            app.requests.webhook_move(old, url)?
        }
        None => UpdateWebhook::default(),
    };
    let is_moved = moved.url.is_some();
    let update = UpdateWebhook {
        id: old.id,
        name: Some(entry.name),
        events: Some(events_or_default(entry.events, old.format)?),
        resources: Some(resolve_resources(entry.resources.as_deref(), names)?),
        approver_groups: Some(entry.approver_groups),
        include_self_confirmations: Some(entry.include_self_confirmations.unwrap_or(false)),
        include_arguments: Some(entry.include_arguments.unwrap_or(false)),
        description: Some(entry.description),
        enabled: entry.enabled,
        ..moved
    };

    let change = Change::UpdateWebhook(update);
    let is_changed = planner
        .make(subject(old, path), Phase::Addition, change, |state| describe(state, old.id))?;
    if is_changed && is_moved {
        planner.record_hidden("url");
    }
    Ok(())
}

fn describe(state: &State, id: WebhookId) -> Option<export::Entry> {
    Some(export::webhook(state, state.webhooks.get(&id)?))
}

fn subject<'a>(webhook: &Webhook, path: &'a str) -> Subject<'a> {
    let name = Object::Webhook(webhook).name().unwrap_or_default();
    Subject::new(ConfiguredKind::Webhook, &name, webhook.id, path)
}
