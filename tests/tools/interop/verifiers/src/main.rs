//! Verifies checkpoints, receipts and consistency proofs with the crates `signed_note` and
//! `tlog_tiles`, using no AuthRAI code.
//!
//! Like `main.go`, it reads the cases of `tests/integration/api/audit/reference_verifiers` as JSON
//! from standard input, and prints one line per case: `accepted`, or the reason for the rejection.

use std::error::Error;

use base64::{Engine, engine::general_purpose::STANDARD};
use serde::Deserialize;
use sha2::{Digest, Sha256};
use signed_note::{Note, StandardVerifier, Verifier, VerifierList};
use tlog_tiles::{Checkpoint, Hash, check_record, check_tree, record_hash};

type Checked<T> = Result<T, Box<dyn Error>>;

#[derive(Deserialize)]
struct Case {
    #[serde(flatten)]
    kind: Kind,
    keys: Vec<String>,
    /// The file to verify, in base64.
    file: String,
}

#[derive(Deserialize)]
#[serde(tag = "kind")]
enum Kind {
    Checkpoint,
    Receipt,
    Consistency { older: String, newer: String },
}

fn main() -> Checked<()> {
    for case in serde_json::Deserializer::from_reader(std::io::stdin().lock()).into_iter() {
        match check(&case?) {
            Ok(()) => println!("accepted"),
            Err(error) => println!("{:?}", error.to_string()),
        }
    }
    Ok(())
}

fn check(case: &Case) -> Checked<()> {
    let verifier = |key: &String| Ok(Box::new(StandardVerifier::new(key)?) as Box<dyn Verifier>);
    let keys = VerifierList::new(case.keys.iter().map(verifier).collect::<Checked<_>>()?);
    let file = &String::from_utf8(STANDARD.decode(&case.file)?)?;
    match &case.kind {
        Kind::Checkpoint => open(file, &keys).map(drop),
        Kind::Receipt => check_receipt(file, &keys),
        Kind::Consistency { older, newer } => {
            let (old, new) = (open(older, &keys)?, open(newer, &keys)?);
            let proof = hashes(file.split_terminator('\n'))?;
            Ok(check_tree(&proof, new.size(), *new.hash(), old.size(), *old.hash())?)
        }
    }
}

/// Returns a checkpoint's tree if all its signatures are valid.
fn open(checkpoint: &str, keys: &VerifierList) -> Checked<Checkpoint> {
    let note = Note::from_bytes(checkpoint.as_bytes())?;
    let (_, unknown) = note.verify(keys)?;
    if !unknown.is_empty() {
        return Err("a signature is of an unknown key".into());
    }
    Checkpoint::from_bytes(note.text()).map_err(|error| error.to_string().into())
}

fn hashes<'a>(lines: impl Iterator<Item = &'a str>) -> Checked<Vec<Hash>> {
    Ok(lines.map(Hash::parse_hash).collect::<Result<_, _>>()?)
}

fn check_receipt(receipt: &str, keys: &VerifierList) -> Checked<()> {
    let (proof, checkpoint) = receipt.split_once("\n\n").ok_or("no checkpoint")?;
    let proof = proof.strip_prefix("c2sp.org/tlog-proof@v1\nextra ").ok_or("no tlog-proof")?;
    let (extra, proof) = proof.split_once("\nindex ").ok_or("no index")?;
    let mut lines = proof.split('\n');
    let index = lines.next().unwrap_or_default().parse()?;
    let (tree, leaf) = (open(checkpoint, keys)?, record_hash(&entry(extra)?));
    Ok(check_record(&hashes(lines)?, tree.size(), *tree.hash(), index, leaf)?)
}

/// Recomputes the hash of the event in a receipt's extra data.
fn entry(extra: &str) -> Checked<Vec<u8>> {
    let event = String::from_utf8(STANDARD.decode(extra)?)?;
    let (text, hashes) = event.rsplit_once(r#","prev_hash":""#).ok_or("no event")?;
    let previous = hex::decode(hashes.get(..64).ok_or("no previous hash")?)?;
    let hash = Sha256::digest([&previous, text.as_bytes(), b"}"].concat()).to_vec();
    let expected = format!(r#"{}","hash":"{}"}}"#, hex::encode(previous), hex::encode(&hash));
    if hashes == expected { Ok(hash) } else { Err("the event has another hash".into()) }
}
