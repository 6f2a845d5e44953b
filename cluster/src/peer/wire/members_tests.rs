//! Checks that membership messages have a stable encoding, and that invalid bytes are rejected.

use super::*;
use crate::base::codec::Message;
use crate::peer::wire::tests::golden;

#[test]
fn membership_message_encoding_is_stable() {
    golden(
        &Join { node: 3, directory: 5, address: "a:1".into(), voter: true, version: 2 },
        &[1, 3, 5, 3, b'a', b':', b'1', 1, 2],
    );
    golden(&Change::Remove(3), &[1, 1, 3]);
    golden(&Change::Transfer(3), &[1, 2, 3]);
    golden(&Change::ActivateVersion, &[1, 3, 0]);
    golden(&StatusRequest::default(), &[1]);
    golden(
        &StatusRequest { wants_time_zones: Since::if_active(authrai_codec::Version::NEWEST, true) },
        &[3, 1],
    );
    golden(&VotersRequest { after: Some(7) }, &[1, 1, 7]);
    let voters = [(3, Member::new("a:1".into(), 5))].into();
    golden(&VotersResponse { voters }, &[1, 1, 3, 3, b'a', b':', b'1', 5, 0, 0]);
    let leader = Some((2, "b:2".to_owned()));
    for (response, bytes) in [
        (JoinResponse::Learner, [1, 1, 0, 0].as_slice()),
        (JoinResponse::Voter, &[1, 2, 0, 0]),
        (JoinResponse::NotLeader(leader), &[1, 3, 1, 2, 3, b'b', b':', b'2', 0]),
        (JoinResponse::NotLeader(None), &[1, 3, 0, 0]),
        (JoinResponse::Busy, &[1, 4, 0, 0]),
        (JoinResponse::WaitingToReplace, &[1, 7, 0, 0]),
        (JoinResponse::Admitted, &[1, 8, 0, 0]),
    ] {
        golden(&response, bytes);
    }
    golden(&ChangeResponse::Done, &[1, 1, 0]);
    golden(&ChangeResponse::Retry, &[1, 2, 0]);
    for (role, tag) in [
        (Role::Learner, 1),
        (Role::Follower, 2),
        (Role::Candidate, 3),
        (Role::Leader, 4),
        (Role::Stopped, 5),
    ] {
        let diverged = Some(Reason::Diverged);
        for (lease_rejected, not_ready, why) in [
            (None, 0, &[0, 0][..]),
            (diverged, 0, &[1, 7, 0]),
            (diverged, 13, &[1, 7, 13]),
            (None, 13, &[0, 13]),
        ] {
            let response = StatusResponse {
                role,
                term: 2,
                last_log_index: 9,
                applied_index: 8,
                lease_left_ms: 7,
                lease_rejected,
                not_ready,
                newest_version: 6,
                round_trip_max_ms: 200,
                round_trips_us: [(3, 90)].into(),
                certificate_expiries: Default::default(),
                time_zone_release: Default::default(),
            };
            golden(&response, &[&[1, tag, 2, 9, 8, 7], why, &[6, 200, 1, 3, 90]].concat());
        }
    }
}

#[test]
fn rejection_tags_are_stable() {
    for (rejection, tag) in [
        (Rejection::Removed, 1),
        (Rejection::IdTaken, 2),
        (Rejection::NoMember, 3),
        (Rejection::LastVoter, 4),
        (Rejection::QuorumLost, 5),
        (Rejection::CannotLead, 6),
        (Rejection::InvalidAddress, 7),
        (Rejection::NoPeers, 8),
        (Rejection::TooOld, 9),
        (Rejection::VersionUnknown, 10),
        (Rejection::TooManyAdmitted, 11),
        (Rejection::OtherNode, 12),
        (Rejection::ThroughLearner, 13),
        (Rejection::StillRunning, 14),
        (Rejection::OtherRole, 15),
        (Rejection::VoterAbsent, 16),
    ] {
        golden(&JoinResponse::Rejected(rejection), &[1, 5, 0, tag]);
        golden(&ChangeResponse::Rejected(rejection), &[1, 3, tag]);
    }
}

#[test]
fn unknown_tags_are_rejected() {
    assert!(JoinResponse::from_wire(&[1, 9, 0, 0]).is_err());
    assert!(JoinResponse::from_wire(&[1, 5, 0, 17]).is_err());
    assert!(Change::from_wire(&[1, 4, 0]).is_err());
    assert!(ChangeResponse::from_wire(&[1, 4, 0]).is_err());
    assert!(StatusResponse::from_wire(&[1, 0, 2, 9, 8, 7, 0, 6, 200, 0]).is_err());
}
