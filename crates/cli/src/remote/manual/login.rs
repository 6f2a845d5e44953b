//! `authrai login` validates and stores a key for later commands; `logout` removes it.

use std::io::{self, BufRead, BufReader, IsTerminal, Read, Write};

use clap::{Arg, ArgMatches, Command};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use super::session;
use crate::{
    Exit, Failure, flag,
    model::IdentityKind,
    output::{self, print},
    pasted,
    remote::api::{
        access::{self, Key},
        client::Client,
        contexts::Contexts,
        render,
    },
    trust::Trust,
};

/// `authrai login`
pub fn command() -> Command {
    let url = Arg::new("url").value_name("URL").help("Comma-separated node URLs");
    let name = flag::with_value("name", "NAME", "Context name");
    Command::new("login")
        .about("Save a cluster's URL and key for later commands")
        .after_help(
            "The key is read from the terminal or standard input, because arguments are visible \
             in the process list.",
        )
        .arg(url.env(access::URL).default_value(access::DEFAULT_URL))
        .arg(name.default_value("default"))
        .args(Trust::flags())
}

/// Runs `authrai login`. A context may hold both an API key and an operator key.
///
/// # Errors
/// If the key is not valid, or cannot be stored.
pub async fn run(flags: &ArgMatches) -> Result<(), Failure> {
    let url = flags.get_one::<String>("url").cloned().unwrap_or_default();
    let name = flags.get_one::<String>("name").cloned().unwrap_or_default();
    let mut trust = Trust::of(flags);
    trust.ca_file = trust.ca_file.map(|path| {
        std::path::absolute(&path).map_or(path, |absolute| absolute.display().to_string())
    });

    // An email address would be parsed as a URL, and the key would be sent to its host.
    if pasted::is_secret(&url) || url.contains('@') {
        let message = "the argument must be a node URL. Run `authrai login URL`: it reads the API \
                       key from standard input to keep it out of the process list";
        return Err(Failure::new(Exit::Usage, message));
    }

    // Reject a disallowed URL before asking for the key.
    trust.check(&pasted::node_urls(&url))?;

    let key = pasted::secret(&read_key()?);
    let client = Client::with(&url, Key::new(&key, access::INPUT), &trust)?;
    let identity = client.identity().await?;
    let is_operator = identity.kind == IdentityKind::OperatorKey;
    Contexts::load()?.add(&name, &client.url, trust, key, is_operator)?;

    let next = if is_operator {
        "authrai org list".to_owned()
    } else {
        let issuer = render::or_dash(identity.issuer.as_deref());
        format!("authrai agent list\nAgents: export AUTHRAI_ISSUER={issuer}")
    };
    let whose = session::whose(&identity);
    print(&format!("Logged in as {whose}. The context {name} is current.\n\nNext: {next}\n"))?;

    if std::env::var(access::URL).is_ok_and(|url| pasted::node_urls(&url) != client.url) {
        warn_of(access::URL);
    }
    warn_of(if is_operator { access::OPERATOR_KEY } else { access::API_KEY });
    Ok(())
}

/// `authrai logout`
pub fn logout_command() -> Command {
    Command::new("logout").about("Remove a stored context and its keys from this machine").arg(
        Arg::new("context").value_name("NAME").help("Context to remove [default: the current one]"),
    )
}

/// Runs `authrai logout`.
///
/// # Errors
/// If there is no context with the given name, or the contexts cannot be written.
pub fn logout(flags: &ArgMatches) -> Result<(), Failure> {
    print(&match Contexts::load()?.remove(flags.get_one("context"))? {
        Some(name) => format!(
            "Logged out and removed the context {name}. Its keys stay valid until they are \
             deleted.\n"
        ),
        None => "You are not logged in. `authrai context` lists the stored contexts.\n".into(),
    })?;

    warn_of(access::API_KEY);
    warn_of(access::OPERATOR_KEY);
    Ok(())
}

/// Warns if the variable is set, because it overrides the context.
fn warn_of(variable: &str) {
    if std::env::var_os(variable).is_some() {
        output::note(&format!("warning: commands use {variable} until you run `unset {variable}`"));
    }
}

/// How much of standard input is searched for the end of a key. A longer line is an invalid key.
const KEY_INPUT_MAX_BYTES: u64 = 4 * 1024;

/// Reads a key from stdin without echoing it.
fn read_key() -> Result<String, Failure> {
    let input = io::stdin();
    let mut line = String::new();
    let result = if input.is_terminal() {
        prompt_without_echo(&input, &mut line)
    } else {
        BufReader::new(authrai_text::decode_stream(input.take(KEY_INPUT_MAX_BYTES)))
            .read_line(&mut line)
    };
    result.map_err(|error| output::unreadable(&"the key", &error))?;

    match line.trim() {
        "" => Err(Failure::new(
            Exit::Usage,
            "no key was given. Paste it at the prompt, or run: authrai login URL < key.txt",
        )),
        key => Ok(key.to_owned()),
    }
}

fn prompt_without_echo(terminal: &io::Stdin, line: &mut String) -> io::Result<usize> {
    let _ = write!(io::stderr(), "API key or operator key: ");
    let original = tcgetattr(terminal);
    if let Ok(mut silent) = original.clone() {
        silent.local_modes.remove(LocalModes::ECHO);
        let _ = tcsetattr(terminal, OptionalActions::Now, &silent);
    }

    let result = terminal.lock().read_line(line);

    if let Ok(original) = original {
        let _ = tcsetattr(terminal, OptionalActions::Now, &original);
    }
    let _ = writeln!(io::stderr());
    result
}
