//! `authrai cluster doctor`: checks a node and this machine, and suggests a fix for each problem.

use std::{collections::BTreeSet, fmt::Display, time::UNIX_EPOCH};

use authrai_core::rfc3339;
use authrai_sys::clock::now_ms;
use authrai_text::untrusted::{self, word};
use clap::{ArgMatches, Command};

use super::session;
use crate::{
    Exit, Failure,
    model::{
        Cluster, ClusterAudit, ClusterCapacity, ClusterMember, ClusterNode, NodeCertificate,
        Readiness, RetentionHold,
    },
    pasted,
    remote::api::{client::Client, flags::with_flags, request::Request},
    styled::{self, Look, Text},
};

/// The largest clock skew that is not reported.
const CLOCK_OFF_MAX_S: u64 = 2;
/// How many log entries a healthy member may lag behind.
const LAG_MAX: u64 = 10_000;

/// One tenth of the disk should be free. On a large disk, [`DISK_FREE_ENOUGH`] bytes suffice.
const DISK_FREE_PART: u64 = 10;
const DISK_FREE_ENOUGH: u64 = 10 << 30;
/// With an open file limit below this, a node cannot accept the default number of connections.
const OPEN_FILES_MIN: u64 = 26_000;
/// Warn two weeks before a certificate expires.
const CERTIFICATE_LEFT_MIN_S: u64 = 14 * 24 * 3600;

/// The width of the column that says `ok`, `skip` or `FAULT`.
const STATUS_COLUMNS: usize = 7;

/// `authrai cluster doctor`
pub fn command() -> Command {
    with_flags(Command::new("doctor").about("Check a cluster for problems and suggest fixes"))
}

/// The result of one check.
struct Check {
    summary: String,
    status: Status,
}

enum Status {
    Passed,
    Skipped,
    Failed { remedy: String },
}

impl Check {
    /// `remedy` is set if the check found a problem.
    fn new(subject: &str, result: impl Display, remedy: Option<String>) -> Self {
        let status = remedy.map_or(Status::Passed, |remedy| Status::Failed { remedy });
        Self { summary: format!("{subject}: {result}"), status }
    }

    /// A check that could not run, which neither passes nor fails.
    fn skipped(subject: &str, why: &str) -> Self {
        Self { summary: format!("{subject}: not checked: {why}"), status: Status::Skipped }
    }

    fn lines(&self, room: usize) -> Vec<Text> {
        let status = match self.status {
            Status::Passed => Look::Good.of("ok"),
            Status::Skipped => Look::Faint.of("skip"),
            Status::Failed { .. } => Look::Bad.of("FAULT"),
        };

        let mut lines = Text::from(&self.summary).behind(status.padded(STATUS_COLUMNS), room);
        if let Status::Failed { remedy } = &self.status {
            for line in remedy.lines() {
                lines.extend(Text::from(line).behind(Text::blank(STATUS_COLUMNS), room));
            }
        }
        lines
    }
}

/// Runs `authrai cluster doctor`. With an operator key, checks every member.
///
/// # Errors
/// If a check fails.
pub async fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let as_operator = Client::new(flags, true);
    let has_operator_key = as_operator.is_ok();
    let client = as_operator.or_else(|_| Client::new(flags, false))?;

    let mut checks =
        vec![check_connection(&client), check_version(&client).await?, check_clock(&client).await?];
    checks.push(check_readiness(&client).await);
    match client.fetch::<Cluster>(&Request::get("/v1/cluster")).await {
        Ok(cluster) => {
            checks.extend(check_members(&cluster.members));
            checks.push(check_raise(&cluster));
            checks.push(check_time_zones(&cluster.members));
            checks.extend(check_machine(&cluster.node));
            for member in cluster.members.iter().filter(|member| member.id != cluster.node.id) {
                let certificates = member.certificates.iter().flatten();
                checks.extend(
                    certificates.map(|certificate| check_certificate(member.id, certificate)),
                );
            }
            checks.extend(check_capacity(&cluster.capacity));
            checks.extend(check_archive(&cluster.audit));
        }
        Err(failure) => checks.push(without_status(has_operator_key, failure)),
    }

    let lines: Vec<_> = checks.iter().flat_map(|check| check.lines(styled::columns())).collect();
    styled::show(&lines)?;

    match checks.iter().filter(|check| matches!(check.status, Status::Failed { .. })).count() {
        0 => Ok(()),
        faults => Err(Failure::new(Exit::Negative, format!("faults: {faults}"))),
    }
}

/// Reports that the cluster status is unavailable. This one result replaces all the checks that
/// need the status.
fn without_status(has_operator_key: bool, failure: Failure) -> Check {
    let what = "members, disk, limits and certificates";
    if has_operator_key {
        return Check::new(what, "cannot be checked", Some(failure.message));
    }
    Check::skipped(what, "this needs an operator key")
}

fn check_connection(client: &Client) -> Check {
    let is_safe =
        client.url.split(',').all(|url| url.starts_with("https://") || pasted::is_local(url));
    let remedy = "Keys are sent in plain text. Set tls.certificate_file, or use an https proxy.";
    Check::new("connection", &client.url, (!is_safe).then(|| remedy.into()))
}

async fn check_version(client: &Client) -> Result<Check, Failure> {
    let node = session::version_of(client).await?;
    let cli = env!("CARGO_PKG_VERSION");
    let remedy =
        (node != cli).then(|| format!("This CLI is version {cli}. Use matching versions."));
    Ok(Check::new("version", node, remedy))
}

/// Measures clock skew from a response's `Date` header, which has one-second resolution.
async fn check_clock(client: &Client) -> Result<Check, Failure> {
    let response = client.open(&Request::get("/healthz")).await?;
    let date =
        response.headers().get("date").and_then(|date| date.to_str().ok()).unwrap_or_default();
    let node_s = httpdate::parse_http_date(date)
        .map_or(0, |time| time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs());

    let skew_s = (now_ms() / 1000).abs_diff(node_s);
    let remedy = "Synchronize both machines' clocks with NTP.";
    let remedy = (skew_s > CLOCK_OFF_MAX_S).then(|| remedy.to_owned());
    Ok(Check::new("clock", format!("{skew_s} s apart from this machine"), remedy))
}

async fn check_readiness(client: &Client) -> Check {
    let readiness: Readiness = match client.fetch(&Request::get("/readyz")).await {
        Ok(readiness) => readiness,
        Err(failure) => return Check::new("node", "not ready", Some(failure.message)),
    };

    match readiness.warnings.first() {
        Some(warning) => {
            Check::new("node", word(warning.code.as_str()), Some(word(&warning.detail)))
        }
        None => Check::new("node", "ready", None),
    }
}

/// Checks the cluster's capacity and other limits, like the `AuthraiCapacityLow` alert.
fn check_capacity(capacity: &ClusterCapacity) -> Vec<Check> {
    let used = capacity.memory_used_bytes >> 20;
    let usage = format!("records use {used} of {} MiB", capacity.memory_bytes >> 20);
    let remedy =
        "The disks are almost full, so tokens are rejected. See docs/runbooks/out-of-space.md.";
    let mut checks =
        vec![Check::new("capacity", usage, capacity.disks_full.then(|| remedy.into()))];

    for near in &capacity.near_limits {
        let holder = near.holder_id.as_deref().map_or("the cluster".into(), word);
        let usage = format!("{holder} uses {}% of its limit", near.used_percent);
        let remedy = "Its requests may soon be rejected. See docs/runbooks/out-of-space.md.";
        checks.push(Check::new(&word(&near.limit), usage, Some(remedy.into())));
    }
    checks
}

/// Checks the responding node's host.
fn check_machine(node: &ClusterNode) -> Vec<Check> {
    let mut checks = vec![check_disk(node), check_open_files(node.open_files_max)];
    checks.extend(
        node.certificates.iter().map(|certificate| check_certificate(node.id, certificate)),
    );
    checks
}

fn check_disk(node: &ClusterNode) -> Check {
    let free = node.disk_free_bytes;
    let total = node.disk_total_bytes;
    // Leave room for extra snapshots, because a new one is written before the old one is deleted.
    let needed = (total / DISK_FREE_PART).min(DISK_FREE_ENOUGH).max(3 * node.snapshot_bytes);

    let remedy = (free < needed).then(|| {
        format!(
            "Free up or add space on the data_dir disk: at least {} MiB should be free. A full \
             disk stops the node.",
            needed >> 20
        )
    });
    Check::new("disk", format!("{} of {} MiB free", free >> 20, total >> 20), remedy)
}

fn check_open_files(limit: u64) -> Check {
    let remedy = (limit < OPEN_FILES_MIN).then(|| {
        format!("Raise it to {OPEN_FILES_MIN} or more: LimitNOFILE= in systemd, or ulimit -n.")
    });
    Check::new("open files", format!("limit {limit}"), remedy)
}

/// Checks that old audit events are being archived and pruned.
fn check_archive(audit: &ClusterAudit) -> Vec<Check> {
    let (archive, fate) = match &audit.archive_url {
        Some(url) => (format!("{url}, pending events: {}", audit.backlog_events), "archived"),
        None => ("none".to_owned(), "permanently deleted"),
    };
    let remedy = audit
        .failure
        .as_deref()
        .map(untrusted::line)
        .map(|failure| format!("{failure}. See docs/audit-siem.md."));
    let retention = match word(&audit.retention).as_str() {
        "forever" => "forever".to_owned(),
        period => format!("{period}; older events are {fate}"),
    };

    let mut checks =
        vec![Check::new("archive", archive, remedy), Check::new("retention", retention, None)];
    checks.extend(audit.held_by.iter().map(retention_hold));
    checks
}

fn retention_hold(hold: &RetentionHold) -> Check {
    let problem = format!(
        "the webhook {} of {} is holding back events since {}",
        word(&hold.webhook_id),
        word(&hold.organization_id),
        word(&hold.oldest_event_at)
    );
    let remedy =
        "Have its owner fix, disable or delete it. Until then, these events cannot be pruned.";
    Check::new("retention", problem, Some(remedy.to_owned()))
}

fn check_certificate(node: u64, certificate: &NodeCertificate) -> Check {
    let expiry = word(&certificate.expires_at);
    let expiry_s = rfc3339::parse_ms(&expiry).unwrap_or_default() / 1000;
    let remedy = (expiry_s < now_ms() / 1000 + CERTIFICATE_LEFT_MIN_S).then(|| {
        "Renew it and replace the files, which the node reloads within seconds. If it keeps this \
         certificate, its log says why."
            .to_owned()
    });

    Check::new(
        &format!("node {node}'s certificate for {}", word(certificate.of.as_str())),
        format!("valid until {expiry}"),
        remedy,
    )
}

fn check_members(members: &[ClusterMember]) -> Vec<Check> {
    let voters = members.iter().filter(|member| member.voter).count();
    let remedy = (voters == 2).then(|| {
        "A two-voter cluster cannot tolerate a failure. Add a third: authrai cluster join"
            .to_owned()
    });

    let mut checks = vec![Check::new("voters", voters, remedy)];
    checks.extend(members.iter().map(check_member));
    checks.extend(members.iter().filter_map(check_round_trips));
    checks
}

/// Safety fixes wait for their version, which a restore of an older backup also deactivates.
fn check_raise(cluster: &Cluster) -> Check {
    const SUBJECT: &str = "state machine";
    let active = cluster.version;

    if let Some(available) = cluster.version_available {
        let remedy = format!(
            "The safety fixes of version {available} are off. Once you are sure that you won't roll \
             back, run `authrai cluster raise-version`."
        );
        let result = format!("version {active}, and a raise to {available} is pending");
        return Check::new(SUBJECT, result, Some(remedy));
    }

    let newest = cluster.members.iter().filter_map(|member| member.newest_version).max();
    if let Some(newest) = newest.filter(|newest| *newest > active) {
        let remedy = "Upgrade and start every node, then run `authrai cluster raise-version`.";
        let result = format!("version {active}, and only some nodes report support for {newest}");
        return Check::new(SUBJECT, result, Some(remedy.to_owned()));
    }
    Check::new(SUBJECT, format!("version {active}"), None)
}

/// Passes only if every member reports the same release.
fn check_time_zones(members: &[ClusterMember]) -> Check {
    let releases: BTreeSet<_> = members.iter().map(|member| &member.time_zone_release).collect();
    if let (1, Some(Some(release))) = (releases.len(), releases.first()) {
        return Check::new("time zones", format!("release {}", word(release)), None);
    }

    let by_node: Vec<_> = members
        .iter()
        .map(|member| {
            let release = member.time_zone_release.as_deref().map_or("unknown".into(), word);
            format!("{release} on node {}", member.id)
        })
        .collect();
    let remedy = "If nodes differ, so can their decisions, and a budget can reset twice. Run the \
                  same AuthRAI version and time_zones_dir on all of them. A release is unknown if \
                  a node is down, or if it or the node that you asked is older than 0.3.0.";
    Check::new("time zones", by_node.join(", "), Some(remedy.to_owned()))
}

fn check_member(member: &ClusterMember) -> Check {
    let subject = format!("node {}", member.id);
    let Some(role) = &member.role else {
        let remedy = format!("Start it, and check that {} is reachable.", word(&member.address));
        return Check::new(&subject, "not responding", Some(remedy));
    };

    let see_status = "For details, run `authrai cluster status --url URL` with its URL.";
    if let Some(reason) = &member.not_ready {
        return Check::new(&subject, reason.as_str(), Some(see_status.to_owned()));
    }
    if let Some(reason) = &member.lease_rejected {
        return Check::new(&subject, reason.as_str(), Some(see_status.to_owned()));
    }

    let lag = member.lag.unwrap_or_default();
    let remedy = (lag > LAG_MAX).then(|| {
        "It is catching up. If the lag grows, its disk or network is too slow.".to_owned()
    });
    Check::new(&subject, format!("{}, lag {lag}", word(role.as_str())), remedy)
}

/// Compares a member's measured round-trip times with what its timeouts allow.
fn check_round_trips(member: &ClusterMember) -> Option<Check> {
    let max_ms = member.round_trip_max_ms?;
    let longest_ms = member.round_trips.iter().map(|trip| trip.microseconds).max()? / 1000;
    let remedy = (longest_ms > max_ms).then(|| {
        format!(
            "Raise peers.round_trip_max_ms above {longest_ms} on all nodes. If that exceeds \
             its maximum (see `authrai config reference`), move the nodes closer together."
        )
    });

    let times: Vec<_> = member
        .round_trips
        .iter()
        .map(|trip| format!("{:.1} ms to node {}", trip.microseconds as f64 / 1000.0, trip.to))
        .collect();
    let subject = format!("round trips of node {}", member.id);
    Some(Check::new(&subject, format!("{} (limit {max_ms} ms)", times.join(", ")), remedy))
}
