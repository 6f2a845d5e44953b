//! Tests for per-client and node-wide limits, and for when charges are released.

use std::net::IpAddr;

use authrai_core::id::OrgId;
use authrai_scheduling::Capacity;
use axum::response::IntoResponse;
use http_body_util::BodyExt;

use super::*;
use crate::problem::Code;

const ONE: Client = Client::Organization(OrgId::SYSTEM);
const TWO: Client = Client::Anonymous(IpAddr::V4(std::net::Ipv4Addr::LOCALHOST));
const BYTES: usize = limits::UNCOUNTED_MAX_BYTES + 1;

fn budgets(node: usize, client: usize) -> Budgets {
    let budget = Limiter::new(Capacity::new(node * BYTES, client * BYTES));
    Budgets {
        requests: budget.clone(),
        anonymous_requests: budget.clone(),
        responses: budget.clone(),
        anonymous_responses: budget,
        ..Budgets::default()
    }
}

fn answer(budgets: &Budgets, client: Client, method: &Method) -> Result<Response, Code> {
    let response = vec![0; BYTES].into_response();
    charged(budgets, client, method, response).map_err(|problem| problem.code)
}

#[test]
fn client_and_node_limits_are_enforced() {
    let budgets = budgets(3, 2);
    let held: Vec<_> = (0..2).map(|_| answer(&budgets, ONE, &Method::GET)).collect();
    assert!(held.iter().all(Result::is_ok));
    assert_eq!(answer(&budgets, ONE, &Method::GET).err(), Some(Code::LIMIT_REACHED));
    let third = answer(&budgets, TWO, &Method::GET);
    assert!(third.is_ok());
    assert_eq!(answer(&budgets, TWO, &Method::GET).err(), Some(Code::OVERLOADED));
    // A write's response may exceed the limit, but the client must read it before writing again.
    let done = answer(&budgets, TWO, &Method::POST);
    assert!(done.is_ok());
    for client in [ONE, TWO] {
        let more = budgets.check_unread_responses(client).map_err(|problem| problem.code);
        assert_eq!(more, Err(Code::LIMIT_REACHED));
    }
    let newcomer = Client::Anonymous(IpAddr::from([192, 0, 2, 1]));
    assert!(budgets.check_unread_responses(newcomer).is_ok());
    drop(third);
    assert_eq!(answer(&budgets, TWO, &Method::GET).err(), Some(Code::OVERLOADED));
    let mut verdict = vec![0; BYTES].into_response();
    verdict.extensions_mut().insert(ChangesNothing);
    let asked = charged(&budgets, TWO, &Method::POST, verdict).map_err(|problem| problem.code);
    assert_eq!(asked.err(), Some(Code::OVERLOADED), "no changes were made");
    drop((held, done));
    assert_eq!(budgets.responses.used(), 0);
}

#[test]
fn a_new_client_can_send_a_large_body_however_many_bytes_others_hold() {
    let budgets = Budgets::default();
    let client = |number: u8| Client::Anonymous(IpAddr::from([192, 0, 2, number]));
    for attackers in [1, 4, 40] {
        let mut held: Vec<_> =
            (0..attackers).map(|one| BodyCharge::new(&budgets, client(one))).collect();
        loop {
            // Each body arrives in chunks and never ends.
            let piece = limits::UNCOUNTED_MAX_BYTES;
            let taken = held.iter_mut().filter(|charge| charge.add(piece).is_ok()).count();
            if taken == 0 {
                break;
            }
        }
        let newcomer = BodyCharge::new(&budgets, client(attackers));
        let body =
            newcomer.add(authrai_node::limits::BODY_MAX_BYTES).map_err(|problem| problem.code);
        assert_eq!(body, Ok(()), "{attackers} addresses displace it");
    }
}

#[test]
fn unauthenticated_clients_do_not_starve_others() {
    let budgets = Budgets::default();
    let (mut bodies, mut responses) = (Vec::new(), Vec::new());
    // Each client takes whatever is left.
    for number in 0..100 {
        let client = Client::Anonymous(IpAddr::from([192, 0, 2, number]));
        responses.extend(std::iter::from_fn(|| answer(&budgets, client, &Method::GET).ok()));
        let body = BodyCharge::new(&budgets, client);
        while body.add(BYTES).is_ok() {}
        bodies.push(body);
    }
    assert!(responses.len() > 100);
    assert_eq!(budgets.responses.used(), 0);
    let organization = Client::Organization(OrgId::from_ulid(1));
    assert_eq!(
        BodyCharge::new(&budgets, organization).add(authrai_node::limits::BODY_MAX_BYTES),
        Ok(())
    );
}

#[test]
fn shared_bytes_do_not_count() {
    let budgets = budgets(0, 0);
    let mut page = vec![0; BYTES].into_response();
    page.extensions_mut().insert(Shared);
    assert!(charged(&budgets, TWO, &Method::GET, page).is_ok());
}

#[tokio::test]
async fn response_is_charged_until_its_last_byte_is_sent() {
    let budgets = budgets(1, 1);
    let mut response = answer(&budgets, ONE, &Method::GET).expect("charged");
    let frame = response.body_mut().frame().await.expect("a frame").expect("fine");
    let mut bytes = frame.into_data().expect("data");
    drop(response);
    let rest = bytes.split_off(7);
    drop(bytes);
    assert_eq!(answer(&budgets, TWO, &Method::GET).err(), Some(Code::OVERLOADED));
    drop(rest);
    assert!(answer(&budgets, TWO, &Method::GET).is_ok());
}

#[test]
fn streams_are_charged_but_small_responses_are_not() {
    let budgets = budgets(0, 0);
    let small = vec![0; limits::UNCOUNTED_MAX_BYTES].into_response();
    assert!(charged(&budgets, ONE, &Method::GET, small).is_ok());
    let stream = tokio_stream::iter([Ok::<_, std::io::Error>(Bytes::new())]);
    let endless = Body::from_stream(stream).into_response();
    assert!(charged(&budgets, ONE, &Method::GET, endless).is_err());
}

#[test]
fn a_call_is_charged_to_its_organization_and_its_caller() {
    let budgets = Budgets::default();
    let call = |caller, bytes| {
        let charge = BodyCharge::new(&budgets, TWO);
        charge.move_to(&budgets, OrgId::SYSTEM, [caller; 16]);
        charge.add(bytes).map(|()| charge).map_err(|problem| problem.code)
    };
    let share = limits::CALL_BYTES.per_key;
    let _first = call(0, share).expect("within the caller's share");
    assert_eq!(call(0, 1).err(), Some(Code::LIMIT_REACHED));
    let others: Vec<_> = (1..=u8::MAX).map_while(|caller| call(caller, share).ok()).collect();
    assert_eq!(1 + others.len(), limits::REQUEST_BYTES.per_key / share);
    assert!(BodyCharge::new(&budgets, TWO).add(limits::REQUEST_BYTES.per_key).is_ok());
}
