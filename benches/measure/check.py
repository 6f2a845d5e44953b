"""`authrai check` on a large configuration: the checker alone, and with its tests."""

from __future__ import annotations

import json
import subprocess
import time
from functools import partial
from pathlib import Path

from figures import Row, Spread, Unit, goal, limited, repeat
from session import Session

RESOURCES = 100
TOOLS_PER_RESOURCE = 100
RULES_PER_RESOURCE = 10
TESTS = 1_000
RUNS = 5


def times(session: Session) -> list[Row]:
    """Times the whole command, from reading the files to printing the report."""
    resources = _write(session, "resources", [_resource(index) for index in range(RESOURCES)])
    policies = _write(session, "policies", [_policy(index) for index in range(RESOURCES)])
    broad_policies = _write(session, "policies", [_broad_policy(index) for index in range(RESOURCES)], "broad")
    tests = _write(session, "tests", [_test(index) for index in range(TESTS)])

    without_tests, with_tests, broad = repeat(
        RUNS,
        partial(_seconds, session.binary, [resources, policies], 0),
        partial(_seconds, session.binary, [resources, policies, tests], TESTS),
        partial(_seconds, session.binary, [resources, broad_policies], 0),
    )

    rules = RESOURCES * RULES_PER_RESOURCE
    what = f"Check {rules:,} rules against {RESOURCES} resources of {TOOLS_PER_RESOURCE} tools"
    return [
        goal(limited(what, Spread(without_tests, Unit.SECONDS), 1)),
        goal(limited(f"{what}, and run {TESTS:,} tests", Spread(with_tests, Unit.SECONDS), 1)),
        goal(limited(f"{what}, each rule covering every tool", Spread(broad, Unit.SECONDS), 1)),
    ]


def _write(session: Session, section: str, entries: list[dict[str, object]], name: str = "check") -> Path:
    file = session.directory / f"{name}-{section}.json"
    file.write_text(json.dumps({section: entries}))
    return file


def _seconds(binary: Path, files: list[Path], tests: int) -> float:
    """Runs the command once, and confirms that this many tests passed."""
    command = [str(binary), "check", "--strict", "--output", "json"]
    for file in files:
        command += ["-f", str(file)]

    started = time.perf_counter()
    checked = subprocess.run(command, check=True, capture_output=True, text=True)
    elapsed = time.perf_counter() - started

    passed = sum(test["passed"] for test in json.loads(checked.stdout)["tests"])
    if passed != tests:
        raise RuntimeError(f"{passed} tests passed instead of {tests}")
    return elapsed


def _resource(index: int) -> dict[str, object]:
    properties = {"order": {"type": "integer"}, "cents": {"type": "integer"}, "note": {"type": "string"}}
    schema = {"properties": properties, "required": ["order", "cents"]}
    return {
        "name": f"Store {index}",
        "identifier": f"https://store-{index}.example",
        "scopes": [{"name": "refunds"}],
        "tools": [
            {"name": f"refund_{tool}", "scope": "refunds", "input_schema": schema} for tool in range(TOOLS_PER_RESOURCE)
        ],
    }


def _policy(index: int) -> dict[str, object]:
    rules = [
        {
            "effect": "require_approval",
            "resources": [f"Store {index}"],
            "tools": [f"refund_{rule}"],
            "condition": f"call.arguments.cents > {10_000 + index * RULES_PER_RESOURCE + rule}",
        }
        for rule in range(RULES_PER_RESOURCE)
    ]
    return {"name": f"Refunds {index}", "rules": rules}


def _broad_policy(index: int) -> dict[str, object]:
    limits = range(index * RULES_PER_RESOURCE, (index + 1) * RULES_PER_RESOURCE)
    rules = [{"effect": "deny", "tools": ["*"], "condition": f"call.arguments.cents > {limit}"} for limit in limits]
    return {"name": f"Limits {index}", "rules": rules}


def _test(index: int) -> dict[str, object]:
    resource, rule = divmod(index, RULES_PER_RESOURCE)
    is_large = index % 2 == 0
    return {
        "name": f"Refund {index}",
        "resource": f"Store {resource}",
        "tool": f"refund_{rule}",
        "arguments": {"order": index, "cents": 14_900 if is_large else 900},
        "expect": "pending" if is_large else "allowed",
    }
