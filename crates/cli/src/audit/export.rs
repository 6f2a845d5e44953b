//! `authrai audit export`: saves an audit log along with the files needed to verify it.

use std::{fs::File, path::Path, slice};

use authrai_audit::Format;
use authrai_tlog::Checkpoint;
use base64::{Engine, engine::general_purpose::STANDARD};
use clap::ArgMatches;
use reqwest::Response;

use super::{
    inputs::{Keys, rejected},
    proofs::{for_chain, get, published_keys, receipt_request},
};
use crate::{
    Exit, Failure, http,
    invocation::quoted,
    output::{self, print},
    progress,
    remote::Request,
};

/// Runs `authrai audit export`.
pub async fn run(out: &Path, format: Option<Format>, flags: &ArgMatches) -> Result<(), Failure> {
    let format = format.or(Format::of_file(out)).unwrap_or(Format::Json);
    let request = Request::get("/v1/audit/export").or_query("format", format.as_str());
    let (client, request) = for_chain(flags, request).await?;
    let response = client.open(&request).await?;
    let (note, first_seq) = bounds(&response).ok_or_else(|| {
        let why = "the export has no checkpoint. Check that no proxy strips the AuthRAI-… headers";
        Failure::new(Exit::Data, format!("{}: {why}", client.url))
    })?;

    // Fetch the first event's receipt now, because the event may be pruned during the download.
    let receipt = match first_seq {
        0 | 1 => None,
        _ => Some(get(flags, receipt_request(first_seq)).await?),
    };
    let Keys(keys) = published_keys(flags).await?;
    let (key, checkpoint) = keys
        .iter()
        .find_map(|key| {
            let checkpoint = Checkpoint::open(&note, slice::from_ref(key)).ok()?;
            Some((key, checkpoint))
        })
        .ok_or_else(|| rejected(&client.url, &"the export is not signed by any published key"))?;

    let unwritable = |error| output::unwritable(out, &error);
    let mut file = File::create(out).map_err(unwritable)?;
    progress::download(
        response,
        &mut file,
        |error| http::no_response(&client.url, &error),
        unwritable,
    )
    .await?;
    file.sync_all().map_err(unwritable)?;

    let events = output::counted(checkpoint.size.saturating_sub(first_seq.max(1) - 1), "event");
    print(&format!("{events} in {}.\n", out.display()))?;
    if !format.is_verifiable() {
        return Ok(());
    }

    let mut command = format!("authrai audit verify {}", quoted(out));
    let files = [("checkpoint", "checkpoint", Some(note)), ("receipt", "tlog-proof", receipt)];
    for (flag, extension, text) in files {
        let Some(text) = text else { continue };
        let path = out.with_added_extension(extension);
        output::replace(&path, 0o666, text.as_bytes())?;
        command += &format!(" --{flag} {}", quoted(path));
    }
    print(&format!("\nTo verify: {command} --key {}\n", quoted(key.to_string())))
}

/// Returns the signed checkpoint at which an export ends, and the `seq` of the export's first
/// event.
fn bounds(response: &Response) -> Option<(String, u64)> {
    let headers = response.headers();
    let note = STANDARD.decode(headers.get("authrai-checkpoint")?).ok()?;
    let note = String::from_utf8(note).ok()?;
    let first_seq = headers.get("authrai-first-seq")?.to_str().ok()?.parse().ok()?;
    Some((note, first_seq))
}
