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

    /// Replaces the likely secrets in the value of `name` with `***`. A file can make any program or
    /// host look like a secret, so a prompt hides nothing, and an error only single words.
    pub fn redact(self, name: &str, value: &str) -> String {
        let mut text = value.to_owned();
        match self {
            Self::Prompt => return text,
            Self::Log => return "***".to_owned(),
            Self::Error => {}
        }

        for secret in detector::find(name, value).into_iter().rev() {
            if secret.chars().all(|c| c.is_alphanumeric() || "!#$%*+-./=?@^_~".contains(c)) {
                let start = secret.as_ptr().addr() - value.as_ptr().addr();
                text.replace_range(start..start + secret.len(), "***");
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
