//! Tests queries, exports and chain checks against an in-memory chain.

mod proofs;
mod pruned;
pub mod sample;
mod selection;

use std::sync::{Arc, atomic::Ordering};

use authrai_audit::{
    format::Format,
    offline::{self, Expected},
};
use authrai_core::{Head, collections::Span, id::Tenant};
use proptest::prelude::*;

use super::{
    check::ChainCheck,
    export::Export,
    query::{self, Filter, Page, QueryError},
    selection::Order,
    source::{AuditError, Chain},
};
use crate::limits::{
    AUDIT_CHUNK_MAX_RECORDS, AUDIT_ISSUANCE_MAX_RECORDS, AUDIT_SCAN_MAX_RECORDS,
    AUDIT_SCAN_RECORD_BYTES,
};

use sample::{AGENTS, Memory, NAMES};

/// The first `length` events of `records`, without the `pruned` ones.
fn chain(records: impl Into<Arc<Memory>>, pruned: u64, length: u64) -> Chain {
    Chain::new(records.into(), &sample::state(pruned, length), Tenant::SYSTEM)
}

fn sample(length: u64) -> Chain {
    chain(Memory::sample(length), 0, length)
}

/// A sample chain whose journal also holds some later events and some `pruned` ones.
fn pruned(pruned: u64, length: u64) -> Chain {
    let records = Memory::sample(length + 7);
    records.removed.store(pruned - pruned % 8, Ordering::Relaxed);
    chain(records, pruned, length)
}

/// Generates how many events of a 60-event chain are pruned.
fn some_pruned() -> impl Strategy<Value = u64> {
    prop_oneof![Just(0), 0..=60u64]
}

fn page(chain: Chain, filter: &Filter, offset: u64, limit: usize) -> Result<Page, QueryError> {
    query::page(chain, filter, Order::Ascending, Span::new(offset as usize, limit))
}

fn seqs(page: &Page) -> Vec<u64> {
    page.events.iter().map(|event| event.seq).collect()
}

/// The reference implementation of a filter, event by event.
fn is_match(filter: &Filter, seq: u64) -> bool {
    let at = sample::at_ms(seq);
    filter.after_seq.is_none_or(|after| seq > after)
        && (filter.events.is_empty() || filter.events.contains(&sample::name(seq)))
        && filter
            .about
            .as_ref()
            .is_none_or(|id| *id == sample::actor(seq) || *id == sample::agent(seq).to_string())
        && filter.agent.is_none_or(|agent| agent == sample::agent(seq))
        && filter.token.is_none_or(|token| token == sample::token(seq))
        && filter.actor.as_ref().is_none_or(|actor| *actor == sample::actor(seq))
        && filter.from_ms.is_none_or(|from| at >= from)
        && filter.to_ms.is_none_or(|to| at < to)
}

fn some_filter(length: u64) -> impl Strategy<Value = Filter> {
    let time = || (0..length + 2).prop_map(sample::at_ms);
    let names = [NAMES.as_slice(), &["agent.paused"]].concat();
    let about = vec![sample::actor(0), sample::agent(1).to_string()];
    (
        prop::sample::subsequence(names, 0..=3),
        prop::option::of(prop::sample::select(about)),
        prop::option::of((0..AGENTS + 1).prop_map(|seq| match seq {
            AGENTS => authrai_core::id::AgentId::from_ulid(999),
            seq => sample::agent(seq),
        })),
        prop::option::of((1..=length).prop_map(sample::token)),
        prop::option::of((0..2u64).prop_map(sample::actor)),
        prop::option::of(time()),
        prop::option::of(time()),
        prop::option::of(0..length + 2),
    )
        .prop_map(|(events, about, agent, token, actor, from_ms, to_ms, after_seq)| Filter {
            events,
            about,
            agent,
            token,
            actor,
            from_ms,
            to_ms,
            after_seq,
            ..Filter::default()
        })
}

/// Drops some of the filter's conditions so that matches are not too rare, and starts it after the
/// `pruned` events.
fn simplified(filter: Filter, keep: u8, pruned: u64) -> Filter {
    let kept = |bit: u8| keep & 1 << bit != 0;
    Filter {
        events: if kept(0) { filter.events } else { Vec::new() },
        about: filter.about.filter(|_| kept(7)),
        agent: filter.agent.filter(|_| kept(1)),
        token: filter.token.filter(|_| kept(2) && kept(3)),
        actor: filter.actor.filter(|_| kept(3)),
        from_ms: filter.from_ms.filter(|_| kept(4)),
        to_ms: filter.to_ms.filter(|_| kept(5)),
        after_seq: filter.after_seq.filter(|_| kept(6)).map(|after| after.max(pruned)),
        ..Filter::default()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn a_page_equals_the_result_of_a_full_scan(
        filter in some_filter(60),
        keep: u8,
        gone in some_pruned(),
        offset in 0..30u64,
        limit in 1..20usize,
    ) {
        let filter = simplified(filter, keep, gone);
        let all: Vec<u64> = (gone + 1..=60).filter(|seq| is_match(&filter, *seq)).collect();
        let page = page(pruned(gone, 60), &filter, offset, limit).unwrap();
        let rest = all.get(offset as usize..).unwrap_or_default();
        prop_assert_eq!(seqs(&page), &rest[..rest.len().min(limit)]);
        let next = (rest.len() > limit).then(|| rest[limit - 1]);
        prop_assert_eq!((page.first_seq, page.next_seq), (gone + 1, next));
        prop_assert_eq!(page.total, filter.token.is_none().then_some(all.len() as u64));
    }

    #[test]
    fn a_page_begins_after_its_event_in_either_order(
        filter in some_filter(60),
        keep: u8,
        order in prop::sample::select(Order::ALL.to_vec()),
        after in prop::option::of(prop_oneof![9 => 0..63u64, 1 => Just(u64::MAX)]),
        gone in some_pruned(),
        offset in 0..4usize,
        limit in 1..20usize,
    ) {
        let filter = simplified(filter, keep, gone);
        let after = after.map(|after| after.max(gone));
        let mut rest: Vec<u64> = (gone + 1..=60).filter(|seq| is_match(&filter, *seq)).collect();
        let total = rest.len() as u64;
        match order {
            Order::Ascending => rest.retain(|seq| after.is_none_or(|after| *seq > after)),
            Order::Descending => {
                rest.retain(|seq| after.is_none_or(|after| *seq < after));
                rest.reverse();
            }
        }
        let page = query::page(pruned(gone, 60), &filter, order, Span { after, offset, limit }).unwrap();
        let rest = rest.get(offset..).unwrap_or_default();
        prop_assert_eq!(seqs(&page), &rest[..rest.len().min(limit)]);
        prop_assert_eq!(page.next_seq, (rest.len() > limit).then(|| rest[limit - 1]));
        prop_assert!(page.total.is_none_or(|counted| counted == total));
    }

    #[test]
    fn an_export_contains_the_results_of_the_query(
        filter in some_filter(60),
        keep: u8,
        gone in some_pruned(),
    ) {
        let filter = simplified(filter, keep, gone);
        let page = page(pruned(gone, 60), &filter, 0, 60).unwrap();
        let expected: Vec<String> = page.events.iter().map(authrai_audit::Entry::json).collect();
        let json = exported(pruned(gone, 60), &filter, Format::Json);
        prop_assert_eq!(json, format!("[{}]", expected.join(",")));
        let csv = exported(pruned(gone, 60), &filter, Format::Csv);
        let mut rows = csv::Reader::from_reader(csv.as_bytes());
        let cells: Vec<String> =
            rows.records().map(|row| row.unwrap().iter().next_back().unwrap().to_owned()).collect();
        let texts: Vec<String> = page.events.into_iter().map(|event| event.text).collect();
        prop_assert_eq!(cells, texts);
    }
}

fn exported(chain: Chain, filter: &Filter, format: Format) -> String {
    let mut export = Export::new(chain, filter, format).unwrap();
    let mut all = Vec::new();
    while let Some(piece) = export.piece().unwrap() {
        all.extend(piece);
    }
    String::from_utf8(all).unwrap()
}

#[test]
fn an_export_in_many_chunks_is_a_whole_chain() {
    for (length, format) in [(0, Format::Json), (3_000, Format::Json), (3_000, Format::Jsonl)] {
        let file = exported(sample(length), &Filter::default(), format);
        let expected = Expected { head: Some(sample::head(length).hash), ..Expected::default() };
        let intact = offline::check(file.as_bytes(), None, expected).unwrap();
        assert_eq!(intact.length, length);
    }
}

#[test]
fn a_csv_export_in_many_chunks_has_one_header_and_every_event() {
    let file = exported(sample(3_000), &Filter::default(), Format::Csv);
    let mut rows = csv::Reader::from_reader(file.as_bytes());
    let seqs = rows.records().map(|row| row.unwrap()[0].parse::<u64>().unwrap());
    assert!(seqs.eq(1..=3_000));
}

#[test]
fn an_export_chunk_has_a_bounded_number_of_events() {
    let length = 5 * AUDIT_CHUNK_MAX_RECORDS;
    for format in Format::ALL {
        let mut export =
            Export::new(sample(length as u64), &Filter::default(), format).expect("an export");
        let (mut events, mut pieces) = (0, 0);
        while let Some(piece) = export.piece().expect("a piece") {
            let text = String::from_utf8(piece).expect("text");
            // CSV and OCSF contain the event id twice: in its own field and in the event's JSON.
            let named = if matches!(format, Format::Csv | Format::Ocsf) { 2 } else { 1 };
            let held = text.matches("evt_").count() / named;
            assert!(held <= AUDIT_CHUNK_MAX_RECORDS, "{held} events in one piece");
            events += held;
            pieces += 1;
        }
        assert_eq!(events, length, "{format:?}");
        assert!(pieces >= 5, "{format:?} has {pieces} pieces");
    }
}

#[test]
fn an_export_without_matches_is_an_empty_array() {
    let filter = Filter { actor: Some("key_nobody".into()), ..Filter::default() };
    let length = AUDIT_SCAN_MAX_RECORDS + 10;
    assert_eq!(exported(sample(length), &filter, Format::Json), "[]");
}

#[test]
fn an_export_ends_at_the_event_that_was_last_at_its_start() {
    let chain = chain(Memory::sample(20), 0, 10);
    let mut export = Export::new(chain, &Filter::default(), Format::Json).unwrap();
    let piece = export.piece().unwrap().unwrap();
    assert!(export.piece().unwrap().is_none());
    assert_eq!(offline::check(&piece[..], None, Expected::default()).unwrap().length, 10);
}

#[tier::extended]
#[test]
fn deep_offsets_and_indexed_filters_read_few_records() {
    let records = Arc::new(Memory::sample(30_000));
    let chain = chain(records.clone(), 0, 30_000);
    let indexed = [
        Filter::default(),
        Filter { events: vec!["token.issued"], ..Filter::default() },
        Filter { agent: Some(sample::agent(3)), ..Filter::default() },
        Filter { actor: Some(sample::actor(1)), ..Filter::default() },
        Filter { events: vec!["token.issued"], agent: Some(sample::agent(3)), ..Filter::default() },
    ];
    for filter in indexed {
        let before = records.reads.load(Ordering::Relaxed);
        let page = page(chain.clone(), &filter, 1_500, 20).unwrap();
        assert_eq!(page.events.len(), 20, "{filter:?}");
        let read = records.reads.load(Ordering::Relaxed) - before;
        assert!(read <= 20 * 32, "{filter:?} read {read} records");
    }
}

#[test]
fn a_client_can_continue_a_scan_that_ended_early() {
    let length = AUDIT_SCAN_MAX_RECORDS * 2 + 50;
    let records = Arc::new(Memory::sample(length));
    let chain = chain(records.clone(), 0, length);
    // This event is not `token.issued`, so only a scan can find the token's events.
    let scan = Filter { token: Some(sample::token(3)), ..Filter::default() };
    for filter in [Filter { actor: Some(sample::actor(1)), ..Filter::default() }, scan] {
        let mut found = Vec::new();
        let mut after_seq = 0;
        loop {
            let filter = Filter { after_seq: Some(after_seq), ..filter.clone() };
            let before = records.reads.load(Ordering::Relaxed);
            let page = page(chain.clone(), &filter, 0, 50_000).unwrap();
            let read = records.reads.load(Ordering::Relaxed) - before;
            let search = filter.token.map_or(0, |_| AUDIT_ISSUANCE_MAX_RECORDS);
            assert!(read <= search + AUDIT_SCAN_MAX_RECORDS + 256, "{read} events were read");
            found.extend(seqs(&page));
            let Some(next) = page.next_seq else { break };
            assert!(next > after_seq);
            after_seq = next;
        }
        let all: Vec<u64> = (1..=length).filter(|seq| is_match(&filter, *seq)).collect();
        assert_eq!(found, all);
    }
}

#[test]
fn a_scan_of_large_events_ends_after_few_of_them() {
    let (mut head, text) = (Head::START, "x".repeat(200 * AUDIT_SCAN_RECORD_BYTES));
    let length = AUDIT_SCAN_MAX_RECORDS / 200 + 10;
    let records = (1..=length).map(|seq| {
        let mut event = sample::event(seq);
        event["data"] = serde_json::json!({ "text": text });
        authrai_core::audit::chain::append(&mut head, &serde_json::to_vec(&event).unwrap())
    });
    let filter = Filter { token: Some(sample::token(0)), ..Filter::default() };
    let page = page(chain(Memory::of(records.collect()), 0, length), &filter, 0, 10).unwrap();
    assert!(page.next_seq.is_some_and(|seq| seq < length), "{:?}", page.next_seq);
}

#[test]
fn a_descending_walk_finds_every_match_of_a_long_chain() {
    let length = AUDIT_SCAN_MAX_RECORDS + 50;
    let chain = sample(length);
    let event = Filter { events: vec![sample::name(1)], ..Filter::default() };
    let both = Filter { agent: Some(sample::agent(1)), ..event.clone() };
    for filter in [Filter { actor: Some(sample::actor(1)), ..Filter::default() }, event, both] {
        let (mut span, mut found) = (Span::new(0, 50_000), Vec::new());
        loop {
            let page = query::page(chain.clone(), &filter, Order::Descending, span).unwrap();
            found.extend(seqs(&page));
            let Some(next) = page.next_seq else { break };
            span.after = Some(next);
        }
        let all: Vec<u64> = (1..=length).rev().filter(|seq| is_match(&filter, *seq)).collect();
        assert_eq!(found, all);
    }
}

#[tier::extended]
#[test]
fn the_issuance_of_an_old_token_is_found_without_a_scan() {
    let records = Arc::new(Memory::sample(30_000));
    assert_eq!(sample::name(100), "token.issued");
    let filter = Filter { token: Some(sample::token(100)), ..Filter::default() };
    let filter = Filter { events: vec!["token.issued"], ..filter };
    let chain = chain(records.clone(), 0, 30_000);
    let page = query::page(chain, &filter, Order::Descending, Span::new(0, 20)).unwrap();
    assert_eq!((seqs(&page), page.next_seq), (vec![100], None));
    assert!(records.reads.load(Ordering::Relaxed) < 2 * AUDIT_CHUNK_MAX_RECORDS as u64);
}

#[test]
fn a_damaged_event_is_reported_and_never_skipped() {
    let damaged = || {
        let mut records = Memory::sample(100);
        records.damage(42);
        chain(records, 0, 100)
    };
    let error = |result: Result<Page, QueryError>| match result {
        Err(QueryError::Audit(AuditError::Damaged { chain, seq, .. })) => (chain, seq),
        other => panic!("not reported: {other:?}"),
    };
    let named = (Tenant::SYSTEM, 42);
    assert_eq!(error(page(damaged(), &Filter::default(), 30, 20)), named);
    let by_agent = Filter { agent: Some(sample::agent(42)), ..Filter::default() };
    assert_eq!(error(page(damaged(), &by_agent, 0, 100)), named);
    let by_actor = Filter { actor: Some(sample::actor(42)), ..Filter::default() };
    assert_eq!(error(page(damaged(), &by_actor, 0, 100)), named);
    assert_eq!(page(damaged(), &Filter::default(), 0, 41).unwrap().events.len(), 41);
    let mut export = Export::new(damaged(), &Filter::default(), Format::Json).unwrap();
    assert!(matches!(export.piece(), Err(AuditError::Damaged { seq: 42, .. })));
}

fn verdict(chain: Chain) -> Option<u64> {
    let state = chain.state.clone();
    let mut check = ChainCheck::new(chain);
    loop {
        if let Some(verdict) = check.advance().unwrap() {
            assert_eq!((verdict.length, verdict.head_hash), (state.head.seq, state.head.hash));
            assert_eq!(verdict.first_seq, state.first_seq());
            return verdict.first_bad_seq;
        }
    }
}

#[tier::extended]
#[test]
fn check_finds_the_first_event_inconsistent_with_the_head() {
    for intact in [sample(0), sample(40_000), pruned(0, 30), pruned(21, 50), pruned(50, 50)] {
        assert_eq!(verdict(intact), None);
    }
    let damaged = |seq, pruned| {
        let mut records = Memory::sample(50);
        records.damage(seq);
        verdict(chain(records, pruned, 50))
    };
    assert_eq!((damaged(17, 0), damaged(17, 16), damaged(17, 17)), (Some(17), Some(17), None));
    assert_eq!(damaged(32, 0), Some(32), "the root of a subtree is damaged");
    let mut cut = Memory::sample(50);
    cut.cut(40);
    assert_eq!(verdict(chain(cut, 0, 50)), Some(40));
    let (mut other_hash, mut other_tree) = (sample(50), sample(50));
    Arc::make_mut(&mut other_hash.state).head.hash = [7; 32];
    Arc::make_mut(&mut other_tree.state).head.edge[0] = [7; 32];
    assert_eq!((verdict(other_hash), verdict(other_tree)), (Some(50), Some(50)));
}
