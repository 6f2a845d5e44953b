"""Someone who follows the documentation, with an empty home directory and without Rust."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from release import FILES, NAMES

TIMEOUT_S = 600
#: The variables that a machine may need to download other people's packages.
NETWORK_VARIABLES = re.compile(r"SSL_CERT_\w+|\w+_CA_(BUNDLE|CERTS)|\w+_PROXY", re.IGNORECASE)


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def link_programs(folder):
    """Links every program on the PATH into `folder`, except Rust's and any installed AuthRAI."""
    for directory in os.get_exec_path():
        for program in Path(directory).glob("*"):
            link = folder / program.name
            if not program.name.startswith(("authrai", "cargo", "rust")) and not link.is_symlink():
                link.symlink_to(program.absolute())


class Reader(contextlib.ExitStack):
    """Runs commands with package managers that know only the release files, which `files_url` serves."""

    def __init__(self, home, programs, files_url):
        super().__init__()
        self.home = home
        self.files_url = files_url
        self.folder = home / "work"
        self.folder.mkdir()

        self.env = {name: value for name, value in os.environ.items() if NETWORK_VARIABLES.fullmatch(name)}
        self.env |= {
            "HOME": str(home),
            "PATH": f"{home}/.local/bin:{programs}",
            "CARGO_NET_OFFLINE": "true",
            "PIP_FIND_LINKS": FILES.as_uri(),
            "PIP_NO_INDEX": "1",
            "UV_FIND_LINKS": str(FILES),
            "UV_OFFLINE": "1",
            "npm_config_prefix": f"{home}/.local",
            "npm_config_registry": files_url,
        }

        # Unlike variables, this file also applies to the servers that the gateway starts.
        settings = [f"@authrai:registry={files_url}", "ignore-scripts=true", "audit=false", "update-notifier=false"]
        (home / ".npmrc").write_text("\n".join(settings))

    def allow_public_npm_packages(self, commands):
        """Opens the public registry for these commands. Our own scope stays local."""
        assert not re.search(r"\bnp[mx] .* authrai", commands), "an unscoped name would come from the public registry"
        del self.env["npm_config_registry"]

    def _spawn(self, commands, output, wrapper=()):
        script = "\n".join(commands).replace(NAMES["downloads"], self.files_url)
        process = subprocess.Popen(
            [*wrapper, "bash", "-e", "-o", "pipefail", "-c", script],
            cwd=self.folder,
            env=self.env,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            text=True,
        )
        self.callback(kill_group, process)
        return process

    def run(self, *commands, wrapper=()):
        """Runs commands that must succeed, in one shell, and returns their output."""
        process = self._spawn(commands, subprocess.PIPE, wrapper)
        output, _ = process.communicate(timeout=TIMEOUT_S)
        assert process.returncode == 0, f"{commands} exited with {process.returncode}:\n{output}"
        return output

    def start(self, *commands, until):
        """Starts a server in another terminal. Returns the match once its output has the pattern `until`."""
        log = self.enter_context(tempfile.NamedTemporaryFile(dir=self.home))
        process = self._spawn(commands, log)

        deadline = time.monotonic() + TIMEOUT_S
        while True:
            output = Path(log.name).read_text(errors="replace")
            if found := re.search(until, output):
                return found
            assert process.poll() is None and time.monotonic() < deadline, f"{commands} did not start:\n{output}"
            time.sleep(0.05)

    def start_node(self, command):
        """Runs a command that ends with `dev` on a free port, and returns the node's `export` line."""
        return self.start(f"{command} --listen {free_address()}", until=r"(export .*)\n")[1]


def kill_group(process):
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
