"""Irreversible commands prompt on a terminal, and otherwise require --yes."""

import os
import pty
import subprocess

import pytest

from support.harness import TIMEOUT_S


def authrai(node, *arguments, **options):
    keys = {"AUTHRAI_URL": node.url, "AUTHRAI_KEY": node.api_key, "AUTHRAI_OPERATOR_KEY": node.operator_key}
    command = [os.environ["AUTHRAI_BIN"], *arguments]
    return subprocess.run(command, env=os.environ | keys, text=True, timeout=TIMEOUT_S, **options)


@pytest.mark.parametrize(("typed", "code", "status"), [("", 1, "active"), ("no", 1, "active"), ("y", 0, "revoked")])
def test_a_terminal_shows_the_name_and_only_yes_proceeds(node, typed, code, status):
    agent = node.agent(name="payroll")["id"]
    keyboard, terminal = pty.openpty()
    with open(keyboard, "r+b", buffering=0) as screen, open(terminal, "rb"):
        screen.write(f"{typed}\n".encode())
        done = authrai(node, "agent", "revoke", agent, stdin=terminal, stderr=terminal)
        os.write(terminal, b"END")
        shown = b""
        while not shown.endswith(b"END"):
            shown += screen.read(4096)
    assert b"the agent payroll" in shown and b"[y/N]" in shown
    assert (done.returncode, node.call("GET", f"/v1/agents/{agent}").json()["status"]) == (code, status)


def test_piped_input_confirms_nothing(node):
    doomed = node.organization("Doomed")
    for command in ("org delete Doomed", "cluster remove 1", "cluster raise-version", "cluster confirm-clock"):
        done = authrai(node, *command.split(), input="y\n", capture_output=True)
        assert done.returncode == 64 and "--yes" in done.stderr, command
    assert doomed.call("GET", "/v1/agents").ok
    assert authrai(node, "org", "delete", "Doomed", "--yes").returncode == 0
    assert not doomed.call("GET", "/v1/agents").ok
