"""The release files under test, and the documentation as a tag shows it."""

import os
import re
import runpy
import subprocess
import tarfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
FILES = Path(os.environ["RELEASE_FILES"])
ARCHITECTURE = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
STAMP = runpy.run_path(str(ROOT / "scripts/stamp"))


def only_file(pattern):
    found = list(FILES.glob(pattern))
    assert len(found) == 1, f"expected one {pattern} in {FILES}, but found {found}"
    return found[0]


def read_member(file, path):
    with tarfile.open(file) as archive:
        return archive.extractfile(path).read().decode()


CHART = only_file("authrai-[0-9]*.tgz")
_home = re.search(r"^home: (.*)", read_member(CHART, "authrai/Chart.yaml"), re.MULTILINE)
IS_TAGGED = _home is not None
NAMES = STAMP["release_names"](_home[1] if IS_TAGGED else "https://git.invalid/owner/authrai")
VERSION = NAMES["version"]


def page(path):
    """Returns a page as a tag shows it, for this processor, with each command on one line."""
    return STAMP["stamped_page"](path, NAMES).replace("amd64", ARCHITECTURE).replace("\\\n", "")


def commands(path, heading=None):
    """Returns the commands after each `$` prompt of a page, or of one section."""
    text = page(path)
    if heading:
        text = text.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]

    found = re.findall(r"^\$ (.*)", text, re.MULTILINE)
    assert found, f"{path} has no commands under {heading or 'any heading'}"
    return found
