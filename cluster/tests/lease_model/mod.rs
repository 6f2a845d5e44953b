//! A randomized model of the lease protocol.
//!
//! The model runs the real holder and granter on a simplified Raft. From a seed, it generates
//! pauses between any two steps, crashes that lose memory, restarts in the same term, lost,
//! delayed, duplicated and reordered messages, partitions, suspended machines, and up to 10% clock
//! drift. It checks the guarantee itself: no verification sent after a revocation was acknowledged
//! returns `valid` for the revoked key or its descendants. A stale response must reflect every
//! revocation older than the age it reports. The model then disables each rule in turn, and must
//! find a violation.
//!
//! A failure prints its seed. `AUTHRAI_MODEL_SEED=<seed> [AUTHRAI_MODEL_WITHOUT=<rule>] cargo test
//! -p authrai-cluster --lib lease_model::replay -- --ignored
//! --nocapture` prints that run step by step. `AUTHRAI_MODEL_RUNS` and `AUTHRAI_MODEL_FIRST_SEED`
//! set the number of runs and the first seed.

mod chains;
mod clocks;
pub mod dice;
mod mutant;
mod network;
mod node;
mod raft;
mod script;
mod service;
mod steps;
mod verify;
mod world;

use std::env;
use std::thread;

use authrai_cluster::lease::Rule;

use mutant::Mutant;
use world::World;

/// The number of runs with all rules enabled.
const RUNS: u64 = 100_000;
/// The number of runs within which each disabled rule must cause a violation. The rarest violation
/// occurs once in 2,300 runs.
const MUTANT_RUNS: u64 = 15_000;

fn setting(name: &str) -> Option<u64> {
    let text = env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} must be a number, not {text:?}")))
}

fn replay_command(seed: u64, mutant: Mutant) -> String {
    let without = match mutant {
        Mutant::None => String::new(),
        broken => format!("AUTHRAI_MODEL_WITHOUT={} ", broken.name()),
    };
    format!(
        "AUTHRAI_MODEL_SEED={seed} {without}cargo test -p authrai-cluster --lib lease_model::replay -- --ignored --nocapture"
    )
}

#[tier::randomized]
#[test]
fn no_key_is_valid_after_revocation_with_all_rules_enabled() {
    let first = setting("AUTHRAI_MODEL_FIRST_SEED").unwrap_or(0);
    let runs = setting("AUTHRAI_MODEL_RUNS").unwrap_or(RUNS);
    let threads = thread::available_parallelism().map_or(1, |n| n.get() as u64);
    let share = |thread: u64| {
        let (mut answered, mut acked, mut penalties) = (0, 0, 0);
        for seed in (first..first + runs).skip(thread as usize).step_by(threads as usize) {
            let outcome = World::run(seed, Mutant::None, false);
            assert!(
                outcome.violation.is_none(),
                "seed {seed}: {:?}\nreplay: {}",
                outcome.violation,
                replay_command(seed, Mutant::None)
            );
            answered += outcome.answered;
            acked += u64::from(outcome.acked.count_ones());
            penalties += outcome.voter_penalties;
        }
        (answered, acked, penalties)
    };
    let (answered, acked, penalties) = thread::scope(|scope| {
        let shares: Vec<_> = (0..threads).map(|n| scope.spawn(move || share(n))).collect();
        shares.into_iter().fold((0, 0, 0), |(answered, acked, penalties), share| {
            let (a, r, p) =
                share.join().unwrap_or_else(|failure| std::panic::resume_unwind(failure));
            (answered + a, acked + r, penalties + p)
        })
    });
    println!("{runs} runs: {answered} verifications served, {acked} keys revoked, 0 violations");
    println!("{penalties} lease requests from slow voters were rejected");
    assert!(penalties >= runs / 1_000, "too few penalties of voters for a meaningful result");
    assert!(answered >= runs * 20, "too few verifications served for a meaningful result");
    assert!(acked >= runs / 2, "too few revocations acknowledged for a meaningful result");
}

fn must_break(mutant: Mutant) {
    for seed in 0..MUTANT_RUNS {
        if let Some(violation) = World::run(seed, mutant, false).violation {
            println!("without {}: {violation:?} in run {}", mutant.name(), seed + 1);
            println!("replay: {}", replay_command(seed, mutant));
            return;
        }
    }
    panic!("without {}: no violation in {MUTANT_RUNS} runs", mutant.name());
}

macro_rules! breaks {
    ($($name:ident: $mutant:expr,)+) => {
        $(
            #[tier::nightly]
            #[test]
            fn $name() {
                must_break($mutant);
            }
        )+

        const ASSERTED: &[Mutant] = &[$($mutant),+];
    };
}

/// One test per rule of `docs/guarantee.md`.
mod breaks_without {
    use super::*;

    breaks! {
        rule_1_the_wait_after_the_epoch_began: Mutant::Code(Rule::EpochStartWait),
        rule_1_the_barrier: Mutant::Code(Rule::Barrier),
        rule_2_measuring_from_before_the_request: Mutant::Code(Rule::MeasuredFromRequest),
        rule_3_recording_the_grant_first: Mutant::Code(Rule::RecordedFirst),
        rule_3_a_round_begun_after_the_request: Mutant::Code(Rule::RoundAfterRequest),
        rule_3_a_quorum_in_the_round: Mutant::NoQuorumRound,
        rule_4_a_view_that_has_caught_up: Mutant::Code(Rule::CaughtUp),
        rule_4_expiry: Mutant::Code(Rule::Expiry),
        rule_5_a_fresh_clock: Mutant::StaleClock,
        rule_5_the_view_last: Mutant::ViewBeforeLease,
        rule_6_publishing_before_reporting: Mutant::ReportBeforePublish,
        rule_7_the_epoch_of_the_timestamp: Mutant::Code(Rule::OwnEpochOnly),
        rule_7_waiting_for_grants_still_without_an_index: Mutant::Code(Rule::WaitsForUnknown),
        rule_7_waiting_for_grants_below_the_revoke: Mutant::Code(Rule::WaitsForBelow),
        rule_7_every_grant_and_not_only_the_newest: Mutant::Code(Rule::EveryGrant),
        rule_7_distinguishing_boots: Mutant::Code(Rule::ByBoot),
        rule_8_a_new_entry_for_a_repeated_revoke: Mutant::RepeatFromView,
        rule_9_the_holder_taking_the_longer: Mutant::Code(Rule::HolderTakesLonger),
        rule_9_the_granter_taking_the_shorter: Mutant::Code(Rule::GranterTakesShorter),
        rule_9_covering_the_rate_error: Mutant::Code(Rule::DriftCovered),
        rule_10_leases_in_memory_only: Mutant::LeaseOnDisk,
        rule_10_stopping_verifications_before_the_release: Mutant::Code(Rule::ReleaseCloses),
        rule_11_the_rate_error_in_the_age_of_a_stale_answer: Mutant::Code(Rule::StalenessCoversDrift),
        rule_12_waiting_for_a_member_with_a_penalty: Mutant::Code(Rule::WaitsDespitePenalty),
        checking_every_ancestor: Mutant::ParentOnly,
    }

    #[tier::nightly]
    #[test]
    fn every_rule_has_a_test() {
        for mutant in Mutant::all() {
            assert!(ASSERTED.contains(&mutant), "{} has no test", mutant.name());
        }
    }
}

#[test]
fn the_same_seed_produces_the_same_run() {
    for seed in 0..400 {
        for mutant in [Mutant::None, Mutant::Code(Rule::CaughtUp)] {
            let (first, second) =
                (World::run(seed, mutant, false), World::run(seed, mutant, false));
            assert_eq!(first, second, "seed {seed} without {}", mutant.name());
        }
    }
    let digests: std::collections::BTreeSet<u64> =
        (0..400).map(|seed| World::run(seed, Mutant::None, false).digest).collect();
    assert!(digests.len() > 390, "different seeds produced the same runs");
}

#[test]
#[ignore = "a debugging tool: replays AUTHRAI_MODEL_SEED"]
fn replay() {
    let seed = setting("AUTHRAI_MODEL_SEED").expect("set AUTHRAI_MODEL_SEED");
    let without = env::var("AUTHRAI_MODEL_WITHOUT").ok();
    let mutant = match &without {
        None => Mutant::None,
        Some(name) => Mutant::all()
            .find(|mutant| mutant.name() == *name)
            .unwrap_or_else(|| panic!("AUTHRAI_MODEL_WITHOUT={name} is not a rule")),
    };
    let outcome = World::run(seed, mutant, true);
    println!("seed {seed} without {}: {outcome:?}", mutant.name());
    assert!(mutant != Mutant::None || outcome.violation.is_none(), "{:?}", outcome.violation);
}

/// Counts the runs in which each disabled rule causes a violation, for the table in
/// `docs/guarantee.md`.
#[test]
#[ignore = "a measurement, not a check"]
fn measure() {
    let runs = setting("AUTHRAI_MODEL_RUNS").unwrap_or(10_000);
    for mutant in Mutant::all() {
        let violating: Vec<u64> =
            (0..runs).filter(|seed| World::run(*seed, mutant, false).violation.is_some()).collect();
        let first = violating.first().map(|seed| seed + 1);
        println!("{:20} {:6} of {runs} runs, first {first:?}", mutant.name(), violating.len());
    }
}
