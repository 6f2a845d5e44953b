"""Verifies a webhook request's signature (Standard Webhooks 1.0), and returns the typed message."""

from __future__ import annotations

import re
from collections.abc import Mapping

import standardwebhooks

from ._generated.models import WebhookMessage
from ._management.model import parse
from .errors import ConfigurationError, InvalidSignature


def verify_webhook(body: bytes | str, headers: Mapping[str, str], *, secret: str) -> WebhookMessage:
    """Returns the message in a request, if AuthRAI signed it within the last five minutes.

        message = verify_webhook(await request.body(), request.headers, secret=secret)
        if message.type == "token.denied":
            print(message.data.reason)

    A message may be delivered twice with the same `id`. A message type unknown to this release is returned as a
    `WebhookMessageBase`, with its `type` and with `data` as a dictionary.

    Args:
        body: The raw request body. Parsing and reserializing the JSON invalidates the signature.
        secret: The `whsec_…` secret returned when the webhook was created or last rotated.

    Raises:
        InvalidSignature: The request is forged, modified or too old. Respond with 400.
        ConfigurationError: The secret or the body is malformed.
    """
    if not isinstance(secret, str) or not re.fullmatch(r"whsec_[A-Za-z0-9+/]{43}=", secret):
        raise ConfigurationError("secret must be the full webhook secret, which starts with whsec_.")
    if not isinstance(body, bytes | str):
        raise ConfigurationError("body must be the raw request body, not parsed JSON.")

    try:
        message = standardwebhooks.Webhook(secret).verify(body, dict(headers.items()))
    # Older releases of the library raise ValueError for a malformed signature.
    except (standardwebhooks.WebhookVerificationError, ValueError) as error:
        cause = error if isinstance(error, standardwebhooks.WebhookVerificationError) else "It is malformed"
        remedy = "If AuthRAI sent it, check the secret and the clock, and pass the body unchanged."
        raise InvalidSignature(f"The request's signature is not valid: {cause}. {remedy}") from None

    return parse(WebhookMessage, message)
