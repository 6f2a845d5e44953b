//! The bodies of the fuzz targets. Every input must either be rejected or round-trip, and nothing
//! may panic. Each function returns whether the input was accepted. They use only the public API,
//! and the test suite runs them on the seeds.

use std::io::Cursor;

use authrai_audit::offline;
use authrai_cluster::{LogPosition, Machine};
use authrai_core::audit::chain;
use authrai_node::machine::AuthMachine;

/// The maximum number of commands applied per input.
const COMMANDS_MAX: usize = 64;

/// Splits an input into a first part with a two-byte length prefix, and the rest.
fn split_prefixed(data: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = data.split_first_chunk::<2>()?;
    rest.split_at_checked(usize::from(u16::from_le_bytes(*length)))
}

/// Decodes length-prefixed commands and applies the valid ones. The state machine must not panic,
/// and its snapshot must be restorable.
#[allow(dead_code, reason = "each fuzz target uses one of these")]
pub fn commands(mut data: &[u8]) -> bool {
    let mut commands = Vec::new();
    while let Some((bytes, rest)) = split_prefixed(data) {
        data = rest;
        let proposable = AuthMachine::check_command(bytes).is_ok();
        match AuthMachine::decode_command(bytes) {
            Ok(command) if commands.len() < COMMANDS_MAX => {
                let again = AuthMachine::encode_command(&command);
                assert_eq!(AuthMachine::decode_command(&again).as_ref(), Ok(&command));
                commands.push(command);
            }
            Ok(_) => {}
            Err(_) => assert!(!proposable, "what does not decode is not proposed"),
        }
    }
    if commands.is_empty() {
        return false;
    }
    let mut machine = newest_machine();
    for (index, command) in (1..).zip(&commands) {
        let applied = machine.apply(LogPosition { index, at_ms: 1_000 * index }, command.clone());
        let reply = AuthMachine::encode_reply(&applied.reply);
        assert_eq!(AuthMachine::decode_reply(&reply), Ok(applied.reply));
        for record in applied.records {
            chain::split(&record.bytes).expect("a record that was just linked");
        }
    }
    written_and_read(&machine);
    true
}

/// Returns an empty machine that can write a snapshot of anything that it decodes.
fn newest_machine() -> AuthMachine {
    let mut machine = AuthMachine::default();
    machine.activate_version(machine.newest_version());
    machine
}

/// Checks that the snapshot of `machine` round-trips.
fn written_and_read(machine: &AuthMachine) {
    let frozen = machine.freeze();
    let mut bytes = Vec::new();
    AuthMachine::write_snapshot(&frozen, &mut bytes).expect("written");
    AuthMachine::check_snapshot(&frozen, &mut bytes.as_slice()).expect("reads back");
    let mut restored = newest_machine();
    restored.restore(&mut bytes.as_slice()).expect("is restored");
    let mut again = Vec::new();
    AuthMachine::write_snapshot(&restored.freeze(), &mut again).expect("written");
    assert!(again == bytes, "the restored state writes another snapshot");
}

/// Decodes two chain records, the first length-prefixed, and an export.
#[allow(dead_code, reason = "each fuzz target uses one of these")]
pub fn records(data: &[u8]) -> bool {
    let mut taken = false;
    if let Some((previous, record)) = split_prefixed(data) {
        let follows = AuthMachine::follows(Some(previous), record);
        let first = AuthMachine::follows(None, record);
        match chain::split(record) {
            Ok((hash, json)) => {
                taken = true;
                let shown = chain::full_json(&hash, &hash, json);
                assert!(shown.len() > json.len());
            }
            Err(_) => assert!(!follows && !first, "what is no record follows nothing"),
        }
        newest_machine().ends_with(previous, record);
    }
    for format in authrai_audit::Format::ALL.map(Some).into_iter().chain([None]) {
        taken |= offline::check(Cursor::new(data), format, offline::Expected::default()).is_ok();
    }
    if let Ok(receipt) = String::from_utf8_lossy(data).parse() {
        taken |= offline::receipt::head_before(&receipt).is_ok();
    }
    taken
}

/// Decodes a snapshot. If it is accepted, the resulting state must round-trip.
#[allow(dead_code, reason = "each fuzz target uses one of these")]
pub fn snapshots(data: &[u8]) -> bool {
    let received = AuthMachine::check_received(&mut &*data).is_ok();
    let mut machine = newest_machine();
    assert_eq!(machine.restore(&mut &*data).is_ok(), received);
    if received {
        written_and_read(&machine);
    }
    received
}
