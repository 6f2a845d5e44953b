//! Fetches a log's new events and verifies that they are the leaves of a signed tree.

use std::io::BufRead;

use authrai_audit::{
    limits::AUDIT_ROW_MAX_BYTES,
    offline::{self, ChainChecker, Expected, receipt},
};
use authrai_core::Head;
use authrai_tlog::Checkpoint;
use reqwest::Response;

use super::{alarm::Alarm, node::Node, prover};
use crate::{limits::MONITOR_ATTEMPTS_MAX, progress};

/// What to do when no events have been fetched yet and the log's first event has been pruned.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum IfPruned {
    SkipToNewest,
    /// Fail, unless the archive has the events.
    Fail,
}

/// Receives events as JSON Lines.
type Sink<'a> = &'a mut dyn FnMut(&[u8]);

/// Advances `head` to `tree` with events from `node`, passing each to `keep`.
///
/// If the node stops responding, `head` retains its progress, so that even a very long log is
/// eventually read. After any other error, `head` must be discarded.
pub async fn follow(
    head: &mut Head,
    node: &Node,
    tree: &Checkpoint,
    if_pruned: IfPruned,
    keep: Sink<'_>,
) -> Result<(), Alarm> {
    fetch_all(head, node, tree, if_pruned, keep).await?;
    if head.seq == tree.size && head.root() == tree.root {
        return Ok(());
    }

    let why = format!("its events do not match its signed checkpoint at size {}", tree.size);
    Err(node.invalid("the export", &why))
}

async fn fetch_all(
    head: &mut Head,
    node: &Node,
    tree: &Checkpoint,
    if_pruned: IfPruned,
    keep: Sink<'_>,
) -> Result<(), Alarm> {
    // The node may prune again while the archive is being read.
    for _ in 0..MONITOR_ATTEMPTS_MAX {
        match fetch(head, node, tree.size, keep).await {
            Err(Alarm::Pruned(_)) if head.seq == 0 && if_pruned == IfPruned::SkipToNewest => {
                let what = "the receipt of its newest event";
                let newest = node.receipt(tree.size).await?;
                *head = receipt::head_before(&newest).map_err(|why| node.invalid(what, &why))?;
                if head.seq.checked_add(1) != Some(tree.size) {
                    return Err(node.invalid(what, &"it belongs to a different event"));
                }
            }
            Err(pruned @ Alarm::Pruned(_)) => {
                let chain = prover::archived(node, &tree.origin).await?.ok_or(pruned)?;
                let end = chain.end().clamp(head.seq + 1, tree.size);
                chain.advance(head, end, &mut *keep).await.map_err(Alarm::of_archive)?;
            }
            result => return result,
        }
    }

    fetch(head, node, tree.size, keep).await
}

async fn fetch(head: &mut Head, node: &Node, size: u64, keep: Sink<'_>) -> Result<(), Alarm> {
    if head.seq >= size {
        return Ok(());
    }

    let response = node.events(head.seq).await?;
    let expected =
        Expected { after_seq: head.seq, edge: Some(head.clone()), ..Expected::default() };
    let mut checker = ChainChecker::new(expected);
    let result = read(response, &mut checker, node, size, keep).await;

    if let Some(verified) = checker.head() {
        head.clone_from(verified);
    }
    result
}

/// Verifies the lines of `response` up to event `size`. The export may be longer if the log has
/// grown.
async fn read(
    mut response: Response,
    checker: &mut ChainChecker,
    node: &Node,
    size: u64,
    keep: Sink<'_>,
) -> Result<(), Alarm> {
    let total = size - checker.head().map_or(0, |head| head.seq);
    let bar = progress::of_items(total as usize);
    let mut line = Vec::new();
    while let Some(chunk) =
        response.chunk().await.map_err(|error| interrupted(node, &error, checker, total))?
    {
        bar.set_position(checker.next_row() - 1);
        let mut rest = &chunk[..];
        while rest.read_until(b'\n', &mut line).is_ok_and(|length| length > 0) {
            if line.ends_with(b"\n") || line.len() > AUDIT_ROW_MAX_BYTES {
                let row = checker.next_row();
                offline::read_lines(line.as_slice(), checker)
                    .map_err(|why| node.invalid("the export", &why))?;
                if checker.next_row() > row {
                    keep(&line);
                }
                line.clear();
            }

            if checker.head().is_some_and(|head| head.seq >= size) {
                return Ok(());
            }
        }
    }

    // Behind a load balancer, the export may come from a lagging node.
    Err(Alarm::Unreachable(format!("{} ended its export before event {size}", node.url)))
}

/// Builds the alarm for an export that broke off. A long log can outlast a round although its node
/// is healthy.
fn interrupted(node: &Node, error: &reqwest::Error, checker: &ChainChecker, total: u64) -> Alarm {
    let verified = checker.next_row() - 1;
    if verified == 0 || !error.is_timeout() {
        return node.unreachable(error);
    }
    Alarm::Unreachable(format!(
        "this round's time ran out after {verified} of {total} new events from {}. The next round \
         continues from there",
        node.url
    ))
}
