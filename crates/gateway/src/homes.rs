//! The lasting `HOME` of each person or agent that uses a server.

use std::{
    env,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::{
    config::{Config, Home},
    paths::real_path,
};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

/// The homes of one upstream. They are kept under its `id`, so that they survive a rename.
#[derive(Debug, PartialEq, Eq)]
pub struct Homes {
    by_id: Option<PathBuf>,
    /// For an entry that has no `id`, or had none.
    by_name: PathBuf,
    sharing: Home,
}

impl Homes {
    /// Returns the folder that holds every upstream's homes.
    pub fn parent() -> PathBuf {
        let state = env::var_os("XDG_STATE_HOME").map(PathBuf::from);
        let state = state.filter(|folder| folder.is_absolute());
        let user_home = env::home_dir().unwrap_or("/".into());
        real_path(&state.unwrap_or_else(|| user_home.join(".local/state")).join("authrai/homes"))
    }

    /// Locates the homes of the upstream `name`, without creating any.
    pub fn of(config: &Config, name: &str) -> Self {
        let upstream = &config.upstreams[name];
        let environment = serde_json::json!(config.authrai.environment);
        let qualified_name = format!(
            "{}-{}-{}",
            config.authrai.organization,
            environment.as_str().unwrap_or_default(),
            upstream.resource_name.as_deref().unwrap_or(name)
        );

        Self {
            by_id: upstream.id.as_deref().map(|id| Self::parent().join(file_name(id))),
            by_name: Self::parent().join(file_name(&qualified_name)),
            sharing: upstream.home.unwrap_or_default(),
        }
    }

    /// Returns the folder that holds them, which may not exist yet.
    pub fn folder(&self) -> &PathBuf {
        match &self.by_id {
            Some(by_id) if by_id.exists() || !self.by_name.exists() => by_id,
            Some(_) | None => &self.by_name,
        }
    }

    /// Moves the homes from before the entry had an `id` under that ID.
    ///
    /// # Errors
    /// If they cannot be moved.
    pub fn adopt(&self) -> io::Result<()> {
        match &self.by_id {
            Some(by_id) if self.folder() != by_id => fs::rename(&self.by_name, by_id),
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the home of the person or agent with this ID, and creates it if it is new.
    ///
    /// # Errors
    /// The cause and the fix, as a clause.
    pub(crate) fn open(&self, user: &str) -> Result<PathBuf, String> {
        let name = if self.sharing == Home::Shared { "shared" } else { user };
        let home = self.folder().join(file_name(name));
        match DirBuilder::new().recursive(true).mode(0o700).create(&home) {
            Ok(()) => Ok(real_path(&home)),
            Err(error) => Err(format!(
                "it has no home, because {} is not usable ({}). Give the gateway's user a writable \
                 home, or set XDG_STATE_HOME to a folder that lasts",
                Self::parent().display(),
                error.kind()
            )),
        }
    }
}

fn file_name(id: &str) -> String {
    // Without a name, this would be the folder of all upstreams.
    if id.is_empty() { "%".to_owned() } else { utf8_percent_encode(id, ESCAPED).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Another name would hide an existing home. These are the percent-encoded UTF-8 bytes.
    #[test]
    fn the_folder_name_of_an_id_never_changes() {
        for (id, expected) in [
            ("agent_01-Z", "agent_01-Z"),
            ("../a.b~", "%2E%2E%2Fa%2Eb%7E"),
            ("Acme CRM/100%", "Acme%20CRM%2F100%25"),
            ("É😀", "%C3%89%F0%9F%98%80"),
            ("", "%"),
        ] {
            assert_eq!(file_name(id), expected);
        }
    }
}
