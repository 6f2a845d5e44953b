"""Follows the README from a package to an approved call on a real MCP server."""

import re
import shutil

from reader import free_address
from release import commands, page


def block(readme, containing):
    """Returns the only shell block with this text."""
    blocks = re.findall(r"^```sh\b.*?\n(.*?)^```", readme, re.MULTILINE | re.DOTALL)
    (found,) = (text for text in blocks if containing in text)
    return found


def test_a_reader_without_rust_gets_to_an_approved_call(reader):
    assert not shutil.which("cargo", path=reader.env["PATH"])
    gateway = free_address()
    readme = page("README.md").replace("127.0.0.1:8090", gateway)
    readme = readme.replace("authrai gateway add ", f"authrai gateway add --public-url http://{gateway} ")
    for name, text in re.findall(r'^```\w+ title="(.*?)"\n(.*?)^```', readme, re.MULTILINE | re.DOTALL):
        (reader.folder / name).write_text(text)

    export = reader.start_node(commands("docs/install.md", "uvx")[0])
    # The last command fails, because the token is revoked.
    assert "not valid: revoked" in reader.run(export, f"({block(readme, 'token revoke')}) || true")

    serve = block(readme, "gateway run")
    call = block(readme, "tools/call")
    reader.allow_public_npm_packages(serve + call)
    reader.start(export, serve, until="The gateway is listening")

    written = reader.folder / "memos/plan.txt"
    assert "a person must approve it" in reader.run(export, f"({call}) || true")
    assert not written.exists()

    reader.run(export, block(readme, "approval approve"))
    assert "Successfully wrote" in reader.run(export, call)
    assert written.read_text() == "Ship it"
