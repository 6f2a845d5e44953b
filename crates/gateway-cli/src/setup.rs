//! Steps shared by `add` and `import`: writing an upstream's files, and applying its resource.

use std::path::Path;

use authrai_cli::{
    Exit, Failure,
    model::{self, ConfigurationPlan, Identity, Items, PlannedAction, Resource},
    output,
    remote::{
        Access, Client, Request,
        configuration::{Files, Plan, Source, findings},
    },
};
use authrai_gateway::{
    config::{Config, ProtocolName, is_loopback},
    http::Operations,
    mcp::Pins,
};
use authrai_text::untrusted::word;
use authrai_token::target;
use clap::{ArgMatches, Args};
use serde_json::{Value, json};
use url::Url;

use super::{
    config_text::{self, ConfigFlag, apply_command, invalid},
    draft::{self, Draft, Writes, read_if_present},
    entry::Entry,
    resource::{self, Upstream},
};

#[derive(Debug, Args)]
pub struct SetupFlags {
    /// Let members of this group connect; can be repeated [default: nobody can, except on `authrai dev`]
    #[arg(long, value_name = "GROUP", conflicts_with = "allow_everyone")]
    allow_group: Vec<String>,
    /// Let every person in the organization connect
    #[arg(long)]
    allow_everyone: bool,
    /// Where callers reach the gateway, for a new file [default: http://127.0.0.1:8090]
    #[arg(long, value_name = "URL")]
    public_url: Option<Url>,
    #[command(flatten)]
    file: ConfigFlag,
}

impl SetupFlags {
    pub fn path(&self) -> &Path {
        &self.file.config
    }

    pub fn allowed_people(&self) -> Option<Value> {
        if self.allow_everyone {
            return Some(json!("everyone"));
        }
        (!self.allow_group.is_empty()).then(|| json!({"groups": self.allow_group}))
    }
}

/// A gateway's file and its cluster. The file is reread for each step, since it may be edited while
/// a server starts or the operator signs in.
pub struct Setup<'a> {
    pub client: Client,
    flags: &'a SetupFlags,
    session: Identity,
    /// The text to start from if there is no file.
    blank: String,
}

impl<'a> Setup<'a> {
    pub async fn connect(flags: &'a SetupFlags, matches: &ArgMatches) -> Result<Self, Failure> {
        let access = Access::of(matches, false)?;
        if let Some(url) = &flags.public_url
            && !flags.path().exists()
        {
            access.trust.check(url.as_str())?;
        }
        let client = Client::new(matches, false)?;
        let session = client.identity().await?;

        let blank =
            config_text::new_file(flags.path(), flags.public_url.as_ref(), &access, &session);
        Ok(Self { client, flags, session, blank })
    }

    /// Returns the configuration as it is now.
    pub fn config(&self) -> Result<Config, Failure> {
        self.parse(&self.read()?.new)
    }

    /// Returns the configuration as it would be with `entry`.
    pub fn preview(&self, entry: &Entry) -> Result<Config, Failure> {
        self.parse(&self.with_entry(entry)?.new)
    }

    /// Checks that the API key could register `entry`. Call this before a slow or interactive step,
    /// to fail early.
    pub async fn rehearse(&self, entry: &Entry) -> Result<(), Failure> {
        let name = &entry.name;
        let file = self.with_entry(entry)?;
        let config = self.parse(&file.new)?;
        let no_tools = match config.upstreams[name].protocol {
            ProtocolName::Mcp => Pins::default().to_yaml(),
            ProtocolName::Http => Operations::example(name),
            ProtocolName::Git => String::new(),
        };

        let files = resource::files(&config, name, &file.new, &no_tools)?;
        self.plan_creation(&config, name, &files).await.map(drop)
    }

    /// Writes a new upstream's files, and creates its resource. A failure also undoes `writes`.
    pub async fn register(
        &self,
        mut entry: Entry,
        tools: Option<Draft>,
        mut writes: Writes,
    ) -> Result<Config, Failure> {
        let folder = output::folder_of(self.flags.path());
        writes.create_folder(folder)?;
        let _lock = draft::lock(folder).await;

        // The finished entry gets the full check below.
        let draft = self.with_entry(&entry)?;
        let config = Config::parse_to_edit(&draft.new, self.flags.path()).map_err(invalid)?;
        let tools_text = tools.as_ref().map_or("", |tools| &tools.new);
        let source = Source::new(config.tools_file(&entry.name), tools_text.to_owned());
        let default_scope = Upstream::new(&config, &entry.name, source)?.proposed_default_scope();
        let is_trial = self.flags.allowed_people().is_none() && self.is_trial(&config, &entry.name);
        let people = if is_trial { Some(json!("everyone")) } else { self.flags.allowed_people() };
        entry.set("allowed_people", people);
        entry.set("default_scope", default_scope);

        let file = self.with_entry(&entry)?;
        let mut config = self.parse(&file.new)?;
        let files = resource::files(&config, &entry.name, &file.new, tools_text)?;
        let plan = self.plan_creation(&config, &entry.name, &files).await?;

        for draft in tools.into_iter().chain([file]) {
            writes.write(draft)?;
        }
        let id = self.apply(&config, &plan, &files, writes).await?;
        if let Err(failure) = self.write_id(&mut config, &entry.name, id) {
            output::note(&format!(
                "warning: {name} is registered, but its `id` was not written: {}. Copy it from \
                 `authrai resource get {name}` before you rename the upstream",
                failure.message,
                name = entry.name
            ));
        }
        if is_trial {
            output::note(&format!(
                "note: on `authrai dev`, {} gets `allowed_people: everyone`. Review that before production",
                entry.name
            ));
        }
        Ok(config)
    }

    /// Adds the new resource's ID to its upstream, so that renaming the upstream keeps its rules.
    fn write_id(&self, config: &mut Config, name: &str, id: Option<String>) -> Result<(), Failure> {
        let mut file = self.read()?;
        file.new = id
            .as_ref()
            .and_then(|id| config_text::with_key(&file.new, name, "id", &json!(id)))
            .ok_or_else(|| self.unsuitable("or the resource changed while the command ran"))?;
        file.write()?;

        if let Some(upstream) = config.upstreams.get_mut(name) {
            upstream.id = id;
        }
        Ok(())
    }

    /// Returns whether someone is trying an MCP server with `authrai dev`, all on this machine.
    fn is_trial(&self, config: &Config, name: &str) -> bool {
        let is_local = [self.session.issuer.as_deref().unwrap_or_default(), &config.public_url]
            .into_iter()
            .all(|url| Url::parse(url).is_ok_and(|url| is_loopback(&url)));

        is_local
            && self.session.organization_name.as_deref() == Some(authrai_cli::DEV_ORGANIZATION)
            && config.upstreams[name].protocol == ProtocolName::Mcp
    }

    /// Writes an existing upstream's new tools file, if any, and applies its resource. If the upstream
    /// has no `allowed_people` yet, sets that from the flags.
    pub async fn extend(&self, name: &str, tools: Option<Draft>) -> Result<Config, Failure> {
        let _lock = draft::lock(output::folder_of(self.flags.path())).await;
        let mut file = self.read()?;
        let before = self.parse(&file.new)?;
        let by_hand = format!("Edit it there, and run `{}`", apply_command(&before));
        let Some(upstream) = before.upstreams.get(name) else {
            return Err(self.unsuitable(&format!("no longer has {name}. Run the command again")));
        };

        let mut expected = vec!["tools", "scopes"];
        if let Some(people) = self.flags.allowed_people()
            && upstream.allowed_people.as_ref() != Some(&people)
        {
            match config_text::with_key(&file.new, name, "allowed_people", &people) {
                Some(edited) if upstream.allowed_people.is_none() => file.new = edited,
                _ => {
                    let reason = format!("has other allowed_people for {name}. {by_hand}");
                    return Err(self.unsuitable(&reason));
                }
            }
            expected.push("allowed_people");
        }

        let config = self.parse(&file.new)?;
        let tools_text = match &tools {
            Some(tools) => tools.new.clone(),
            None => resource::read_tools(&config, name)?.text,
        };
        let files = resource::files(&config, name, &file.new, &tools_text)?;
        let prune = false;
        let plan = Plan::fetch(&self.client, &files, prune, Vec::new()).await?;
        if !changes_only(&plan, &expected) {
            let apply = apply_command(&config);
            return Err(
                self.unsuitable(&format!("has unapplied changes to {name}. Run `{apply}` first"))
            );
        }
        plan.check_permissions()?;

        let mut writes = Writes::default();
        for draft in tools.into_iter().chain([file]) {
            writes.write(draft)?;
        }
        self.apply(&config, &plan, &files, writes).await?;
        Ok(config)
    }

    /// Returns the resource that has the upstream's name or URL.
    pub async fn find_resource(
        &self,
        config: &Config,
        name: &str,
    ) -> Result<Option<Resource>, Failure> {
        let url = config.resource_url(name);
        let response = self.client.all(Request::get("/v1/resources")).await?;
        let resources: Items<Resource> = model::parse(&response)?;

        Ok(resources.data.into_iter().find(|resource| {
            resource.name.to_lowercase() == name || target::is_same(&resource.identifier, &url)
        }))
    }

    async fn plan_creation(
        &self,
        config: &Config,
        name: &str,
        files: &Files,
    ) -> Result<Plan, Failure> {
        let planned = self.plan_restoring(name, files).await;
        if let Ok(plan) = &planned
            && matches!(&plan.details.changes[..], [only] if only.action == PlannedAction::Create)
        {
            plan.check_permissions()?;
            return planned;
        }

        // Never reuse an existing resource, because that would change its URL or overwrite it.
        if let Some(taken) = self.find_resource(config, name).await? {
            let message = format!(
                "the resource {} already exists, at {}, and `gateway add` never takes one over. \
                 Choose another name for the upstream, or first run `authrai resource delete {}`. \
                 Nothing was changed",
                word(&taken.name),
                word(&taken.identifier),
                word(&taken.id),
            );
            return Err(Failure::new(Exit::Config, message));
        }

        planned?;
        let message = "someone else has just registered this resource. Nothing was changed";
        Err(Failure::new(Exit::TryAgain, message))
    }

    /// Plans `files`, even if a resource called `name` was deleted by hand earlier.
    async fn plan_restoring(&self, name: &str, files: &Files) -> Result<Plan, Failure> {
        let prune = false;
        let plan = Plan::fetch(&self.client, files, prune, Vec::new()).await?;
        if plan.details.conflicts.is_empty() {
            return Ok(plan);
        }
        Plan::fetch(&self.client, files, prune, vec![name.to_owned()]).await
    }

    /// Applies the plan for one resource, and returns its ID if it changed.
    async fn apply(
        &self,
        config: &Config,
        plan: &Plan,
        files: &Files,
        mut writes: Writes,
    ) -> Result<Option<String>, Failure> {
        // Keep the files even if the command is interrupted from here on. The node may already have
        // created the resource, and these files are its definition.
        writes.keep();
        if plan.details.changes.is_empty() {
            return Ok(None);
        }

        match plan.apply(&self.client, files).await {
            Ok(mut applied) => {
                findings::show(files, &plan.details.warnings)?;
                Ok(applied.details.changes.pop().and_then(|change| change.id))
            }
            Err(failure) if failure.exit == Exit::Unavailable => {
                let message = format!(
                    "{}\nThe files are complete, but the resource may not be registered. To \
                     finish, run `{}`",
                    failure.message,
                    apply_command(config)
                );
                Err(Failure::new(failure.exit, message))
            }
            Err(failure) => {
                writes.undo();
                Err(failure)
            }
        }
    }

    fn read(&self) -> Result<Draft, Failure> {
        let old = read_if_present(self.flags.path())?;
        let new = old.clone().unwrap_or_else(|| self.blank.clone());
        Ok(Draft::new(self.flags.path().to_owned(), old, new))
    }

    fn with_entry(&self, entry: &Entry) -> Result<Draft, Failure> {
        let name = &entry.name;
        let mut file = self.read()?;
        if config_text::has_upstream(&file.new, name) {
            let apply = apply_command(&self.parse(&file.new)?);
            let why = format!("already has the upstream {name}. Edit it there, and run `{apply}`");
            return Err(self.unsuitable(&why));
        }

        file.new = config_text::with_upstream(&file.new, name, &entry.keys).ok_or_else(|| {
            self.unsuitable("needs a line with only `upstreams:`, followed by indented entries")
        })?;
        Ok(file)
    }

    /// Parses the file's text, and checks it against the key and the flags.
    fn parse(&self, text: &str) -> Result<Config, Failure> {
        let config = Config::parse(text, self.flags.path()).map_err(invalid)?;
        resource::check_tenant(&config, &self.session)?;

        let origin = self.flags.public_url.as_ref().map(|url| url.origin().ascii_serialization());
        if origin.is_some_and(|origin| origin != config.public_url) {
            let why =
                format!("already has the public URL {}. Omit --public-url", config.public_url);
            return Err(self.unsuitable(&why));
        }
        Ok(config)
    }

    fn unsuitable(&self, why: &str) -> Failure {
        Failure::new(Exit::Usage, format!("{} {why}", self.flags.path().display()))
    }
}

/// Returns whether a plan only updates the `expected` fields. The operator must review any other
/// change through `authrai apply`.
fn changes_only(plan: &Plan, expected: &[&str]) -> bool {
    let ConfigurationPlan { changes, conflicts, .. } = &plan.details;
    let mut fields = changes.iter().flat_map(|change| &change.fields);

    conflicts.is_empty()
        && changes.iter().all(|change| change.action == PlannedAction::Update)
        && fields.all(|change| expected.iter().any(|prefix| change.field.starts_with(prefix)))
}
