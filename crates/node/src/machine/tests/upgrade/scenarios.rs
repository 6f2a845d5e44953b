//! The contents of a recorded log: random commands, variations of them, and scripted cases that
//! random commands rarely reach.

use std::{collections::BTreeMap, rc::Rc};

use authrai_core::{
    api_key::CreateApiKey,
    id::Environment,
    idempotency::IdempotencyClaim,
    testing::{people_samples::*, world::*},
    *,
};
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};

use super::{
    Entry, coverage, rare,
    recorder::{Recorder, Trial},
};
use crate::machine::tests::{
    commands::{policy_setup, step},
    encoded,
    largest::fill_to_limits,
    step::{Jump, Step},
};

/// A round draws a pool of steps, and takes its walks from that pool.
const POOL_STEPS: usize = 4_000;
const WALKS_PER_ROUND: usize = 100;
const WALK_STEPS: usize = 80;
const ROUNDS_MIN: usize = 2;
const ROUNDS_MAX: usize = 20;
/// Longer commands would slow down the replay.
const COMMAND_MAX_BYTES: usize = 64 * 1024;

/// Records a log at `version`. Panics unless it covers all [`coverage::required`] cases.
pub(super) fn record(version: u32) -> Vec<Entry> {
    let mut recorder = Recorder::default();
    let plain = Trial::empty(version).then_all(genesis());
    let populated = plain.then_all(policy_setup());
    recorder.keep(&populated);

    rare::record(&mut recorder, &plain, &populated);

    let mut runner = TestRunner::deterministic();
    for round in 1.. {
        random_walks(&mut recorder, &mut runner, &populated);

        let missing = &coverage::required() - &recorder.covered;
        println!("After round {round}, the log lacks {missing:?}");
        if missing.is_empty() && round >= ROUNDS_MIN {
            break;
        }
        assert!(round < ROUNDS_MAX, "the log lacks {missing:?}; add a scenario to upgrade/rare.rs");
    }

    let mut examples = BTreeMap::new();
    for milestone in recorder.milestones.clone() {
        expiry(&mut recorder, &milestone);
        if let [command] = milestone.batch.as_slice() {
            examples.entry(command.action.variant()).or_insert(milestone);
        }
    }
    for example in examples.values() {
        retries(&mut recorder, example);
        size_limits(&mut recorder, example);
    }
    let actions: Vec<_> = examples.values().map(|example| &example.batch[0].action).collect();
    permission_checks(&mut recorder, &populated, &actions);

    recorder.log
}

/// Applies sequences of random commands, starting alternately at `populated` and at a milestone.
fn random_walks(recorder: &mut Recorder, runner: &mut TestRunner, populated: &Rc<Trial>) {
    let pool = draw_steps(runner);

    let mut by_kind: BTreeMap<_, Vec<&Step>> = BTreeMap::new();
    for step in &pool {
        by_kind.entry(step.command.action.variant()).or_default().push(step);
    }
    let kinds: Vec<_> = by_kind.into_values().collect();

    for walk in 0..WALKS_PER_ROUND {
        let start = if walk % 2 == 0 { populated } else { pick(runner, &recorder.milestones) };
        let mut last = Rc::clone(start);
        for number in 0..WALK_STEPS {
            // Every third step gives rare commands the same chance as frequent ones.
            let step = if number % 3 == 0 {
                let kind = pick(runner, &kinds);
                *pick(runner, kind)
            } else {
                pick(runner, &pool)
            };

            let at_ms = step.jump.from(last.at_ms);
            let next = last.then_at(at_ms, vec![step.command_in(last.state(), at_ms)]);
            recorder.keep_if_new(&next);
            if next.has_effect() {
                last = next;
            }
        }
        expiry(recorder, &last);
    }
}

/// Draws short commands without idempotency keys. [`size_limits`] and [`retries`] cover the rest.
fn draw_steps(runner: &mut TestRunner) -> Vec<Step> {
    let strategy = step();
    std::iter::repeat_with(|| strategy.new_tree(runner).expect("a step").current())
        .map(|step| Step { command: Command { idempotency: None, ..step.command }, ..step })
        .filter(|step| !matches!(step.jump, Jump::Far) && encoded(&step.command).len() < 4_096)
        .take(POOL_STEPS)
        .collect()
}

fn pick<'a, T>(runner: &mut TestRunner, items: &'a [T]) -> &'a T {
    &items[(0..items.len()).new_tree(runner).expect("an index").current()]
}

/// Lets more and more time pass, until everything has expired.
fn expiry(recorder: &mut Recorder, start: &Rc<Trial>) {
    let mut last = Rc::clone(start);
    for hours in [1, 25, 40 * 24, 400 * 24] {
        last = last.then_tick(hours);
        recorder.keep_if_new(&last);
    }
}

/// Repeats a command without an idempotency key, with one, and with a key of another request.
fn retries(recorder: &mut Recorder, example: &Rc<Trial>) {
    let command = &example.batch[0];
    recorder.keep_if_new(&example.then(command.clone()));

    let claimed = |request| {
        let claim = IdempotencyClaim { record: hash(99), request, sealed: vec![7; 3] };
        Command { idempotency: Some(claim), ..command.clone() }
    };
    let first = example.replaced_with(claimed(hash(1)));
    recorder.keep_if_new(&first.then(claimed(hash(1))));
    recorder.keep_if_new(&first.then(claimed(hash(2))));
}

/// Fills a command's fields to their limits, and just beyond.
fn size_limits(recorder: &mut Recorder, example: &Trial) {
    for excess in [0, 1] {
        let mut command = example.batch[0].clone();
        fill_to_limits(&mut command.action, excess);
        if command != example.batch[0] && encoded(&command).len() <= COMMAND_MAX_BYTES {
            recorder.keep(&example.replaced_with(command));
        }
    }
}

/// Tries every action with each role, and with keys that list all permissions or all but one.
fn permission_checks(recorder: &mut Recorder, populated: &Rc<Trial>, actions: &[&Action]) {
    let mut callers = Vec::new();
    for role in Role::ALL {
        let sign_in = populated.world().sign_in(50, 50, &[role.as_str()]);
        callers.push((populated.then_all([sign_in]), by_person(50, Tick)));
    }
    for omitted in [0, 1] {
        let permissions = Permission::ALL.into_iter().skip(omitted).collect();
        let create = CreateApiKey { permissions, ..new_key(50, 1, Environment::Live) };
        let created = populated.then_all([command(ALICE, create.into())]);
        callers.push((created, command(Actor::ApiKey(key(50)), Tick.into())));
    }

    for (start, template) in callers {
        for action in actions {
            let action = Action::clone(action);
            recorder.keep(&start.then(Command { action, ..template.clone() }));
        }
    }
}
