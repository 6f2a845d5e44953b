"""Splits a profile into the stages of a request.

A function belongs to the stage that its name matches. Any other function, such as `memcpy`, is shared among its
callers' stages, in proportion to what each spent in it (Graham, Kessler and McKusick, "gprof", 1982). So the totals are
exact, and the split is an estimate, which inlining blurs.
"""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import dataclass

from callgrind import Profile

CRYPTOGRAPHY = "cryptography"
JOURNAL = "journal"
REST = "runtime and the rest"
#: Patterns for function names. The first match wins.
PATTERNS = {
    CRYPTOGRAPHY: r"25519|sha2::|aws_lc|chacha20|poly1305|hkdf::|hmac::",
    "HTTP client": r"reqwest::|hyper(_util)?::client|role::Client|dispatch::Client",
    "HTTP server": r"hyper(_util)?::server|authrai_net::server|axum::serve",
    "routing and handlers": r"axum::|authrai_(api|gateway|client|bench)",
    "policies": r"authrai_policy|actors::policies",
    "statistics": r"authrai_node::audit",
    "batching and claims": r"authrai_node::actors|ractor::",
    "audit event": r"authrai_core::audit::|AuthMachine::link",
    "log encoding": r"Machine>::(encode|decode|check)_command",
    "state": r"authrai_node::machine",
    JOURNAL: r"store::journal",
    "Raft and its log": r"authrai_cluster(?!::base::(codec|compression))|openraft::|sled::",
}
STAGES = [*PATTERNS, REST]
#: A crate's hash, or innermost generic arguments. Neither says what a function does.
NOISE = re.compile(r"\[[0-9a-f]+\]|(?<=[\w:\]])<[^<>]*>")
ALLOCATORS = re.compile(r"mi_w?(malloc|zalloc|realloc)(_small|_aligned)?")


@dataclass(frozen=True)
class Counts:
    """What one request costs in each stage."""

    instructions: Counter[str]
    #: Includes reallocations.
    allocations: Counter[str]
    system_calls: Counter[str]

    def totals(self) -> dict[str, float]:
        """Returns the sums that repeat from run to run.

        Cryptography depends on the processor. The journal depends on whether a compaction falls into the run, and
        system calls on when threads wake each other.
        """
        steady = [stage for stage in STAGES if stage not in (CRYPTOGRAPHY, JOURNAL)]
        return {
            "instructions": round(sum(self.instructions[stage] for stage in steady)),
            "allocations": round(sum(self.allocations[stage] for stage in steady), 1),
        }


def split(profile: Profile, requests: int) -> Counts:
    """Returns the average cost of the profile's `requests`."""
    allocations = sum((profile[name].calls for name in profile if ALLOCATORS.fullmatch(name)), Counter())
    if not allocations:
        raise RuntimeError("the binary has no symbols. Omit --binary, or use target/pgo/authrai-symbols")

    instructions = {name: function.instructions for name, function in profile.items()}
    # Reading the clock is a system call only under valgrind.
    system_calls = {name: function.system_calls for name, function in profile.items() if "clock_gettime" not in name}

    by_cost = _Attribution({name: function.callers for name, function in profile.items()})
    by_calls = _Attribution({name: function.calls for name, function in profile.items()})
    return Counts(
        by_cost.by_stage(instructions, requests),
        by_calls.by_stage(allocations, requests),
        by_calls.by_stage(system_calls, requests),
    )


def _stage_of(name: str) -> str | None:
    removed = 1
    while removed:
        name, removed = NOISE.subn("", name)
    return next((stage for stage, pattern in PATTERNS.items() if re.search(pattern, name)), None)


class _Attribution:
    def __init__(self, callers: dict[str, Counter[str]]) -> None:
        """`callers` has the weight of each function's callers."""
        self._callers = callers
        self._shares: dict[str, Counter[str]] = {}

    def by_stage(self, costs: dict[str, int], divisor: int) -> Counter[str]:
        """Converts costs by function to costs by stage."""
        stages: Counter[str] = Counter()
        for name, cost in costs.items():
            for stage, share in (self._shares_of(name) or {REST: 1}).items():
                stages[stage] += share * cost / divisor
        return stages

    def _shares_of(self, name: str) -> Counter[str]:
        """Returns fractions that add up to 1, or none if the function is reached only through recursion."""
        if name in self._shares:
            return self._shares[name]

        callers = self._callers.get(name, Counter())
        stage = _stage_of(name)
        if stage or not callers.total():
            self._shares[name] = Counter({stage or REST: 1})
            return self._shares[name]

        # This placeholder ends a cycle of calls.
        self._shares[name] = Counter()
        spent: Counter[str] = Counter()
        for caller, weight in (+callers).items():
            for stage, share in self._shares_of(caller).items():
                spent[stage] += share * weight

        del self._shares[name]
        if spent:
            self._shares[name] = Counter({stage: part / spent.total() for stage, part in spent.items()})
        return self._shares.get(name, spent)
