"""Kills the node after each log entry of a large apply, with the fault injector of the cluster's tests."""

import contextlib
import itertools
import shutil
import subprocess
from collections import Counter

import pytest
import requests

from support.harness import ROOT, running_node
from support.terminal.repository import Repository

pytestmark = pytest.mark.nightly

SCOPES = ("db.read", "pay.send", "mail.send")
FLEET = 1100
# The injector kills the node when its counter reaches this number. The test moves the counter close to it.
FATAL = 2**40


def agent(name, owner, **fields):
    return {"name": name, "owner": owner, **fields}


def policy(effect, owner, *scopes):
    return {"name": f"{effect} {owner}", "rules": [{"effect": effect, "owners": [owner], "scopes": list(scopes)}]}


# Each comment says which order of the changes would grant a scope that both documents deny.
OLD = {
    "settings": {"default_effect": "allow"},
    "agents": [
        # The policy is deleted before the agents are revoked.
        *(agent(f"retired-{n}", "legacy") for n in range(FLEET)),
        # The policy is deleted before the agent is narrowed.
        agent("narrowed", "legacy"),
        # The agent is widened before its policy is created.
        agent("widened", "support", allowed_scope=["db.read"]),
        # The agent is widened before the default changes.
        agent("unlisted", "research", allowed_scope=["db.read"]),
        # The agent moves before the policy that follows it, or after it.
        agent("moved", "sales"),
    ],
    "policies": [
        policy("deny", "legacy", "pay.send"),
        policy("allow", "interns", "pay.send"),
        policy("deny", "sales", "mail.send"),
    ],
}
NEW = {
    "settings": {"default_effect": "deny"},
    "agents": [
        # The agents are created before their policy or the default changes.
        *(agent(f"hired-{n}", "interns") for n in range(FLEET)),
        # The agent is paused after it is created.
        agent("waiting", "interns", status="paused"),
        agent("narrowed", "legacy", allowed_scope=["db.read"]),
        agent("widened", "support"),
        agent("unlisted", "research"),
        agent("moved", "marketing"),
    ],
    "policies": [
        policy("allow", "legacy", *SCOPES),
        policy("allow", "interns", "db.read"),
        policy("allow", "support", *SCOPES),
        policy("deny", "support", "pay.send"),
        policy("allow", "sales", *SCOPES),
        policy("deny", "marketing", "mail.send"),
    ],
}


def observe(repo):
    """Returns the number of unrevoked agents per group, such as `hired`, and the scopes that each group gets."""
    agents = [(it["name"].split("-")[0], it) for it in repo.all("agents") if it["status"] != "revoked"]
    probes = itertools.product(dict(agents).items(), SCOPES)
    granted = {(group, scope) for (group, it), scope in probes if repo.decision(it, scope) == 201}
    return Counter(group for group, _ in agents), granted


def apply_until_killed(repo, folder, library, entries):
    """Applies NEW, and kills the node once it has stored this many entries. Returns whether the apply ended."""
    counter = folder / "counter"
    counter.write_bytes(bytes(8))
    # The node updates `mark` after each sync of its log.
    injector = {"INJECT_DIR": folder / "data/mark", "INJECT_COUNT": counter, "INJECT_AT": FATAL, "LD_PRELOAD": library}
    with running_node(folder, may_crash=True, **{k: str(v) for k, v in injector.items()}) as repo.node:
        with counter.open("r+b") as file:
            file.write((FATAL - entries).to_bytes(8, "little"))
        # The CLI would wait for the node to return.
        with contextlib.suppress(requests.ConnectionError):
            repo.node.post("/v1/configuration/apply", {"configuration": NEW, "prune": True}, 200)
            return True
    return False


def test_an_interrupted_apply_grants_no_more_than_the_old_or_new_files_and_can_be_finished(tmp_path):
    library, start = tmp_path / "inject.so", tmp_path / "start"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, ROOT / "cluster/tests/it/inject/inject.c"], check=True)
    start.mkdir()
    with running_node(start) as node:
        repo = Repository(node, tmp_path / "files")
        repo.set_up(OLD)
        old = observe(repo)
    repo.write(NEW)
    interrupted, finished = [], []
    for entries in itertools.count(1):
        folder = shutil.copytree(start, tmp_path / str(entries))
        has_ended = apply_until_killed(repo, folder, library, entries)
        with running_node(folder) as repo.node:
            interrupted.append(observe(repo))
            repo.apply("--prune", "--yes")
            repo.plan("--prune")
            finished.append(observe(repo))
        if has_ended:
            break
    new = interrupted[-1]
    assert new[0] == Counter(it["name"].split("-")[0] for it in NEW["agents"])
    assert all(it == new for it in finished)
    assert all(granted <= old[1] | new[1] for _, granted in interrupted), interrupted
    # The kills hit both the revocations and the additions.
    assert all(any(0 < counts[group] < FLEET for counts, _ in interrupted) for group in ("retired", "hired"))
