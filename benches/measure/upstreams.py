"""The servers behind the gateway, and the proxies that it is compared with."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from functools import cached_property
from pathlib import Path

from process import Process, free_port, running, wait_for_port
from programs import ROOT
from progress import say

SOURCE = ROOT / "benches/gateway"
#: `user root` lets a worker read the scratch directory. nginx ignores it for anyone else.
NGINX = """\
daemon off;
user root;
pid nginx-{port}.pid;
error_log stderr;
events {{ worker_connections 1024; }}
http {{
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  keepalive_requests 1000000;
  {http}
  server {{
    listen 127.0.0.1:{port} sndbuf=128k;
    {server}
  }}
}}
"""


class Upstreams:
    """Starts third-party servers. Each runs for the duration of a block, which gets its port."""

    def __init__(self, target: Path, directory: Path) -> None:
        self._venv = target / "bench/gateway"
        self._packages = target / "bench/gateway-js"
        self._directory = directory

    @cached_property
    def _bin(self) -> Path:
        """The directory with the Python server, which is installed on first use."""
        say("installing mcp-grafana")
        subprocess.run([sys.executable, "-m", "venv", self._venv], check=True)
        install = ["install", "--quiet", "--disable-pip-version-check", "-r", str(SOURCE / "requirements.txt")]
        subprocess.run([self._venv / "bin/pip", *install], check=True)
        return self._venv / "bin"

    @cached_property
    def _node_bin(self) -> Path:
        """The directory with the Node.js servers, which are installed on first use."""
        say("installing the reference MCP server and mcp-proxy")
        self._packages.mkdir(exist_ok=True)
        shutil.copy(SOURCE / "package.json", self._packages)
        install = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--silent"]
        subprocess.run(install, cwd=self._packages, check=True)
        return self._packages / "node_modules/.bin"

    @property
    def everything(self) -> Path:
        """The reference stdio server."""
        return self._node_bin / "mcp-server-everything"

    def mcp_proxy(self, server: Path) -> AbstractContextManager[int]:
        """`mcp-proxy`, which serves one process of a stdio server at `/mcp`."""
        port = free_port()
        options = f"--host 127.0.0.1 --port {port} --server stream"
        return self._serving("mcp-proxy", [self._node_bin / "mcp-proxy", *options.split(), "--", server], port)

    def grafana(self) -> AbstractContextManager[int]:
        """Grafana's MCP server, with only a few tools."""
        port = free_port()
        options = f"-t streamable-http -address 127.0.0.1:{port} -allowed-hosts * -enabled-tools navigation"
        options += " -usage-stats disabled -log-level error"
        return self._serving("grafana", [self._bin / "mcp-grafana", *options.split()], port)

    def git(self, root: Path) -> AbstractContextManager[int]:
        """`git http-backend`, for the repositories in `root`."""
        port = free_port()
        return self._serving("git", [sys.executable, ROOT / "tests/e2e/programs/git_server.py", root, str(port)], port)

    def nginx(self, server: str, http: str = "") -> AbstractContextManager[int]:
        """nginx with one worker, and these directives in its `server` and `http` blocks."""
        port = free_port()
        file = self._directory / f"nginx-{port}.conf"
        file.write_text(NGINX.format(port=port, server=server, http=http))
        return self._serving(file.stem, ["nginx", "-e", "stderr", "-p", self._directory, "-c", file], port)

    def proxy(self, upstream: int) -> AbstractContextManager[int]:
        """nginx as a plain proxy that reuses its upstream connections."""
        return self.nginx(
            server='location / { proxy_pass http://pool; proxy_http_version 1.1; proxy_set_header Connection ""; }',
            http=f"upstream pool {{ server 127.0.0.1:{upstream}; keepalive 64; keepalive_requests 1000000; }}",
        )

    @contextmanager
    def _serving(self, name: str, command: Sequence[str | Path], port: int) -> Iterator[int]:
        with running(Process(command, self._directory / f"{name}.log")) as process:
            wait_for_port(process, port)
            yield port
