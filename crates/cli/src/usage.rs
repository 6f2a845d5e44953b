//! Reports argument errors from clap.
//!
//! clap quotes the offending argument verbatim. That argument may be a pasted secret, or a name
//! that contains terminal escapes, so it is sanitized first.

use authrai_text::untrusted;
use clap::{
    Command, Error,
    error::{ContextKind, ContextValue, ErrorKind},
};

use crate::{Exit, Failure, pasted};

/// Converts a clap `error` into a failure. `arguments` excludes the binary's name.
pub fn failure(mut error: Error, program: &Command, arguments: &[String]) -> Failure {
    suggest_nouns(&mut error, program, arguments);

    for kind in [ContextKind::InvalidSubcommand, ContextKind::InvalidArg, ContextKind::InvalidValue]
    {
        if let Some(ContextValue::String(typed)) = error.get(kind) {
            let safe =
                if pasted::is_secret(typed) { "SECRET".into() } else { untrusted::line(typed) };
            error.insert(kind, ContextValue::String(safe));
        }
    }

    // Remove clap's own tips, which repeat the unsanitized argument to suggest passing it after
    // `--`.
    error.remove(ContextKind::Suggested);
    if let Some(tip) = tip(&error, arguments) {
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }

    // A value parser's own message may also quote its input.
    let message = pasted::redacted(&error.to_string());
    Failure::new(Exit::Usage, message.trim_start_matches("error: ").trim_end())
}

/// Returns a tip for common mistakes: passing a flag that is deliberately unsupported, running
/// `authrai call TOOL` without `decide`, and omitting the `--` before a server's command.
fn tip(error: &Error, arguments: &[String]) -> Option<&'static str> {
    if error.kind() == ErrorKind::InvalidSubcommand
        && arguments.first().is_some_and(|noun| noun == "call")
    {
        return Some("to ask whether a tool may run, use `authrai call decide`");
    }

    match (error.kind(), error.get(ContextKind::InvalidArg)?.to_string().as_str()) {
        (ErrorKind::UnknownArgument, "--key" | "--api-key") => {
            Some("set AUTHRAI_KEY or run `authrai login`; the process list would expose a flag")
        }
        (ErrorKind::UnknownArgument, "--env" | "--environment") => {
            Some("the API key determines the environment; `authrai whoami` shows it")
        }
        (ErrorKind::UnknownArgument, typed)
            if !typed.starts_with("--") && is_gateway_add_without_separator(arguments) =>
        {
            Some("put `--` before a server's command: `authrai gateway add NAME -- COMMAND`")
        }
        _ => None,
    }
}

fn is_gateway_add_without_separator(arguments: &[String]) -> bool {
    let is_gateway_add = arguments.iter().take(2).eq(["gateway", "add"]);
    is_gateway_add && !arguments.iter().any(|argument| argument == "--")
}

/// For a line that starts with a verb, such as `offboard ada` or `list agents`, suggests the
/// commands that have this verb.
fn suggest_nouns(error: &mut Error, program: &Command, arguments: &[String]) {
    let Some((verb, rest)) = arguments.split_first() else { return };
    if error.kind() != ErrorKind::InvalidSubcommand || program.find_subcommand(verb).is_some() {
        return;
    }

    let nouns = match rest.first().and_then(|noun| program.find_subcommand(noun)) {
        Some(noun) => vec![noun],
        None => program.get_subcommands().collect(),
    };
    let mut commands = Vec::new();
    for noun in nouns {
        if let Some(command) = noun.find_subcommand(verb) {
            commands.push(format!("{} {}", noun.get_name(), command.get_name()));
        }
    }

    if !commands.is_empty() {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(commands));
    }
}

#[cfg(test)]
mod tests {
    use clap::Arg;

    use super::*;

    fn message(arguments: &[&str]) -> String {
        let echo = |text: &str| Err::<String, _>(format!("{text} is not an ID"));
        let get = Command::new("get")
            .arg(Arg::new("name"))
            .arg(Arg::new("status").long("status").value_parser(["active"]))
            .arg(Arg::new("id").long("id").value_parser(echo));
        let add = Command::new("add").arg(Arg::new("name")).arg(Arg::new("url"));
        let gateway = Command::new("gateway").subcommand(add);
        let program = Command::new("authrai").no_binary_name(true).subcommands([get, gateway]);
        let error = program.clone().try_get_matches_from(arguments).unwrap_err();
        let arguments: Vec<String> = arguments.iter().map(|&word| word.into()).collect();
        failure(error, &program, &arguments).message
    }

    #[test]
    fn a_pasted_secret_is_never_echoed() {
        let secret = "rai_pk_live_0123456789abcdefghijklmnopqrstuvwxyz";
        let forms = ["{}", "Bearer {}", "key={}", "--{}"].map(|form| form.replace("{}", secret));
        for pasted in &forms {
            for before in [&[][..], &["get", "a"], &["get", "--status"], &["get", "--id"]] {
                let message = message(&[before, &[pasted.as_str()]].concat());
                assert!(message.contains("SECRET") && !message.contains("0123"), "{message}");
            }
        }
    }

    #[test]
    fn an_argument_cannot_inject_lines_or_escapes() {
        for typed in ["a\nforged\u{1b}[2J", "--a\nforged\u{1b}[2J"] {
            let message = message(&["get", "name", typed]);
            assert!(message.contains(r"a\nforged\u001b[2J'"), "{message}");
            assert!(!message.contains("\nforged"), "{message}");
        }
    }

    #[test]
    fn only_a_server_command_without_a_separator_gets_the_tip_to_add_one() {
        let tip = "put `--` before";
        assert!(message(&["gateway", "add", "files", "npx", "-y"]).contains(tip));
        assert!(message(&["gateway", "add", "files", "uvx", "mcp-server-git"]).contains(tip));

        assert!(!message(&["gateway", "add", "files", "--htpp"]).contains(tip));
        assert!(!message(&["gateway", "add", "files", "-y", "--", "npx"]).contains(tip));
        assert!(!message(&["get", "-y"]).contains(tip));
    }
}
