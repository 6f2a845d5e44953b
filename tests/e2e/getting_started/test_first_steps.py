"""Follows the README and the first guides on a development node, with nothing but its `export` line."""

import json
import os
import re
import subprocess

import pytest

from support.harness import ROOT, TIMEOUT_S, assert_shows, free_port, run_shell, running_node
from support.people.person import open_link, press
from support.terminal.guide import Guide
from support.terminal.programs import DOCS, blocks
from support.terminal.readme import APPROVAL_URL, Readme

#: Guides that work whatever a node already contains. The others must ask for an empty node.
SHELL_GUIDES = ["getting-started.md", "approve-one-action.md", "budgets.md"]
PROGRAM_GUIDES = ["tools.md", "sdks.md", "mcp.md", "connect-mcp-hosts.md"]
GATEWAY_GUIDES = ["gateway-mcp.md", "gateway-servers.md", "gateway-http.md", "gateway-accounts.md", "team.md"]
APPLIES = r"authrai apply -f \S+\n$"


def opened(page, node, folder, port=None):
    """Returns a guide whose reader has pasted the `export` line into a terminal without `authrai`."""
    folder.mkdir()
    guide = Guide(page, node, folder, {}, port)
    guide.env |= {"PATH": os.environ["PATH"], "AUTHRAI_URL": "", "AUTHRAI_KEY": ""}
    # What `apply` reports depends on what the node already has, and the CLI warns about names that are in use.
    guide.steps = [
        (kind, text, "…" if re.search(APPLIES, text) else f"…\n{shown}") for kind, text, shown in guide.steps
    ]
    (folder / "shell").write_text(node.export)
    return guide


def test_the_readme_leads_to_one_write_per_approval(node, page, tmp_path):
    with Readme(node, tmp_path / "readme") as readme:
        written = readme.folder / "memos/plan.txt"
        (approval,) = re.findall(APPROVAL_URL, readme.follow_until_held())
        assert not written.exists()

        open_link(page, node.sign_in_url)
        page.goto(approval)
        press(page, "Approve")
        assert "Successfully wrote to plan.txt" in readme.shell(readme.call).stdout
        assert written.read_text() == "Ship it"

        written.unlink()
        assert "a person must approve it" in readme.shell(readme.call).stdout
        assert not written.exists()

        readme.approve_in_terminal()
        readme.shell(readme.call)
        assert written.read_text() == "Ship it"
        assert not readme.steps


def follow_readme(node, folder, port):
    with Readme(node, folder, port) as readme:
        readme.follow_until_held()
        readme.approve_in_terminal()

        # `gateway add` never takes over a resource, so the next run needs its name to be free.
        done = readme.shell("authrai policy delete 'Review changes' --yes\nauthrai resource delete memos --yes")
        assert done.returncode == 0, done.stderr


@pytest.mark.nightly
def test_the_first_guides_work_in_any_order_after_any_start(tmp_path, monkeypatch):
    port, node_port = free_port(), free_port()
    monkeypatch.setattr("support.harness.free_port", lambda: node_port)
    for start, order in enumerate([list, reversed]):
        (tmp_path / "out").unlink(missing_ok=True)
        with running_node(tmp_path) as node:
            for at, name in enumerate(order(["../README.md", *SHELL_GUIDES, *PROGRAM_GUIDES])):
                folder = tmp_path / f"{start}-{at}"
                if name == "../README.md":
                    follow_readme(node, folder, port)
                    continue

                with opened(name, node, folder, port) as guide:
                    if name in SHELL_GUIDES:
                        while guide.steps:
                            guide.run()
                    else:
                        done = guide.shell(blocks("sh", name)[0])
                        assert done.returncode == 0, done.stderr


def test_every_other_guide_asks_for_an_empty_node():
    for page in DOCS.glob("*.md"):
        text = " ".join(page.read_text().split())
        if blocks("sh", page.name) and re.search(r"([Ss]tart|[Rr]un|[Ww]ith) `authrai dev`", text):
            works_anywhere = page.name in SHELL_GUIDES + PROGRAM_GUIDES + GATEWAY_GUIDES + ["install.md"]
            assert works_anywhere or "(README.md#an-empty-node)" in text, page.name


def test_nothing_installs_our_package_names_from_a_registry():
    ours = r"""['"`]?(authrai(\[|-cli\b|-client(?! --path)|['"`]?$)|@authrai/)"""
    for page in [ROOT / "README.md", *DOCS.rglob("*.md"), *ROOT.glob("examples/*/*.md"), *ROOT.glob("sdk/*/*.md")]:
        visible = re.sub(r"<!--.*?-->", "", page.read_text(), flags=re.DOTALL)
        assert not re.search(rf"\b([Ii]nstall|add|npx|uvx) {ours}", visible, re.MULTILINE), page
    for file in ROOT.glob("examples/*/requirements.txt"):
        assert not re.search("^authrai", file.read_text(), re.MULTILINE), file
    for file in ROOT.glob("examples/*/package.json"):
        assert "@authrai/sdk" not in json.loads(file.read_text())["dependencies"], file


@pytest.mark.nightly
def test_pip_installs_the_sdk_from_a_checkout(node, tmp_path):
    (install,) = re.findall(r"^\$ (pip install.*/sdk/python.*)", (DOCS / "sdks.md").read_text(), re.MULTILINE)
    (tmp_path / "authrai").symlink_to(ROOT)
    script = f"python3 -m venv .venv && . .venv/bin/activate && {install.replace('$HOME', '$PWD')}"
    subprocess.run(["bash", "-c", script], cwd=tmp_path, check=True, timeout=20 * TIMEOUT_S)
    assert_shows("", run_shell(node, ".venv/bin/python -c 'import authrai, fastapi, uvicorn'", tmp_path))
