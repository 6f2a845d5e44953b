"""Assembles the site's sources in target/docs, and renders them. Run it through scripts/docs."""

import json
import os
import shutil
import subprocess
import sys
import threading
import time
from contextlib import suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit

import yaml

import api_reference
import cli_reference
import github_markdown

ROOT = Path(__file__).parents[1]
DOCS = ROOT / "docs"
WORK = ROOT / "target/docs"
PAGES = WORK / "pages"
CONFIG = WORK / "zensical.yml"
SITE = WORK / "site"
PACKAGES = Path(sys.prefix) / "node_modules"
FONTS = PACKAGES / "@fontsource-variable"
# Each library's module and license. theme/main.html maps their names to the copies.
LIBRARIES = {
    "minisearch": ("dist/es/index.js", "LICENSE.txt"),
    "stemmer": ("index.js", "license"),
    "stopword": ("dist/stopword.esm.min.mjs", "dist/3rd-party.txt"),
}


def find_repository():
    """Returns the repository's web URL without any credentials, or None."""
    url = os.environ.get("AUTHRAI_REPOSITORY_URL", "")
    if not url and shutil.which("git"):
        url = subprocess.run(["git", "remote", "get-url", "origin"], cwd=ROOT, capture_output=True, text=True).stdout

    parts = urlsplit(url.strip())
    if parts.scheme not in ("http", "https"):
        return None

    host = parts.netloc.rpartition("@")[2]
    path = parts.path.rstrip("/").removesuffix(".git")
    return f"{parts.scheme}://{host}{path}"


def write_page(name, text):
    path = PAGES / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def convert_page(path, repository):
    name = path.relative_to(DOCS).as_posix()
    write_page(name, github_markdown.convert(path.read_text(), name, repository))


def listed_pages(navigation):
    if isinstance(navigation, str):
        return [navigation]
    entries = navigation.values() if isinstance(navigation, dict) else navigation
    return [page for entry in entries for page in listed_pages(entry)]


def check_navigation(navigation):
    listed = set(listed_pages(navigation))
    existing = {path.relative_to(PAGES).as_posix() for path in PAGES.rglob("*.md")}

    problems = [f"docs/{name} is not in the navigation. Add it to site/zensical.yml" for name in existing - listed]
    problems += [f"docs/{name} does not exist. Remove it from site/zensical.yml" for name in listed - existing]
    if problems:
        sys.exit("\n".join(sorted(problems)))


def add_reference(navigation, title, reference):
    for name, text in reference.pages.items():
        write_page(name, text)

    section = next(entry[title] for entry in navigation if title in entry)
    section.extend(reference.navigation)


def assemble(repository):
    shutil.rmtree(WORK, ignore_errors=True)
    shutil.copytree(DOCS, PAGES)
    shutil.copytree(ROOT / "site/theme", WORK / "theme")
    shutil.copytree(FONTS, PAGES / "fonts", ignore=shutil.ignore_patterns("*.md", "*.json", "*.ts", "scss", "*italic*"))
    for name, (module, notice) in LIBRARIES.items():
        write_page(f"lib/{name}/index.js", (PACKAGES / name / module).read_text())
        write_page(f"lib/{name}/license.txt", (PACKAGES / name / notice).read_text())
    for path in DOCS.rglob("*.md"):
        convert_page(path, repository)

    config = yaml.safe_load((ROOT / "site/zensical.yml").read_text())
    binary = os.path.abspath(os.environ["AUTHRAI_BIN"])
    document = json.loads((DOCS / "reference/openapi.json").read_text())
    add_reference(config["nav"], "API", api_reference.generate(document, binary))
    add_reference(config["nav"], "CLI", cli_reference.generate(binary))
    check_navigation(config["nav"])

    if site_url := os.environ.get("AUTHRAI_DOCS_URL"):
        config["site_url"] = site_url.rstrip("/") + "/"
    if repository:
        config["repo_url"] = repository
        config["repo_name"] = urlsplit(repository).path.strip("/")
        config["edit_uri"] = "edit/main/docs/"
    CONFIG.write_text(yaml.safe_dump(config))


def modification_times():
    return {(path, path.stat().st_mtime_ns) for path in DOCS.rglob("*.md") if path.exists()}


def render():
    """Renders the assembled pages. Returns whether that succeeded."""
    return subprocess.call([sys.executable, "-m", "zensical", "build", "--strict", "--config-file", CONFIG]) == 0


def serve(repository, address="127.0.0.1:4400"):
    """Serves the site, and renders it again when a page changes. Zensical's own server would not convert it."""
    host, _, port = address.rpartition(":")
    try:
        server = ThreadingHTTPServer(
            (host or "127.0.0.1", int(port)), partial(SimpleHTTPRequestHandler, directory=SITE)
        )
    except (OSError, ValueError) as error:
        sys.exit(f"cannot listen on {address}: {error}. Specify a free IP:PORT")

    rendered = modification_times()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f"Serving http://{server.server_address[0]}:{server.server_port}. Press Ctrl-C to stop.", flush=True)

    while True:
        time.sleep(0.5)
        current = modification_times()
        if changed := current - rendered:
            for path, _ in changed:
                convert_page(path, repository)
            render()
        rendered = current


def main(command, *arguments):
    repository = find_repository()
    assemble(repository)
    if not render():
        sys.exit("cannot build the site. Fix the problems above in docs/ or site/")

    if command == "serve":
        with suppress(KeyboardInterrupt):
            serve(repository, *arguments)


if __name__ == "__main__":
    main(*sys.argv[1:])
