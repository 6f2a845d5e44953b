//! Events about the audit log itself.

use std::sync::Arc;

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::json;

use super::{Head, LogKeys, Retention};
use crate::{
    Data, Millis, State,
    audited::{change, events, marked, object, without_secrets},
    capacity::stored::Size,
    id::{OrgId, Tenant},
    rfc3339,
};

events! {
    pub enum AuditEvent {
        /// A log key was registered. The first key in the list is the new one, and replaces the
        /// second.
        LogKeyRegistered(keys: Arc<LogKeys>) = "log_key.registered", log_key_data(keys);
        /// The cluster's archive URL or retention changed.
        SettingsChanged(new: (Option<String>, Retention), old: (Option<String>, Retention)) =
            "audit.settings_changed", settings_change(old, new);
        /// An organization's retention override (`own`) was set or cleared, changing its retention
        /// from `old` to `effective`.
        RetentionChanged(org: OrgId, own: Option<Retention>, effective: Retention, old: Retention) =
            "audit.retention_changed", retention_change(*org, *old, *effective);
        /// A chain's events from `first` through `through` were pruned from the nodes.
        Pruned(chain: Tenant, first: u64, through: Head, through_at: Millis, is_archived: bool) =
            "audit.pruned", object(json!({
                "from_seq": first,
                "through_seq": through.seq,
                "through_at": rfc3339::millis(*through_at),
                "root": STANDARD.encode(through.root()),
                "archived": is_archived,
            }));
    }
    bookkeeping {
        /// An upload began. The chain's next archive object ends at this event.
        UploadBegun(Tenant, u64);
        /// The chain is archived up to this event.
        UploadFinished(Tenant, u64);
    }
}

fn log_key_data(LogKeys { name, keys }: &LogKeys) -> Data {
    let mut public_keys = keys.iter().map(|key| hex::encode(key.public_key));
    let newest = public_keys.next();
    let replaced = public_keys.next();
    object(json!({ "name": name, "public_key": newest, "replaces": replaced }))
}

fn settings_change(old: &(Option<String>, Retention), new: &(Option<String>, Retention)) -> Data {
    let (old_url, old_retention) = old;
    let (new_url, new_retention) = new;
    let changed = marked(&[
        ("archive_url", old_url != new_url),
        ("retention", old_retention != new_retention),
    ]);
    change(settings_data(old), settings_data(new), &changed, &[])
}

fn settings_data((url, retention): &(Option<String>, Retention)) -> Data {
    let url = url.as_deref().map(without_secrets);
    object(json!({ "archive_url": url, "retention": retention.to_string() }))
}

fn retention_change(org: OrgId, old: Retention, new: Retention) -> Data {
    change(
        retention_data(org, old),
        retention_data(org, new),
        &["audit_retention"],
        &["organization_id"],
    )
}

fn retention_data(org: OrgId, retention: Retention) -> Data {
    object(json!({ "organization_id": org.to_string(), "audit_retention": retention.to_string() }))
}

impl AuditEvent {
    pub(crate) fn stored(&self, _state: &State) -> Option<Size> {
        None
    }

    pub(crate) fn apply(&self, state: &mut State) {
        match self {
            Self::LogKeyRegistered(keys) => state.log_keys = Arc::clone(keys),
            Self::SettingsChanged((archive_url, retention), _) => {
                state.audit.archive_url.clone_from(archive_url);
                state.audit.retention = *retention;
            }
            Self::RetentionChanged(org, Some(retention), ..) => {
                state.audit.retention_of.insert(*org, *retention);
            }
            Self::RetentionChanged(org, None, ..) => {
                state.audit.retention_of.remove(org);
            }
            Self::Pruned(tenant, _, through, ..) => {
                let chain = state.chain_mut(*tenant);
                // Pruning can only pass the archive position if no archive is configured. Drop any
                // unfinished upload, so that an archive configured later receives every event still
                // on the nodes.
                if through.seq > chain.archived {
                    chain.archived = through.seq;
                    chain.uploading = None;
                }
                chain.pruned = through.clone();
            }
            Self::UploadBegun(tenant, last) => state.chain_mut(*tenant).uploading = Some(*last),
            Self::UploadFinished(tenant, last) => {
                let chain = state.chain_mut(*tenant);
                chain.archived = *last;
                chain.uploading = None;
            }
        }
    }
}
