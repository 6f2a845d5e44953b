//! Rehearses an upgrade to another binary while the clients run. [`PHASES`] lists the steps.
//!
//! Only [`additions`] knows what the new binary adds, so the rest works with any binary whose state
//! machine version is higher.

mod additions;
mod agreement;
mod restarts;
mod session;
mod snapshots;
mod tenant;

use std::{fs, io, path::Path};

use reqwest::Method;
use serde_json::json;
use tokio::{process::Command, time::Instant};

use self::{
    session::{Session, ensure, number, until},
    tenant::Tenant,
};
use crate::{
    cluster::Cluster,
    history::{
        Event,
        upgrade::{PHASES, Phase, UpgradeEvent},
    },
    process::{Process, Release},
};

/// The voters that lead the mixed cluster in turn.
const OLD_VOTER: u64 = 1;
const NEW_VOTER: u64 = 2;
/// How often a step is tried if an election interrupts it.
const ATTEMPTS: usize = 5;
/// File names in the run's folder.
const BACKUP: &str = "old.backup";
const BACKUP_KEY_FILE: &str = "old-secrets.key";

/// Runs every phase, and leaves the cluster on the new binary with its version raised. The
/// program `clients` must succeed after each phase.
pub async fn rehearse(cluster: &mut Cluster, clients: Option<&Path>) -> io::Result<()> {
    let start = Instant::now();
    let status = Session::operator(cluster, OLD_VOTER).get("/cluster").await?;
    let old_version = number(&status, "/version")?;
    let tenant = Tenant::create(cluster).await?;
    let mut rehearsal = Rehearsal { cluster, tenant, clients, old_version, version: old_version };

    for (phase, label) in PHASES {
        let outcome = Box::pin(async {
            rehearsal.run(phase).await?;
            rehearsal.run_clients().await
        });
        let outcome = outcome.await;
        outcome.map_err(|error| io::Error::other(format!("{label}: {error}")))?;

        println!("{:>5} s  {label}", start.elapsed().as_secs());
        let what = UpgradeEvent::Passed(phase);
        rehearsal.cluster.world.recorder().record(Event::Upgrade { what });
    }
    Ok(())
}

struct Rehearsal<'a> {
    cluster: &'a mut Cluster,
    tenant: Tenant,
    clients: Option<&'a Path>,
    old_version: u64,
    /// The state machine version that must be active.
    version: u64,
}

impl Rehearsal<'_> {
    async fn run(&mut self, phase: Phase) -> io::Result<()> {
        match phase {
            Phase::OldLeader => {
                self.install(NEW_VOTER, Release::New).await?;
                return self.check_under(OLD_VOTER).await;
            }
            Phase::SnapshotToNew => self.send_snapshot(OLD_VOTER, NEW_VOTER).await?,
            Phase::NewLeader => return self.check_under(NEW_VOTER).await,
            Phase::SnapshotToOld => self.send_snapshot(NEW_VOTER, OLD_VOTER).await?,
            Phase::Upgrade => self.install_everywhere(Release::New).await?,
            Phase::Rollback => {
                snapshots::await_fresh(self.cluster).await?;
                self.install_everywhere(Release::Old).await?;
            }
            Phase::Backup => self.back_up()?,
            Phase::SecondUpgrade => self.upgrade_with_early_raises().await?,
            Phase::Raise => self.raise().await?,
            Phase::OldBinaryRejected => self.start_old_binary().await?,
            Phase::Restore => self.restore().await?,
        }
        self.check().await
    }

    /// Checks that every node serves the tenant on the expected version, and that all agree.
    async fn check(&self) -> io::Result<()> {
        for node in &self.cluster.nodes {
            let id = node.id;
            let admin = self.tenant.admin(self.cluster, id);
            self.tenant.check(&admin).await?;

            let status = Session::operator(self.cluster, id).get("/cluster").await?;
            let version = number(&status, "/version")?;
            ensure!(
                version == self.version,
                "node {id} has unexpectedly activated version {version}"
            );

            additions::check(&self.tenant, &admin).await?;
        }
        agreement::check(self.cluster, &self.tenant).await
    }

    /// Runs the old release's clients against the node that is upgraded first. They get several
    /// attempts, because the load revokes signing keys, and with them the clients' new tokens.
    async fn run_clients(&self) -> io::Result<()> {
        let Some(program) = self.clients else { return Ok(()) };
        let mut command = Command::new(program);
        command
            .env("AUTHRAI_URL", format!("http://{}", self.cluster.world.network().api(NEW_VOTER)))
            .env("AUTHRAI_KEY", &self.tenant.admin_key)
            .env("AUTHRAI_ORGANIZATION", &self.tenant.organization)
            .env("NO_PROXY", "*");

        let mut output = command.output().await?;
        for _ in 1..ATTEMPTS {
            if output.status.success() {
                break;
            }
            output = command.output().await?;
        }
        let message = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "{} ended with {}: {message}",
            program.display(),
            output.status
        );
        Ok(())
    }

    /// Like [`Self::check`], while `leader` leads throughout.
    async fn check_under(&self, leader: u64) -> io::Result<()> {
        for _ in 0..ATTEMPTS {
            let term = self.elect(leader).await?;
            self.check().await?;
            if self.term_led_by(leader).await? == Some(term) {
                return Ok(());
            }
        }
        Err(io::Error::other(format!("node {leader} lost its leadership {ATTEMPTS} times")))
    }

    async fn send_snapshot(&mut self, leader: u64, follower: u64) -> io::Result<()> {
        for _ in 0..ATTEMPTS {
            let term = self.elect(leader).await?;
            let is_installed = snapshots::transfer(self.cluster, leader, follower).await?;
            if is_installed && self.term_led_by(leader).await? == Some(term) {
                return Ok(());
            }
        }
        Err(io::Error::other(format!("node {follower} installed no snapshot from node {leader}")))
    }

    /// Makes `id` the leader, and returns its term.
    async fn elect(&self, id: u64) -> io::Result<u64> {
        let body = json!({"node_id": id});
        until(&format!("node {id} to lead"), async || {
            self.cluster
                .write_as_operator(Method::POST, "/cluster/leader", Some(&body), None)
                .await?;
            self.term_led_by(id).await
        })
        .await
    }

    async fn term_led_by(&self, id: u64) -> io::Result<Option<u64>> {
        let status = Session::operator(self.cluster, id).get("/cluster").await?;
        Ok(status["term"].as_u64().filter(|_| status["leader"] == id))
    }

    /// Restarts a node on `release`, and checks that it reports that release's version.
    async fn install(&mut self, id: u64, release: Release) -> io::Result<()> {
        restarts::switch_node(self.cluster, &self.tenant, id, release).await?;

        let supported = self.supported_version(id).await?;
        let old = self.old_version;
        ensure!(
            (supported > old) == (release == Release::New),
            "node {id} supports state machine version {supported}, and the cluster began on {old}. \
             Only the binary given to --upgrade must support a higher one"
        );
        Ok(())
    }

    async fn supported_version(&self, id: u64) -> io::Result<u64> {
        let status = Session::operator(self.cluster, id).get("/cluster").await?;
        number(session::member(&status, id), "/newest_version")
    }

    async fn install_everywhere(&mut self, release: Release) -> io::Result<()> {
        for id in self.cluster.ids() {
            if self.cluster.node(id)?.release != release {
                self.install(id, release).await?;
            }
        }
        // The first gateway stays on the old release, as a client that nobody upgrades.
        for id in self.cluster.gateway_ids().into_iter().skip(1) {
            restarts::switch(self.cluster, id, release).await?;
        }
        Ok(())
    }

    /// Upgrades each node, learners last, after an attempt to raise the version without it.
    async fn upgrade_with_early_raises(&mut self) -> io::Result<()> {
        let ids = self.cluster.ids();
        // This leader is upgraded first, because an old one could not raise the version anyway.
        let leader = ids[0];
        for id in ids {
            self.elect(leader).await?;
            let operator = Session::operator(self.cluster, leader);
            let response = operator.post("/cluster/version", &json!({})).await?;
            let is_as_expected = if id == leader {
                response.body["version"] == self.old_version || response.status == 409
            } else {
                response.status == 409 && response.body.to_string().contains(&format!("node {id} "))
            };
            ensure!(is_as_expected, "node {id} is still old, but {response}");

            self.install(id, Release::New).await?;
        }
        self.install_everywhere(Release::New).await
    }

    async fn raise(&mut self) -> io::Result<()> {
        self.version = self.supported_version(NEW_VOTER).await?;
        let operator = Session::operator(self.cluster, NEW_VOTER);
        self.raise_as(&operator).await?;

        let ordered = operator.newest_event("cluster.version_raise_ordered").await?;
        ensure!(ordered["actor"]["type"] == "operator_key", "no operator is named in {ordered}");
        let raised = operator.newest_event("cluster.version_raised").await?;
        ensure!(raised["data"]["version"] == self.version, "the version is wrong in {raised}");

        self.tenant.check_new_permissions(self.cluster).await
    }

    async fn raise_as(&self, operator: &Session) -> io::Result<()> {
        let response = operator.post("/cluster/version", &json!({})).await?;
        let version = self.version;
        ensure!(response.body["version"] == version, "expected version {version}, but {response}");
        Ok(())
    }

    /// Checks that the old binary exits with an explanation, and leaves the data usable.
    async fn start_old_binary(&mut self) -> io::Result<()> {
        let node = self.cluster.node(OLD_VOTER)?;
        node.stop().await?;
        node.release = Release::Old;
        self.cluster.start(OLD_VOTER)?;

        let node = self.cluster.node(OLD_VOTER)?;
        let status = until("the old binary to exit", async || node.ended()).await?;
        let output = node.output()?;
        let names_cause = output.contains(&format!("the cluster runs at version {}", self.version));
        let names_fix = output.contains("start the release");
        ensure!(
            !status.success() && names_cause && names_fix,
            "the old binary ended with {status}, and did not explain why: {output}"
        );

        node.release = Release::New;
        restarts::start(self.cluster, OLD_VOTER).await
    }

    fn back_up(&mut self) -> io::Result<()> {
        let key_file = self.cluster.node(OLD_VOTER)?.key_file();
        let settings = &self.cluster.settings;
        fs::copy(key_file, settings.folder.join(BACKUP_KEY_FILE))?;

        let key = &self.cluster.world.api().operator_key;
        settings.operate(Release::Old, key, &["backup", "create", BACKUP]).map(drop)
    }

    /// Restores the backup as a separate cluster, and uses it before and after raising its version.
    async fn restore(&self) -> io::Result<()> {
        let settings = &self.cluster.settings;
        let backup = settings.folder.join(BACKUP);
        let key_file = settings.folder.join(BACKUP_KEY_FILE);
        settings.run(Release::New, &["backup", "verify"], &backup)?;
        let (mut node, operator_key) = Process::restore(settings, &backup, &key_file)?;
        node.start(settings, None)?;

        let admin = self.tenant.admin(self.cluster, node.id);
        let operator = admin.with_key(&operator_key);
        let suspended = admin.post("/agents", &json!({"name": "early", "owner": "chaos"})).await?;
        suspended.expect_problem("api_key_suspended")?;
        operator.post("/cluster/suspensions/lift", &json!({"all": true})).await?.expect(200)?;
        self.tenant.check(&admin).await?;

        self.raise_as(&operator).await?;
        self.tenant.check(&admin).await?;
        additions::check(&self.tenant, &admin).await?;

        let main = admin.with_key(&self.cluster.world.api().api_key);
        let audit = main.get("/audit/verify").await?;
        ensure!(audit["ok"] == true, "the restored audit log is broken: {audit}");
        node.stop().await
    }
}
