//! `authrai dev --demo`: creates a sample company, Acme, on a development node and keeps its agents
//! busy.
//!
//! Node setup creates the organization and an API key. Everything else goes over HTTP, so the audit
//! log contains only real events. [`script`] is the data, [`cast`] sends it, and [`work`] schedules
//! it.

mod cast;
mod memory;
mod receiver;
mod script;
mod work;

use authrai_cli::{Failure, output::show};
use authrai_core::id::OrgId;
use authrai_node::{
    config::Config,
    requests::{Requests, setup},
};
use authrai_secrets::{KeyKind, Secret};
use serde_json::json;

use self::{
    cast::{Cast, DEMO, text},
    memory::Memory,
    script::Script,
};

use crate::commands::exit;
use crate::server::Server;

/// The organization's name.
pub const COMPANY: &str = "Acme";

/// The demo on one node.
pub struct Demo {
    script: Script,
    cast: Cast,
}

impl Demo {
    /// Claims an uninitialized node's data directory, or resumes an earlier demo in it.
    ///
    /// # Errors
    /// If the node has other data, or the directory cannot be used.
    pub async fn open(config: &Config, server: &Server) -> Result<Self, Failure> {
        let has_data = server.app().views.without_lease().state.organizations.values().count() > 0;
        let memory = Memory::open(&config.data_dir, has_data)?;
        if !has_data {
            memory.keep(DEMO, json!({"key": Secret::mint(KeyKind::ApiLive).expose()}));
            memory.keep("office", json!({"time_zone": office_time_zone()}));
        }

        receiver::start(&memory).await;
        memory.save()?;

        let ca_file = config.tls.certificate_file.as_ref().and_then(|path| path.to_str());
        let cast = Cast::new(config.local_url(server.address()), ca_file, memory)?;
        Ok(Self { script: Script::read()?, cast })
    }

    /// Creates whatever is missing, prints the sign-in links, and runs until the future is dropped.
    ///
    /// # Errors
    /// If the node rejects a step or the data directory cannot be written.
    pub async fn run(&self, requests: &Requests, org: OrgId) -> Result<(), Failure> {
        self.create(requests, org).await?;
        work::burst(&self.cast, &self.script).await?;
        show("the sign-in links", self.links().await);
        work::keep_on(&self.cast, &self.script).await
    }

    async fn create(&self, requests: &Requests, org: OrgId) -> Result<(), Failure> {
        let memory = &self.cast.memory;
        let done = memory.notes.borrow().steps;
        if done == 0
            && let Ok(key) = Secret::read(&text(&memory.get(DEMO)["key"]))
        {
            setup::development_key(requests, org, "demonstration", &key)
                .await
                .map_err(exit::setup_failed)?;
        }

        for (index, step) in self.script.steps.iter().enumerate().skip(done) {
            self.cast.call(step, 0, Some(index)).await.map_err(|failure| {
                let message = format!(
                    "cannot create the demo: at {} {}, {}. Start it with the default \
                     settings, or in a new data directory",
                    step.method, step.path, failure.message
                );
                Failure::new(failure.exit, message)
            })?;
            memory.notes.borrow_mut().steps = index + 1;
            memory.save()?;
        }
        Ok(())
    }

    /// Returns each person's sign-in link, followed by the line that tells scripts that the demo is
    /// ready.
    async fn links(&self) -> String {
        let mut lines =
            "Sign in with one of these links. Each works once and expires in an hour:\n\n"
                .to_owned();
        for name in &self.script.people {
            let person = self.cast.memory.get(name);
            let link = match self.cast.link(name).await {
                Ok(link) => link,
                Err(failure) => format!("no link: {}", failure.message),
            };
            lines +=
                &format!("{} ({})  {link}\n", text(&person["name"]), text(&person["roles"][0]));
        }

        lines + "\nThe demo is running.\n"
    }
}

/// Returns a time zone in which midnight is hours away, so that the demo's daily budget does not
/// reset while someone is exploring it.
fn office_time_zone() -> &'static str {
    let utc_hour = authrai_sys::clock::now_ms() / 3_600_000 % 24;
    if (1..19).contains(&utc_hour) { "Europe/Berlin" } else { "America/Los_Angeles" }
}
