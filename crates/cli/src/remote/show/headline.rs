//! The headline of a call that needs approval, such as "Refund 4900 cents of order 8 at Payments".

use authrai_text::untrusted;
use serde_json::Value;

use crate::{
    model::{self, SummaryPart, SummaryPartKind},
    styled::{Look, Text},
};

/// Joins the parts of an approval's `summary`, which is empty if it has no call.
pub fn of(summary: &[SummaryPart]) -> Text {
    Text::join(summary.iter().map(part), "")
}

/// Like [`of`], for an untyped `summary`. A malformed one is shown as it is.
pub fn of_json(summary: &Value) -> Text {
    match model::parse::<Vec<_>>(summary) {
        Ok(parts) => of(&parts),
        Err(_) => summary.to_string().into(),
    }
}

fn part(SummaryPart { kind, text }: &SummaryPart) -> Text {
    match kind {
        SummaryPartKind::Text | SummaryPartKind::Resource => text.into(),
        SummaryPartKind::Tool => Look::Code.of(text),
        SummaryPartKind::Missing | SummaryPartKind::Omitted => Look::Waiting.of(text),
        // Quote multi-word values. Piped output has no colors, so nothing else would distinguish
        // the agent's text from the template's.
        _ if text.contains(' ') && serde_json::from_str::<String>(text).is_err() => {
            Look::Strong.of(untrusted::quoted(text))
        }
        _ => Look::Strong.of(text),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_cannot_pass_for_the_template() {
        for (value, shown) in [
            ("8", "8"),
            ("8 at Sandbox", r#""8 at Sandbox""#),
            (r#""a  b""#, r#""a  b""#),
            (r#"a" at "b"#, r#""a\" at \"b""#),
            ("\u{1b}[2J", r"\u001b[2J"),
        ] {
            let parts =
                json!([{"kind": "text", "text": "Refund "}, {"kind": "value", "text": value}]);
            let parts: Vec<_> = model::parse(&parts).unwrap();
            assert_eq!(of(&parts).to_string(), format!("Refund {shown}"));
        }
    }
}
