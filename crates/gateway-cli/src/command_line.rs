//! Catches obvious mistakes in a stdio server's command. This is not a security boundary.

use authrai_cli::Failure;
use authrai_gateway::{
    config::{Config, UpstreamConfig},
    exposure,
};

use super::config_text::{invalid, neighbors};

pub const NOT_A_SANDBOX: &str = "The gateway is not a sandbox: a command runs as the gateway's user, \
    and can read its files, including other upstreams' secrets. To confine a server, start it with \
    `docker run -i` or `bwrap`.\nWithout a `cwd` (--cwd in `add`), each process starts in a new \
    temporary directory. Relative paths and lasting files need one.";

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
        let args = upstream.args.iter().map(|arg| arg.as_plain().unwrap_or_default());
        Some(Self::new(upstream.command.as_deref()?, args.collect()))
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
}

/// Fails if the command of the upstream `name` is given the files of this gateway or one nearby.
/// Call it once the upstream's values are in their files, since loading `config` missed them.
pub fn reject_exposure(config: &Config, name: &str) -> Result<(), Failure> {
    let files: Vec<_> =
        neighbors(&config.path).iter().chain([config]).flat_map(exposure::own_files).collect();
    exposure::check(config, name, &files).map_err(invalid)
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
}
