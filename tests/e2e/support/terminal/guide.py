"""Follows a guide step by step, as a reader with several terminals would."""

import contextlib
import os
import re
import sys

from support.gateway.gateways import eventually
from support.harness import assert_shows, free_port, run_shell
from support.terminal.dialogue import talking_to
from support.terminal.fences import SHELLS, steps
from support.terminal.programs import DOCS, listens


class Guide(contextlib.ExitStack):
    """A guide's steps, in order. `addresses` maps documented addresses to free ones."""

    def __init__(self, name, node, folder, addresses, port=None):
        super().__init__()
        self.node, self.folder, self.port = node, folder, port or free_port()
        addresses = addresses | {"127.0.0.1:8090": f"127.0.0.1:{self.port}", "http://127.0.0.1:8080": node.url}
        text = (DOCS / name).read_text()
        text = re.sub(
            r"^authrai gateway (add|import) ", r"\g<0>--public-url http://127.0.0.1:8090 ", text, flags=re.MULTILINE
        )
        for documented, free in addresses.items():
            text = text.replace(documented, free)
        self.text = text
        self.steps = steps(text, [*SHELLS, "python", "yaml"])
        programs = [os.path.dirname(it) for it in (os.environ["AUTHRAI_BIN"], sys.executable)]
        path = ":".join([*programs, f"{os.environ['NODE_PACKAGES']}/node_modules/.bin", os.environ["PATH"]])
        self.env = {"PATH": path, "MCP_INSPECTOR_SECRET_STORE": "file", "MCP_INSPECTOR_SECRET_KEY": "k" * 32}
        (folder / "shell").touch()

    def take(self, language):
        found, text, shown = self.steps.pop(0)
        assert found == language, text
        return text, shown

    def copy(self, prefix, printed):
        """Fills in a placeholder such as `org_…` in later commands and files, from earlier output."""
        value = re.search(rf"{prefix}[\w-]+", printed)[0]
        self.steps = [step._replace(text=step.text.replace(f"{prefix}…", value)) for step in self.steps]

    def shell(self, commands):
        """Runs commands with the variables and functions that earlier ones have defined."""
        return run_shell(self.node, with_state(commands), self.folder, **self.env)

    def run(self, copied="…"):
        """Runs the next commands with `copied` in place of `apr_…`. Asserts their output, and returns it."""
        commands, shown = self.take("sh")
        done = self.shell("exec 2>&1\n" + commands.replace("apr_…", copied))
        assert_shows(shown, done)
        return done.stdout

    def terminal(self, commands, **env):
        """Runs commands in a new terminal, which has no AuthRAI key."""
        return self.enter_context(talking_to(["bash", "-ec", commands], self.folder, **self.env, **env))

    def serve(self, port):
        self.terminal(self.take("sh serve")[0])
        eventually(lambda: listens(port), lambda: f"nothing listens on {port}")


def with_state(commands):
    return f"set -a\n. ./shell\n{commands}\n{{ export -p; declare -f; }} > shell"
