"""Converts a page from GitHub's Markdown, which docs/ uses, to Zensical's dialect.

A fence can have a `title="FILE"`. Consecutive fences with a `tab="LABEL"` become tabs. An untitled `text` or `json`
fence directly after a program or command is its output.
"""

import posixpath
import re
import textwrap

from markdown_it import MarkdownIt
from markdown_it.tree import SyntaxTreeNode

PARSER = MarkdownIt("commonmark").enable("table").disable("inline")
RELATIVE_LINK = re.compile(r"\[([^\[\]]+)\]\(([^():#\s]+)(#[^()\s]*)?\)")
INPUT_LANGUAGES = {"bash", "console", "python", "sh", "shell", "typescript"}
INDENT = "    "


def convert(text, name, repository):
    """Converts the page docs/`name`. Links out of docs/ lead to `repository`, or become text if that is None."""

    def adapt_link(link):
        label, target, anchor = link.groups("")
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(name), target))
        if path.startswith("docs/"):
            return link[0]
        return f"[{label}]({repository}/blob/main/{path}{anchor})" if repository else label

    tokens = PARSER.parse(text)
    for token in tokens:
        if token.type == "inline":
            token.content = RELATIVE_LINK.sub(adapt_link, token.content)

    return render(SyntaxTreeNode(tokens)) + "\n"


def render(node):
    match node.type:
        case "root" | "paragraph" | "list_item" | "th" | "td":
            return render_children(node)
        case "inline":
            return node.content
        case "heading":
            return render_heading(node)
        case "bullet_list" | "ordered_list":
            return render_list(node)
        case "blockquote":
            return re.sub(r"(?m)^", "> ", render_children(node))
        case "table":
            return render_table(node)
        case "fence":
            return render_fence(node)
        case "code_block":
            return f"```text\n{node.content}```"
        case "html_block":
            return re.sub(r"(?s)<!--.*?-->", "", node.content).strip()
        case "hr":
            return "---"
    raise ValueError(f"cannot convert a Markdown {node.type}. Add it to site/github_markdown.py")


def render_children(node):
    return "\n\n".join(render(child) for child in node.children)


def render_heading(node):
    level = int(node.tag.removeprefix("h"))
    return f"{'#' * level} {render_children(node)}"


def render_list(node):
    """Zensical needs an item's content indented by four spaces, whatever the marker's width."""
    items = []
    for item in node.children:
        marker = f"{item.info}." if node.type == "ordered_list" else "-"
        content = textwrap.indent(render(item), INDENT).lstrip()
        items.append(f"{marker} {content}")

    is_loose = any(len(item.children) > 1 for item in node.children)
    return ("\n\n" if is_loose else "\n").join(items)


def render_table(node):
    head, *body = [row.children for section in node.children for row in section.children]
    rules = {"text-align:right": "--:", "text-align:center": ":-:"}

    rows = [[render_cell(cell) for cell in row] for row in [head, *body]]
    rows.insert(1, [rules.get(cell.attrs.get("style"), "---") for cell in head])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def render_cell(cell):
    """Escapes pipes, except in code, where Zensical would show the backslash."""
    return re.sub(r"(`[^`]*`)|\|", lambda found: found[1] or r"\|", render(cell))


def language_of(fence):
    return fence.info.partition(" ")[0] or "text"


def is_output(fence):
    previous = fence.previous_sibling
    follows_input = previous is not None and previous.type == "fence" and language_of(previous) in INPUT_LANGUAGES
    return follows_input and fence.info in ("text", "json")


def render_fence(fence):
    options = dict(re.findall(r'(\w+)="([^"]*)"', fence.info))

    attributes = [f".{language_of(fence)}"]
    if is_output(fence):
        attributes += [".output", ".no-copy"]
    if "title" in options:
        attributes.append(f'title="{options["title"]}"')

    block = f"{fence.markup}{{ {' '.join(attributes)} }}\n{fence.content}{fence.markup}"
    if "tab" in options:
        return f'=== "{options["tab"]}"\n\n{textwrap.indent(block, INDENT)}'
    return block
