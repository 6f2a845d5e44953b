//! Tests against the three specifications' examples and prohibitions.

use base64::{Engine, engine::general_purpose::STANDARD};
use ed25519_dalek::SigningKey;

use super::{note::Note, *};

const EXAMPLE_KEY: &str = "example.com/foo+530d903a+AekyeRrm56hApGFkyQR4ZCbV54Id2LKaANYcrnKv3U2k";
const EXAMPLE_NOTE: &str = "This is an example message.\n\n— example.com/foo \
    Uw2QOkn8srV1yJGh2VYRlL1Tnagv1YEq6TfXppzi2ONncAlTgK7Ztg1ERYNZXsYjOBH3mFXmRKuwHjG1Yu72IneyaQM=\n";
const EXAMPLE_CHECKPOINT: &str = "example.com/behind-the-sofa\n20852163\n\
    CsUYapGGPo4dkMgIAUqom/Xajj7h2fB2MPA3j2jxq2I=\n\n— example.com/behind-the-sofa \
    Az3grlgtzPICa5OS8npVmf1Myq/5IZniMp+ZJurmRDeOoRDe4URYN7u5/Zhcyv2q1gGzGku9nTo+zyWE+xeMcTOAYQ8=\n";
/// The specification truncates its example's signatures, so this uses a different checkpoint.
const EXAMPLE_PROOF: &str = "c2sp.org/tlog-proof@v1\n\
    extra YWdlLXYxLjIuMS1kYXJ3aW4tYXJtNjQudGFyLmd6\nindex 73894\n\
    gSKyXoYZUgZ6jduWYrkDOARinOMGJveXjgMkBTcdPlQ=\nB95lDa8R83lS8n0eG+o0buTxRKQTYFi//1U8anccXmA=\n\n";

fn secret(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

fn key(seed: u8) -> VerifierKey {
    VerifierKey::new("log", secret(seed).verifying_key().to_bytes())
}

fn checkpoint() -> Checkpoint {
    Checkpoint { origin: "a/b/live".into(), size: 12, root: [7; 32] }
}

#[test]
fn the_examples_of_the_specifications_are_read_and_written_back() {
    let key: VerifierKey = EXAMPLE_KEY.parse().unwrap();
    assert_eq!(key.to_string(), EXAMPLE_KEY);
    let note = Note::parse(EXAMPLE_NOTE).unwrap();
    assert_eq!((note.text, note.verify(&[key])), ("This is an example message.\n", Ok(())));

    let checkpoint = Checkpoint::unverified(EXAMPLE_CHECKPOINT).unwrap();
    assert_eq!((&*checkpoint.origin, checkpoint.size), ("example.com/behind-the-sofa", 20_852_163));
    assert_eq!(checkpoint.root[..3], [0x0a, 0xc5, 0x18]);

    let text = format!("{EXAMPLE_PROOF}{EXAMPLE_CHECKPOINT}");
    let receipt: Receipt = text.parse().unwrap();
    assert_eq!(receipt.extra, b"age-v1.2.1-darwin-arm64.tar.gz");
    assert_eq!((receipt.index, receipt.path.len()), (73_894, 2));
    assert_eq!(receipt.to_string(), text);
    let bare = Receipt { extra: Vec::new(), index: 0, path: Vec::new(), ..receipt };
    assert_eq!(bare.to_string().parse(), Ok(bare));
}

#[test]
fn a_checkpoint_needs_one_known_signature_and_others_are_ignored() {
    let note = checkpoint().sign("log", &[secret(1), secret(2)]);
    for known in [vec![key(1)], vec![key(2)], vec![key(3), key(2), key(1)]] {
        assert_eq!(Checkpoint::open(&note, &known), Ok(checkpoint()));
    }
    let renamed = VerifierKey::new("other", secret(1).verifying_key().to_bytes());
    assert_eq!(Checkpoint::open(&note, &[key(3), renamed]), Err(Error::UnknownSigner));
    let witnesses = format!("— witness {}\n", STANDARD.encode([9; 5000])).repeat(16);
    assert_eq!(Checkpoint::open(&(note + &witnesses), &[key(1)]), Ok(checkpoint()));
}

#[test]
fn a_bad_signature_of_a_known_key_spoils_a_good_one() {
    let other = Checkpoint { size: 13, ..checkpoint() }.sign("log", &[secret(2)]);
    let note = checkpoint().sign("log", &[secret(1)]) + other.split_once("\n\n").unwrap().1;
    assert_eq!(Checkpoint::open(&note, &[key(1)]), Ok(checkpoint()));
    let rejected = Checkpoint::open(&note, &[key(1), key(2)]);
    assert_eq!(rejected, Err(Error::BadSignature(key(2).label())));
}

#[test]
fn no_byte_of_a_checkpoint_can_change() {
    let note = checkpoint().sign("log", &[secret(1)]);
    for position in 0..note.len() {
        let mut bytes = note.clone().into_bytes();
        bytes[position] ^= 1;
        let changed = String::from_utf8_lossy(&bytes);
        assert!(Checkpoint::open(&changed, &[key(1)]).is_err(), "{changed}");
    }
}

#[test]
fn a_signed_text_must_still_be_a_checkpoint_in_its_only_spelling() {
    let root = STANDARD.encode([0; 32]);
    let open = |text: &str| Checkpoint::open(&note::sign(text, "log", &[secret(1)]), &[key(1)]);
    assert_eq!(open(&format!("o\n0\n{root}\nan extension\n")).unwrap().size, 0);
    let sizes = ["01", "+1", "-1", "1 ", "", "18446744073709551616"];
    let roots = [root.replace("A=", "B="), root.replace('=', ""), STANDARD.encode([0; 31])];
    let texts = (sizes.iter().map(|size| format!("o\n{size}\n{root}\n")))
        .chain(roots.iter().map(|root| format!("o\n1\n{root}\n")))
        .chain(["\n1\nR\n", "o\n1\nR\n\nx\n", "o\r\n1\nR\n"].map(|text| text.replace('R', &root)))
        .chain(["o\n1\n".to_owned(), format!("{}\n1\n{root}\n", "o".repeat(NOTE_MAX_BYTES))]);
    for text in texts {
        assert!(matches!(open(&text), Err(Error::Malformed(_))), "{text:.80}");
    }
}

#[test]
fn malformed_signature_lines_are_rejected_even_for_unknown_keys() {
    let note = checkpoint().sign("log", &[secret(1)]);
    let many = "— w AAAAAAA=\n".repeat(NOTE_MAX_SIGNATURES);
    let lines = ["\n", "— w AAAAAAA=", "- w AAAAAAA=\n", "— w+x AAAAAAA=\n", "— w AAAAAA==\n"];
    for tail in lines.into_iter().chain(["—  AAAAAAA=\n", "— w AAAAAAB=\n", &many]) {
        let opened = Checkpoint::open(&format!("{note}{tail}"), &[key(1)]);
        assert!(matches!(opened, Err(Error::Malformed(_))), "{tail:.80}");
    }
}

#[test]
fn a_verifier_key_must_be_a_sound_ed25519_key_with_its_own_id() {
    let with_plus = (0..=255).map(key).find(|key| key.to_string().matches('+').count() > 2);
    assert_eq!(with_plus.as_ref().unwrap().to_string().parse().ok(), with_plus);
    let changes =
        [("foo", "bar"), ("903a", "903A"), ("+Aek", "+Aik"), ("U2k", "U2k\n"), ("+", " ")];
    let public = secret(1).verifying_key().to_bytes();
    let unsound = [("log", [0; 32]), ("", public), ("a\u{a0}b", public)];
    let texts = (changes.iter().map(|(from, to)| EXAMPLE_KEY.replace(from, to)))
        .chain(unsound.map(|(name, public)| VerifierKey::new(name, public).to_string()));
    for text in texts {
        assert!(text.parse::<VerifierKey>().is_err(), "{text}");
    }
}

#[test]
fn a_receipt_has_only_one_spelling() {
    let text = format!("{EXAMPLE_PROOF}{EXAMPLE_CHECKPOINT}");
    let long = format!("73894{}", format!("\n{}", STANDARD.encode([0; 32])).repeat(63));
    for (from, to) in [
        ("@v1", "@v2"),
        ("YWdlLXYxLjIuMS1kYXJ3aW4tYXJtNjQudGFyLmd6", ""),
        ("Lmd6", "Lmd"),
        ("index 7", "index 07"),
        ("index 73894\n", ""),
        ("PlQ=", "PlR="),
        ("XmA=\n", "XmA=\n\n"),
        ("\n", "\r\n"),
        ("73894", &long),
        (EXAMPLE_CHECKPOINT, ""),
    ] {
        assert!(text.replace(from, to).parse::<Receipt>().is_err(), "{from} as {to}");
    }
}
