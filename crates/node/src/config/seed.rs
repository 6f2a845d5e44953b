//! Configuration keys that seed cluster-wide settings. They apply once, when a cluster is created.
//! After that, only an operator command can change those settings, so a node with a stale
//! configuration file cannot revert them.

use authrai_core::{State, audit::SetAuditSettings, billing::SetPlans};

use super::{key::Origin, plans::OfferedPlans, schema::Config};

impl Config {
    /// Returns the commands that initialize a new cluster's settings.
    pub fn seed(&self) -> (SetAuditSettings, SetPlans) {
        let archive_url = Some(self.archive_url().map(str::to_owned));
        let retention = Some(self.audit.retention);
        let plans = SetPlans::with_default(&self.plans.offered.0, &self.plans.default.0);
        (SetAuditSettings { archive_url, retention, confirmed: false }, plans)
    }

    /// Returns a command that extends a restored cluster's retention period, if the configured one
    /// is longer. Otherwise an old backup's events would be pruned before an operator could act.
    pub fn longer_retention(&self, state: &State) -> Option<SetAuditSettings> {
        // Only an explicitly configured retention counts, not the default.
        self.origin("audit.retention")?;
        let retention = Some(self.audit.retention);
        let is_longer = state.audit.retention.is_shorter_than(self.audit.retention);
        is_longer.then_some(SetAuditSettings { archive_url: None, retention, confirmed: false })
    }

    /// Returns a warning for each explicitly set key that differs from the cluster's setting.
    pub fn ignored_keys(&self, state: &State) -> Vec<String> {
        let State { audit, plans, .. } = state;
        let settings = [
            (
                "audit.retention",
                "--audit-retention",
                self.audit.retention.to_string(),
                audit.retention.to_string(),
            ),
            (
                "audit.archive_url",
                "--archive-url",
                self.archive_url().unwrap_or("none").to_owned(),
                audit.archive_url.as_deref().unwrap_or("none").to_owned(),
            ),
            (
                "plans.offered",
                "--plans",
                self.plans.offered.to_string(),
                OfferedPlans::from(plans).to_string(),
            ),
            (
                "plans.default",
                "--default-plan",
                self.plans.default.0.clone(),
                plans.default_name().to_owned(),
            ),
        ];

        let mut warnings = Vec::new();
        for (key, flag, configured, actual) in settings {
            if configured != actual
                && let Some(origin) = self.origin(key)
            {
                warnings.push(format!(
                    "{origin}: `{key}` is {configured:?}, which differs from the cluster's \
                     {actual:?} and is ignored: the key only seeds a new cluster. Remove it, or \
                     change the cluster with `authrai cluster update-settings {flag} VALUE`"
                ));
            }
        }
        warnings
    }

    fn archive_url(&self) -> Option<&str> {
        self.audit.archive_url.as_ref()?.0.as_deref()
    }

    fn origin(&self, key: &str) -> Option<&Origin> {
        self.explicit.iter().find(|(name, _)| *name == key).map(|(_, origin)| origin)
    }
}
