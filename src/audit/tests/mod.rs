//! Tests of queries, exports and chain checks against an in-memory chain.

pub mod sample;

use std::sync::{Arc, atomic::Ordering};

use authrai_core::{Head, collections::Span, id::Tenant};
use proptest::prelude::*;

use super::{
    check::ChainCheck,
    export::Export,
    offline::{self, Format},
    query::{self, Filter, Page, QueryError},
    selection::Order,
    source::{AuditError, Chain, Records},
};
use crate::limits::audit::{AUDIT_CHUNK_MAX_RECORDS, AUDIT_SCAN_MAX_RECORDS};

use sample::{AGENTS, Memory, NAMES};

fn chain(records: impl Records + 'static) -> Chain {
    Chain::new(Arc::new(records), Tenant::SYSTEM)
}

fn sample(length: u64) -> Chain {
    chain(Memory::sample(length))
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
    seq > filter.after_seq
        && filter.event.as_ref().is_none_or(|name| name == sample::name(seq))
        && filter.agent.is_none_or(|agent| agent == sample::agent(seq))
        && filter.token.is_none_or(|token| token == sample::token(seq))
        && filter.actor.as_ref().is_none_or(|actor| *actor == sample::actor(seq))
        && filter.from_ms.is_none_or(|from| at >= from)
        && filter.to_ms.is_none_or(|to| at < to)
}

fn some_filter(length: u64) -> impl Strategy<Value = Filter> {
    let time = || (0..length + 2).prop_map(sample::at_ms);
    let names = NAMES.iter().chain(&["agent.paused"]).map(|name| (*name).to_owned());
    (
        prop::option::of(prop::sample::select(names.collect::<Vec<_>>())),
        prop::option::of((0..AGENTS + 1).prop_map(|seq| match seq {
            AGENTS => authrai_core::id::AgentId::from_ulid(999),
            seq => sample::agent(seq),
        })),
        prop::option::of((1..=length).prop_map(sample::token)),
        prop::option::of((0..2u64).prop_map(sample::actor)),
        prop::option::of(time()),
        prop::option::of(time()),
        0..length + 2,
    )
        .prop_map(|(event, agent, token, actor, from_ms, to_ms, after_seq)| Filter {
            event,
            agent,
            token,
            actor,
            from_ms,
            to_ms,
            after_seq,
        })
}

/// Drops some conditions of the filter, so that matches are not too rare.
fn simplified(filter: Filter, keep: u8) -> Filter {
    let kept = |bit: u8| keep & 1 << bit != 0;
    Filter {
        event: filter.event.filter(|_| kept(0)),
        agent: filter.agent.filter(|_| kept(1)),
        token: filter.token.filter(|_| kept(2) && kept(3)),
        actor: filter.actor.filter(|_| kept(3)),
        from_ms: filter.from_ms.filter(|_| kept(4)),
        to_ms: filter.to_ms.filter(|_| kept(5)),
        after_seq: if kept(6) { filter.after_seq } else { 0 },
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn a_page_equals_the_result_of_a_full_scan(
        filter in some_filter(60),
        keep: u8,
        offset in 0..30u64,
        limit in 1..20usize,
    ) {
        let filter = simplified(filter, keep);
        let all: Vec<u64> = (1..=60).filter(|seq| is_match(&filter, *seq)).collect();
        let page = page(sample(60), &filter, offset, limit).unwrap();
        let rest = all.get(offset as usize..).unwrap_or_default();
        prop_assert_eq!(seqs(&page), &rest[..rest.len().min(limit)]);
        let next = (rest.len() > limit).then(|| rest[limit - 1]);
        prop_assert_eq!(page.next_seq, next);
        if let Some(total) = page.total {
            prop_assert_eq!(total, all.len() as u64);
        }
        let indexed = filter.token.is_none() && filter.actor.is_none();
        let whole = filter.from_ms.is_none() && filter.to_ms.is_none() && filter.after_seq == 0;
        prop_assert!(page.total.is_some() || !(indexed && whole));
    }

    #[test]
    fn a_page_begins_after_its_event_in_either_order(
        filter in some_filter(60),
        keep: u8,
        order in prop::sample::select(Order::ALL.to_vec()),
        after in prop::option::of(prop_oneof![9 => 0..63u64, 1 => Just(u64::MAX)]),
        offset in 0..4usize,
        limit in 1..20usize,
    ) {
        let filter = simplified(filter, keep);
        let mut rest: Vec<u64> = (1..=60).filter(|seq| is_match(&filter, *seq)).collect();
        let total = rest.len() as u64;
        match order {
            Order::Ascending => rest.retain(|seq| after.is_none_or(|after| *seq > after)),
            Order::Descending => {
                rest.retain(|seq| after.is_none_or(|after| *seq < after));
                rest.reverse();
            }
        }
        let page = query::page(sample(60), &filter, order, Span { after, offset, limit }).unwrap();
        let rest = rest.get(offset..).unwrap_or_default();
        prop_assert_eq!(seqs(&page), &rest[..rest.len().min(limit)]);
        prop_assert_eq!(page.next_seq, (rest.len() > limit).then(|| rest[limit - 1]));
        prop_assert!(page.total.is_none_or(|counted| counted == total));
    }

    #[test]
    fn an_export_contains_the_results_of_the_query(filter in some_filter(60), keep: u8) {
        let filter = simplified(filter, keep);
        let page = page(sample(60), &filter, 0, 60).unwrap();
        let expected: Vec<String> = page.events.iter().map(super::Entry::json).collect();
        let json = exported(sample(60), &filter, Format::Json);
        prop_assert_eq!(json, format!("[{}]", expected.join(",")));
        let csv = exported(sample(60), &filter, Format::Csv);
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
    for (length, format) in [(0, Format::Json), (3_000, Format::Json), (3_000, Format::Csv)] {
        let file = exported(sample(length), &Filter::default(), format);
        let head = sample::links(length).last().map_or([0; 32], |link| link.hash);
        let intact = offline::check(file.as_bytes(), None, Some(head)).unwrap();
        assert_eq!(intact.length, length);
    }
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
            // A CSV row contains the event id twice: in its own column and in the event's text.
            let named = if format == Format::Csv { 2 } else { 1 };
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
    let records = Arc::new(Memory::sample(20));
    records.head_max.store(10, Ordering::Relaxed);
    let chain = Chain::new(records.clone(), Tenant::SYSTEM);
    let mut export = Export::new(chain, &Filter::default(), Format::Json).unwrap();
    records.head_max.store(20, Ordering::Relaxed);
    let piece = export.piece().unwrap().unwrap();
    assert!(export.piece().unwrap().is_none());
    assert_eq!(offline::check(&piece[..], None, None).unwrap().length, 10);
}

#[test]
fn deep_offsets_and_indexed_filters_read_few_records() {
    let records = Arc::new(Memory::sample(30_000));
    let indexed = [
        Filter::default(),
        Filter { event: Some("token.issued".into()), ..Filter::default() },
        Filter { agent: Some(sample::agent(3)), ..Filter::default() },
        Filter {
            event: Some("token.issued".into()),
            agent: Some(sample::agent(3)),
            ..Filter::default()
        },
    ];
    for filter in indexed {
        let before = records.reads.load(Ordering::Relaxed);
        let chain = Chain::new(records.clone(), Tenant::SYSTEM);
        let page = page(chain, &filter, 1_500, 20).unwrap();
        assert_eq!(page.events.len(), 20, "{filter:?}");
        let read = records.reads.load(Ordering::Relaxed) - before;
        assert!(read <= 20 * 32, "{filter:?} read {read} records");
    }
}

#[test]
fn a_client_can_continue_a_scan_that_ended_early() {
    let length = AUDIT_SCAN_MAX_RECORDS * 2 + 50;
    let records = Arc::new(Memory::sample(length));
    let actor = Some(sample::actor(1));
    let rare = Filter {
        agent: Some(sample::agent(1)),
        actor: Some("key_nobody".into()),
        ..Filter::default()
    };
    for filter in [Filter { actor, ..Filter::default() }, rare] {
        let mut found = Vec::new();
        let mut after_seq = 0;
        loop {
            let chain = Chain::new(records.clone(), Tenant::SYSTEM);
            let filter = Filter { after_seq, ..filter.clone() };
            let before = records.reads.load(Ordering::Relaxed);
            let page = page(chain, &filter, 0, 50_000).unwrap();
            let read = records.reads.load(Ordering::Relaxed) - before;
            assert!(read <= AUDIT_SCAN_MAX_RECORDS + 256, "{read} events were read");
            assert_eq!(page.total, None);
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
fn a_descending_walk_finds_every_match_of_a_long_chain() {
    let length = AUDIT_SCAN_MAX_RECORDS + 50;
    let chain = sample(length);
    let event = Filter { event: Some(sample::name(1).into()), ..Filter::default() };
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

#[test]
fn an_offset_beyond_the_scan_limit_is_refused() {
    let filter = Filter { actor: Some(sample::actor(1)), ..Filter::default() };
    let deep = page(sample(AUDIT_SCAN_MAX_RECORDS * 2), &filter, AUDIT_SCAN_MAX_RECORDS - 5, 1);
    assert_eq!(deep, Err(QueryError::OffsetTooDeep));
}

#[test]
fn a_damaged_event_is_reported_and_never_skipped() {
    let damaged = || {
        let mut records = Memory::sample(100);
        records.damage(42);
        chain(records)
    };
    let error = |result: Result<Page, QueryError>| match result {
        Err(QueryError::Audit(AuditError::Damaged { chain, seq, .. })) => (chain, seq),
        other => panic!("not reported: {other:?}"),
    };
    let named = (Tenant::SYSTEM, 42);
    assert_eq!(error(page(damaged(), &Filter::default(), 30, 20)), named);
    let by_agent = Filter { agent: Some(sample::agent(42)), ..Filter::default() };
    assert_eq!(error(page(damaged(), &by_agent, 0, 100)), named);
    let by_actor = Filter { actor: Some(sample::actor(1)), ..Filter::default() };
    assert_eq!(error(page(damaged(), &by_actor, 0, 100)), named);
    assert_eq!(page(damaged(), &Filter::default(), 0, 41).unwrap().events.len(), 41);
    let mut export = Export::new(damaged(), &Filter::default(), Format::Json).unwrap();
    assert!(matches!(export.piece(), Err(AuditError::Damaged { seq: 42, .. })));
}

fn verdict(records: Memory, head: Head) -> Option<u64> {
    let mut check = ChainCheck::new(chain(records), head);
    loop {
        if let Some(verdict) = check.advance().unwrap() {
            assert_eq!((verdict.length, verdict.head_hash), (head.seq, head.hash));
            return verdict.first_bad_seq;
        }
    }
}

#[test]
fn the_check_finds_the_first_event_that_the_head_does_not_continue() {
    let head = |seq| Head { seq, hash: sample::links(seq).last().map_or([0; 32], |l| l.hash) };
    assert_eq!(verdict(Memory::sample(0), Head::START), None);
    assert_eq!(verdict(Memory::sample(40_000), head(40_000)), None);
    assert_eq!(verdict(Memory::sample(50), head(30)), None, "the journal can be ahead");
    let mut damaged = Memory::sample(50);
    damaged.damage(17);
    assert_eq!(verdict(damaged, head(50)), Some(17));
    let mut cut = Memory::sample(50);
    cut.cut(40);
    assert_eq!(verdict(cut, head(50)), Some(40));
    let rewritten = Head { hash: [7; 32], ..head(50) };
    assert_eq!(verdict(Memory::sample(50), rewritten), Some(50));
}
