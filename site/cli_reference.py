"""Generates a page for every command from the binary's `--help`."""

import os
import re
import subprocess
import textwrap
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from reference import MARKDOWN, Reference, code, definitions, fence, folded, link, prose, table

# An unindented line, and the indented or blank lines below it.
SECTION = re.compile(r"^(\S.*)\n((?: .*\n|\n)*)", re.MULTILINE)
# An option, argument or subcommand. Its description follows two spaces, or is indented on the next lines.
ENTRY = re.compile(r"^ {2,6}(\S+(?: \S+)*) *(.*\n(?: {7}.*\n|\n)*)", re.MULTILINE)
ANNOTATION = re.compile(r"\[(default|env|key|possible values|alias|aliases): ([^\]]*?)=?\]")
LABELS = {"env": "Environment variable", "key": "Configuration key"}
UNIVERSAL_ENTRIES = {"help", "-h, --help", "-V, --version"}
# Most commands have these options, so they are folded.
SHARED_OPTIONS = "Connection and output:"


@dataclass
class Section:
    heading: str
    body: str

    def entries(self):
        entries = ENTRY.findall(self.body)
        return {term: textwrap.dedent(text).strip() for term, text in entries if term not in UNIVERSAL_ENTRIES}

    def lists_options(self):
        return self.body.lstrip().startswith(("-", "<", "["))


@dataclass
class Command:
    words: list
    about: str
    usage: str
    # The sections that list subcommands. Only `authrai` itself has several.
    groups: list
    sections: list

    @property
    def name(self):
        return " ".join(["authrai", *self.words])

    @property
    def page(self):
        return "/".join(["cli", *self.words]) + ("/index.md" if self.groups else ".md")


def read_command(binary, words):
    # Help shows the values of environment variables, so pass none of ours. The width turns off wrapping.
    text = subprocess.check_output([binary, *words, "--help"], env={"COLUMNS": "10000"}, encoding="utf-8")
    about, rest = text.split("\nUsage: ", 1)
    usage, rest = rest.split("\n\n", 1)

    sections = [Section(heading, body) for heading, body in SECTION.findall(rest)]
    first_options = next(index for index, section in enumerate(sections) if section.lists_options())
    return Command(words, about, re.sub(r"\n +", "\n", usage), sections[:first_options], sections[first_options:])


def read_subcommands(binary, command):
    paths = [[*command.words, word] for group in command.groups for word in group.entries()]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        subcommands = pool.map(lambda words: read_command(binary, words), paths)
    return {subcommand.words[-1]: subcommand for subcommand in subcommands}


def render_text(text):
    """Renders help text as sentences, with flags as code."""
    text = re.sub(r"`[^`]*`|(?<![\w-])(--[a-z][\w-]*)", lambda found: f"`{found[1]}`" if found[1] else found[0], text)
    return prose(re.sub(r"(?<=[\w`)\"])$", ".", text.strip()))


def render_option(text):
    notes = [
        f"{LABELS.get(kind, kind.capitalize())}: {render_value(value)}." for kind, value in ANNOTATION.findall(text)
    ]
    description = render_text(ANNOTATION.sub("", text))
    return f"{description}<p><small>{' '.join(notes)}</small></p>" if notes else description


def render_value(value):
    return MARKDOWN.renderInline(value) if " " in value else code(value)


def render_section(section):
    title = section.heading.removesuffix(":")
    body = textwrap.dedent(section.body).strip("\n")
    if not body:
        return [render_text(section.heading)]
    if title == "Examples":
        return ["## Examples", fence("sh", body)]
    if not section.lists_options():
        return [render_text(section.heading), fence("text", body)]

    options = definitions((f"<b>{code(term)}</b>", render_option(text)) for term, text in section.entries().items())
    if section.heading == SHARED_OPTIONS:
        return [folded(f"{title} options", options)]
    return [f"## {title}", options] if options else []


def render_command(command, subcommands):
    title = command.name if command.words else "CLI reference"
    blocks = [f"# {title}", render_text(command.about), fence("text", command.usage, "Usage")]

    # Notes and examples come before the long lists.
    for section in command.sections:
        if command.words and not section.lists_options():
            blocks += render_section(section)

    for group in command.groups:
        rows = []
        for word, summary in group.entries().items():
            subcommand = subcommands[word]
            rows.append([link(code(subcommand.name), subcommand.page), MARKDOWN.renderInline(summary)])
        blocks.append(f"## {group.heading.removesuffix(':')}")
        blocks.append(table(["Command", "Description"], rows))

    for section in command.sections:
        if section.lists_options():
            blocks += render_section(section)

    guide = link("Using the CLI", "command-line.md")
    blocks.append(f"<p data-search-exclude=true>{guide} explains connections, output and exit codes.</p>")
    return blocks


def add_command(reference, binary, command):
    """Adds the pages of a command and everything below it. Returns its subcommands' navigation entries, by name."""
    subcommands = read_subcommands(binary, command)
    is_overview = bool(command.words) and command.usage == f"{command.name} <COMMAND>"
    reference.add(
        command.page, render_command(command, subcommands), title=command.name, search={"exclude": is_overview}
    )

    entries = {}
    for word, subcommand in subcommands.items():
        children = add_command(reference, binary, subcommand)
        entries[word] = {word: [{"Overview": subcommand.page}, *children.values()] if children else subcommand.page}
    return entries


def generate(binary):
    reference = Reference()
    root = read_command(binary, [])
    entries = add_command(reference, binary, root)

    for group in root.groups:
        reference.navigation.append({group.heading.removesuffix(":"): [entries[word] for word in group.entries()]})
    return reference
