"""Follows the README's quick start, for its tests and its recording."""

import os
from pathlib import Path

from support.terminal.guide import Guide, with_state

#: Like a terminal, this takes everything up to the next space as the link.
APPROVAL_URL = r"http\S+/approvals/\S+"


class Readme(Guide):
    """The README, whose reader has only Node.js and the node's `export` line."""

    def __init__(self, node, folder, port=None):
        folder.mkdir()
        super().__init__("../README.md", node, folder, {}, port)
        self.env = {"PATH": os.environ["PATH"], "AUTHRAI_URL": "", "AUTHRAI_KEY": ""}
        (folder / "shell").write_text(node.export)

        # npx runs the locked packages, and fails if the README names other versions.
        (folder / ".npmrc").write_text("offline=true\nupdate-notifier=false\n")
        (folder / "node_modules").symlink_to(Path(os.environ["NODE_PACKAGES"]) / "node_modules")

        #: The commands that get a token and call the tool.
        (self.call,) = [step.text.strip() for step in self.steps if "tools/call" in step.text]

    def run_failing(self, exit_code):
        """Runs a block whose last command fails. The README has no `# exits with`, which zsh reads as arguments."""
        step = self.steps[0]
        self.steps[0] = step._replace(text=f"{step.text.rstrip()}  # exits with {exit_code}\n")
        return self.run()

    def follow_until_held(self):
        """Runs the blocks up to the call that is held for approval, and returns that call's output."""
        self.run_failing(1)

        gateway = self.terminal(with_state(self.take("sh serve")[0]))
        gateway.expect("The gateway is listening")

        return self.run_failing(5)

    def approve_in_terminal(self):
        done = self.shell(self.take("sh")[0])
        assert done.returncode == 0, done.stderr
