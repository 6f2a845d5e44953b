"""A gateway that runs stdio_server.py, and what tests can observe of its processes."""

import contextlib
import json
import sys
from pathlib import Path

from support.gateway.gateways import LEGACY, MODERN, Client, Gateway, eventually, message, tool_text
from support.harness import PROGRAMS

RULES = [{"effect": "require_approval", "tools": ["held"]}, {"effect": "deny", "tools": ["denied"]}]


def server_command(folder):
    return [sys.executable, "-IS", str(PROGRAMS / "stdio_server.py"), str(folder)]


def is_running(pid):
    """Returns false for a zombie too, because a container may have no init process that reaps orphans."""
    try:
        return "State:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


def wait_until_stopped(*pids):
    eventually(lambda: not any(map(is_running, pids)), lambda: f"{list(filter(is_running, pids))} still run")


class Caller(Client):
    """A client of stdio_server.py."""

    def connect(self, **params):
        if self.version != MODERN:
            reply = message(self.initialize(**params))
            assert "result" in reply, reply
            assert self.request("notifications/initialized").status_code == 202
        return self

    def run(self, code, **arguments):
        """Returns the value of a Python expression in the server."""
        return json.loads(tool_text(self.call("run", {"code": code, **arguments})))

    def fail(self, code, tool="run", **arguments):
        """Returns the text of a call's error result."""
        return tool_text(self.call(tool, {"code": code, **arguments}), is_error=True)

    def pid(self):
        return self.run("os.getpid()")


class StdioGateway(Gateway):
    """Serves the upstreams `local`, which tests configure and observe, and `other`."""

    def __init__(self, node, tmp_path_factory):
        super().__init__(node, tmp_path_factory.mktemp("gateway"))
        self.records = tmp_path_factory.mktemp("local")
        self.add_command("local", server_command(self.records), "--allow-everyone")
        self.add_command("other", server_command(tmp_path_factory.mktemp("other")))
        node.post("/v1/policies", {"name": "Local", "rules": RULES}, 201)
        self._original = (self.folder / "gateway.yaml").read_text()

    def reset(self):
        """Undoes an earlier test's changes."""
        (self.folder / "gateway.yaml").write_text(self._original)
        for file in self.records.iterdir():
            file.unlink()

    def configure(self, name="local", **settings):
        with self.editing() as config:
            config["upstreams"][name] |= settings

    def on_startup(self, code):
        (self.records / "startup").write_text(code)

    @contextlib.contextmanager
    def running(self, *flags, **env):
        """Also asserts that no server outlives the gateway."""
        with super().running(*flags, **env) as process:
            yield process
        wait_until_stopped(*self.started())

    def caller(self, version=LEGACY, token=None, name="local", **fields):
        """Returns a client that has sent nothing yet, by default for a new agent."""
        url = f"{self.url}/{name}/mcp"
        return Caller(url, token or self.token(url, [f"{name}.write"], **fields), version)

    def connect(self, version=LEGACY, **options):
        return self.caller(version, **options).connect()

    def started(self):
        """Returns the ID of every process of `local` so far."""
        return {int(file.stem) for file in self.records.glob("*.input")}

    def input(self, pid):
        return (self.records / f"{pid}.input").read_bytes()

    def messages(self, pid):
        return [json.loads(line) for line in self.input(pid).splitlines()]

    def methods(self, pid):
        return [received.get("method") for received in self.messages(pid)]

    def wait_for(self, pid, event):
        """Waits until a process has called `mark(event)`."""
        eventually((self.records / f"{pid}.{event}").exists, lambda: f"process {pid} did not reach {event}")
