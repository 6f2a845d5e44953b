"""`verify_webhook` with requests from a real node."""

import json
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
import standardwebhooks
from authrai import AuthRAI, ConfigurationError, InvalidSignature, models, verify_webhook
from authrai.testing import DevNode
from relay import Reply, Seen, serving, until
from typing_extensions import assert_type

Delivered = tuple[bytes, dict[str, str], str]


@pytest.fixture(scope="module")
def delivered() -> Iterator[Delivered]:
    """The body and headers of an `agent.created` message, and its webhook's secret."""
    seen: list[Seen] = []

    def receive(request: Seen) -> Reply:
        seen.append(request)
        return 200, {}, b""

    with DevNode(["--set", "webhooks.private_hosts=*"]) as node, serving(receive) as url:
        client = AuthRAI(node.url, node.api_key)
        webhook = client.webhooks.create(url=url, events=["agent.created"])
        assert webhook.secret and webhook.secret not in repr(webhook)
        client.agents.create(name="Zoë", owner="hooks")
        until(lambda: seen)
    yield seen[0].body, dict(seen[0].headers), webhook.secret


def signed(secret: str, message: Any, age: timedelta = timedelta()) -> tuple[str, dict[str, str]]:
    body, at = json.dumps(message), datetime.now(timezone.utc) - age
    signature = standardwebhooks.Webhook(secret).sign("evt", at, body)
    return body, {"Webhook-Id": "evt", "Webhook-Timestamp": str(int(at.timestamp())), "Webhook-Signature": signature}


def test_the_type_of_a_message_narrows_its_data(delivered: Delivered) -> None:
    body, headers, secret = delivered
    message = verify_webhook(body, headers, secret=secret)
    assert message.type == "agent.created"
    assert_type(message, models.AgentCreatedMessage)
    assert message.data.name == "Zoë"


def test_a_modified_unsigned_or_old_message_is_rejected(delivered: Delivered) -> None:
    body, headers, secret = delivered
    forgeries: list[tuple[bytes | str, dict[str, str]]] = [
        (body.replace(b"hooks", b"other"), headers),
        (body, {}),
        (body, headers | {"webhook-signature": "é"}),
        (b"\xff", headers),
        signed("whsec_" + "A" * 43 + "=", json.loads(body)),
        signed(secret, json.loads(body), timedelta(minutes=6)),
    ]
    for forgery in forgeries:
        with pytest.raises(InvalidSignature):
            verify_webhook(*forgery, secret=secret)


@pytest.mark.parametrize("secret", ["", "whsec_", "undefined", None])
def test_a_missing_secret_verifies_nothing(delivered: Delivered, secret: Any) -> None:
    with pytest.raises(ConfigurationError):
        verify_webhook(*delivered[:2], secret=secret)


def test_an_unknown_event_type_is_returned(delivered: Delivered) -> None:
    body, _, secret = delivered
    newer = json.loads(body) | {"type": "agent.dreamt", "data": {"of": "sheep"}}
    message: Any = verify_webhook(*signed(secret, newer), secret=secret)
    assert (message.type, message.data, message.timestamp.tzname()) == ("agent.dreamt", {"of": "sheep"}, "UTC")
