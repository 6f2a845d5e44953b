//! Catches obvious mistakes in a stdio server's command. This is not a security boundary.

use std::path::{Component, Path, PathBuf};

use authrai_cli::{Exit, Failure};
use authrai_gateway::config::{Config, Setting, UpstreamConfig};
use authrai_text::untrusted;

use super::{
    config_text::neighbors,
    entry::{SECRETS, absolute, with_home},
};

pub const NOT_A_SANDBOX: &str = "The gateway is not a sandbox: a command runs as the gateway's user, \
    and can read its files, including other upstreams' secrets. To confine a server, start it with \
    `docker run -i` or `bwrap`.";

/// Environment variables that name directories that a server needs to run, as opposed to
/// directories that it exposes to callers.
const RUNTIME_VARIABLES: [&str; 6] = ["HOME", "NODE_PATH", "PATH", "PWD", "PYTHONPATH", "TMPDIR"];
/// The flags of package runners that take a value.
const RUNNER_OPTIONS: &str = "-p -w --cache --default-index --directory --env-file \
    --extra-index-url --index --index-url --prefix --python --registry --with";
/// The flags of `docker run` that take no value.
const DOCKER_SWITCHES: &str = "-d -i -it -q -t -ti --init --interactive --privileged --quiet \
    --read-only --rm --tty";

/// A command's program, and its arguments with the secrets blanked.
pub struct CommandLine<'a> {
    program: &'a str,
    args: Vec<&'a str>,
}

/// A package or image that a runner such as `npx` downloads.
pub struct Package<'a> {
    pub name: &'a str,
    /// The runner's separator between a name and an exact version, such as `@` or `==`.
    pub separator: &'static str,
}

impl Package<'_> {
    pub fn is_pinned(&self) -> bool {
        let Some((name, version)) = self.name.rsplit_once(['@', '=', ':', '#']) else {
            return false;
        };

        let is_hash = version.len() >= 40 && version.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_range = name.ends_with(['>', '<', '~', '!'])
            || version.contains(['*', '/', ' '])
            || version.ends_with(".x")
            || (self.separator == "@" && version.split('.').count() < 3);
        let is_number = version.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit());
        is_hash || (is_number && !is_range)
    }
}

impl<'a> CommandLine<'a> {
    pub fn new(command: &'a str, args: Vec<&'a str>) -> Self {
        Self { program: command.rsplit('/').next().unwrap_or(command), args }
    }

    pub fn of(upstream: &'a UpstreamConfig) -> Option<Self> {
        Some(Self::new(upstream.command.as_deref()?, upstream.args.iter().map(plain).collect()))
    }

    /// Returns the package or image that the command downloads.
    pub fn package(&self) -> Option<Package<'a>> {
        let (args, separator) = match (self.program, self.args.as_slice()) {
            ("npx" | "bunx" | "pnpx", args)
            | ("npm", ["exec", args @ ..])
            | ("bun", ["x", args @ ..])
            | ("pnpm" | "yarn", ["dlx", args @ ..]) => (args, "@"),
            ("uvx", args) | ("uv", ["tool", "run", args @ ..]) | ("pipx", ["run", args @ ..]) => {
                (args, "==")
            }
            ("docker" | "podman", ["run", args @ ..]) => (args, ":"),
            _ => return None,
        };

        let mut args = args.iter().copied();
        let name = loop {
            let arg = args.next()?;
            if let Some(("--package" | "--from" | "--spec", name)) = arg.split_once('=') {
                break name;
            }
            if !arg.starts_with('-') {
                break arg;
            }

            let takes_value = match separator {
                ":" => !arg.contains('=') && !DOCKER_SWITCHES.split(' ').any(|flag| flag == arg),
                "@" if arg == "-p" => false,
                _ => RUNNER_OPTIONS.split(' ').any(|flag| flag == arg),
            };
            if takes_value {
                args.next();
            }
        };

        (!name.is_empty() && !name.starts_with(['.', '/'])).then_some(Package { name, separator })
    }

    fn is_confined(&self) -> bool {
        ["docker", "podman", "bwrap"].contains(&self.program)
    }

    /// Returns the parts of the arguments that may be paths on this machine. For a container, only
    /// its mounts are returned, because it cannot see other paths.
    fn paths(&self) -> Vec<&'a str> {
        if !self.is_confined() {
            return self.args.iter().copied().flat_map(pieces).collect();
        }

        let mut paths = Vec::new();
        let mut previous = "";
        for &arg in &self.args {
            let (flag, value) = if arg.starts_with('-')
                && let Some(pair) = arg.split_once('=')
            {
                pair
            } else if let Some(volume) = arg.strip_prefix("-v") {
                ("-v", volume)
            } else {
                (previous, arg)
            };

            match (flag, value) {
                ("-v" | "--volume", volume) => paths.extend(volume.split(':').next()),
                ("--mount", mount) => paths.extend(mount.split(',').filter_map(|option| {
                    option.strip_prefix("src=").or(option.strip_prefix("source="))
                })),
                (flag, path) if flag.starts_with("--") && flag.contains("bind") => paths.push(path),
                _ => {}
            }
            previous = arg;
        }
        paths
    }
}

/// Fails if the command of the upstream `name` is given a path that leads to a gateway's own files.
pub fn reject_exposure(config: &Config, name: &str) -> Result<(), Failure> {
    let upstream = &config.upstreams[name];
    let Some(command) = CommandLine::of(upstream) else { return Ok(()) };

    let mut paths = command.paths();
    for (variable, value) in &upstream.env {
        if !command.is_confined() && !RUNTIME_VARIABLES.contains(&variable.as_str()) {
            paths.extend(pieces(plain(value)));
        }
    }

    let mut protected = own_files(config);
    protected.extend(neighbors(&config.path).iter().flat_map(own_files));

    let cwd = config.folder().join(upstream.cwd.as_deref().unwrap_or(Path::new("")));
    for path in paths.into_iter().filter(|path| !path.is_empty()) {
        let served = resolve_path(&cwd.join(with_home(path)));
        let exposed =
            protected.iter().find(|file| file.starts_with(&served) || served.starts_with(file));
        let Some(exposed) = exposed else { continue };

        let message = format!(
            "the path {} would serve the gateway's own files ({}), so a caller could read its \
             secrets or change its commands. Serve another directory, such as ./files, or keep the \
             gateway's files elsewhere with --config DIRECTORY/gateway.yaml",
            untrusted::quoted(path),
            exposed.display()
        );
        return Err(Failure::new(Exit::Config, message));
    }
    Ok(())
}

fn own_files(config: &Config) -> Vec<PathBuf> {
    let mut relative = vec![Path::new(SECRETS)];
    relative.extend(config.session_key_file.as_deref());
    relative.extend(config.tls.as_ref().map(|tls| tls.key_file.as_path()));
    for upstream in config.upstreams.values() {
        relative.extend(upstream.secret_file.as_deref());
        relative.extend(upstream.gateway_secret_file.as_deref());

        let named = upstream.env.values().chain(upstream.headers.values());
        for setting in named.chain(&upstream.args) {
            if let Setting::SecretFile(file) = setting {
                relative.push(file.as_path());
            }
        }
    }

    let mut files = vec![resolve_path(&config.path)];
    files.extend(config.upstreams.keys().map(|name| resolve_path(&config.tools_file(name))));
    files.extend(relative.into_iter().map(|file| resolve_path(&config.folder().join(file))));
    files
}

/// Like `canonicalize`, but the last components of the path need not exist yet.
fn resolve_path(path: &Path) -> PathBuf {
    let mut real = PathBuf::new();
    for component in absolute(path).components() {
        if component == Component::ParentDir {
            real.pop();
        } else {
            real.push(component);
            real = real.canonicalize().unwrap_or(real);
        }
    }
    real
}

/// Returns a value, and its parts if it is a list or `--flag=path`.
fn pieces(value: &str) -> impl Iterator<Item = &str> {
    value.split(['=', ',', ':']).chain([value])
}

fn plain(setting: &Setting) -> &str {
    setting.as_plain().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(line: &str) -> CommandLine<'_> {
        let (program, args) = line.split_once(' ').unwrap();
        CommandLine::new(program, args.split(' ').collect())
    }

    #[test]
    fn only_an_exact_version_pins_a_package() {
        for (line, expected) in [
            ("npx -y @scope/server dir", Some("@scope/server")),
            ("/usr/bin/npx server@latest", Some("server@latest")),
            ("pnpm dlx server@1", Some("server@1")),
            ("npx --package=server@^1.2.3 run", Some("server@^1.2.3")),
            ("uvx --python 3.12 server>=1.2", Some("server>=1.2")),
            ("docker run -i -e KEY host:5000/server", Some("host:5000/server")),
            ("npx -p @scope/server@1.2.3 run", None),
            ("pipx run --spec server==1.2 run", None),
            ("docker run --rm -v a:b server:v1.2", None),
            ("node server.js", None),
        ] {
            let unpinned = command(line).package().filter(|package| !package.is_pinned());
            assert_eq!(unpinned.map(|package| package.name), expected, "{line}");
        }
    }

    #[test]
    fn a_container_is_given_only_the_sources_of_its_mounts() {
        for line in [
            "docker run -v /a:/b:ro image /b",
            "docker run --volume=/a:/b image",
            "podman run --mount type=bind,src=/a,dst=/b image",
            "bwrap --ro-bind /a /b --chdir / server",
        ] {
            let mut paths = command(line).paths();
            paths.retain(|path| !path.is_empty());
            assert_eq!(paths, ["/a"], "{line}");
        }
    }
}
