"""The rule of scripts/outdated, without a registry."""

import runpy
from datetime import datetime, timedelta, timezone

import pytest

from support.harness import ROOT

OUTDATED = runpy.run_path(str(ROOT / "scripts/outdated"))
NOW = datetime(2027, 1, 10, tzinfo=timezone.utc)


@pytest.mark.parametrize(
    ("used", "ages", "expected"),
    [
        ("1.2.0", {"1.1.0": 500, "1.2": 400}, 0),
        # Frequent releases do not restart the count.
        ("1.9.0", {"1.9.0": 400, "1.10.0": 91, "2.0.0": 1}, 91),
        ("1.0.0", {"2.0.0-rc.1": 200, "2.0.0b1": 200, "2.0.dev1": 200}, 0),
        ("2.0.0", {"1.9.9": 100}, 0),
        ("2.0.0-alpha.1", {"1.0.0": 300, "2.0.0": 100}, 100),
        ("1.0.0+spec-1", {"1.0.0+spec-1": 300, "1.0.1+spec-1": 100}, 100),
        ("2026.10.19", {"2026.10.19.post0": 100}, 100),
        ("<3", {"2.9": 300, "3.0.0": 100}, 100),
    ],
)
def test_a_dependency_is_behind_since_the_first_newer_stable_release(used, ages, expected):
    releases = {version: (NOW - timedelta(days=age)).isoformat() for version, age in ages.items()}
    assert OUTDATED["days_behind"](used, releases, NOW) == expected


def test_python_pins_and_upper_bounds_count_but_fallbacks_do_not():
    lines = ["# a==1", "b[x]==2.0 \\", "c>=2,<3", "d>=1", "e==5 ; python_version < '3'", "e==6 ; python_version >= '3'"]
    found = OUTDATED["python_dependencies"]("requirements.txt", lines)
    assert [(dependency.name, dependency.version) for dependency in found] == [("b", "2.0"), ("c", "<3"), ("e", "6")]


def test_every_kind_of_manifest_is_read():
    found = {(dependency.source, dependency.name) for dependency in OUTDATED["dependencies"]()}
    assert ("Cargo.lock", "sled") not in found
    assert found >= {
        ("Cargo.lock", "tokio"),
        ("dashboard/package.json", "typescript"),
        ("deploy/image/requirements.txt", "certifi"),
        ("sdk/python/pyproject.toml", "pydantic"),
        ("tests/tools/install.sh", "ruff"),
    }


def test_a_registry_that_does_not_respond_fails_the_check(monkeypatch):
    def time_out(*arguments, **options):
        raise TimeoutError

    monkeypatch.setattr("urllib.request.urlopen", time_out)
    for registry in OUTDATED["REGISTRIES"]:
        with pytest.raises(SystemExit, match="cannot read the releases"):
            OUTDATED["releases_of"]((registry, "example"))
