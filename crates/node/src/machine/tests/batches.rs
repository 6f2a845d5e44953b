//! Tests for log entries that contain several token requests and calls.

use authrai_cluster::Unproposable;
use authrai_core::{
    Rejection, Tick,
    call::DecideCall,
    codec,
    idempotency::IdempotencyClaim,
    limits,
    policy::RuleRef,
    reply::Outcome,
    testing::{call_samples::*, client_samples::*, people_samples::*, samples::*, world::*},
};

use super::*;

fn machine() -> AuthMachine {
    let mut machine = AuthMachine::default();
    for command in genesis() {
        apply(&mut machine, 1, T0, &command).reply.expect("a valid command");
    }
    machine
}

fn request(n: u128) -> Command {
    command(ALICE, new_token(n, 1, S0, 300).into())
}

#[test]
fn a_batch_has_the_effect_of_its_commands_in_their_order() {
    let with_nonce = |n| new_token(n, 1, S0, 300).with(|it| it.signed = Some(signed(1, S0)));
    let batch = vec![
        command(ALICE, with_nonce(2).into()),
        command(ALICE, with_nonce(3).into()),
        command(BOB, new_token(4, 1, S0, 300).into()),
        command(BOB, new_token(5, 3, S0, 300).into()),
    ];
    let (mut together, mut apart) = (machine(), machine());
    let applied = apply_batch(&mut together, 2, T0, &batch);
    let is_issued: Vec<_> = applied.reply.iter().map(Result::is_ok).collect();
    assert_eq!(is_issued, [true, false, false, true]);
    assert_eq!(applied.reply[1], Err(Rejection::NonceUsed));
    let records = batch.iter().flat_map(|command| apply(&mut apart, 2, T0, command).records);
    assert_eq!(applied.records, records.collect::<Vec<_>>());
    assert_eq!(together.state(), apart.state());
}

#[test]
fn each_call_in_a_batch_gets_the_sequence_number_of_its_own_event() {
    let mut machine = machine();
    let mut world = World::new();
    let resource = command(ALICE, new_resource(1).into());
    world.accepts(&resource);
    apply(&mut machine, 2, T0, &resource).reply.expect("accepted");

    let token = |n| by_holder(world.service_token(n, 1));
    let evaluation = world.service_token(2, 1).evaluation;
    let call = |n| by_caller(DecideCall { evaluation: evaluation.clone(), ..new_call(n, 1, 2) });
    let batch = vec![token(2), call(1), token(3), call(2), call(1)];
    let applied = apply_batch(&mut machine, 3, T0, &batch);
    let admitted = applied.reply.iter().filter_map(|reply| match reply {
        Ok(Outcome::CallAdmitted(admission)) => Some(admission.seq),
        _ => None,
    });
    assert_eq!(applied.records.len(), 4);
    assert_eq!(admitted.collect::<Vec<_>>(), [1, 3, 1].map(|nth| applied.records[nth].seq));
}

#[test]
fn only_a_limited_number_of_token_requests_and_calls_can_share_an_entry() {
    let most = crate::limits::TOKEN_BATCH_MAX_REQUESTS;
    for (batch, is_proposable) in [
        (vec![request(2); most], true),
        (vec![request(2); most + 1], false),
        (vec![request(2), by_caller(new_call(1, 1, 1))], true),
        (vec![request(2), command(NODE, Tick.into())], false),
        (Vec::new(), false),
    ] {
        match AuthMachine::check_command(&AuthMachine::encode_command(&batch)) {
            Ok(decoded) => assert!(is_proposable && decoded == Some(batch)),
            Err(why) => assert!(!is_proposable && matches!(why, Unproposable::Unreadable(_))),
        }
    }
}

/// Otherwise, one caller could make other callers' requests fail.
#[test]
fn a_full_batch_can_be_proposed_whatever_its_requests_contain() {
    for scopes in [1, limits::SCOPES_MAX] {
        let mut token = new_token(2, 1, S0, 300).with(|it| it.scope = vec!["a".into(); scopes]);
        let throttles = vec![RuleRef { policy: pol(1), rule: 0 }; scopes - 1];
        token.evaluation.result.throttles = charges(1, throttles);
        let bytes = codec::encoded_len(&(&token.request, &token.evaluation));
        // The encrypted token: each byte of the request can expand to eight.
        let sealed = vec![0; (8 * bytes + 1_024).min(limits::TOKEN_MAX_BYTES + 64)];
        let largest = Command {
            request_id: "x".repeat(limits::REQUEST_ID_MAX_BYTES),
            idempotency: Some(IdempotencyClaim { record: hash(1), request: hash(2), sealed }),
            ..command(ALICE, token.into())
        };
        let count = crate::limits::TOKEN_BATCH_MAX_BYTES.div_ceil(bytes);
        let mut batch = vec![largest; count.min(crate::limits::TOKEN_BATCH_MAX_REQUESTS)];
        // The request that fills a batch can have any size.
        let arguments = arguments_of(limits::REVIEWED_ARGUMENTS_MAX_BYTES);
        batch[0] = by_caller(new_call(1, 1, 1).with(|it| it.call = logged_refund(arguments, 1)));
        let checked = AuthMachine::check_command(&AuthMachine::encode_command(&batch));
        assert_eq!(checked.err(), None, "{scopes} scopes");
    }
}
