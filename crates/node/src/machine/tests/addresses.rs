//! Client addresses in the audit log.

use authrai_core::{
    Action,
    change_set::{Contain, Suspension},
    id::Environment,
    organization::UpdateSettings,
    testing::world::*,
};

use super::*;

#[test]
fn an_address_reaches_only_the_chains_that_record_it() {
    let mut machine = AuthMachine::default();
    for command in genesis() {
        apply(&mut machine, 1, T0, &command);
    }
    let record = |is_on| -> Action {
        UpdateSettings { record_client_address: Some(is_on), ..UpdateSettings::default() }.into()
    };
    let pause = |n, environment| (Suspension::PauseAgent(agent(n)), environment);
    let steps = vec![pause(1, Environment::Live), pause(2, Environment::Test)];
    let in_both = Contain { org: org(1), steps };
    let table: [(_, Action, &[bool]); 6] = [
        (ALICE_TEST, record(true), &[false]),
        (ALICE, in_both.into(), &[false, true]),
        (BOB, new_agent(7).into(), &[false]),
        (ALICE_TEST, new_agent(8).into(), &[true]),
        (ALICE_TEST, record(false), &[true]),
        (ALICE_TEST, new_agent(9).into(), &[false]),
    ];
    let has_address = |it: &Record| String::from_utf8_lossy(&it.bytes).contains("192.0.2.1");
    for (index, (actor, action, expected)) in (2..).zip(table) {
        let sent =
            Command { client_address: Some([192, 0, 2, 1].into()), ..command(actor, action) };
        let records = apply(&mut machine, index, T0, &sent).records;
        assert_eq!(records.iter().map(has_address).collect::<Vec<_>>(), expected, "{sent:?}");
    }
}
