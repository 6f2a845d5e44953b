//! Keeps stdio servers apart from the gateway's files, its secrets and the CLI's saved keys.
//!
//! The rule: no path that a server is given may be a protected path, contain one, or be inside one.
//! It catches configurations that serve those files to callers. It does not confine the process.
//!
//! Patterns are not evaluated. A pattern is treated as every existing path that starts with its
//! literal prefix, or as `/` if it could escape that prefix.

use std::{
    env,
    path::{Component, Path, PathBuf},
};

use authrai_sys::platform::ENVIRONMENT_FILE;
use percent_encoding::percent_decode_str;

use crate::{
    config::{Config, ConfigError, UpstreamConfig},
    secrets::Secrets,
    stdio::{TEMPORARY_PREFIX, is_inherited, temporary_parent},
};

/// The folder for secrets, next to `gateway.yaml`.
pub const SECRETS: &str = "secrets";
/// What separates the paths in a flag, a list, a URL or JSON.
const SEPARATORS: [char; 9] = ['=', ',', ':', ';', '?', '"', '\'', '[', ']'];
/// What ends a word in a shell command, but may also be part of a directory's name.
const SHELL_OPERATORS: [char; 7] = ['&', '|', '<', '>', '(', ')', '`'];
/// What starts a pattern, which a shell or the server may expand.
const PATTERNS: [char; 4] = ['*', '?', '[', '{'];
/// How many links Linux follows in one path.
const LINKS_MAX: usize = 40;

/// Checks that the upstream `name` is given no path that leads to one of `files`.
///
/// # Errors
/// If its working directory, or a path in its `args` or `env`, does.
pub fn check(config: &Config, name: &str, files: &[PathBuf]) -> Result<(), ConfigError> {
    let upstream = &config.upstreams[name];
    let Some(command) = &upstream.command else { return Ok(()) };

    let (cwd_key, cwd) = match &upstream.cwd {
        Some(cwd) => ("cwd", config.resolve(cwd)),
        None => ("the gateway's TMPDIR", temporary_parent().join(TEMPORARY_PREFIX)),
    };
    let mut given = vec![(cwd_key.to_owned(), cwd.clone())];
    for (key, text) in settings(config, name, command) {
        given.extend(paths_in(&text, &cwd).into_iter().map(|path| (key.clone(), path)));
    }

    // Whoever can replace a link also controls the file that it leads to.
    let mut protected = Vec::new();
    for file in files {
        let mut links = Vec::new();
        protected.push(resolve(file, &mut links));
        protected.append(&mut links);
    }

    for (key, path) in given {
        let path = resolve(&path, &mut Vec::new());
        let exposed =
            protected.iter().find(|file| file.starts_with(&path) || path.starts_with(file));
        let Some(exposed) = exposed else { continue };

        // Name the key and not its value, which may be a secret.
        return Err(ConfigError(format!(
            "upstreams.{name}: {key} leads to AuthRAI's own files ({}), so a caller could read \
             keys, or change commands and rules. Give the server a directory that holds only its \
             own files, such as a new subdirectory. To serve a project, keep the gateway's files \
             outside it, with --config DIRECTORY/gateway.yaml",
            exposed.display()
        )));
    }
    Ok(())
}

/// Returns the effective values that may name paths on this machine, each with its key.
fn settings(config: &Config, name: &str, command: &str) -> Vec<(String, String)> {
    let upstream = &config.upstreams[name];
    // An upstream whose secret cannot be read fails before its command starts.
    let value_of =
        |setting| Secrets::default().resolve(config.folder(), setting).unwrap_or_default();
    let program = command.rsplit('/').next().unwrap_or(command);
    let is_confined = ["docker", "podman", "bwrap"].contains(&program);

    let mut settings = Vec::new();
    let mut previous = String::new();
    for (index, setting) in upstream.args.iter().enumerate() {
        let arg = value_of(setting);
        let visible = if is_confined { mount_source(&previous, &arg) } else { Some(arg.as_str()) };
        settings.extend(visible.map(|text| (format!("args[{index}]"), text.to_owned())));
        previous = arg;
    }

    for (variable, setting) in &upstream.env {
        let value = value_of(setting);
        let changes_nothing = is_inherited(variable) && env::var(variable).as_ref() == Ok(&value);
        if !is_confined && !changes_nothing {
            settings.push((format!("env.{variable}"), value));
        }
    }
    settings
}

/// Returns the path that an argument passes into a container, which sees no other.
fn mount_source<'a>(previous: &str, arg: &'a str) -> Option<&'a str> {
    let (flag, value) = match (arg.strip_prefix("-v"), arg.split_once('=')) {
        (Some(volume), _) => ("-v", volume.trim_start_matches('=')),
        (None, Some(pair)) if arg.starts_with('-') => pair,
        (None, _) => (previous, arg),
    };

    match flag {
        "-v" | "--volume" => value.split(':').next(),
        "--mount" => value
            .split(',')
            .find_map(|option| option.strip_prefix("src=").or(option.strip_prefix("source="))),
        "--env-file" => Some(value),
        _ => (flag.starts_with("--") && flag.contains("bind") && !flag.contains('='))
            .then_some(value),
    }
}

/// Returns every path that a server in `cwd` could read from `text`. An ordinary word becomes a
/// path below `cwd`, which is harmless once `cwd` has passed the check.
fn paths_in(text: &str, cwd: &Path) -> Vec<PathBuf> {
    let whole = cwd.join(with_home(text));
    if whole.exists() {
        return vec![whole];
    }

    // A URL has a local path only if it has no host.
    let text = percent_decode_str(text).decode_utf8_lossy();
    let text = text.replace("file://localhost/", "=/").replace(":///", "=/").replace("://", "=");
    let text = with_variables(text);

    let ends_word = |c: char| c.is_whitespace() || "=:;\"'".contains(c);
    if text.split(SHELL_OPERATORS).flat_map(|part| part.split(ends_word)).any(can_escape_prefix) {
        return vec!["/".into()];
    }

    // `?` and `[` may be separators or patterns, so try both readings.
    let as_patterns = text.replace(PATTERNS, "*");
    let mut paths = vec![whole];
    for item in text.split(SEPARATORS).chain(as_patterns.split(SEPARATORS)) {
        let shell_words = item.split(SHELL_OPERATORS).flat_map(str::split_whitespace);
        for word in item.split_whitespace().chain(shell_words).chain([item]) {
            let word = word.strip_prefix('-').and_then(|flag| flag.get(1..)).unwrap_or(word);
            paths.extend(with_wildcard(&cwd.join(with_home(word))));
        }
    }
    paths
}

/// Returns whether `word` has a pattern that could expand to `..`, or into an absolute path.
fn can_escape_prefix(word: &str) -> bool {
    let Some((prefix, _)) = word.split_once(PATTERNS) else { return false };
    let directory = prefix.trim_end_matches(|c| c != '/');

    // No wildcard matches a leading dot, so `..` needs a literal one.
    let can_climb = word[directory.len()..]
        .split(['/', '{', ',', '}'])
        .filter_map(|name| name.strip_prefix('.'))
        .any(|rest| !rest.starts_with(char::is_alphanumeric));
    can_climb || (word.starts_with('{') && word.contains(['/', '~']))
}

/// Expands the variables that a server inherits, as a shell would.
fn with_variables(mut text: String) -> String {
    for (name, value) in env::vars_os() {
        let Some(name) = name.to_str().filter(|name| is_inherited(name)) else { continue };
        for reference in [format!("\"${name}\""), format!("${{{name}}}"), format!("${name}")] {
            text = text.replace(&reference, &value.to_string_lossy());
        }
    }
    text
}

/// Returns the part of `path` before its first `*`, and every existing name that starts like that.
fn with_wildcard(path: &Path) -> Vec<PathBuf> {
    let text = path.to_string_lossy();
    let Some((start, _)) = text.split_once('*') else { return vec![path.to_owned()] };

    let directory = Path::new(start.trim_end_matches(|c| c != '/'));
    let entries = directory.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
    entries
        .filter(|entry| entry.to_string_lossy().starts_with(start))
        .chain([start.into()])
        .collect()
}

/// Returns the paths that no server of this gateway may reach.
pub fn own_files(config: &Config) -> Vec<PathBuf> {
    // `.authrai` is the data directory of `authrai dev`.
    let mut named = vec![Path::new(SECRETS), Path::new(".authrai")];
    named.extend(config.session_key_file.as_deref());
    named.extend(config.authrai.ca_file.as_deref());
    if let Some(tls) = &config.tls {
        named.extend([tls.key_file.as_path(), tls.certificate_file.as_path()]);
    }
    named.extend(config.upstreams.values().flat_map(UpstreamConfig::files));

    let mut files = vec![config.path.clone(), ENVIRONMENT_FILE.into()];
    files.extend(config.upstreams.keys().map(|name| config.tools_file(name)));
    files.extend(named.into_iter().map(|file| config.resolve(file)));

    // The saved logins and development keys.
    files.push(with_home("~/.config/authrai"));
    let config_home = env::var_os("XDG_CONFIG_HOME").filter(|folder| !folder.is_empty());
    files.extend(config_home.map(|folder| Path::new(&folder).join("authrai")));

    // npm also reads its settings from the directories above a process's own.
    files.push(temporary_parent().join(format!("{TEMPORARY_PREFIX}*")));
    files
}

/// Like `canonicalize`, but the path need not exist yet. Adds the links that it follows to `links`.
fn resolve(path: &Path, links: &mut Vec<PathBuf>) -> PathBuf {
    let mut real = env::current_dir().unwrap_or_default();
    for component in path.components() {
        if component == Component::ParentDir {
            real.pop();
            continue;
        }

        real.push(component);
        if links.len() < LINKS_MAX
            && let Ok(target) = real.read_link()
        {
            links.push(real.clone());
            real = resolve(&real.with_file_name(target), links);
        }
    }

    // Some file systems ignore case.
    real.canonicalize().unwrap_or(real)
}

/// Expands a leading `~`, as many hosts and servers do.
pub fn with_home(path: &str) -> PathBuf {
    match (Path::new(path).strip_prefix("~"), env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => path.into(),
    }
}
