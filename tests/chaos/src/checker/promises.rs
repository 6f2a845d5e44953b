//! Checks the API's guarantees other than revocation. Each rule reads only its own event kinds.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::{Rule, Verdict, end, seconds};
use crate::history::{Bound, Event, Outcome, Span};

pub(super) fn check(history: &[Event], verdict: &mut Verdict) {
    once(history, verdict);
    read_back(history, verdict);
    registers_at_the_end(history, verdict);
    limits(history, verdict);
    webhooks(history, verdict);
    hostile(history, verdict);
}

/// Labels for limits that several clients reached together.
pub const THROTTLES: &str = "throttles that several clients reached";
pub const PLANS: &str = "plan limits that several clients reached";

/// Checks that requests sharing an idempotency key create at most one object, and that every
/// response returns it.
fn once(history: &[Event], verdict: &mut Verdict) {
    let mut made_by: BTreeMap<u32, HashSet<&str>> = BTreeMap::new();
    let mut listed = None;
    for event in history {
        match event {
            Event::IdempotentRequest { outcome: Outcome::Done, key, made: Some(made), .. } => {
                made_by.entry(*key).or_default().insert(made);
                verdict.count("responses to idempotent requests");
            }
            Event::OnceFound { keys } => listed = Some(keys),
            _ => {}
        }
    }

    let mut found = HashSet::new();
    for key in listed.into_iter().flatten() {
        if !found.insert(*key) {
            verdict.violation(Rule::CreatedTwice, || format!("key {key} made another agent"));
        }
    }
    for (key, made) in made_by {
        if made.len() > 1 {
            verdict.violation(Rule::CreatedTwice, || format!("key {key} returned {made:?}"));
        }
        if listed.is_none() {
            verdict.violation(Rule::NotChecked, || format!("the agent of key {key}"));
        } else if !found.contains(&key) {
            verdict.violation(Rule::WriteLost, || format!("the agent of key {key} is missing"));
        }
    }
}

/// The writes to one register by value. Later writes have higher values.
type Writes = BTreeMap<u64, (Span, Outcome)>;

/// Checks read-your-writes on a register that one client writes with increasing values. A read at
/// or after the index of the last write must return a value that the client wrote and no later
/// acknowledged write replaced.
fn read_back(history: &[Event], verdict: &mut Verdict) {
    let mut registers: HashMap<u32, Writes> = HashMap::new();
    for event in history {
        if let Event::Wrote { span, outcome, register, value, .. } = event {
            registers.entry(*register).or_default().insert(*value, (*span, *outcome));
        }
    }
    let none = Writes::new();
    for event in history {
        let (node, span, register, wrong) = match event {
            Event::ReadBack { node, span, register, value } => {
                let writes = registers.get(register).unwrap_or(&none);
                let wrong = stale(writes, *span, *value);
                (node, span, register, wrong.map(|why| format!("read {value:?}: {why}")))
            }
            // The value existed before the client's first write.
            Event::NotFound { node, span, register } => {
                (node, span, register, Some("the register was not found".into()))
            }
            _ => continue,
        };
        verdict.count("reads no older than the client's own write");
        if let Some(wrong) = wrong {
            verdict.violation(Rule::StaleRead, || {
                format!("register {register} at node {node} at {}: {wrong}", seconds(span.from))
            });
        }
    }
}

/// Checks that every node can read each written register after the load stops.
fn registers_at_the_end(history: &[Event], verdict: &mut Verdict) {
    let Some((end, nodes)) = end(history) else { return };
    let (mut written, mut read) = (BTreeSet::new(), HashSet::new());
    for event in history {
        match event {
            Event::Wrote { register, .. } => {
                written.insert(*register);
            }
            Event::ReadBack { node, span, register, .. }
            | Event::NotFound { node, span, register }
                if span.from >= end =>
            {
                read.insert((*register, *node));
            }
            _ => {}
        }
    }
    for register in written {
        for node in nodes.iter().filter(|node| !read.contains(&(register, **node))) {
            verdict.violation(Rule::NotChecked, || format!("register {register} at {node}"));
        }
    }
}

fn stale(writes: &Writes, read: Span, value: Option<u64>) -> Option<&'static str> {
    let is_replaced = |value: u64| {
        let later = writes.range(value + 1..).map(|(_, write)| write);
        let mut before = later.take_while(|(span, _)| span.from < read.from);
        before.any(|(span, outcome)| *outcome == Outcome::Done && span.to < read.from)
    };
    let Some(value) = value else {
        return is_replaced(0).then_some("a value had been written before");
    };
    match writes.get(&value) {
        None | Some((_, Outcome::Refused)) => Some("no client wrote that value"),
        Some((span, _)) if span.from > read.to => Some("the value was written later"),
        Some((_, Outcome::Done)) => is_replaced(value).then_some("the value had been replaced"),
        // A write with an unknown outcome may take effect at any later time.
        Some((_, Outcome::Unknown)) => None,
    }
}

/// The combined results of the clients contending for one limit.
#[derive(Default)]
struct Pressed {
    done: u64,
    clients: HashSet<u32>,
    full: bool,
}

/// Checks that throttles and plans allow exactly their limits.
fn limits(history: &[Event], verdict: &mut Verdict) {
    let mut pressed: BTreeMap<(Bound, u32), Pressed> = BTreeMap::new();
    let mut checked = BTreeMap::new();
    for event in history {
        match event {
            Event::Pressed { bound, subject, client, outcome, full } => {
                let pressed = pressed.entry((*bound, *subject)).or_default();
                if *outcome == Outcome::Done {
                    pressed.done += 1;
                    pressed.clients.insert(*client);
                }
                pressed.full |= full;
            }
            Event::Limit { bound, subject, limit, found } => {
                checked.insert((*bound, *subject), (*limit, *found));
            }
            _ => {}
        }
    }
    for (key @ (bound, subject), Pressed { done, clients, full }) in pressed {
        let Some((limit, found)) = checked.get(&key).copied() else {
            verdict.violation(Rule::NotChecked, || format!("the {bound:?} {subject}"));
            continue;
        };
        let what = || {
            let rejected = if full { "and more rejected" } else { "and none rejected" };
            format!(
                "the {bound:?} {subject} allows {limit}: {done} acknowledged, {found} found, {rejected}"
            )
        };
        if found > limit || done > limit || (full && found < limit) {
            verdict.violation(Rule::LimitNotKept, what);
        }
        if found < done {
            verdict.violation(Rule::WriteLost, what);
        }
        if full && clients.len() > 1 {
            verdict.count(match bound {
                Bound::Throttle => THROTTLES,
                Bound::Plan => PLANS,
            });
        }
    }
}

/// Checks that every event reaches its receiver after the faults have ended.
fn webhooks(history: &[Event], verdict: &mut Verdict) {
    let mut was_told = false;
    for event in history {
        let Event::Told { told, missing } = event else { continue };
        was_told = true;
        verdict.count_all("events delivered to a webhook", *told);
        for event in missing {
            verdict.violation(Rule::Undelivered, || event.clone());
        }
    }
    if !was_told {
        verdict.violation(Rule::NotChecked, || "the deliveries to the webhook".into());
    }
}

/// Checks that the hostile tenant never causes an internal error.
fn hostile(history: &[Event], verdict: &mut Verdict) {
    for event in history {
        let Event::Hostile { node, what, status } = event else { continue };
        verdict.count("requests of the hostile tenant");
        if *status == Some(500) {
            verdict.violation(Rule::UnexpectedResponse, || {
                format!("node {node} responded to {what} with 500")
            });
        }
    }
}

#[cfg(test)]
#[path = "promises_tests.rs"]
mod tests;
