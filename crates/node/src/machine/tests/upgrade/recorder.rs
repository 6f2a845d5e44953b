//! Builds a log by trying entries, and keeping those that cover a new case.

use std::{cell::Cell, collections::BTreeSet, rc::Rc};

use authrai_cluster::Machine;
use authrai_core::{
    Command, Millis, State, Tick,
    testing::world::{NODE, T0, World, command},
};

use super::{
    Effects, Entry, Input,
    coverage::{self, Case},
    empty_machine,
};
use crate::machine::AuthMachine;

/// An applied entry, which is not necessarily in the log yet.
pub(super) struct Trial {
    /// `None` for the empty state.
    origin: Option<Origin>,
    pub(super) at_ms: Millis,
    pub(super) batch: Vec<Command>,
    pub(super) effects: Effects,
    /// The line number, once the entry is in the log.
    line: Cell<Option<usize>>,
}

struct Origin {
    previous: Rc<Trial>,
    input: Input,
}

impl Trial {
    pub(super) fn empty(version: u32) -> Rc<Self> {
        let state = empty_machine(version).freeze();
        let effects = Effects { state, replies: Vec::new(), records: Vec::new() };
        Rc::new(Self { origin: None, at_ms: T0, batch: Vec::new(), effects, line: Some(0).into() })
    }

    pub(super) fn then(self: &Rc<Self>, command: Command) -> Rc<Self> {
        self.then_at(self.at_ms, vec![command])
    }

    pub(super) fn then_at(self: &Rc<Self>, at_ms: Millis, batch: Vec<Command>) -> Rc<Self> {
        let input = Input::Commands(hex::encode(AuthMachine::encode_command(&batch)));
        self.apply(at_ms, input, batch)
    }

    pub(super) fn then_tick(self: &Rc<Self>, after_hours: u64) -> Rc<Self> {
        self.then_at(self.at_ms + after_hours * 3_600_000, vec![command(NODE, Tick.into())])
    }

    /// Applies an entry that has no commands.
    pub(super) fn then_input(self: &Rc<Self>, input: Input) -> Rc<Self> {
        self.apply(self.at_ms, input, Vec::new())
    }

    /// Applies commands that must be accepted.
    pub(super) fn then_all(
        self: &Rc<Self>,
        commands: impl IntoIterator<Item = Command>,
    ) -> Rc<Self> {
        let mut last = Rc::clone(self);
        for command in commands {
            last = last.then(command);
            assert!(
                last.effects.replies[0].is_ok(),
                "{:?}: {:?}",
                last.effects.replies,
                last.batch
            );
        }
        last
    }

    fn apply(self: &Rc<Self>, at_ms: Millis, input: Input, batch: Vec<Command>) -> Rc<Self> {
        let effects = Effects::of(self.state(), at_ms, &input).expect("this build's encoding");
        let origin = Some(Origin { previous: Rc::clone(self), input });
        Rc::new(Self { origin, at_ms, batch, effects, line: None.into() })
    }

    /// Applies another command in place of this entry.
    pub(super) fn replaced_with(&self, command: Command) -> Rc<Self> {
        self.origin().previous.then_at(self.at_ms, vec![command])
    }

    pub(super) fn state(&self) -> &State {
        &self.effects.state
    }

    pub(super) fn world(&self) -> World {
        World { state: self.state().clone() }
    }

    pub(super) fn has_effect(&self) -> bool {
        coverage::changes_state(self.origin().previous.state(), &self.effects)
    }

    fn origin(&self) -> &Origin {
        self.origin.as_ref().expect("an entry")
    }

    fn cases(&self) -> BTreeSet<Case> {
        coverage::cases(self.origin().previous.state(), &self.batch, &self.effects)
    }

    /// Returns this entry without the unrecorded predecessors that it does not need for `cases`.
    fn shortened(self: &Rc<Self>, cases: &BTreeSet<Case>) -> Rc<Self> {
        let mut shortest = Rc::clone(self);
        let mut needed = vec![self];
        let mut candidate = &self.origin().previous;

        while candidate.line.get().is_none() {
            let before = &candidate.origin().previous;
            let mut without = Rc::clone(before);
            for trial in needed.iter().rev() {
                without = without.then_at(trial.at_ms, trial.batch.clone());
            }

            if without.cases().is_superset(cases) {
                shortest = without;
            } else {
                needed.push(candidate);
            }
            candidate = before;
        }
        shortest
    }
}

#[derive(Default)]
pub(super) struct Recorder {
    pub(super) log: Vec<Entry>,
    pub(super) covered: BTreeSet<Case>,
    /// The entries that first covered a command, an event or a kind of snapshot record.
    pub(super) milestones: Vec<Rc<Trial>>,
}

impl Recorder {
    /// Adds `trial` and its predecessors to the log, and returns its line number.
    pub(super) fn keep(&mut self, trial: &Rc<Trial>) -> usize {
        if let Some(line) = trial.line.get() {
            return line;
        }
        let follows = self.keep(&trial.origin().previous);

        let cases = &trial.cases() | &coverage::record_cases(&trial.effects);
        let new = &cases - &self.covered;
        self.log.push(Entry {
            follows,
            at_ms: trial.at_ms,
            input: trial.origin().input.clone(),
            summary: coverage::summary(&trial.batch, &trial.effects),
            has_new_record: new.iter().any(|case| matches!(case, Case::SnapshotRecord(_))),
            digests: trial.effects.digests(),
        });
        trial.line.set(Some(self.log.len()));

        if new.iter().any(|case| !matches!(case, Case::Combination(_) | Case::Rejection(_))) {
            self.milestones.push(Rc::clone(trial));
        }
        self.covered.extend(new);
        self.log.len()
    }

    pub(super) fn keep_if_new(&mut self, trial: &Rc<Trial>) {
        let new = &trial.cases() - &self.covered;
        if !new.is_empty() {
            self.keep(&trial.shortened(&new));
        }
    }
}
