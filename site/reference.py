"""Building blocks for the generated API and CLI pages."""

import posixpath
import re
from dataclasses import dataclass, field
from functools import cache
from html import escape

import yaml
from markdown_it import MarkdownIt

# Descriptions contain placeholders such as <key>, which are not HTML.
MARKDOWN = MarkdownIt("commonmark", {"html": False}).enable("table")
# Descriptions name guides by their path in the repository.
GUIDE_PATH = re.compile(r"`?\bdocs/([\w/-]+\.md(?:#[\w-]+)?)`?")
# Starts a link that is relative to docs/. `Reference.add` makes it relative to its page.
SITE = "site:"


@dataclass
class Reference:
    """Markdown pages by path, and their navigation entries."""

    pages: dict = field(default_factory=dict)
    navigation: list = field(default_factory=list)

    def add(self, name, blocks, **metadata):
        if name in self.pages:
            raise ValueError(f"two generated pages are named {name}. Rename one of their operations or commands")

        root = posixpath.relpath(".", posixpath.dirname(name))
        body = "\n\n".join(blocks).replace(f'href="{SITE}', f'href="{root}/')
        front_matter = yaml.safe_dump({"generated": True, **metadata})
        self.pages[name] = f"---\n{front_matter}---\n\n{body}\n"


@cache
def prose(markdown):
    return MARKDOWN.render(GUIDE_PATH.sub(rf"[docs/\1]({SITE}\1)", markdown)).strip()


def code(text):
    return f"<code>{escape(str(text))}</code>"


def link(label, page):
    return f'<a href="{SITE}{page}">{label}</a>'


def fence(language, text, title=None):
    info = f'{language} title="{title}"' if title else language
    return f"```{info}\n{text}\n```"


def definitions(entries):
    """Renders pairs of a term and its description, both in HTML."""
    items = "".join(f"<dt>{term}</dt>\n<dd>{description}</dd>\n" for term, description in entries)
    return f"<dl>{items}</dl>" if items else ""


def folded(summary, content):
    return f'<details data-search-exclude="true"><summary>{summary}</summary>{content}</details>'


def table(headings, rows):
    head = "".join(f"<th>{heading}</th>" for heading in headings)
    body = "".join("<tr>" + "".join(f"<td>{cell}</td>" for cell in row) + "</tr>" for row in rows)
    return f"<table data-search-exclude=true><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>"


def slug(name):
    """Converts `Audit Log` to `audit-log`, and `getOAuthToken` to `get-oauth-token`."""
    return re.sub(r"(?<=[a-z])(?=[A-Z])| ", "-", name).lower()
