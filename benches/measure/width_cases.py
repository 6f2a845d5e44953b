"""The requests and commands of the `width` rows. Reads come from the OpenAPI document.

A `$name` in a case stands for one of `values`, so that a case has the same text at both sizes.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any

from programs import ROOT
from tenant import SCOPE
from width_data import RARE, Company, identifier


class Kind(Enum):
    """Which target applies to a case, in addition to its growth."""

    #: One object, one page by cursor, or one revocation: a limit on CPU time.
    SMALL = auto()
    #: A list or a download of any length: a limit on the client's memory.
    STREAM = auto()
    OTHER = auto()


@dataclass(frozen=True)
class Case:
    """A request such as `GET /v1/agents`, or a command line that starts with `authrai`, `python` or `node`."""

    text: str
    kind: Kind = Kind.OTHER
    body: object = field(default=None, hash=False)

    def __str__(self) -> str:
        return self.text if self.body is None else f"{self.text} {json.dumps(self.body)}"


_DOCUMENT = json.loads((ROOT / "docs/reference/openapi.json").read_text())
#: The `GET` operations that take an API key, by path.
_READS = {
    path: item["get"]
    for path, item in _DOCUMENT["paths"].items()
    if any("api_key" in scheme for scheme in item.get("get", {}).get("security", []))
}
#: Values for query parameters without an enum: first one that many rows match, then one that at most a few do.
_FILTERS = {
    "about": ["$busy_agent", "$rare_agent"],
    "actor": ["$key", "$rare_agent"],
    "after_seq": ["$middle_seq"],
    "agent_id": ["$busy_agent", "$rare_agent"],
    "argument": ["customer", RARE],
    "client": [RARE],
    "event": ["call.allowed", "agent.revoked"],
    "from": ["$middle_time"],
    "grant_id": ["$grants"],
    "interval": ["3600"],
    "metadata.tier": ["0", RARE],
    "name": ["clerk", RARE],
    "only": ["agents"],
    "owner": ["team-01", RARE],
    "parent_id": ["$root_token"],
    "person_id": ["$people"],
    "policy_id": ["$policies"],
    "q": ["clerk", RARE],
    "request_id": [RARE],
    "resource": [identifier(1), identifier(0)],
    "resource_id": ["$resources"],
    "root_id": ["$root_token"],
    "scope": [SCOPE[0], RARE],
    "since": ["$middle_time"],
    "subject": ["$busy_agent", "$rare_agent"],
    "target_service": [identifier(1), "https://rare.example"],
    "to": ["$middle_time"],
    "token_id": ["$root_token"],
    "tool": ["refund_01", RARE],
}
#: The parameters that select a page or a log, which are not filters.
_SELECTORS = {"limit", "offset", "starting_after", "organization_id", "environment"}
#: The queries of operations that need one.
_QUERIES = {
    "/v1/audit/consistency": ["from=1&to=$middle_seq"],
    "/v1/audit/export": [
        *(f"format={name}" for name in ("json", "csv", "ocsf")),
        *(f"format=jsonl&{query}" for query in ("agent_id=$busy_agent", f"tool={RARE}", "token_id=$tokens")),
        # Each filter matches many events, but none matches both.
        f"format=jsonl&event=call.allowed&scope={SCOPE[1]}",
    ],
    "/v1/audit/proof": ["seq=$middle_seq"],
    "/v1/search": [f"q={text}" for text in ("clerk", "refund", RARE, "$root_token")],
    # The stream has no end.
    "/v1/audit/stream": [],
}
#: The command that prints each long list, and the SDKs' filter. To save time, the longest are read only in part.
_WHOLE_LISTS = {
    "activity": ("call list --from $late_time", "result=error"),
    "agents": ("agent list", ""),
    "approvals": ("approval list", ""),
    "audit": ("audit list --from $late_time", "agent_id=$busy_agent"),
    "people": ("person list", ""),
    "policies": ("policy list", ""),
    "resources": ("resource list", ""),
    "tokens": ("token list", "agent_id=$busy_agent"),
}
_REFUND = {"tool": "refund_01", "arguments": {"customer": RARE, "cents": 1}}
_DENIAL = {"name": "Freeze", "rules": [{"effect": "deny", "tools": ["*"]}]}

#: Later commands read the files that earlier ones write.
COMMANDS = [
    Case("authrai agent get rare", Kind.SMALL),
    Case("authrai token get $tokens", Kind.SMALL),
    Case("authrai call get $activity", Kind.SMALL),
    *(Case(f"authrai agent list --all --sort {key}", Kind.STREAM) for key in ("name", "status", "last_token_at")),
    Case(f"authrai token list --all --scope {RARE}", Kind.STREAM),
    Case(f"authrai call list --all --argument {RARE}", Kind.STREAM),
    Case("authrai token tree $root_token"),
    Case("authrai audit check"),
    Case("authrai audit monitor --state monitor.state --events", Kind.STREAM),
    Case("authrai audit export audit.jsonl", Kind.STREAM),
    Case("authrai audit verify audit.jsonl", Kind.STREAM),
    Case("authrai backup create authrai.backup", Kind.STREAM),
    Case("authrai backup verify authrai.backup"),
    Case("authrai export --out config"),
    Case("authrai check -f config"),
    Case("authrai plan -f config --prune"),
    Case("authrai apply -f config --prune"),
]
#: These run last, and in this order, because each removes data.
WRITES = [
    Case(
        "POST /v1/policies/simulate",
        body={"agent_id": "$busy_agent", "scope": SCOPE, "target_service": identifier(1), "call": _REFUND},
    ),
    Case("POST /v1/policies/replay", body={"changes": [{"action": "create", "policy": _DENIAL}]}),
    Case("authrai apply -f owners.json"),
    Case("PATCH /v1/agents/$agents", Kind.SMALL, {"owner": "another"}),
    Case("PATCH /v1/resources/$resources", Kind.SMALL, {"documentation": "https://docs.example"}),
    Case("PATCH /v1/policies/$policies", Kind.SMALL, {"is_active": False}),
    Case("DELETE /v1/policies/$policies", Kind.SMALL),
    Case("POST /v1/approvals/$approvals/deny", Kind.SMALL, {}),
    Case("POST /v1/tokens/revoke", Kind.SMALL, {"token_id": "$tokens"}),
    Case("POST /v1/tokens/revoke", Kind.SMALL, {"token_id": "$root_token"}),
    Case("POST /v1/agents/$busy_agent/revoke-tokens", Kind.SMALL),
    Case("authrai agent revoke rare --yes", Kind.SMALL),
    Case("DELETE /v1/grants/$grants", Kind.SMALL),
    Case("POST /v1/people/$people/lost-device", Kind.SMALL),
    Case("POST /v1/people/$people/offboard", Kind.SMALL, {}),
    Case("DELETE /v1/resources/$free_resource", Kind.SMALL),
    # Revoked tokens stay listed until they are pruned, so a page has to pass over them.
    Case("GET /v1/tokens?limit=50&starting_after=$tokens_cursor", Kind.SMALL),
]


def _parameters(path: str) -> dict[str, list[str]]:
    """Returns the values to try for each query parameter of a read. The list is empty if none is known."""
    found = {}
    for parameter in _READS[path].get("parameters", []):
        if parameter.get("in") != "query":
            continue

        name = parameter["name"].replace("metadata", "metadata.tier")
        schema = parameter["schema"]
        schema = _DOCUMENT["components"]["schemas"].get(schema.get("$ref", "").rpartition("/")[2], schema)
        found[name] = (
            ["true", "false"] if schema.get("type") == "boolean" else schema.get("enum", _FILTERS.get(name, []))
        )
    return found


def _name(path: str) -> str:
    """Returns the name of the value that stands for an item of the list at the start of `path`."""
    return path.split("/")[2].replace("-", "_")


def values(company: Company) -> dict[str, str]:
    """Returns what the cases name, including an item from the middle of each list, and a cursor there."""

    def page(query: str) -> Any:
        return company.api.call("GET", query)

    def time_of(seq: int) -> Any:
        return page(f"/v1/audit?limit=1&order=asc&after_seq={seq}")["data"][0]["at"]

    events = page("/v1/audit?limit=1")["total"]
    found = {
        "busy_agent": company.busy_agent,
        "rare_agent": company.rare_agent,
        "free_resource": company.free_resource,
        "root_token": company.root_token,
        "key": page("/v1/audit?limit=1&event=token.issued")["data"][0]["actor"]["id"],
        "middle_seq": str(events // 2),
        "middle_time": time_of(events // 2),
        "late_time": time_of(events * 9 // 10),
    }
    for path in _READS:
        parameters = _parameters(path)
        if "starting_after" not in parameters or path.count("/") != 2:
            continue

        # Lists in the log limit their offset.
        middle = f"to={found['middle_time']}" if "to" in parameters else f"offset={page(path)['total'] // 2}"
        listed = page(f"{path}?limit=1&{middle}")
        for item in listed["data"]:
            found[_name(path)] = item.get("id") or item["token_id"]
        if listed["next_starting_after"]:
            found[f"{_name(path)}_cursor"] = listed["next_starting_after"]
    return found


def reads(known: dict[str, str], uncovered: list[str]) -> Iterator[Case]:
    """Yields the cases for every read and each of its filters. Adds what has no data or no value to `uncovered`."""
    for path in _READS:
        name = _name(path)
        if path in _QUERIES:
            yield from (Case(f"GET {path}?{query}") for query in _QUERIES[path])
            continue
        if "{" in path and name not in known:
            uncovered.append(path)
            continue

        url = path.replace("{id}", f"${name}").replace("{token_id}", f"${name}")
        parameters = _parameters(path)
        filters = {key: tried for key, tried in parameters.items() if key not in _SELECTORS}
        uncovered += [f"{path}?{key}" for key, tried in filters.items() if not tried]

        yield Case(f"GET {url}", Kind.SMALL if path.endswith("}") else Kind.OTHER)
        queries = [f"{key}={value}" for key, tried in filters.items() for value in tried]
        yield from (Case(f"GET {url}?{query}") for query in queries)

        if "starting_after" not in parameters or path.count("/") != 2:
            continue
        if f"{name}_cursor" in known:
            page = f"GET {url}?limit=100&starting_after=${name}_cursor"
            for text in [page, *(f"{page}&{query}" for query in queries)]:
                # A search reads a fixed amount of the log per request, which is not a page's worth.
                yield Case(text, Kind.OTHER if "&argument=" in text else Kind.SMALL)
        if name not in _WHOLE_LISTS:
            uncovered.append(f"all pages of {path}")
            continue

        command, share = _WHOLE_LISTS[name]
        yield Case(f"authrai {command} --all", Kind.STREAM)
        yield from (Case(f"{sdk} {name} {share}".strip(), Kind.STREAM) for sdk in ("python", "node"))
