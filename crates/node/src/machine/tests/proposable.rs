//! Tests for the pre-proposal check: every node can decode any command that passes it, whatever its
//! size in bytes or elements. Other commands are rejected before they reach the log.

use authrai_cluster::{Machine, Unproposable, limits::COMMAND_MAX_BYTES};
use authrai_core::{
    Action, Command, Version,
    limits::{PROPOSED_MAX_BYTES, STORED_ITEM_MAX_BYTES},
    testing::{samples::new_policy, world::*},
};

use super::{AuthMachine, encoded};

fn with_scope(scope: Vec<String>) -> Command {
    let new = new_token(1, 1, S0, 300);
    command(ALICE, Action::IssueToken(new.with(|it| it.scope = scope)))
}

/// Returns whether the command can be proposed and, if so, asserts that every node can decode it.
fn is_proposable(command: &Command) -> bool {
    let bytes = encoded(command);
    let proposable = AuthMachine::check_command(&bytes);
    if bytes.len() <= STORED_ITEM_MAX_BYTES {
        assert!(AuthMachine::decode_command(&bytes) == Ok(vec![command.clone()]));
    }
    match proposable {
        Ok(_) => {
            assert!(bytes.len() <= COMMAND_MAX_BYTES);
            true
        }
        Err(why) => {
            assert_eq!(why, Unproposable::DecodedTooLarge { limit: PROPOSED_MAX_BYTES });
            false
        }
    }
}

#[tier::extended]
#[test]
fn command_near_the_size_limit_is_rejected_or_readable() {
    // One long string, and many empty strings, each stored as one byte but counted as nine.
    let commands: [fn(usize) -> Command; 2] =
        [|size| with_scope(vec!["x".repeat(size)]), |parts| with_scope(vec![String::new(); parts])];
    for (command, limit) in commands.iter().zip([PROPOSED_MAX_BYTES, PROPOSED_MAX_BYTES / 8]) {
        let results: Vec<_> =
            (limit - 300..limit + 3).step_by(3).map(|n| is_proposable(&command(n))).collect();
        assert!(results.contains(&true) && results.contains(&false), "{limit}");
        assert!(results.is_sorted_by(|a, b| a >= b), "{limit}");
    }
    // Commands far above the limit, up to the maximum size of a stored item.
    for parts in [PROPOSED_MAX_BYTES / 4, PROPOSED_MAX_BYTES, 2 * PROPOSED_MAX_BYTES] {
        assert!(!is_proposable(&with_scope(vec![String::new(); parts])));
    }
}

#[test]
fn bytes_that_are_not_a_command_are_not_proposable() {
    let bytes = encoded(&with_scope(Vec::new()));
    let long = [bytes.as_slice(), &[0]].concat();
    for invalid in [&bytes[..bytes.len() - 1], &long, &[]] {
        let result = AuthMachine::check_command(invalid);
        assert!(matches!(result, Err(Unproposable::Unreadable(_))), "{result:?}");
    }
}

#[test]
fn a_policy_that_needs_a_later_version_is_gated_whatever_its_first_byte_claims() {
    let later = Version(Version::NEWEST.0 + 1);
    let mut policy = new_policy(1, Vec::new());
    policy.rules.version = later;

    let mut bytes = encoded(&command(ALICE, policy.into()));
    assert_eq!(AuthMachine::version_of(&bytes), later.0);

    bytes[0] = Version::FIRST.to_byte();
    assert!(matches!(AuthMachine::check_command(&bytes), Err(Unproposable::Unreadable(_))));
}
