"""Repeated measurements, and the table rows that show them."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum


class Unit(Enum):
    """A unit and its display format."""

    PER_SECOND = "/s"
    MILLISECONDS = " ms"
    SECONDS = " s"
    BYTES = " B"
    KILOBYTES = " kB"
    MEGABYTES = " MB"
    MEBIBYTES = " MiB"
    PERCENT = " %"
    MICROSECONDS = " µs"
    TIMES = "×"
    COUNT = ""

    def text(self, value: float) -> str:
        """Returns the number with three significant digits, or as a whole number."""
        digits = 0 if value >= 100 or self is Unit.COUNT else 1 if value >= 10 else 2
        return f"{value:,.{digits}f}"


@dataclass(frozen=True)
class Spread:
    """The results of one repeated measurement."""

    values: Sequence[float]
    unit: Unit

    @property
    def median(self) -> float:
        """The median, which targets are compared with."""
        return statistics.median(self.values)

    def text(self) -> str:
        """Formats the median, plus the minimum and maximum if there are several results."""
        text = self.unit.text
        if len(self.values) == 1:
            return text(self.median) + self.unit.value
        low, high = min(self.values), max(self.values)
        return f"{text(self.median)}{self.unit.value} ({text(low)}–{text(high)})"

    def json(self) -> dict[str, float | str]:
        """Returns the figures in machine-readable form."""
        return {
            "min": min(self.values),
            "median": self.median,
            "max": max(self.values),
            "unit": self.unit.value.strip(),
        }


@dataclass
class Row:
    """One row of the table."""

    what: str
    ours: Spread | None = None
    other: Spread | None = None
    ratio: float | None = None
    target: str = ""
    #: Whether the target is met, or `None` if there is nothing to compare with.
    met: bool | None = None
    notes: list[str] = field(default_factory=list)
    #: See `goal`.
    is_goal: bool = False

    def json(self) -> dict[str, object]:
        """Returns the row in machine-readable form."""
        return {
            "what": self.what,
            "ours": self.ours and self.ours.json(),
            "beside": self.other and self.other.json(),
            "ratio": self.ratio,
            "target": self.target,
            "met": self.met,
            "is_goal": self.is_goal,
            "notes": self.notes,
        }


def compared(
    what: str,
    sides: tuple[Spread, Spread],
    bound: tuple[str, float] | None,
    notes: Sequence[str] = (),
) -> Row:
    """Returns a row that compares two sides, with a target such as `("≥", 0.85)`.

    `sides` holds our results and the other side's, measured alternately. The row uses the median ratio of adjacent
    results, because a machine's speed drifts over minutes. If the other side has no results, the target is neither met
    nor missed.
    """
    ours, theirs = sides
    row = Row(what, ours, notes=list(notes))
    if bound:
        sign, limit = bound
        row.target = f"{sign} {limit:g}×"
    if theirs.values:
        pairs = zip(ours.values, theirs.values, strict=True)
        row.other, row.ratio = theirs, statistics.median(own / other for own, other in pairs)
        if bound:
            row.met = row.ratio >= limit if sign == "≥" else row.ratio <= limit
    return row


def limited(what: str, ours: Spread, most: float, notes: Sequence[str] = ()) -> Row:
    """Returns a row whose target is an absolute upper limit."""
    target = f"≤ {ours.unit.text(most)}{ours.unit.value}"
    return Row(what, ours, None, None, target, ours.median <= most, list(notes))


def goal(row: Row) -> Row:
    """Marks a target that we do not reliably reach, or that depends on the machine's speed.

    A missed goal is published, but does not fail the run. Any other miss is a regression or a broken promise.
    """
    return replace(row, is_goal=True)


def repeat(times: int, *measurements: Callable[[], float]) -> list[list[float]]:
    """Alternates between the measurements, so that changes in machine speed affect them all."""
    results: list[list[float]] = [[] for _ in measurements]
    for _ in range(times):
        for result, measure in zip(results, measurements, strict=True):
            result.append(measure())
    return results
