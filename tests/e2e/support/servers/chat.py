"""Stand-ins for Slack and Teams. They accept only what the vendors' models and documented limits allow."""

import html
import json
import re
from dataclasses import dataclass, field

from microsoft_teams.cards import core as cards
from slack_sdk.models.blocks import Block

from support.harness import TIMEOUT_S

FORMATS = ("slack", "teams")
WORD_JOINER = "\u2060"
SLACK_LINK = re.compile(r"<(https?://[^|<>]+)\|([^<>]+)>")


@dataclass
class Message:
    """What a channel shows."""

    body: str
    #: Strings that are displayed as they are.
    literal: list = field(default_factory=list)
    #: Strings in which the vendor interprets markup.
    markup: list = field(default_factory=list)
    links: list = field(default_factory=list)
    preview: str = ""

    @property
    def text(self):
        """The visible text."""
        return "\n".join(self.literal).replace(WORD_JOINER, "")


def objects(value):
    """Yields every object in a JSON value, in document order."""
    if isinstance(value, dict):
        yield value
    if isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from objects(item)


def read_slack(body):
    payload, message = json.loads(body), Message(body)
    assert payload.keys() <= {"text", "blocks", "mrkdwn", "unfurl_links", "unfurl_media"}
    assert 0 < len(payload["text"]) <= 4000 and 0 < len(payload["blocks"]) <= 50
    # Only notifications show this text, and only these characters make a mention or a link in it.
    assert payload["mrkdwn"] is False and not {"<", ">"} & set(payload["text"])
    preview = payload["text"].split("\n")
    message.preview = "\n".join(line for line in preview if "://" not in line)
    for block in payload["blocks"]:
        model = Block.parse(block)
        model.validate_json()
        # The model drops fields that it does not know.
        assert model.to_dict() == block
        assert all(len(it["text"]) <= 2000 for it in block.get("fields", []))
    for part in objects(payload["blocks"]):
        if part["type"] == "plain_text":
            assert 0 < len(part["text"]) <= 3000 and part["emoji"] is False
            message.literal.append(html.unescape(part["text"]))
        elif part["type"] == "mrkdwn":
            message.links += [url for url, _ in SLACK_LINK.findall(part["text"])]
            message.markup.append(SLACK_LINK.sub(r"\2", part["text"]))
        elif "url" in part:
            message.links.append(part["url"])
    # A notification has exactly the message's links, each on a line of its own.
    assert [line for line in preview if "://" in line] == message.links
    return message


def read_teams(body):
    payload, message = json.loads(body), Message(body)
    assert len(body.encode()) <= 28_000
    (attachment,) = payload["attachments"]
    assert (payload["type"], attachment["contentType"]) == ("message", "application/vnd.microsoft.card.adaptive")
    card = attachment["content"]
    # Teams supports cards up to version 1.5, and mentions need `entities`.
    assert card["type"] == "AdaptiveCard" and card["version"] <= "1.5" and "entities" not in card.get("msteams", {})
    for part in (it for it in objects(card) if "type" in it):
        # The models accept any nested element and any unknown field, so check each element separately.
        model = getattr(cards, re.sub(r"Action\.(\w+)", r"\1Action", part["type"])).model_validate(part)
        assert model.model_extra.keys() <= {"$schema"}, part
    for part in objects(payload):
        if part.get("type") == "RichTextBlock":
            message.literal.append("".join(run["text"] for run in part["inlines"]))
        elif part.get("type") != "TextRun":
            message.markup += [part[it] for it in ("text", "title", "value", "summary", "fallbackText") if it in part]
        if "url" in part:
            message.links.append(part["url"])
    assert re.findall(r"https?://\S+", card["fallbackText"]) == message.links
    return message


class Channel:
    """A chat webhook that posts to `server`, a `webhook_receiver`."""

    def __init__(self, node, server, format, path="/services/hook", **fields):
        self.server, self.format, self.origin = server, format, f"http://127.0.0.1:{server.server_port}"
        self.webhook = node.post("/v1/webhooks", {"url": self.origin + path, "format": format, **fields}, 201)
        self.path = f"/v1/webhooks/{self.webhook['id']}"

    def next(self):
        """Waits for a message, and validates it."""
        headers, body = self.server.arrived.get(timeout=TIMEOUT_S)
        assert headers["content-type"].startswith("application/json")
        return {"slack": read_slack, "teams": read_teams}[self.format](body.decode())

    def until(self, *texts):
        """Returns the next messages, up to the one that completes `texts`. Timing decides how events are grouped."""
        messages = []
        while not all(any(text in it.text for it in messages) for text in texts):
            messages.append(self.next())
        return messages
