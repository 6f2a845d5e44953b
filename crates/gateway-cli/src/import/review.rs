//! Shows a server's values before it is imported, without giving a hostile file a place to hide.

use std::io::{self, IsTerminal};

use authrai_cli::invocation;
use authrai_gateway::detector;
use authrai_text::untrusted;

/// Who reads the list of servers. The more depends on the list, the less it hides.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Reader {
    /// The operator, who is about to answer.
    Prompt,
    /// Whoever sees the error that asks for `--yes`, which may be logged.
    Error,
    /// Nobody has to, because of `--yes`.
    Log,
}

impl Reader {
    pub fn new(yes: bool) -> Self {
        if yes {
            Self::Log
        } else if io::stdin().is_terminal() && io::stderr().is_terminal() {
            Self::Prompt
        } else {
            Self::Error
        }
    }

    /// Replaces the likely secrets in the value of `name` with `***`. A file can make any code look
    /// like a secret, so only single words are hidden from someone who has to decide.
    pub fn redact(self, name: &str, value: &str) -> String {
        if self == Self::Log {
            return "***".to_owned();
        }

        let mut text = value.to_owned();
        for finding in detector::find(name, value).into_iter().rev() {
            let mut characters = finding.text.chars();
            let is_word = characters.all(|c| c.is_alphanumeric() || "!#$%*+-./=?@^_~".contains(c));
            if is_word && (finding.is_labeled || self == Self::Error) {
                let start = finding.text.as_ptr().addr() - value.as_ptr().addr();
                text.replace_range(start..start + finding.text.len(), "***");
            }
        }
        text
    }
}

/// Quotes a word so that it can neither control the terminal nor pad its way to a line of its own.
pub fn quoted(word: &str) -> String {
    if word == "***" {
        return word.to_owned();
    }
    untrusted::line(&invocation::quoted(word)).replace("  ", " \\u0020")
}
