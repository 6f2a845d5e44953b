//! `authrai doctor`: checks a node and this machine, and suggests a fix for each problem.

use std::fmt::Display;

use authrai_core::rfc3339;
use authrai_sys::{clock::now_ms, untrusted};
use clap::{ArgMatches, Command};
use serde_json::Value;

use super::session;
use crate::{
    Exit, Failure, pasted,
    remote::api::{client::Client, flags::with_flags, render::text, request::Request},
    styled::{self, Look, Text},
};

/// The largest clock skew that is not reported.
const CLOCK_OFF_MAX_S: u64 = 2;
/// How many log entries a healthy member may lag behind.
const LAG_MAX: u64 = 10_000;

/// The fraction of the disk that should be free: one tenth, or 10 GiB on a large disk.
const DISK_FREE_PART: u64 = 10;
const DISK_FREE_ENOUGH: u64 = 10 << 30;
/// Warn if the disk will fill up within two weeks.
const DISK_LEFT_MIN_DAYS: f64 = 14.0;
/// Below this limit, a node accepts fewer connections than the configured default.
const OPEN_FILES_MIN: u64 = 20_480;
/// Warn two weeks before a certificate expires.
const CERTIFICATE_LEFT_MIN_S: u64 = 14 * 24 * 3600;

/// `authrai doctor`
pub fn command() -> Command {
    with_flags(Command::new("doctor").about("Check a cluster for problems and suggest fixes"))
}

/// The result of one check.
struct Check {
    line: String,
    is_fault: bool,
}

impl Check {
    /// `remedy` is set if the check found a problem.
    fn new(what: &str, found: impl Display, remedy: Option<String>) -> Self {
        match remedy {
            None => Self { line: format!("ok     {what}: {found}\n"), is_fault: false },
            Some(remedy) => {
                Self { line: format!("FAULT  {what}: {found}\n       {remedy}\n"), is_fault: true }
            }
        }
    }

    /// A check that could not run, which neither passes nor fails.
    fn skipped(what: &str, why: &str) -> Self {
        Self { line: format!("skip   {what}: not checked: {why}\n"), is_fault: false }
    }
}

/// Runs `authrai doctor`. With an operator key, checks every member.
///
/// # Errors
/// If a check fails.
pub async fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let as_operator = Client::new(flags, true);
    let has_operator_key = as_operator.is_ok();
    let client = as_operator.or_else(|_| Client::new(flags, false))?;
    let mut checks = vec![connection(&client), version(&client).await?, clock(&client).await?];
    checks.push(readiness(&client).await);
    match client.send(&Request::get("/v1/cluster")).await {
        Ok(cluster) => {
            checks.extend(members(&cluster));
            checks.extend(machine(&cluster["node"]));
            checks.push(capacity(&cluster["capacity"]));
            checks.extend(archive(&cluster["audit"]));
        }
        Err(failure) => checks.push(without_status(has_operator_key, failure)),
    }
    styled::show(&Vec::from_iter(checks.iter().flat_map(|it| it.line.lines()).flat_map(shown)))?;
    match checks.iter().filter(|check| check.is_fault).count() {
        0 => Ok(()),
        faults => Err(Failure::new(Exit::Negative, format!("faults: {faults}"))),
    }
}

/// Formats a check's line with a colored result, wrapped to the terminal.
fn shown(line: &str) -> Vec<Text> {
    let (verdict, rest) = line.split_once(' ').unwrap_or((line, ""));
    let look = match verdict {
        "ok" => Look::Good,
        "FAULT" => Look::Bad,
        _ => Look::Faint,
    };
    (look.of(verdict) + " " + rest).hanging("FAULT  ".len(), styled::columns())
}

/// Returns a single result in place of all checks that need the cluster status, when the status is
/// unavailable.
fn without_status(has_operator_key: bool, failure: Failure) -> Check {
    let what = "members, disk, limits and certificates";
    if has_operator_key {
        return Check::new(what, "cannot be checked", Some(failure.message));
    }
    Check::skipped(what, "this needs an operator key")
}

fn connection(client: &Client) -> Check {
    let is_safe =
        client.url.split(',').all(|url| url.starts_with("https://") || pasted::is_local(url));
    let remedy = "Keys are sent in plain text. Set tls.certificate_file, or use an https proxy.";
    Check::new("connection", &client.url, (!is_safe).then(|| remedy.into()))
}

async fn version(client: &Client) -> Result<Check, Failure> {
    let (node, own) = (session::version_of(client).await?, env!("CARGO_PKG_VERSION"));
    let remedy =
        (node != own).then(|| format!("This CLI is version {own}. Use matching versions."));
    Ok(Check::new("version", node, remedy))
}

/// Measures clock skew from a response's `Date` header, which has one-second resolution.
async fn clock(client: &Client) -> Result<Check, Failure> {
    let response = client.open(&Request::get("/healthz")).await?;
    let date =
        response.headers().get("date").and_then(|date| date.to_str().ok()).unwrap_or_default();
    let format = time::macros::format_description!(
        "[weekday repr:short], [day] [month repr:short] [year] [hour]:[minute]:[second] GMT"
    );
    let node = time::PrimitiveDateTime::parse(date, format);
    let node = node.map_or(0, |time| time.assume_utc().unix_timestamp().unsigned_abs());
    let off = (now_ms() / 1000).abs_diff(node);
    let remedy = "Synchronize both machines' clocks with NTP.";
    let remedy = (off > CLOCK_OFF_MAX_S).then(|| remedy.to_owned());
    Ok(Check::new("clock", format!("{off} s apart from this machine"), remedy))
}

async fn readiness(client: &Client) -> Check {
    match client.send(&Request::get("/readyz")).await {
        Err(failure) => Check::new("node", "not ready", Some(failure.message)),
        Ok(ready) => match ready["warnings"].as_array().and_then(|warnings| warnings.first()) {
            Some(warning) => {
                Check::new("node", text(&warning["code"]), Some(text(&warning["detail"])))
            }
            None => Check::new("node", "ready", None),
        },
    }
}

/// Checks the cluster's capacity, at the same threshold as the `AuthraiCapacityLow` alert.
fn capacity(capacity: &Value) -> Check {
    let names = ["memory_used_bytes", "memory_bytes", "disk_bytes_today", "disk_bytes_per_day"];
    let [Some(memory), Some(memory_max), Some(disk), Some(disk_max)] =
        names.map(|name| capacity[name].as_u64())
    else {
        return Check::skipped("capacity", "no voter has reported its hardware yet");
    };

    let remedy = if capacity["disks_full"] == true {
        Some("The disks are almost full, so tokens are rejected. See docs/runbooks/full-disk.md.")
    } else if memory > memory_max / 5 * 3 || disk > disk_max / 5 * 3 {
        Some("Tokens may soon be rejected. See docs/runbooks/full-cluster.md.")
    } else {
        None
    };
    let found = format!(
        "records use {} of {} MiB, and today's events {} of {} MiB",
        memory >> 20,
        memory_max >> 20,
        disk >> 20,
        disk_max >> 20
    );
    Check::new("capacity", found, remedy.map(str::to_owned))
}

/// Checks the responding node's host.
fn machine(node: &Value) -> Vec<Check> {
    let number = |name: &str| node[name].as_u64().unwrap_or_default();
    let (free, total) = (number("disk_free_bytes"), number("disk_total_bytes"));
    // A new snapshot is written before the previous one is deleted.
    let needed = (total / DISK_FREE_PART).min(DISK_FREE_ENOUGH);
    let needed = needed.max(3 * number("snapshot_bytes"));
    let remedy = (free < needed).then(|| {
        format!(
            "Free up or add space on the data_dir disk: at least {} MiB should be free. A full \
             disk stops the node.",
            needed >> 20
        )
    });
    let found = format!("{} of {} MiB free", free >> 20, total >> 20);
    let mut checks = vec![Check::new("disk", found, remedy), forecast(&node["disk_forecast"])];
    let files = number("open_files_max");
    let remedy = (files < OPEN_FILES_MIN).then(|| {
        format!("Raise it to {OPEN_FILES_MIN} or more: LimitNOFILE= in systemd, or ulimit -n.")
    });
    checks.push(Check::new("open files", format!("limit {files}"), remedy));
    checks.extend(node["certificates"].as_array().into_iter().flatten().map(certificate));
    checks
}

/// Reports how many days remain until the audit log fills the disk.
fn forecast(forecast: &Value) -> Check {
    let what = "disk forecast";
    let Some(bytes) = forecast["bytes_per_day"].as_f64() else {
        return Check::skipped(what, "the node has not measured its audit log yet");
    };
    let rate = format!("events take {:.1} MiB a day", bytes / f64::from(1 << 20));
    let Some(days) = forecast["full_in_seconds"].as_f64().map(|seconds| seconds / 86_400.0) else {
        return Check::new(
            what,
            format!("{rate}; the audit log will level off before the disk is full"),
            None,
        );
    };
    let remedy = "Enlarge the disk, or run `authrai cluster update-settings --audit-retention \
                  PERIOD` with a shorter period. A failing archive or an active webhook \
                  that lags keeps old events on the disk. See docs/runbooks/full-disk.md.";
    let remedy = (days < DISK_LEFT_MIN_DAYS).then(|| remedy.to_owned());
    Check::new(what, format!("{rate}; the disk will be full in {days:.1} days"), remedy)
}

/// Checks that old audit events are being archived and pruned.
fn archive(audit: &Value) -> Vec<Check> {
    let (found, fate) = match audit["archive_url"].as_str() {
        Some(url) => (format!("{url}, pending events: {}", audit["backlog_events"]), "archived"),
        None => ("none".to_owned(), "permanently deleted"),
    };
    let remedy = audit["failure"].as_str().map(untrusted::line);
    let remedy = remedy.map(|failure| format!("{failure}. See docs/runbooks/failing-archive.md."));
    let retention = match text(&audit["retention"]).as_str() {
        "forever" => "forever".to_owned(),
        period => format!("{period}; older events are {fate}"),
    };
    let hold = |hold: &Value| {
        let [webhook, org, since] =
            ["webhook_id", "organization_id", "oldest_event_at"].map(|name| text(&hold[name]));
        let found = format!("the webhook {webhook} of {org} is holding back events since {since}");
        let remedy =
            "Have its owner fix, disable or delete it. Until then, these events cannot be pruned.";
        Check::new("retention", found, Some(remedy.to_owned()))
    };
    let holds = audit["held_by"].as_array().into_iter().flatten().map(hold);
    let checks = [Check::new("archive", found, remedy), Check::new("retention", retention, None)];
    checks.into_iter().chain(holds).collect()
}

fn certificate(certificate: &Value) -> Check {
    let ends = text(&certificate["expires_at"]);
    let ends_s = rfc3339::parse_ms(&ends).unwrap_or_default() / 1000;
    let remedy = (ends_s < now_ms() / 1000 + CERTIFICATE_LEFT_MIN_S).then(|| {
        "Renew it and replace the files. The node reloads its API certificate automatically, but \
         a new peer certificate requires a restart."
            .to_owned()
    });
    Check::new(
        &format!("certificate for {}", text(&certificate["of"])),
        format!("valid until {ends}"),
        remedy,
    )
}

fn members(cluster: &Value) -> Vec<Check> {
    let members = cluster["members"].as_array().map(Vec::as_slice).unwrap_or_default();
    let voters = members.iter().filter(|member| member["voter"] == true).count();
    let remedy = (voters == 2).then(|| {
        "A two-voter cluster cannot tolerate a failure. Add a third: authrai cluster join"
            .to_owned()
    });
    let mut checks = vec![Check::new("voters", voters, remedy)];
    checks.extend(members.iter().map(|member| {
        let what = format!("node {}", text(&member["id"]));
        if member["role"].is_null() {
            let remedy =
                format!("Start it, and check that {} is reachable.", text(&member["address"]));
            return Check::new(&what, "not responding", Some(remedy));
        }
        if let Some(reason) = member["not_ready"].as_str().or(member["lease_rejected"].as_str()) {
            let remedy =
                "For details, run `authrai cluster status --url URL` with its URL.".to_owned();
            return Check::new(&what, reason, Some(remedy));
        }
        let lag = member["lag"].as_u64().unwrap_or_default();
        let remedy = (lag > LAG_MAX).then(|| {
            "It is catching up. If the lag grows, its disk or network is too slow.".to_owned()
        });
        Check::new(&what, format!("{}, lag {lag}", text(&member["role"])), remedy)
    }));
    checks.extend(members.iter().filter_map(round_trips));
    checks
}

/// Compares a member's measured round-trip times with what its timeouts allow.
fn round_trips(member: &Value) -> Option<Check> {
    let max_ms = member["round_trip_max_ms"].as_u64()?;
    let trips = member["round_trips"].as_array()?;
    let micros = |trip: &Value| trip["microseconds"].as_u64().unwrap_or_default();
    let longest_ms = trips.iter().map(micros).max()? / 1000;
    let shown = |trip: &Value| {
        format!("{:.1} ms to node {}", micros(trip) as f64 / 1000.0, text(&trip["to"]))
    };
    let found: Vec<_> = trips.iter().map(shown).collect();
    let remedy = (longest_ms > max_ms).then(|| {
        format!(
            "Raise peers.round_trip_max_ms above {longest_ms} on all nodes. If that exceeds \
             its maximum (see `authrai config reference`), move the nodes closer together."
        )
    });
    let what = format!("round trips of node {}", text(&member["id"]));
    Some(Check::new(&what, format!("{} (limit {max_ms} ms)", found.join(", ")), remedy))
}
