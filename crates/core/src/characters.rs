//! Classes of characters that no update of Unicode can change, unlike those of `str` and `char`.

/// Whether `c` is in Unicode's category Cc.
pub(crate) const fn is_control(c: char) -> bool {
    matches!(c, '\0'..='\u{1f}' | '\u{7f}'..='\u{9f}')
}

/// Whether `c` has the property `White_Space` in Unicode 18.
pub(crate) const fn is_space(c: char) -> bool {
    matches!(
        c,
        '\t'..='\r'
            | ' '
            | '\u{85}'
            | '\u{a0}'
            | '\u{1680}'
            | '\u{2000}'..='\u{200a}'
            | '\u{2028}'
            | '\u{2029}'
            | '\u{202f}'
            | '\u{205f}'
            | '\u{3000}'
    )
}

/// Removes the spaces around `text`.
pub(crate) fn trim(text: &str) -> &str {
    text.trim_matches(is_space)
}
