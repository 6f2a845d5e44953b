//! Tests that encodings are stable and invalid input is rejected.

use serde::Deserialize;

use super::*;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Sample {
    n: u64,
    #[serde(with = "super::bytes")]
    b: Vec<u8>,
}

const CODEC: Codec<256> = Codec::new(32);

fn sample() -> Sample {
    Sample { n: 300, b: vec![1, 2, 3] }
}

#[test]
fn an_encoded_value_starts_with_its_version() {
    let bytes = CODEC.encode(&sample()).expect("encodes");
    assert_eq!(bytes, [1, 251, 44, 1, 3, 1, 2, 3]);
    assert_eq!(CODEC.decode::<Sample>(&bytes), Ok(sample()));
}

#[test]
fn wrong_versions_extra_bytes_and_truncated_values_are_rejected() {
    let bytes = CODEC.encode(&sample()).expect("encodes");
    let more = [bytes.as_slice(), &[0]].concat();
    let supported = Version::NEWEST.to_byte();
    for found in [0, supported + 1] {
        let other = [&[found], &bytes[1..]].concat();
        assert_eq!(CODEC.decode::<Sample>(&other), Err(CodecError::Version { found, supported }));
    }
    assert_eq!(CODEC.decode::<Sample>(&more), Err(CodecError::Leftover { bytes: 1 }));
    for cut in 0..bytes.len() {
        let got = CODEC.decode::<Sample>(&bytes[..cut]);
        assert!(matches!(got, Err(CodecError::Malformed(_) | CodecError::Empty)), "{cut}: {got:?}");
    }
}

#[test]
fn a_forged_length_allocates_no_memory() {
    // The value claims a length of `u64::MAX`.
    let bytes = [1, 0, 253, 255, 255, 255, 255, 255, 255, 255, 255];
    assert!(matches!(CODEC.decode::<Sample>(&bytes), Err(CodecError::DecodedTooLarge { .. })));
}

stored_enum! {
    #[derive(Debug, PartialEq)]
    enum Tagged {
        7 => Number(u64),
        300 => Text(String),
    }
}

stored_tags! {
    enum Light {
        9 => Red = "red",
        4 => Green = "green",
    }
}

stored_record! {
    #[derive(Debug, Clone, PartialEq)]
    enum Response
    record {
        index: u64,
        #[serde(with = "super::tag_or_zero")]
        light: Option<Light>,
    }
    {
        1 => Nothing,
        2 => Number(index: u64),
        3 => Both { index: u64, light: Light },
    }
}

#[test]
fn every_kind_of_enum_is_stored_with_its_tag() {
    assert_eq!(Light::ALL.map(|light| encode(&light)), [[1, 9], [1, 4]]);
    assert_eq!(Light::ALL.map(Light::as_str), ["red", "green"]);
    for (item, bytes) in
        [(Tagged::Number(5), &[1, 7, 5][..]), (Tagged::Text("a".into()), &[1, 251, 44, 1, 1, b'a'])]
    {
        assert_eq!(CODEC.encode(&item).as_deref(), Ok(bytes));
        assert_eq!(encoded_len(&item), bytes.len());
        assert_eq!(CODEC.decode(bytes), Ok(item));
    }
    for (response, bytes) in [
        (Response::Nothing, [1, 1, 0, 0]),
        (Response::Number(5), [1, 2, 5, 0]),
        (Response::Both { index: 5, light: Light::Green }, [1, 3, 5, 4]),
    ] {
        assert_eq!(CODEC.encode(&response).as_deref(), Ok(&bytes[..]));
        assert_eq!(CODEC.decode(&bytes), Ok(response));
    }
}

#[test]
fn unknown_tags_and_values_over_a_limit_do_not_decode() {
    let malformed = |error| matches!(error, Some(CodecError::Malformed(_)));
    assert!(malformed(CODEC.decode::<Light>(&[1, 5]).err()));
    assert!(malformed(CODEC.decode::<Tagged>(&[1, 8, 5]).err()));
    assert!(malformed(CODEC.decode::<Tagged>(&[1, 7]).err()));
    assert!(malformed(CODEC.decode::<Response>(&[1, 4, 0, 0]).err()));
    assert!(malformed(CODEC.decode::<Response>(&[1, 3, 5, 0]).err()), "a light is missing");
    assert!(malformed(CODEC.decode::<Response>(&[1, 3, 5, 7]).err()));
    assert_eq!(CODEC.decode::<Light>(&[]), Err(CodecError::Empty));
    let long = encode(&vec![0_u8; 32]);
    let too_long = CodecError::TooLong { bytes: 34, limit: 32 };
    assert_eq!(CODEC.encode(&vec![0_u8; 32]), Err(too_long.clone()));
    assert_eq!(CODEC.decode::<Vec<u8>>(&long), Err(too_long));
    // An empty string takes one byte, and bincode counts it as eight.
    for (count, fits) in [(32, false), (31, true)] {
        let texts = vec![String::new(); count];
        let read = Codec::<256>::new(64).decode(&encode(&texts));
        let expected =
            if fits { Ok(texts) } else { Err(CodecError::DecodedTooLarge { limit: 256 }) };
        assert_eq!(read, expected, "{count}");
    }
}
