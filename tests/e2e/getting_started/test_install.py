"""The packages for uvx and npx, installed as docs/install.md says, on a machine without Rust or a registry."""

import contextlib
import os
import pty
import re
import shutil
import signal
import subprocess
import sys
import time

import pytest

from support.harness import ROOT, TIMEOUT_S, free_port, wait_until_ready

pytestmark = pytest.mark.nightly

PAGE = (ROOT / "docs/install.md").read_text()
VERSION = re.search(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
#: npx unpacks local archives on every run, and the debug binary is large.
INSTALL_TIMEOUT_S = 6 * TIMEOUT_S
#: Stands in for the binary. It reports each signal, and exits on SIGTERM.
SIGNAL_REPORTER = f"""#!{sys.executable}
import signal
signals = signal.SIGHUP, signal.SIGINT, signal.SIGTERM
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
print("ready", flush=True)
while (received := signal.sigwait(signals)) != signal.SIGTERM:
    print(received.name, flush=True)
raise SystemExit(7)
"""


def package(binary, folder):
    command = [sys.executable, ROOT / "deploy/cli-packages", binary, VERSION, "linux-x64", folder, "--level", "0"]
    subprocess.run(command, check=True)


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    folder = tmp_path_factory.mktemp("files")
    subprocess.run(["strip", "-o", folder / "stripped", os.environ["AUTHRAI_BIN"]], check=True)
    package(folder / "stripped", folder)
    yield folder
    shutil.rmtree(folder)


@pytest.fixture
def user(tmp_path):
    """The environment of a user who has only a shell, Python, uv and Node.js."""
    tools, home = tmp_path / "bin", tmp_path / "home"
    tools.mkdir()
    home.mkdir()
    search = os.pathsep.join([*map(str, ROOT.glob("target/sdk/uv-*/bin")), os.environ["PATH"]])
    for name in "sh", "bash", "python3", "uv", "uvx", "node", "npm", "npx":
        (tools / name).symlink_to(os.path.realpath(shutil.which(name, path=search)))
    yield {"PATH": str(tools), "HOME": str(home), "UV_OFFLINE": "1"}
    shutil.rmtree(home)


def documented(runner):
    """Returns the page's command that runs `authrai` with this tool, without its subcommand."""
    return re.search(rf"^\$ ({runner} .* authrai) dev$", PAGE, re.MULTILINE)[1]


def shell(script, user, folder):
    options = {"cwd": folder, "env": user, "capture_output": True, "text": True, "timeout": INSTALL_TIMEOUT_S}
    return subprocess.run(["bash", "-ec", script], **options)


@contextlib.contextmanager
def session(command, **options):
    """Starts a command in its own session, and kills whatever is left of it."""
    with subprocess.Popen(command, start_new_session=True, text=True, **options) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


@pytest.mark.parametrize("runner", ["uvx", "npx"])
def test_after_the_export_line_a_fresh_shell_has_the_cli_and_reaches_the_node(runner, files, user, tmp_path):
    assert shell(f"{documented(runner)} no-such-command", user, files).returncode == 64
    address, out = f"127.0.0.1:{free_port()}", tmp_path / "out"
    command = ["bash", "-c", f"{documented(runner)} dev --listen {address} --data-dir {tmp_path}/data"]
    with out.open("w") as log, session(command, cwd=files, env=user, stdout=log, stderr=log) as node:
        deadline = time.monotonic() + INSTALL_TIMEOUT_S
        while not (export := re.search(r"export .*\n", out.read_text())):
            assert node.poll() is None and time.monotonic() < deadline, out.read_text()
            time.sleep(0.02)
        wait_until_ready(f"http://{address}", node, out)
        assert shell("authrai --version", user, tmp_path).returncode == 127
        created = shell(f"{export[0]}authrai agent create crawler --owner search -o json", user, tmp_path)
        assert '"agent_' in created.stdout, created.stderr


def install(user, folder, *packages):
    """Installs npm packages whose binary is the signal reporter, and returns the launcher."""
    (folder / "reporter").write_text(SIGNAL_REPORTER)
    package(folder / "reporter", folder)
    archives = " ".join(f"./authrai-{name}-{VERSION}.tgz" for name in packages)
    installed = shell(f"npm install --ignore-scripts --offline --prefix . {archives}", user, folder)
    assert installed.returncode == 0, installed.stderr
    return folder / "node_modules/.bin/authrai"


def test_the_launcher_forwards_signals_and_the_exit_code(user, tmp_path):
    launcher = install(user, tmp_path, "cli", "cli-linux-x64")
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with session([launcher], env=user, **pipes) as process:
        assert process.stdout.readline() == "ready\n"
        for sent in signal.SIGHUP, signal.SIGINT:
            process.send_signal(sent)
            assert process.stdout.readline() == f"{sent.name}\n"
        process.terminate()
        assert process.wait(TIMEOUT_S) == 7


def test_the_launcher_dies_from_the_signal_that_killed_the_binary(user, tmp_path):
    launcher = install(user, tmp_path, "cli", "cli-linux-x64")
    (tmp_path / "node_modules/@authrai/cli-linux-x64/bin/authrai").write_text("#!/bin/sh\nkill -$1 $$\n")
    assert subprocess.run([launcher, "TERM"], env=user, timeout=TIMEOUT_S).returncode == -signal.SIGTERM
    assert subprocess.run([launcher, "KILL"], env=user, timeout=TIMEOUT_S).returncode == 128 + signal.SIGKILL


def test_the_launcher_does_not_repeat_a_terminals_ctrl_c(user, tmp_path):
    launcher = install(user, tmp_path, "cli", "cli-linux-x64")
    keyboard, terminal = map(os.fdopen, pty.openpty())
    with keyboard, terminal, session([launcher], env=user, stdin=terminal, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == "ready\n"
        process.send_signal(signal.SIGINT)
        # The reply shows that the launcher has handled its signals.
        process.send_signal(signal.SIGHUP)
        assert process.stdout.readline() == "SIGHUP\n"
        process.terminate()
        assert process.stdout.read() == ""


def test_the_launcher_names_a_missing_platform_package(user, tmp_path):
    done = shell(str(install(user, tmp_path, "cli")), user, tmp_path)
    assert done.returncode == 69 and "@authrai/cli-linux-x64 is missing" in done.stderr
