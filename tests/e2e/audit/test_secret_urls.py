"""A webhook's URL can be a credential, so only its origin is recorded."""

import re
from urllib.parse import quote

import requests
import zstandard

from support.gateway.gateways import eventually
from support.harness import TIMEOUT_S, free_port, run_shell, running_node
from support.servers.chat import Channel
from support.servers.webhook_receiver import serving

# Random, because a compressor would split a repetitive string and hide it from the search.
SECRET, NEW_SECRET = "Xq7Zk2Vw9Jm4Rb8Ty3Hn", "Lp5Gd1Fs6Cv0Ue2Wa9Oi"


def test_the_path_of_a_webhook_reaches_neither_the_audit_log_nor_the_node_log(tmp_path):
    with running_node(tmp_path, AUTHRAI_LOG__LEVEL="debug") as node:
        origin = f"http://127.0.0.1:{free_port()}"
        hook = node.post("/v1/webhooks", {"url": f"{origin}/services/hush?hush", "events": ["*"]}, 201)["id"]
        path = f"/v1/webhooks/{hook}"
        assert node.call("POST", f"{path}/test").status_code == 502
        assert node.call("PATCH", path, json={"url": f"{origin}/hush2", "enabled": False}).ok
        node.post(f"{path}/rotate-secret", {}, 200)
        shown = [node.call("GET", f"/v1/search?q={hook}").text]
        assert node.call("DELETE", path).ok
        shown += [node.call("GET", f"/v1/audit/export?format={it}").text for it in ("json", "csv", "ocsf")]
    assert all(origin in text for text in shown)
    assert "hush" not in "".join(shown) + (tmp_path / "log").read_text()


def echo(path):
    """Responds as error pages do: with the path, in several forms."""
    return 404, {}, " ".join([path, quote(path, safe=""), path.replace("/", "\\/"), path[-20:]])


def contents(file):
    """Returns a file's bytes, followed by what its zstd frames decompress to."""
    data = file.read_bytes()
    frames = (data[it.start() :] for it in re.finditer(re.escape(zstandard.FRAME_HEADER), data))
    return data + b"".join(zstandard.ZstdDecompressor().decompressobj().decompress(it) for it in frames)


def test_a_chat_url_is_never_shown_or_stored_in_clear_text(tmp_path):
    shown, paths = [], []
    with running_node(tmp_path, AUTHRAI_LOG__LEVEL="debug") as node, serving() as server:
        server.reject = echo
        name = "Nc4Ex8Ko1Ys5Bh7Ml2Qt"
        channel = Channel(node, server, "slack", f"/services/{SECRET}?sig={SECRET}", events=["*"], name=name)
        assert channel.webhook["url"].rstrip("/…") == channel.origin
        node.agent()
        eventually(lambda: node.get(channel.path)["failing_since"], lambda: "nothing failed")
        shown += [node.post(f"{channel.path}/test", None, 502), node.get(f"{channel.path}/deliveries")]
        headers = {"Authorization": f"Bearer {node.api_key}", "Idempotency-Key": "once"}
        for url in (f"{channel.origin}/{SECRET}", f"ftp://a.example/{SECRET}", f"https://a.example/{SECRET} x"):
            body = {"url": url, "format": "teams"}
            shown.append(requests.post(f"{node.url}/v1/webhooks", json=body, headers=headers, timeout=TIMEOUT_S).text)

        def operate(command):
            done = run_shell(node, command, tmp_path, AUTHRAI_OPERATOR_KEY=node.operator_key)
            assert done.returncode == 0, done.stderr

        server.reject = paths.append
        operate("authrai cluster rotate-key-file --yes")
        node.post(f"{channel.path}/test", None, 200)
        assert paths[-1] == f"/services/{SECRET}?sig={SECRET}"
        shown.append(node.patch(channel.path, url=f"{channel.origin}/{NEW_SECRET}"))
        node.agent(name="after-the-change")
        channel.until("after-the-change")
        assert paths[-1] == f"/{NEW_SECRET}"

        reads = (channel.path, "/v1/webhooks", "/v1/search", "/v1/configuration", "/v1/audit/export")
        shown += [channel.webhook, *map(node.get, reads)]
        assert node.get("/v1/search", q=NEW_SECRET[:8])["data"] == []
        operate("authrai backup create backup")
    stored = {file.name: contents(file) for file in tmp_path.rglob("*") if file.is_file()}
    assert name.encode() in stored["backup"] and name.encode() in stored["db"]
    for secret in (SECRET, NEW_SECRET):
        assert secret not in str(shown)
        assert [file for file, content in stored.items() if secret.encode() in content] == []


def test_a_backup_has_no_key_token_or_webhook_secret_even_from_a_replayable_response(tmp_path):
    with running_node(tmp_path) as node:
        # The CLI sends an Idempotency-Key, so the node stores each response.
        commands = [
            "agent create mailer --owner sales",
            "agent rotate-key mailer --yes",
            "key create ci --environment live",
            "token issue mailer --scope mail.send",
            f"webhook create https://hooks.example/{SECRET} --events agent.paused",
        ]
        secrets = [run_shell(node, f"authrai {command} -q", tmp_path).stdout.strip() for command in commands]
        run_shell(node, "authrai backup create backup", tmp_path, AUTHRAI_OPERATOR_KEY=node.operator_key)

    backup = contents(tmp_path / "backup")
    assert SECRET.encode() in backup
    for secret in [*secrets, node.api_key, node.operator_key]:
        assert len(secret) > 40 and secret[-30:].encode() not in backup
