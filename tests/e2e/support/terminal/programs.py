"""Runs the Python and TypeScript programs in docs/ as a reader would."""

import contextlib
import os
import re
import socket
import subprocess
import sys
import time
from pathlib import Path

from support.harness import ROOT, TIMEOUT_S, free_port
from support.terminal.fences import SHELLS, fences, steps

DOCS = ROOT / "docs"
LANGUAGES = {"python": [sys.executable, "{}.py"], "typescript": ["node", "{}.mjs"]}


def blocks(language, page):
    """Returns the text of a page's blocks in a language. Shell blocks also save the files that precede them."""
    text = (DOCS / page).read_text()
    if language in SHELLS:
        return [step.text for step in steps(text, [language])]
    return [fence.text for fence in fences(text) if fence.language == language]


class Reader:
    """A reader who has pasted a node's `export` line, and uses a free port instead of the documented 8000."""

    def __init__(self, node, folder, language):
        self.folder, self.language, self.port = folder, language, free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.env = dict(re.findall(r"(AUTHRAI_\w+)=(\S+)", node.export))
        (folder / "node_modules").symlink_to(Path(os.environ["NODE_PACKAGES"]) / "node_modules")

    def save(self, text, name):
        """Writes a program, and returns the command that runs it."""
        runtime, file = LANGUAGES[self.language]
        (self.folder / file.format(name)).write_text(text.replace("8000", str(self.port)))
        return [runtime, file.format(name)]

    @contextlib.contextmanager
    def started(self, command, **env):
        """Starts a command with piped output, and stops it when the block exits."""
        options = {"cwd": self.folder, "env": os.environ | self.env | env, "text": True}
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, text, **env):
        """Runs a program to completion."""
        with self.started(self.save(text, "main"), **env) as process:
            return finished(process)

    @contextlib.contextmanager
    def serving(self, text, **env):
        """Runs a program, and yields its process once it is listening on the port."""
        with self.started(self.save(text, "service"), **env) as process:
            deadline = time.monotonic() + TIMEOUT_S
            while not listens(self.port):
                assert process.poll() is None, process.stderr.read()
                assert time.monotonic() < deadline, "the service is not listening"
                time.sleep(0.05)
            yield process


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def finished(process):
    """Waits for a process to exit, and returns its status and output."""
    stdout, stderr = process.communicate(timeout=2 * TIMEOUT_S)
    return subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)
