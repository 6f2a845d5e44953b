//! Escapes the nonstandard line breaks at which some readers split an event stream or a pipe.
//!
//! Clients built on Python's `splitlines` would otherwise read part of a result as an event of its
//! own, which could ask for input or pose as the tool list.

/// Moves `json` to `output`, escaping line breaks. Trailing bytes that could be the start of a
/// multi-byte line break stay in `json` until the rest of the character arrives.
pub fn move_escaped(json: &mut Vec<u8>, output: &mut Vec<u8>) {
    let mut rest = json.as_slice();
    loop {
        let (code_point, length) = match *rest {
            [] | [0xc2 | 0xe2] | [0xe2, 0x80] => break,
            [control @ (0x0b | 0x0c | 0x1c..=0x1e), ..] => (u16::from(control), 1),
            [0xc2, 0x85, ..] => (0x85, 2),
            [0xe2, 0x80, 0xa8, ..] => (0x2028, 3),
            [0xe2, 0x80, 0xa9, ..] => (0x2029, 3),
            _ => {
                let plain =
                    rest[1..].iter().take_while(|byte| !matches!(byte, ..0x20 | 0xc2 | 0xe2));
                let (run, after) = rest.split_at(1 + plain.count());
                output.extend_from_slice(run);
                rest = after;
                continue;
            }
        };
        output.extend(format!(r"\u{code_point:04x}").bytes());
        rest = &rest[length..];
    }
    *json = rest.to_vec();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_line_break_survives_however_the_text_is_split() {
        for size in 1..5 {
            let mut pending = Vec::new();
            let mut output = Vec::new();
            for chunk in "a\u{2028}\u{2029}\u{85}\u{c}…£".as_bytes().chunks(size) {
                pending.extend(chunk);
                move_escaped(&mut pending, &mut output);
            }
            assert_eq!(output, r"a\u2028\u2029\u0085\u000c…£".as_bytes());
        }
    }
}
