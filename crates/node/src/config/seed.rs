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
        self.origin("audit.retention")?;
        let retention = Some(self.audit.retention);
        let is_longer = state.audit.retention.is_shorter_than(self.audit.retention);
        is_longer.then_some(SetAuditSettings { archive_url: None, retention, confirmed: false })
    }

    /// Returns a warning for each explicitly set key that differs from the cluster's setting.
    pub fn ignored_keys(&self, state: &State) -> Vec<String> {
        let State { audit, plans, .. } = state;
        let retention = [self.audit.retention, audit.retention].map(|it| it.to_string());
        let urls = [self.archive_url(), audit.archive_url.as_deref()];
        let urls = urls.map(|url| url.unwrap_or("none").to_owned());
        let offered = [&self.plans.offered, &OfferedPlans::from(plans)].map(ToString::to_string);
        let default = [self.plans.default.0.as_str(), plans.default_name()].map(str::to_owned);
        let settings = [
            ("audit.retention", "--audit-retention", retention),
            ("audit.archive_url", "--archive-url", urls),
            ("plans.offered", "--plans", offered),
            ("plans.default", "--default-plan", default),
        ];
        let warnings = settings.into_iter().filter_map(|(key, flag, [own, actual])| {
            let origin = self.origin(key).filter(|_| own != actual)?;
            Some(format!(
                "{origin}: `{key}` is {own:?}, which differs from the cluster's {actual:?} and is \
                 ignored: the key only seeds a new cluster. Remove it, or change the cluster with \
                 `authrai cluster update-settings {flag} VALUE`"
            ))
        });
        warnings.collect()
    }

    fn archive_url(&self) -> Option<&str> {
        self.audit.archive_url.as_ref()?.0.as_deref()
    }

    fn origin(&self, key: &str) -> Option<&Origin> {
        self.explicit.iter().find(|(name, _)| *name == key).map(|(_, origin)| origin)
    }
}
