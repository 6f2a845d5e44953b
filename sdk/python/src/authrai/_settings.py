"""Reads the environment variables and URLs that locate AuthRAI, and rejects unsafe ones."""

from __future__ import annotations

import ipaddress
import os
import re
from collections.abc import Sequence
from urllib.parse import SplitResult, urlsplit

from .errors import ConfigurationError


def variable(name: str) -> str | None:
    """Returns an environment variable. An empty value counts as unset."""
    return os.environ.get(name, "").strip() or None


def required_variable(name: str, meaning: str) -> str:
    """Returns an environment variable, or raises a `ConfigurationError` that explains its `meaning`."""
    value = variable(name)
    if value is None:
        raise ConfigurationError(f"Set {name} to {meaning}. `authrai dev` prints a line that sets it.")
    return value


def is_loopback(host: str | None) -> bool:
    """Returns whether traffic to the host stays on this machine."""
    try:
        return host == "localhost" or ipaddress.ip_address(host or "").is_loopback
    except ValueError:
        return False


def web_url(text: str, name: str) -> SplitResult:
    """Parses an HTTP or HTTPS URL. The error does not echo the input, which may be a misplaced secret."""
    try:
        url = urlsplit(text)
        is_plain = text.isprintable() and not set(text) & set(" \\?#") and "@" not in url.netloc
        if is_plain and url.scheme in ("http", "https") and url.hostname and url.port != 0:
            return url
    except (AttributeError, TypeError, ValueError):
        pass
    raise ConfigurationError(f"{name} must be a URL such as https://host.example, without credentials or a query.")


def resource_identifier(text: object) -> str:
    """Rejects anything but an absolute URI, because only a registered identifier can be the target of a call."""
    if isinstance(text, str) and re.fullmatch(r"[A-Za-z][A-Za-z0-9+.-]*:[!-~]+", text):
        return text
    raise ConfigurationError(
        'A guard\'s `resource` must be the identifier of a registered resource, such as "https://store.example", '
        "not its name or id. `authrai resource list` shows the identifiers."
    )


def require_encryption(url: SplitResult, allow_http: bool) -> None:
    """Rejects a URL that would send secrets over the network in plaintext."""
    if url.scheme == "http" and not is_loopback(url.hostname) and allow_http is not True:
        raise ConfigurationError(
            f"{url.geturl()} would receive secrets unencrypted. Use https, or pass allow_http=True if the "
            "network itself is secure."
        )


def node_urls(urls: str | Sequence[str], allow_http: bool) -> tuple[str, ...]:
    """Parses a list or comma-separated string of URLs, and strips any trailing slash or `/v1`."""
    texts = [part.strip() for part in urls.split(",") if part.strip()] if isinstance(urls, str) else urls
    if not texts:
        raise ConfigurationError("The AuthRAI URL is missing. Pass the node URLs, or set AUTHRAI_URL.")
    nodes = [web_url(text, "A node URL") for text in texts]
    for node in nodes:
        require_encryption(node, allow_http)
    return tuple(dict.fromkeys(node.geturl().rstrip("/").removesuffix("/v1") for node in nodes))
