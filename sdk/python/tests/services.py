"""A FastAPI service that decides its calls, for the tests of guards."""

from collections.abc import Callable
from typing import Any

from authrai import Verifier
from authrai.auth import Auth
from fastapi import Depends, FastAPI
from fastapi.responses import PlainTextResponse
from fastapi.testclient import TestClient


def paying(arguments: dict[str, Any]) -> str:
    return "Paid."


def service_app(verifier: Verifier, scope: str, tool: str, route: Callable[..., str] = paying) -> FastAPI:
    """Returns a service that decides each `POST /` as a call of `tool`."""
    app = FastAPI(dependencies=[Depends(verifier.require(scope, decide=tool))])
    app.post("/", response_class=PlainTextResponse)(route)
    return app


def sender(verifier: Verifier, scope: str, tool: str, route: Callable[..., str] = paying) -> Callable[..., str]:
    """Returns a function named `tool` that sends its argument to such a service."""
    client = TestClient(service_app(verifier, scope, tool, route), verifier.service)

    def send(cents: int, *, auth: Auth) -> str:
        return client.post("/", json={"cents": cents}, auth=auth).text

    send.__name__ = tool
    return send
