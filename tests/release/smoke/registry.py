"""Serves the release files as GitHub's downloads and as an npm registry. It has no upstream, so other names fail."""

import hashlib
import json
from http.server import SimpleHTTPRequestHandler
from urllib.parse import unquote

from release import FILES, VERSION, read_member


class ReleaseFiles(SimpleHTTPRequestHandler):
    def __init__(self, *arguments):
        super().__init__(*arguments, directory=FILES)

    def do_GET(self):
        scope, _, name = unquote(self.path).rpartition("/")
        archive = FILES / f"authrai-{name}-{VERSION}.tgz"
        if scope == "/@authrai" and archive.exists():
            self.send_npm_metadata(archive)
        else:
            super().do_GET()

    def send_npm_metadata(self, archive):
        manifest = json.loads(read_member(archive, "package/package.json"))
        manifest["dist"] = {
            "tarball": f"http://{self.headers['Host']}/{archive.name}",
            "shasum": hashlib.sha1(archive.read_bytes()).hexdigest(),
        }
        metadata = {"name": manifest["name"], "dist-tags": {"latest": VERSION}, "versions": {VERSION: manifest}}

        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(metadata).encode())
