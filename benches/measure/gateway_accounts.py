"""Calls with personal accounts, compared with calls with a shared key.

The upstream is nginx returning a constant, so that it hides none of the difference.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator

from figures import Row, Spread, Unit, compared, repeat
from gateway import CONNECTIONS, Gateway
from gateway_overhead import MCP, RESULT, UPSTREAM
from people import administrator, consented_token
from progress import say
from session import Session
from upstreams import Upstreams
from wrk import RequestFile

PEOPLE = 8
TIMES = 9
SECONDS = 2
TARGET = 0.95
#: Fails a tool call that lacks a key.
REQUIRE_KEY = """
set $call "$http_mcp_name:$http_authorization";
if ($call ~ "^refund:(?!Bearer key-)") { return 403; }
"""


def measure(session: Session) -> Iterator[Row]:
    """Measures two upstreams of one gateway. The callers of both are people who have consented."""
    say("calling an upstream with personal accounts and with a shared key")
    gateway = Gateway(session, "gateway-accounts")
    seconds = session.selection.seconds or SECONDS

    with Upstreams(session.target, gateway.directory).nginx(REQUIRE_KEY + UPSTREAM) as port:
        _add_upstreams(gateway, f"http://127.0.0.1:{port}/mcp")
        sides = [_connect(gateway, name, seconds) for name in ("person", "shared")]
        with gateway.running():
            # Warms up the connection pools, and fetches each person's key.
            repeat(1, *sides)
            ours, theirs = (Spread(rates, Unit.PER_SECOND) for rates in repeat(TIMES, *sides))

    yield compared("Gateway calls, personal accounts vs. a shared key", (ours, theirs), ("≥", TARGET))
    gateway.node.stop()


def _add_upstreams(gateway: Gateway, url: str) -> None:
    key_file = gateway.directory / "shared.secret"
    key_file.write_text(_new_key())
    gateway.add("shared", url, "--allow-everyone", "--secret-file", str(key_file))

    gateway.add("person", url, "--allow-everyone")
    gateway.configure("person", accounts={"type": "api_key"}, gateway_secret_file="person.secret")

    admin = administrator(gateway.node, gateway.organization, gateway.api)
    resources = {resource["name"]: resource["id"] for resource in admin.call("GET", "/v1/resources")["data"]}
    path = f"/v1/resources/{resources['person']}"
    admin.call("PATCH", path, {"upstream": {"type": "api_key", "url": url}})
    (gateway.directory / "person.secret").write_text(admin.call("POST", f"{path}/gateway-secret")["secret"])


def _connect(gateway: Gateway, name: str, seconds: int) -> Callable[[], float]:
    """Has new people connect to an upstream, and returns a function that measures their calls per second."""
    path = f"/{name}/mcp"
    resource = gateway.url + path
    requests = []
    for _ in range(PEOPLE):
        fields = {"upstream_key": _new_key()} if name == "person" else {}
        token = consented_token(gateway.node, gateway.organization, gateway.api, resource, [f"{name}.write"], **fields)
        requests.append(MCP.request(path, token))

    calls = RequestFile.write(gateway.directory / name, requests)
    return lambda: gateway.load(calls, CONNECTIONS, seconds, RESULT).rate


def _new_key() -> str:
    return f"key-{secrets.token_hex(20)}"
