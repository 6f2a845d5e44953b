"""Fixtures of the smoke test."""

import json
import threading
from http.server import ThreadingHTTPServer

import pytest

from reader import Reader, free_address, link_programs
from registry import ReleaseFiles


@pytest.fixture(scope="session")
def files_url():
    with ThreadingHTTPServer(("127.0.0.1", 0), ReleaseFiles) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture(scope="session")
def programs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("bin")
    link_programs(folder)
    return folder


@pytest.fixture
def reader(tmp_path, programs, files_url):
    with Reader(tmp_path, programs, files_url) as reader:
        yield reader


@pytest.fixture
def to_local_registry(reader):
    """Starts an empty OCI registry. Returns a function that points a command at it, instead of GitHub's."""
    address = free_address()
    storage = {"filesystem": {"rootdirectory": str(reader.home / "registry")}}
    config = {"version": "0.1", "storage": storage, "http": {"addr": address}}
    (reader.home / "registry.json").write_text(json.dumps(config))
    reader.start("docker-registry serve ~/registry.json", until="listening on")

    def redirect(command):
        assert "ghcr.io/" in command, f"this would use another registry: {command}"
        return command.replace("ghcr.io/", f"{address}/")

    return redirect
