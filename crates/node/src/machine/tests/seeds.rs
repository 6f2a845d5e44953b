//! Generates seeds for the `commands` and `snapshots` fuzz targets from random commands. After
//! changing the storage format, run this test with `AUTHRAI_WRITE_SEEDS=1`.

use std::{collections::BTreeMap, fs, path::Path};

use authrai_core::{Action, testing::world::genesis};
use proptest::{collection::vec, prelude::*, strategy::ValueTree, test_runner::TestRunner};

use super::{
    agreement::Replicas,
    commands::{policy_setup, step},
    *,
};

const RUNS: usize = 6;
const STEPS: usize = 150;
/// How many of a run's commands its seed contains, after the setup commands.
const SEQUENCE_STEPS: usize = 20;
/// How many more commands to draw for a kind that no run contains.
const DRAWS_MAX: usize = 50_000;
/// A fuzzer makes little progress with long seeds.
const COMMAND_MAX_BYTES: u16 = 1_024;

/// Returns a command with the length prefix that the fuzz target expects, or `None` if it is too
/// long.
fn framed(command: &Command) -> Option<Vec<u8>> {
    let bytes = encoded(command);
    let length = u16::try_from(bytes.len()).ok().filter(|length| *length <= COMMAND_MAX_BYTES)?;
    Some([length.to_le_bytes().as_slice(), &bytes].concat())
}

/// Returns the seeds, keyed by path: one per kind of command, plus each run's first commands and
/// final state.
fn seeds() -> BTreeMap<String, Vec<u8>> {
    let (mut runner, mut seeds) = (TestRunner::deterministic(), BTreeMap::new());
    for run in 1..=RUNS {
        let mut replicas = Replicas::new();
        let mut sequence: Vec<_> = genesis().iter().filter_map(framed).flatten().collect();
        for command in policy_setup() {
            replicas.apply(&command).expect("a valid command");
            sequence.extend(framed(&command).unwrap_or_default());
        }
        let steps = vec(step(), STEPS).new_tree(&mut runner).expect("steps").current();
        for (number, step) in steps.iter().enumerate() {
            let command = step.command_in(replicas.first.state(), replicas.stamp);
            let Some(bytes) = framed(&command) else { continue };
            if number < SEQUENCE_STEPS {
                sequence.extend(&bytes);
            }
            let path = format!("commands/{}", command.action.variant());
            seeds.entry(path).or_insert(bytes);
            // Rejected commands are seeds too.
            let _ = replicas.apply(&command);
        }
        seeds.insert(format!("commands/sequence-{run}"), sequence);
        seeds.insert(format!("snapshots/state-{run}"), snapshot(&replicas.first));
    }

    add_rare_commands(&mut runner, &mut seeds);
    seeds
}

/// Draws commands until every kind has a seed, so that no file keeps an older format.
fn add_rare_commands(runner: &mut TestRunner, seeds: &mut BTreeMap<String, Vec<u8>>) {
    let steps = step();
    for kind in Action::VARIANTS {
        let mut draws = 0;
        while !seeds.contains_key(&format!("commands/{kind}")) {
            assert!(draws < DRAWS_MAX, "no random command is a short {kind}");
            draws += 1;

            let command = steps.new_tree(runner).expect("a step").current().command;
            if let Some(bytes) = framed(&command) {
                seeds.entry(format!("commands/{}", command.action.variant())).or_insert(bytes);
            }
        }
    }
}

#[tier::extended]
#[test]
fn the_fuzz_targets_have_a_seed_for_each_kind_of_random_command() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fuzz/seeds");
    for (path, bytes) in seeds() {
        if std::env::var_os("AUTHRAI_WRITE_SEEDS").is_some() {
            fs::write(folder.join(&path), bytes).expect("written");
        }
        assert!(folder.join(&path).exists(), "{path} is missing; set AUTHRAI_WRITE_SEEDS=1");
    }
}
