"""The first page of filtered audit queries in one long chain: each filter alone and in pairs, in both orders."""

from __future__ import annotations

import itertools
import statistics
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from urllib.parse import urlencode

from figures import Row, Spread, Unit, goal, limited
from node import PATIENT, Api
from organizations import Organizations
from progress import say
from session import Session
from tenant import SCOPE, SHORT_TTL_S, TARGET, resource
from wrk import RequestFile

MAX_MS = 50
#: A query that misses the target by less than this is measured three times, in case the machine was busy.
REPEATED_BELOW_MS = 250
#: Half of the agents request this instead, so some pairs of common values have no event in common.
OTHER_SCOPE, OTHER_TARGET = ["db.list", "files.read"], "https://billing.example/mcp"
RARE_SCOPE, RARE_TARGET, RARE_REQUEST = "db.rare", "https://rare.example/mcp", "rare-request"


@dataclass(frozen=True)
class _Filter:
    name: str
    #: How often the value occurs: common, other (also common), rare or absent.
    kind: str
    value: str | int

    def __str__(self) -> str:
        return f"{self.kind} `{self.name}`"


@dataclass(frozen=True)
class _Page:
    query: str
    milliseconds: float
    #: Whether the node stopped searching before it found an event.
    gave_up: bool


def first_pages(session: Session) -> Iterator[Row]:
    """Fills the chain of the largest organization, and yields the slowest query per filter, and of all pairs."""
    organizations, events = session.shared.organizations, session.scale.tokens
    api, accepted = organizations.api(1), []
    filters = sorted(_fill(organizations, events), key=lambda it: it.name)
    what = f"First page of the audit log with {events:,} events"
    for name, group in itertools.groupby(filters, key=lambda it: it.name):
        values = list(group)
        try:
            yield _slowest(f"{what}, by `{name}`", api, [[value] for value in values])
            accepted += values
        except RuntimeError as error:
            yield Row(f"{what}, by `{name}`: not measured", met=False, notes=[str(error)])
    pairs = [pair for pair in itertools.combinations(accepted, 2) if pair[0].name != pair[1].name]
    yield _slowest(f"{what}, by two filters", api, pairs)


def _fill(organizations: Organizations, events: int) -> list[_Filter]:
    """Extends the chain to `events`, with the rare values halfway. Returns the values to search for."""
    org, api = organizations.all[0], organizations.api(1)
    api.call("POST", "/v1/resources", resource(OTHER_TARGET, org.agents[1], OTHER_SCOPE))
    other = {"scope": OTHER_SCOPE, "target_service": OTHER_TARGET}
    # The first agent is busy: it gets a third of the tokens.
    requests = []
    for even, odd in zip(org.agents[::2], org.agents[1::2], strict=False):
        requests += [org.token_request(org.agents[0]), org.token_request(even), org.token_request(odd, **other)]
    file = RequestFile.write(organizations.node.directory / "long-chain", requests)

    def extend_to(count: int) -> None:
        organizations.send(file, count - api.call("GET", "/v1/audit?limit=1")["total"])

    say("filling one chain")
    extend_to(events // 2)
    rare = _rare_events(organizations)
    extend_to(events)
    first, last = (api.call("GET", f"/v1/audit?limit=1&event=token.issued&order={it}") for it in ("asc", "desc"))
    first, last = first["data"][0], last["data"][0]
    common = {
        "event": "token.issued",
        "about": org.agents[0],
        "agent_id": org.agents[0],
        "actor": last["actor"]["id"],
        "resource": TARGET,
        "scope": SCOPE[0],
        "from": first["at"],
        "to": last["at"],
        "after_seq": first["seq"],
    }
    return [
        *(_Filter(name, "common", value) for name, value in common.items()),
        _Filter("resource", "common id", org.resource),
        _Filter("resource", "other", OTHER_TARGET),
        _Filter("scope", "other", OTHER_SCOPE[0]),
        _Filter("event", "prefix", "token.*"),
        _Filter("from", "late", last["at"]),
        _Filter("to", "early", first["at"]),
        _Filter("scope", "absent", "db.absent"),
        _Filter("request_id", "absent", "absent-request"),
        *rare,
    ]


def _rare_events(organizations: Organizations) -> list[_Filter]:
    """Issues and revokes one token, whose key, agent, resource, scope and request id no other token has."""
    path = f"/v1/organizations/{organizations.all[0].id}/api-keys"
    key = organizations.node.operator.call("POST", path, {"name": "rare", "environment": "live"})
    api = Api(organizations.node.port, key["key"], PATIENT)
    agent = api.call("POST", "/v1/agents", {"name": "rare", "owner": "search"})["id"]
    registered = api.call("POST", "/v1/resources", resource(RARE_TARGET, agent, [RARE_SCOPE]))["id"]
    request = {"agent_id": agent, "scope": [RARE_SCOPE], "target_service": RARE_TARGET, "ttl": SHORT_TTL_S}
    token = api.call("POST", "/v1/tokens", request, RARE_REQUEST)["token_id"]
    api.call("POST", "/v1/tokens/revoke", {"token_id": token})
    rare = {
        "event": "token.revoked",
        "about": agent,
        "agent_id": agent,
        "token_id": token,
        "actor": key["id"],
        "resource": RARE_TARGET,
        "scope": RARE_SCOPE,
        "request_id": RARE_REQUEST,
    }
    return [*(_Filter(name, "rare", value) for name, value in rare.items()), _Filter("resource", "rare id", registered)]


def _slowest(what: str, api: Api, queries: Sequence[Sequence[_Filter]]) -> Row:
    pages = [_page(api, filters, order) for filters in queries for order in ("asc", "desc")]
    pages.sort(key=lambda page: -page.milliseconds)
    slow = [page for page in pages if page.milliseconds > MAX_MS]
    median = statistics.median(page.milliseconds for page in pages)
    notes = [f"The slowest of {len(pages)} queries; the median is {median:.1f} ms."]
    if slow:
        shown = "; ".join(f"{page.query}: {page.milliseconds:,.0f} ms" for page in slow[:8])
        notes.append(f"{len(slow)} miss the target, such as {shown}.")
    if gave_up := [page.query for page in pages if page.gave_up]:
        notes.append(f"{len(gave_up)} return an empty page with `has_more`, such as {gave_up[0]}.")
    return goal(limited(what, Spread([pages[0].milliseconds], Unit.MILLISECONDS), MAX_MS, notes))


def _page(api: Api, filters: Sequence[_Filter], order: str) -> _Page:
    path = f"/v1/audit?{urlencode({it.name: it.value for it in filters})}&order={order}"
    times: list[float] = []
    while not times or (len(times) < 3 and MAX_MS < times[0] < REPEATED_BELOW_MS):
        begin = time.monotonic()
        page = api.call("GET", path)
        times.append((time.monotonic() - begin) * 1_000)
    if len(filters) == 1 and filters[0].kind not in ("absent", "early") and not (page["data"] or page["has_more"]):
        raise RuntimeError(f"{path} finds no event")
    query = f"{' with '.join(map(str, filters))}, {order}"
    return _Page(query, statistics.median(times), page["has_more"] and not page["data"])
