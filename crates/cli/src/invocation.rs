//! The command line as typed, used to suggest follow-up commands.

use std::env;
use std::ffi::OsStr;
use std::path::Path;

/// Returns the name the binary was invoked with.
pub fn program() -> String {
    env::args().next().map_or_else(|| "authrai".to_owned(), quoted)
}

/// Returns the current invocation with its first `words` words replaced by `command`.
pub fn with_command(words: usize, command: &str) -> String {
    with_command_without(words, command, Path::new(""))
}

/// Like [`with_command`], but drops the `file` argument, which the other command does not take.
pub fn with_command_without(words: usize, command: &str, file: &Path) -> String {
    let flags = env::args_os().skip(1 + words).filter(|flag| Path::new(flag) != file);
    let mut line = vec![program(), command.to_owned()];
    line.extend(flags.map(quoted));
    line.join(" ")
}

/// Quotes a word for a shell.
pub fn quoted(word: impl AsRef<OsStr>) -> String {
    let word = &*word.as_ref().to_string_lossy();
    let is_plain = word.chars().all(|c| c.is_ascii_alphanumeric() || "_-./:=,@%+".contains(c));
    if is_plain && !word.is_empty() {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn words_are_quoted_for_a_shell() {
        assert_eq!(quoted("--listen=127.0.0.1:80"), "--listen=127.0.0.1:80");
        assert_eq!(quoted("a b"), "'a b'");
        assert_eq!(quoted("it's"), r"'it'\''s'");
        assert_eq!(quoted(""), "''");
    }
}
