"""Reads a page's fenced blocks. `tests/integration/docs/pages/commands.rs` describes the conventions."""

import re
import shlex
from pathlib import PurePosixPath
from typing import NamedTuple

from support.harness import ROOT

FENCE = re.compile(r"^```([^\n]*)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
ATTRIBUTE = re.compile(r' (\w+)="([^"]*)"')
SHELLS = ("sh", "sh serve")


class Fence(NamedTuple):
    #: The info string without its attributes, such as `yaml` or `sh serve`.
    language: str
    text: str
    #: The path of the file that the reader saves the block as.
    title: str | None
    tab: str | None
    #: The prose since the previous block.
    before: str


class Step(NamedTuple):
    language: str
    text: str
    #: The output that the page shows.
    shown: str


def fences(page):
    """Returns every fenced block in a page's text."""
    found = []
    parts = FENCE.split(page)
    for before, info, text in zip(parts[0::3], parts[1::3], parts[2::3], strict=False):
        attributes = dict(ATTRIBUTE.findall(info))
        found.append(Fence(ATTRIBUTE.sub("", info), text, attributes.get("title"), attributes.get("tab"), before))
    return found


def steps(page, languages=("sh",)):
    """Returns the untitled blocks in these languages. A shell block first saves the titled files that precede it."""
    blocks = fences(page)
    found = []
    unsaved = ""
    for fence, following in zip(blocks, [*blocks[1:], None], strict=False):
        if fence.title:
            unsaved += save_command(fence)
        elif fence.language in languages:
            text = fence.text
            if fence.language in SHELLS:
                text = unsaved + text
                unsaved = ""
            found.append(Step(fence.language, text, following.text if is_output(following) else ""))
    return found


def is_output(fence):
    if fence is None or fence.title or fence.tab:
        return False
    return fence.language in ("text", "json") and not fence.before.strip()


def save_command(fence):
    """Returns the commands that save a titled block. A test never writes outside its own folder."""
    if fence.title.startswith(("/", "~")):
        return ""

    body = f"<<'END_OF_FILE'\n{fence.text}END_OF_FILE\n"
    if fence.language == "diff":
        return f"{shlex.quote(str(ROOT))}/tests/integration/docs/edit {fence.title} {body}"

    folder = shlex.quote(str(PurePosixPath(fence.title).parent))
    return f"mkdir -p {folder}\ncat > {shlex.quote(fence.title)} {body}"
