"""Callers of an HTTP API behind a real gateway."""

import contextlib
import http.client
import shutil
import socket
import uuid
from dataclasses import dataclass
from urllib.parse import urlsplit

import requests

from support.gateway.gateways import Gateway, Process
from support.harness import TIMEOUT_S
from support.servers.recording_upstream import RecordingUpstream


@dataclass
class Api:
    """A caller of the resource at `url`."""

    gateway: Gateway
    upstream: RecordingUpstream
    url: str
    token: str

    def send(self, method, path, headers=None, **options):
        headers = {"Authorization": f"Bearer {self.token}"} | (headers or {})
        options = {"timeout": TIMEOUT_S, "allow_redirects": False, **options}
        return requests.request(method, self.url + path, headers=headers, **options)

    def raw(self, line, *headers, body=b""):
        """Sends bytes that a client would normalize. Returns the status and the body."""
        url = urlsplit(self.url)
        head = [f"{line} HTTP/1.1", f"Host: {url.netloc}", f"Authorization: Bearer {self.token}", *headers]
        with socket.create_connection((url.hostname, url.port), TIMEOUT_S) as connection:
            connection.sendall("\r\n".join([*head, "", ""]).encode() + body)
            response = http.client.HTTPResponse(connection)
            response.begin()
            return response.status, response.read().decode()

    def received(self):
        """Returns the method and target of each request that has reached the upstream."""
        return [f"{request.command} {request.path}" for request in self.upstream.requests]


def problem(response, status, code):
    """Asserts that a response is this problem, and returns the document."""
    assert (response.status_code, response.headers["Content-Type"]) == (status, "application/json"), response.text
    assert response.json()["code"] == code, response.text
    return response.json()


@dataclass
class Deployment:
    """A running gateway whose upstream `api` is at `url`."""

    gateway: Gateway
    process: Process
    upstream: RecordingUpstream
    url: str

    def caller(self, **token_fields):
        """Returns a caller with a new token, by default a new agent's. Resets the upstream."""
        self.upstream.reset()
        return Api(self.gateway, self.upstream, self.url, self.gateway.token(self.url, **token_fields))


@contextlib.contextmanager
def deployed(node, folder, operations, rules=(), **settings):
    """Runs a gateway in a new organization. Every operation gets one scope, and `settings` are the upstream's."""
    gateway = Gateway(node.organization(uuid.uuid4().hex), folder)
    operations = {name: operation | {"scope": "api.use"} for name, operation in operations.items()}

    with RecordingUpstream(handler=lambda request: request.reply({"ran": True})) as upstream:
        url = gateway.add("api", upstream.url, "--secret-env", "UPSTREAM_SECRET", operations=operations)
        if settings:
            with gateway.editing() as config:
                config["upstreams"]["api"] |= settings
            gateway.apply()
        if rules:
            gateway.node.post("/v1/policies", {"name": "rules", "rules": rules}, 201)

        with gateway.running() as process:
            yield Deployment(gateway, process, upstream, url)


def configuration_error(original, folder, settings=None, operations=None):
    """Adds to the upstream `api` in a copy of a gateway's files, and returns the resulting error."""
    shutil.copytree(original.folder, folder, dirs_exist_ok=True)
    gateway = Gateway(original.node, folder)
    with gateway.editing() as config, gateway.editing("api.tools.yaml") as tools:
        config["upstreams"]["api"] |= settings or {}
        tools["operations"] |= operations or {}

    return gateway.command("pin", "--check", "api", status=78)
