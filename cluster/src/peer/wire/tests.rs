//! Checks that messages have a stable encoding, and that invalid bytes are rejected.

use std::fmt::Debug;

use super::*;
use crate::base::codec::CodecError;

/// Checks a message against its golden bytes: complete, truncated, with a trailing byte, and with a
/// different version.
pub(in crate::peer) fn golden<M: Message + PartialEq + Debug>(message: &M, bytes: &[u8]) {
    assert_eq!(message.to_wire().as_deref(), Ok(bytes), "{message:?}");
    assert_eq!(M::from_wire(bytes).as_ref(), Ok(message));
    for cut in 0..bytes.len() {
        assert!(M::from_wire(&bytes[..cut]).is_err(), "{message:?} cut at {cut}");
    }
    assert!(M::from_wire(&[bytes, &[0]].concat()).is_err(), "{message:?} and more");
    let newer = [&[99], &bytes[1..]].concat();
    let version =
        CodecError::Version { found: 99, supported: authrai_codec::Version::NEWEST.to_byte() };
    assert_eq!(M::from_wire(&newer), Err(version));
}

#[test]
fn message_encoding_is_stable() {
    golden(
        &Propose { everywhere: true, wait_ms: 300, command: vec![7, 8] },
        &[1, 1, 251, 44, 1, 2, 7, 8],
    );
    golden(&ReadIndex { wait_ms: 9 }, &[1, 9]);
    for (answer, bytes) in [
        (ProposeResponse::Committed { index: 9, reply: vec![6] }, [1, 1, 9, 1, 6].as_slice()),
        (ProposeResponse::NotAppended, &[1, 2, 0, 0]),
        (ProposeResponse::Overloaded, &[1, 3, 0, 0]),
        (ProposeResponse::Unknown, &[1, 4, 0, 0]),
        (ProposeResponse::EpochEnded { reply: vec![6] }, &[1, 5, 0, 1, 6]),
    ] {
        golden(&answer, bytes);
    }
    for (answer, bytes) in [
        (ReadIndexResponse::Confirmed { index: 8, last: 9 }, [1, 1, 8, 9]),
        (ReadIndexResponse::NotLeader, [1, 2, 0, 0]),
        (ReadIndexResponse::NoQuorum, [1, 3, 0, 0]),
    ] {
        golden(&answer, &bytes);
    }
}

#[test]
fn unknown_tags_are_rejected() {
    assert!(ProposeResponse::from_wire(&[1, 6, 0, 0]).is_err());
    assert!(ReadIndexResponse::from_wire(&[1, 4, 0, 0]).is_err());
}

#[test]
fn each_kind_of_request_has_its_own_path() {
    for rpc in Rpc::ALL {
        assert_eq!(Rpc::at(&rpc.path()), Some(rpc));
    }
    for other in ["", "/", "/1", "/1/append/", "/2/append", "/1/Append"] {
        assert_eq!(Rpc::at(other), None, "{other}");
    }
}
