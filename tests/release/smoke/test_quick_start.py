"""Follows the README from a package to an approved call on a real MCP server.

Step 2 needs a checkout, and Claude Code needs a model, so tests/e2e/getting_started runs those.
"""

import html
import re
import shutil
from urllib.parse import urlencode, urljoin
from urllib.request import HTTPCookieProcessor, build_opener

from reader import TIMEOUT_S, free_address
from release import commands, page


def block(readme, containing):
    """Returns the only shell block with this text."""
    blocks = re.findall(r"^```sh\b.*?\n(.*?)^```", readme, re.MULTILINE | re.DOTALL)
    (found,) = (text for text in blocks if containing in text)
    return found


class Browser:
    """Keeps cookies and submits forms, which is enough for signing in, consent and approval."""

    def __init__(self, origin):
        self.opener = build_opener(HTTPCookieProcessor())
        self.opener.addheaders = [("Origin", origin)]

    def post(self, url, fields):
        self.opener.open(url, urlencode(fields).encode(), TIMEOUT_S).close()

    def submit(self, url, **button):
        """Opens a page, and submits its first form."""
        with self.opener.open(url, timeout=TIMEOUT_S) as response:
            text = response.read().decode()

        action = re.search(r'<form [^>]*action="(.*?)"', text)[1]
        fields = re.findall(r'<input [^>]*name="([^"]*)" value="([^"]*)"', text)
        self.post(urljoin(url, html.unescape(action)), [*fields, *button.items()])


def test_a_reader_without_rust_gets_to_an_approved_call(reader):
    assert not shutil.which("cargo", path=reader.env["PATH"])
    gateway = free_address()
    readme = page("README.md").replace("127.0.0.1:8090", gateway)
    readme = readme.replace("authrai gateway add ", f"authrai gateway add --public-url http://{gateway} ")
    for name, text in re.findall(r'^```\w+ title="(.*?)"\n(.*?)^```', readme, re.MULTILINE | re.DOTALL):
        (reader.folder / name).write_text(text)

    dev = f"{commands('docs/install.md', 'uvx')[0]} --listen {free_address()}"
    node, secret, export = reader.start(dev, until=r"(http\S+)/sign-in/link#(\S+)[\s\S]*?(export .*)\n").groups()
    browser = Browser(node)
    browser.post(f"{node}/sign-in/link", {"secret": secret})

    valid, _, revoked = reader.run(export, block(readme, "tokens/revoke")).splitlines()
    assert '"valid":true' in valid
    assert '"reason":"revoked"' in revoked

    serve = block(readme, "gateway run")
    call = block(readme, "tools/call")
    reader.allow_public_npm_packages(serve + call)
    reader.start(export, serve, until="The gateway is listening")

    # Without a terminal, the Inspector asks for consent only if it may open a browser.
    callback = f"http://{free_address()}/oauth/callback"
    reader.env |= {"MCP_AUTO_OPEN_ENABLED": "true", "BROWSER": "true", "MCP_OAUTH_CALLBACK_URL": callback}
    consent = reader.start(f"({call}) | tee held.json", until=r"(http\S+/oauth/authorize\?\S+)\s")[1]
    browser.submit(consent, decision="allow")

    approval = reader.start("tail -F held.json", until=r"a person must approve it.*?(http\S+/approvals/\w+)")[1]
    written = reader.folder / "memos/plan.txt"
    assert not written.exists()

    browser.submit(approval)
    assert "Successfully wrote" in reader.run(call)
    assert written.read_text() == "Ship it"
