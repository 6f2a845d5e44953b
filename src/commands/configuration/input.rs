//! Reads the files of `plan`, `apply` and `check`.

use std::path::Path;

use authrai_cli::{
    Exit, Failure, output,
    remote::{
        Client,
        configuration::{Files, read_sources},
        items,
    },
};
use authrai_gateway::config::{Config, MAY_BE_EMPTY};
use authrai_gateway_cli::resource;
use authrai_policy::time_zones;
use clap::ArgMatches;
use serde_json::Value;

use super::gateways::{self, FileKind};

/// Everything that `--file` names.
pub struct Input {
    /// The merged configuration, without its tests.
    pub files: Files,
    /// The `tests` section. Tests run locally, and nodes do not accept this section.
    pub tests: Option<Value>,
    /// The gateways whose upstreams define resources in `files`.
    gateways: Vec<Config>,
}

impl Input {
    /// Reads the files. Needs neither secrets nor network access.
    pub fn read(flags: &ArgMatches) -> Result<Self, Failure> {
        load_time_zones(flags)?;

        let mut files = Files::default();
        let mut gateway_files = Vec::new();
        let mut tools_files = Vec::new();
        let sources = read_sources(flags)?;
        let paths: Vec<_> = sources.iter().map(|source| source.path.clone()).collect();
        for source in sources {
            if gateways::has_pins(&source) {
                tools_files.push(source.path);
                continue;
            }

            let documents = source.documents(&MAY_BE_EMPTY)?;
            match FileKind::of(&source.path, &documents) {
                FileKind::Configuration => files.add(source, documents)?,
                FileKind::Gateway => gateway_files.push(source),
                FileKind::Tools => tools_files.push(source.path),
            }
        }

        let written = items(&files.configuration["resources"]).len();
        let mut gateways = Vec::new();
        for source in gateway_files {
            gateways.push(gateways::add(&mut files, source)?);
        }
        gateways::reject_second_definitions(&files, written)?;
        gateways::reject_served(&paths, &gateways)?;
        gateways::require_owners(&tools_files, &gateways)?;

        files.finish()?;
        let tests =
            files.configuration.as_object_mut().and_then(|sections| sections.remove("tests"));
        authrai_api::check_size(&files.configuration)
            .map_err(|message| Failure::new(Exit::Data, message))?;
        Ok(Self { files, tests, gateways })
    }

    /// Checks that every gateway is for the organization and environment of the client's key.
    pub async fn check_tenant(&self, client: &Client) -> Result<(), Failure> {
        if self.gateways.is_empty() {
            return Ok(());
        }

        // A rejected key must not exit with 1, which `plan` uses to report pending changes.
        let session = client.identity().await.map_err(|failure| {
            let exit = if failure.exit == Exit::Negative { Exit::Denied } else { failure.exit };
            Failure::new(exit, failure.message)
        })?;

        self.gateways.iter().try_for_each(|config| resource::check_tenant(config, &session))
    }
}

fn load_time_zones(flags: &ArgMatches) -> Result<(), Failure> {
    // As for a node, an empty variable means unset.
    let directory = flags.get_one::<String>("time-zones-dir").filter(|path| !path.is_empty());
    let Some(directory) = directory else { return Ok(()) };

    let loaded = time_zones::load(Path::new(directory));
    if let Some(warning) = loaded.map_err(|message| Failure::new(Exit::Config, message))? {
        output::note(&warning);
    }
    Ok(())
}
