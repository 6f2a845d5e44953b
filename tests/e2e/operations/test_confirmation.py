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


def on_terminal(node, typed, *arguments):
    """Returns a command's exit code, and what it showed."""
    keyboard, terminal = pty.openpty()
    with open(keyboard, "r+b", buffering=0) as screen, open(terminal, "rb"):
        screen.write(f"{typed}\n".encode())
        done = authrai(node, *arguments, stdin=terminal, stderr=terminal)
        os.write(terminal, b"END")
        shown = b""
        while not shown.endswith(b"END"):
            shown += screen.read(4096)
    return done.returncode, shown


@pytest.mark.parametrize(("typed", "code", "status"), [("", 1, "active"), ("no", 1, "active"), ("y", 0, "revoked")])
def test_a_terminal_shows_the_name_and_only_yes_proceeds(node, typed, code, status):
    agent = node.agent(name="payroll")["id"]
    exited, shown = on_terminal(node, typed, "agent", "revoke", agent)
    assert b"the agent payroll" in shown and b"[y/N]" in shown
    assert (exited, node.call("GET", f"/v1/agents/{agent}").json()["status"]) == (code, status)


def test_an_apply_overwrites_a_change_by_hand_if_a_person_agrees_but_not_for_the_yes_flag(node, tmp_path):
    agent = node.agent(name="mailer", owner="quarantine")["id"]
    file = tmp_path / "agents.yaml"
    file.write_text("agents: [{name: mailer, owner: sales}]")
    for typed, flags, code, owner in [
        ("n", [], 1, "quarantine"),
        ("y", ["-y"], 65, "quarantine"),
        ("y", [], 0, "sales"),
    ]:
        exited, shown = on_terminal(node, typed, "apply", "-f", file, *flags)
        assert b"would change allowed_scope, owner" in shown and b"authrai export" in shown
        assert (exited, node.get(f"/v1/agents/{agent}")["owner"]) == (code, owner)


def test_piped_input_confirms_nothing(node):
    doomed = node.organization("Doomed")
    for command in ("org delete Doomed", "cluster remove 1", "cluster raise-version", "cluster confirm-clock"):
        done = authrai(node, *command.split(), input="y\n", capture_output=True)
        assert done.returncode == 64 and "--yes" in done.stderr, command
    assert doomed.call("GET", "/v1/agents").ok
    assert authrai(node, "org", "delete", "Doomed", "--yes").returncode == 0
    assert not doomed.call("GET", "/v1/agents").ok
