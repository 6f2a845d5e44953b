//! Tests of the machine: replicas agree, snapshots are complete, and stored forms keep their
//! meaning.

mod agreement;
mod chains;
mod client_commands;
mod commands;
mod cost;
mod domain_commands;
mod golden;
mod largest;
mod memory;
mod plan_commands;
mod proposable;
mod restoration_commands;
mod restore;
mod seeds;
mod webhook_commands;

use authrai_cluster::{Applied, LogPosition, Machine, Record};

use super::AuthMachine;
use crate::{domain::Command, machine::CommandResult};

/// Applies a command as the log does: through its stored form.
fn apply(
    machine: &mut AuthMachine,
    index: u64,
    at_ms: u64,
    command: &Command,
) -> Applied<CommandResult> {
    let bytes = AuthMachine::encode_command(command);
    let command = AuthMachine::decode_command(&bytes).expect("a stored command");
    machine.apply(LogPosition { index, at_ms }, command)
}

fn snapshot(machine: &AuthMachine) -> Vec<u8> {
    let (frozen, mut bytes) = (machine.freeze(), Vec::new());
    AuthMachine::write_snapshot(&frozen, &mut bytes).expect("writing to memory succeeds");
    AuthMachine::check_snapshot(&frozen, &mut bytes.as_slice()).expect("the snapshot reads back");
    bytes
}

fn restored(bytes: &[u8]) -> AuthMachine {
    let mut machine = AuthMachine::default();
    machine.restore(&mut &*bytes).expect("a complete snapshot");
    machine
}
