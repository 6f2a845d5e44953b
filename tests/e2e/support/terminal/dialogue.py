"""Drives a program in a terminal: a test waits for its output and types into it."""

import contextlib
import fcntl
import os
import pty
import queue
import re
import signal
import struct
import subprocess
import termios
import threading
import time

import pytest

from support.harness import TIMEOUT_S

ESCAPE_SEQUENCE = re.compile(r"\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(?:\x07|\x1b\\)|\r")


class Dialogue:
    def __init__(self, terminal):
        self.terminal, self.chunks, self.output, self.seen = terminal, queue.SimpleQueue(), b"", 0
        # A program blocks if nobody reads its output, and then cannot serve a redirect.
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        # The read fails once the program has exited.
        with contextlib.suppress(OSError):
            while chunk := os.read(self.terminal, 65536):
                self.chunks.put(chunk)
        self.chunks.put(b"")

    def expect(self, pattern):
        """Waits for a match in the output that follows the previous match, and returns it."""
        deadline = time.monotonic() + 2 * TIMEOUT_S
        while True:
            text = ESCAPE_SEQUENCE.sub("", self.output.decode(errors="ignore"))
            if found := re.compile(pattern, re.MULTILINE).search(text, self.seen):
                self.seen = found.end()
                return found
            more = b""
            with contextlib.suppress(queue.Empty):
                more = self.chunks.get(timeout=max(deadline - time.monotonic(), 0))
            if not more or time.monotonic() > deadline:
                pytest.fail(f"no {pattern} in:\n" + re.sub(r"(.)\1{8,}", r"\1", text)[-4000:])
            self.output += more

    def enter(self, line):
        os.write(self.terminal, f"{line}\r".encode())


@contextlib.contextmanager
def talking_to(command, folder, **env):
    """Runs a command with `folder` as its home directory, and without this machine's settings or credentials."""
    ours, theirs = pty.openpty()
    # The terminal is wide enough that no program wraps a URL.
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 50, 2000, 0, 0))
    variables = {"PATH": os.environ["PATH"], "HOME": str(folder), "TERM": "xterm", **env}
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
    process = subprocess.Popen(command, cwd=folder, env=variables, start_new_session=True, **streams)
    os.close(theirs)
    dialogue = Dialogue(ours)
    try:
        yield dialogue
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        dialogue.reader.join(TIMEOUT_S)
        os.close(ours)
