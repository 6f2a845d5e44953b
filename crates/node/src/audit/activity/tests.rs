//! Compares lists, searches and statistics of results with a naive reading of an in-memory chain.

use std::sync::Arc;

use authrai_core::{
    Head, State,
    audit::{chain, tags},
    call::{ResultKind, page_of},
    id::{AgentId, ApprovalId},
    rfc3339,
    token::Rejected,
    verify::{View, Views},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;
use crate::{
    audit::{
        stats::{Dimension, Ranking, StatsQuery},
        tests::sample::{Memory, START_MS},
    },
    limits::{AUDIT_WINDOW_RECORDS, SUMMARY_STRETCH_RECORDS},
};

/// The chain starts with pruned events, so that it soon crosses into a second summary.
const PRUNED: u64 = SUMMARY_STRETCH_RECORDS - 500;
const LAST: u64 = PRUNED + 3 * AUDIT_WINDOW_RECORDS as u64;
/// Each of these events reports an earlier call, unless that has no result.
const REPORT_EVERY: u64 = 2;
const REPORT_DELAY: u64 = 301;

type IsMatch = fn(u64) -> bool;

fn at(seq: u64) -> u64 {
    START_MS + seq / 3
}

fn calls() -> impl DoubleEndedIterator<Item = u64> {
    (PRUNED + 1..=LAST).filter(|seq| !seq.is_multiple_of(REPORT_EVERY))
}

fn result_of(seq: u64) -> Option<ResultKind> {
    ResultKind::ALL.get((seq % 5) as usize).copied().filter(|_| seq + REPORT_DELAY <= LAST)
}

fn is_cut(seq: u64) -> bool {
    seq.is_multiple_of(7)
}

fn call_data(seq: u64) -> Value {
    let mut data = json!({
        "tool": format!("tool{}", seq % 3),
        "arguments": {"id": seq, "paths": json!([format!(r"C:\Ünï\{}.txt", seq % 1_000)]).to_string()},
    });
    if is_cut(seq) {
        data["truncated_arguments"] = json!(["paths"]);
    }
    data
}

/// An event's name, its data, and its tags other than the name's.
type Event = (&'static str, Value, Vec<Vec<u8>>);

fn log(folder: &TempDir) -> AuditLog {
    log_of(folder, |seq| {
        let call = seq - REPORT_DELAY;
        match result_of(call) {
            _ if !seq.is_multiple_of(REPORT_EVERY) => ("call.allowed", call_data(seq), Vec::new()),
            Some(kind) => {
                let result = json!({"seq": call, "result": kind.as_str(), "duration_ms": call});
                let tags = vec![tags::results_tag(page_of(call))];
                ("call.results", json!({"results": [result]}), tags)
            }
            None => {
                ("agent.updated", json!({"arguments": {"id": "not a call: 7.txt"}}), Vec::new())
            }
        }
    })
}

fn log_of(folder: &TempDir, event_at: fn(u64) -> Event) -> AuditLog {
    let edge = vec![[0; 32]; PRUNED.count_ones() as usize];
    let pruned = Head { seq: PRUNED, hash: [1; 32], edge };
    let mut head = pruned.clone();
    let mut records = vec![Vec::new(); PRUNED as usize];
    let mut postings = Vec::new();

    for seq in PRUNED + 1..=LAST {
        let (name, data, tags) = event_at(seq);
        postings.extend(tags.into_iter().map(|tag| (tag, seq)));
        postings.push((tags::name_tag(name), seq));

        let id = EventId::from_ulid(u128::from(at(seq)) << 80 | u128::from(seq));
        let event = json!({
            "seq": seq, "id": id.to_string(), "request_id": "", "actor": {"type": "node", "id": "1"},
            "event": name, "at": rfc3339::millis(at(seq)), "data": data,
            "agent_id": AgentId::from_ulid(1).to_string(),
        });
        records.push(chain::append(&mut head, event.to_string().as_bytes()));
    }

    let mut journal = Memory::of(records);
    for (tag, seq) in postings {
        journal.tag(tag, [seq]);
    }
    let mut state = State { clock: at(LAST), ..State::default() };
    state.chain_mut(Tenant::SYSTEM).pruned = pruned;
    state.chain_mut(Tenant::SYSTEM).head = head;
    let views = Views::default();
    views.publish(View { index: 1, state });
    AuditLog::new(Arc::new(journal), views, [0; 16], folder.path())
}

/// Returns every page. A search reads only one window per request, and a scan one stretch.
async fn pages(log: &AuditLog, filter: &CallFilter, limit: usize) -> Vec<Activity> {
    let mut span = Span::new(0, limit);
    let mut pages = Vec::new();
    loop {
        let reader = CallReader::new(log, Tenant::SYSTEM, Arc::new(|_, approval| approval.status));
        let page = match filter.argument {
            Some(_) => log.search(reader, filter.clone(), span, 1).await,
            None => log.scan(reader, filter.clone(), span, 1).await,
        };
        let page = page.expect("a page");
        span.after = page.next;
        pages.push(page);
        if span.after.is_none() {
            return pages;
        }
    }
}

fn seqs(pages: &[Activity]) -> Vec<u64> {
    pages.iter().flat_map(|page| &page.calls).map(|call| call.event.seq).collect()
}

#[tokio::test]
async fn a_result_joins_its_call_across_summaries_and_past_the_end_of_the_period() {
    let folder = TempDir::new().unwrap();
    let log = log(&folder);
    let to = at(SUMMARY_STRETCH_RECORDS - 30);
    let in_period = || calls().rev().filter(|seq| at(*seq) < to);
    let failed = || in_period().filter(|seq| result_of(*seq) == Some(ResultKind::Error));

    for result in ResultFilter::ALL {
        let filter = CallFilter { result: Some(result), to: Some(to), ..CallFilter::default() };
        let pages = pages(&log, &filter, 20).await;
        let name = |seq| result_of(seq).map_or("none", ResultKind::as_str);
        let expected: Vec<_> = in_period().filter(|seq| name(*seq) == result.as_str()).collect();
        assert_eq!(seqs(&pages), expected);
        assert_eq!(pages[0].totals.unwrap().errors, failed().count() as u64);

        for call in pages.iter().flat_map(|page| &page.calls) {
            let seq = call.event.seq;
            let found = call.result.map(|result| (result.seq, result.reported.kind));
            assert_eq!(found, result_of(seq).map(|kind| (seq + REPORT_DELAY, kind)));
        }
    }

    let query = StatsQuery {
        from: START_MS,
        to,
        interval_ms: to,
        agent: None,
        resource: None,
        target: None,
        policy: None,
        tool: None,
        group_by: Some(Dimension::Tool),
        ranking: Ranking::FailedCalls,
        limit: 9,
    };
    let groups = log.stats(Tenant::SYSTEM, &query).await.unwrap().groups;
    assert_eq!(groups.len(), 3);
    for (tool, tally) in groups {
        let expected = failed().filter(|seq| tool == format!("tool{}", seq % 3)).count();
        assert_eq!(tally.counts.calls_failed, expected as u64, "{tool}");
    }
}

#[tokio::test]
async fn pages_after_a_cursor_walk_back_through_the_stretches_and_have_no_totals() {
    let folder = TempDir::new().unwrap();
    let log = log(&folder);

    for result in [None, Some(ResultFilter::ALL[1])] {
        let filter = CallFilter { result, tool: Some("tool1".into()), ..CallFilter::default() };
        let pages = pages(&log, &filter, 10).await;
        let has_result = |seq| result.is_none() || result_of(seq) == Some(ResultKind::Error);
        let expected: Vec<_> =
            calls().rev().filter(|seq| seq % 3 == 1 && has_result(*seq)).collect();
        assert_eq!(seqs(&pages), expected);
        assert_eq!(pages[0].totals.unwrap().listed, expected.len() as u64);
        assert!(pages.len() > 2 && pages[1..].iter().all(|page| page.totals.is_none()));
    }
}

#[tokio::test]
async fn a_page_after_a_cursor_ends_with_its_stretches_even_if_it_is_empty() {
    let folder = TempDir::new().unwrap();
    let log = log_of(&folder, |seq| {
        let is_rare = [PRUNED + 1, LAST - 1, LAST].contains(&seq);
        ("call.allowed", json!({"tool": if is_rare { "rare" } else { "common" }}), Vec::new())
    });
    let filter = CallFilter { tool: Some("rare".into()), ..CallFilter::default() };

    for (limit, lengths) in [(1, vec![1, 1, 1]), (2, vec![2, 0, 1]), (3, vec![3])] {
        let pages = pages(&log, &filter, limit).await;
        assert_eq!(seqs(&pages), [LAST, LAST - 1, PRUNED + 1]);
        assert!(pages.iter().map(|page| page.calls.len()).eq(lengths), "{limit}");
    }
}

#[tokio::test]
async fn a_held_call_is_listed_once_after_a_cursor_if_its_approval_has_left_the_state() {
    /// The calls at the start are held. Half of them are allowed in the next stretch, and retried.
    const HELD: u64 = 600;
    let folder = TempDir::new().unwrap();
    let log = log_of(&folder, |seq| {
        let index = seq - PRUNED - 1;
        let approval = ApprovalId::from_ulid((index % HELD).into()).to_string();
        let mut data = json!({"tool": "refund", "approval_id": approval});
        let name = match (index / HELD, index % 2) {
            (0, _) => "approval.requested",
            (1, 0) => "call.allowed",
            (2, 0) => {
                data["rejected"] = Rejected::ClosedApproval.as_str().into();
                "call.denied"
            }
            _ => return ("agent.updated", json!({}), Vec::new()),
        };
        (name, data, tags::about_tags(&approval))
    });

    let expired = (1..HELD).step_by(2);
    let allowed = (HELD..2 * HELD).step_by(2);
    let mut expected: Vec<_> = expired.chain(allowed).map(|index| PRUNED + 1 + index).collect();
    expected.reverse();
    for limit in [40, 1_000] {
        assert_eq!(seqs(&pages(&log, &CallFilter::default(), limit).await), expected);
    }
}

#[tokio::test]
async fn a_search_finds_and_counts_each_call_once_over_all_its_pages() {
    let folder = TempDir::new().unwrap();
    let log = log(&folder);
    let oldest = (PRUNED + 1).to_string();
    let cases: [(&str, IsMatch); 4] = [
        (r"c:\üNÏ\7.TXT", |seq| seq % 1_000 == 7),
        ("17.txt", |seq| seq % 100 == 17),
        (&oldest, |seq| seq == PRUNED + 1),
        ("paths", |_| false),
    ];

    for (text, is_match) in cases {
        for (limit, tool) in [(1, None), (4, Some(0)), (100, None)] {
            let filter = CallFilter {
                argument: Some(text.to_owned()),
                tool: tool.map(|tool| format!("tool{tool}")),
                ..CallFilter::default()
            };
            let pages = pages(&log, &filter, limit).await;
            let selected = || calls().rev().filter(|seq| tool.is_none_or(|tool| seq % 3 == tool));

            let expected: Vec<_> = selected().filter(|seq| is_match(*seq)).collect();
            assert_eq!(seqs(&pages), expected, "{text}");
            let allowed: u64 = pages.iter().map(|page| page.totals.unwrap().allowed).sum();
            assert_eq!(allowed, expected.len() as u64);

            let searches: Vec<_> = pages.iter().filter_map(|page| page.search).collect();
            let inconclusive: u64 = searches.iter().map(|search| search.inconclusive).sum();
            let cut = selected().filter(|seq| is_cut(*seq) && !is_match(*seq)).count();
            assert_eq!(inconclusive, cut as u64, "{text}");

            let percents: Vec<_> = searches.iter().map(|search| search.percent).collect();
            let (last, partial) = percents.split_last().unwrap();
            assert!(*last == 100 && partial.len() >= 2 && percents.is_sorted(), "{percents:?}");
            assert!(partial.iter().all(|percent| *percent < 100), "{percents:?}");
        }
    }
}
