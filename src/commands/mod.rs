//! The CLI, with one file per command. Parses flags and configuration, runs the command, and turns
//! its result into a message and an exit code.

mod backup;
mod certs;
mod cluster;
mod config;
mod configuration;
mod exit;
mod explain;
mod health;
mod help;
mod overrides;
mod run;
mod stopped;
mod stopped_export;
#[cfg(test)]
mod suggestion_tests;

use std::path::PathBuf;
use std::process::ExitCode;

use authrai_cli::output::print;
use authrai_cli::{Exit, Failure, agent, audit, completions, key, output, remote, usage};
use authrai_sys::{output::within_timeout, variables};
use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand, error::ErrorKind};
use clap_complete::{CompleteEnv, Shell};

use overrides::{NodeFlags, Overrides};

use crate::server::BootstrapMode;

/// Identity and short-lived tokens for AI agents.
#[derive(Debug, Parser)]
#[command(
    name = "authrai",
    version,
    propagate_version = true,
    arg_required_else_help = true,
    after_help = EXAMPLES,
    after_long_help = format!("{EXAMPLES}\n\n{EXIT_CODES}")
)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "\
Examples:
  authrai dev                                  # start a node for evaluation
  authrai login http://127.0.0.1:8080          # store its key for the commands below
  authrai agent create crawler --owner search  # register an agent
  authrai token issue crawler --scope db.read  # issue it a token

Run `authrai COMMAND --help` for help on a command, or `authrai --help` for exit codes.";

const EXIT_CODES: &str = "\
Exit codes:
   0  success, or a clean shutdown
   1  a check failed
  64  invalid arguments
  65  data is corrupt or has an unsupported version
  66  a file cannot be read
  69  an address is unavailable, or a service is unreachable
  70  internal error
  73  a file or directory cannot be created or written
  74  the disk failed or is full
  75  try again: an approval is pending, the data directory is in use, or a restart will help
  77  a call was denied
  78  the configuration is invalid, or the node is not initialized
  79  a call would exceed a budget
 130  stopped by a signal before requests finished or the node joined";

#[derive(Debug, Subcommand)]
enum Command {
    /// Start a node for evaluation, without a configuration file
    #[command(after_help = "\
The node keeps its data in .authrai in the working directory; delete that directory to start \
over. Every start prints the API key and the operator key, which are saved in \
~/.config/authrai/dev-keys.")]
    Dev(run::dev::Dev),
    /// Start a production node
    Serve(run::serve::Serve),
    /// Create, diagnose and administer a cluster
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Protect MCP servers and HTTP APIs that you cannot change
    #[command(subcommand)]
    Gateway(authrai_gateway_cli::Command),
    /// Back up and restore a cluster
    #[command(subcommand)]
    Backup(backup::Command),
    /// Read, verify and monitor the audit log
    #[command(subcommand)]
    Audit(audit::Command),
    /// Show the configuration and its reference
    #[command(subcommand)]
    Config(config::Command),
    /// Check whether a node is ready; exits with 0 if it is
    Health(health::Health),
    /// Create, rotate and delete API keys
    #[command(subcommand)]
    Key(key::Command),
    /// Explain an API error code and how to fix it
    Explain {
        /// The `code` from an error response, such as not_ready; omit it to list all codes as
        /// Markdown
        code: Option<String>,
    },
    /// Print a shell completion script
    #[command(after_help = "\
The script also completes IDs by querying the current context's node (see authrai login).")]
    Completions {
        /// Shell to generate completions for
        shell: Shell,
    },
    /// Print man pages, the OpenAPI document or the schema of files
    #[command(subcommand)]
    Docs(Docs),
}

#[derive(Debug, Subcommand)]
enum Docs {
    /// Print the man page, or write all man pages to a directory
    Man {
        /// Write a page per command to this directory: authrai.1, authrai-dev.1 and so on
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
    },
    /// Print the API's OpenAPI document
    Openapi,
    /// Print the JSON Schema of configuration files, for editors
    Schema,
}

/// Parses the process arguments and runs the command.
pub fn run() -> ExitCode {
    if let Some(failure) = authrai_gateway::sandbox::launch_if_asked() {
        return failure;
    }

    // Must run before much is allocated, or any thread starts. Failure only costs memory.
    let _ = authrai_sys::platform::disable_huge_pages();
    // Exits the process if a shell is requesting completions.
    CompleteEnv::with_factory(command).complete();

    let arguments: Vec<String> =
        std::env::args_os().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
    if let Some(matches) = parse_git_helper(&arguments) {
        return report(dispatch(&matches));
    }

    let parser = parser_for(arguments.first().map_or("", String::as_str));
    match parser.try_get_matches() {
        Ok(matches) => report(dispatch(&matches)),
        Err(error) => report_unparsed(error, &arguments),
    }
}

/// Parses a valid call of git's credential helper. Git starts it twice per command, and building the
/// other commands would take most of its time.
fn parse_git_helper(arguments: &[String]) -> Option<ArgMatches> {
    if arguments.get(..2)? != ["token", "git-credential"] {
        return None;
    }

    let token = clap::Command::new("token").subcommand(agent::git_command());
    clap::Command::new("authrai").subcommand(token).try_get_matches().ok()
}

/// Runs the command that `matches` selects.
fn dispatch(matches: &ArgMatches) -> Result<(), Failure> {
    let mut words = Vec::new();
    let mut flags = matches;
    while let Some((word, inner)) = flags.subcommand() {
        words.push(word);
        flags = inner;
    }

    match words[..] {
        ["token"] => block_on(agent::token(flags)),
        ["token", "delegate"] => block_on(agent::delegate(flags)),
        ["token", "git-credential"] => block_on(agent::git_credential(flags)),
        ["call", "decide"] => block_on(agent::call::run(flags)),
        ["resource", "tools"] => block_on(authrai_gateway_cli::tools::run(flags)),
        ["check"] => configuration::check::run(flags),
        ["plan"] => block_on(configuration::plan(flags)),
        ["apply"] => block_on(configuration::apply(flags)),
        _ => match remote::work(&words, flags) {
            Some(work) => block_on(work),
            None => dispatch_derived(matches, flags),
        },
    }
}

/// Runs one of the commands that [`Command`] declares. `flags` are its innermost `matches`.
fn dispatch_derived(matches: &ArgMatches, flags: &ArgMatches) -> Result<(), Failure> {
    let cli = Cli::from_arg_matches(matches).unwrap_or_else(|error| error.exit());

    match cli.command {
        Command::Dev(args) => block_on(run::dev::run(args)),
        Command::Serve(args) => block_on(run::serve::run(args, BootstrapMode::Forbidden)),
        Command::Cluster(command) => block_on(cluster::run(command)),
        Command::Audit(audit::Command::Export { out, format })
            if let Some(data_dir) = flags.get_one::<PathBuf>("data-dir") =>
        {
            stopped_export::run(data_dir, &out, format, flags)
        }
        Command::Audit(command) => block_on(audit::run(command, flags)),
        Command::Gateway(command) => block_on_threads(
            authrai_gateway_cli::worker_threads(),
            authrai_gateway_cli::run(command, flags),
        ),
        Command::Backup(command) => backup::run(command),
        Command::Config(command) => config::run(command),
        Command::Health(args) => block_on(health::run(args)),
        Command::Key(command) => key::run(&command),
        Command::Explain { code } => explain::run(code.as_deref()),
        Command::Completions { shell } => completions::completions(shell),
        Command::Docs(Docs::Man { out }) => completions::man(command(), out.as_deref()),
        Command::Docs(Docs::Schema) => configuration::schema(),
        Command::Docs(Docs::Openapi) => print(authrai_api::DOCUMENT),
    }
}

/// Builds the full command tree.
fn command() -> clap::Command {
    command_with(None)
}

/// Builds enough of the tree to parse a command line that starts with `word`.
fn parser_for(word: &str) -> clap::Command {
    let program = command_with(Some(word));
    // If `word` is not a command name, it is a flag or a typo. Those need the full tree.
    let is_command = program.get_subcommands().any(|subcommand| subcommand.get_name() == word);
    if is_command { program } else { command() }
}

fn command_with(only: Option<&str>) -> clap::Command {
    let mut program = remote::extend(Cli::command(), only)
        .subcommand(configuration::check::command())
        .mut_subcommand("token", agent::with_flags)
        .mut_subcommand("gateway", authrai_gateway_cli::with_flags)
        .mut_subcommand("audit", |group| audit::with_flags(stopped_export::with_flag(group)));

    if program.find_subcommand("resource").is_some() {
        program = program.mut_subcommand("resource", |group| {
            group.subcommand(authrai_gateway_cli::tools::command())
        });
    }
    if program.find_subcommand("call").is_some() {
        program = program.mut_subcommand("call", |group| group.subcommand(agent::call::command()));
    }

    help::add_to(program)
}

/// Prints the help, the version or a usage error, and returns the exit code.
fn report_unparsed(error: clap::Error, arguments: &[String]) -> ExitCode {
    let code = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => ExitCode::SUCCESS,
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => ExitCode::from(Exit::Usage as u8),
        _ => return report(Err(usage::failure(error, &command(), arguments))),
    };

    // The stream may be closed; the exit code still reports the result.
    let _ = error.print();
    code
}

/// Prints a command's error, if any, and returns its exit code.
fn report(result: Result<(), Failure>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(Failure { exit, message, .. }) => {
            within_timeout(move || output::note(&message));
            ExitCode::from(exit as u8)
        }
    }
}

fn block_on(work: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    block_on_threads(None, work)
}

/// Runs `work` with this many worker threads, or with tokio's default.
fn block_on_threads(
    workers: Option<usize>,
    work: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    variables::check(variables::RUNTIME)?;
    authrai_net::install_crypto_provider();

    let mut builder = tokio::runtime::Builder::new_multi_thread();
    if let Some(workers) = workers {
        builder.worker_threads(workers);
    }
    let runtime = builder.enable_all().build().map_err(|error| {
        Failure::new(Exit::Internal, format!("cannot start the runtime: {error}"))
    })?;

    let result = runtime.block_on(work);
    // After a failure, some tasks may still be running. Give the runtime time to drop them, because
    // dropping them kills the child processes that the gateway started.
    runtime.shutdown_timeout(std::time::Duration::from_millis(500));
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Scripts and docs rely on these command names, which clap derives from variant names.
    const WORDS: &str = "\
dev
serve
cluster init certs join status admit remove transfer-leader raise-version confirm-clock replace replace-operator-key
gateway add confine import pin remove run status
backup create verify restore suspended lift
audit verify monitor checkpoint proof consistency keys export
config show reference
health
key generate
explain
completions
docs man openapi schema
";

    #[test]
    fn command_names_are_stable() {
        let mut words = String::new();
        for command in Cli::command().get_subcommands() {
            words += command.get_name();
            for inner in command.get_subcommands() {
                words += &format!(" {}", inner.get_name());
            }
            words += "\n";
        }
        assert_eq!(words, WORDS);
    }

    /// Returns `command` and all its descendants, each with the words that invoke it.
    fn tree(command: &clap::Command, path: String) -> Vec<(String, &clap::Command)> {
        let mut all = Vec::new();
        for inner in command.get_subcommands() {
            all.extend(tree(inner, format!("{path} {}", inner.get_name())));
        }
        all.push((path, command));
        all
    }

    #[tier::extended]
    #[test]
    fn every_command_is_parsed_as_in_the_full_tree() {
        // A command's position depends on how many come before it.
        let described = |it: &clap::Command| format!("{:?}", it.clone().display_order(0));
        for full in command().get_subcommands() {
            let word = full.get_name();
            let parser = parser_for(word);
            let partial = parser.find_subcommand(word).unwrap();
            assert!(described(partial) == described(full), "{word}");
        }
    }

    #[test]
    fn there_are_at_most_30_top_level_commands() {
        assert!(command().get_subcommands().count() <= 30, "nest the new command in a group");
    }

    #[test]
    fn the_help_lists_every_command_once() {
        let mut program = command();
        let help = program.render_help().to_string();
        let (groups, _) = help.split_once("Options:").unwrap();
        for name in
            program.get_subcommands().map(clap::Command::get_name).filter(|it| *it != "help")
        {
            assert_eq!(groups.matches(&format!("\n  {name} ")).count(), 1, "{name}");
        }
    }

    #[test]
    fn every_command_has_an_example_that_parses() {
        let program = command();
        // The parser of `--key` reads the file, which the examples do not create.
        let any_key = |arg: clap::Arg| {
            if arg.get_id() == "key" { arg.value_parser(clap::value_parser!(String)) } else { arg }
        };
        let mut parser = command()
            .mut_subcommand("gateway", authrai_gateway_cli::with_flags)
            .mut_subcommand("audit", |audit| audit.mut_subcommands(|it| it.mut_args(any_key)));
        for (path, command) in tree(&program, "authrai".into()) {
            let help = command.get_after_help().map_or_default(ToString::to_string);
            let examples: Vec<_> = help
                .lines()
                .skip_while(|line| *line != "Examples:")
                .skip(1)
                .take_while(|line| line.starts_with("  authrai"))
                .collect();
            assert!(!examples.is_empty(), "add an example for `{path}` to examples.txt");
            for example in examples {
                let words = shlex::split(example).unwrap().into_iter();
                let words = words.take_while(|word| word != "<" && word != ">");
                if let Err(error) = parser.try_get_matches_from_mut(words) {
                    panic!("{example}\n{error}");
                }
            }
        }
    }

    #[test]
    fn the_help_shows_every_spelling() {
        for (path, command) in tree(&command(), "authrai".into()) {
            assert!(!command.is_hide_set() && command.get_all_aliases().next().is_none(), "{path}");
            for arg in command.get_arguments() {
                let hidden_aliases = arg.get_aliases().unwrap_or_default();
                assert!(
                    !arg.is_hide_set() && hidden_aliases.is_empty(),
                    "{path}: {}",
                    arg.get_id()
                );
            }
        }
    }

    /// clap checks this only with debug assertions, which our profiles disable.
    #[test]
    fn no_name_shadows_a_command_or_a_flag() {
        for (path, command) in tree(&command(), "authrai".into()) {
            let verbs = command.get_subcommands().map(clap::Command::get_name);
            let flags = command
                .get_arguments()
                .flat_map(|it| it.get_all_aliases().into_iter().flatten().chain(it.get_long()));
            for mut names in [verbs.collect::<Vec<_>>(), flags.collect()] {
                names.sort_unstable();
                assert!(names.windows(2).all(|pair| pair[0] != pair[1]), "{path}: {names:?}");
            }
        }
    }
}
