"""The service that pays refunds. It does not trust the agent's process, so it has each request decided."""

from typing import Annotated

from authrai import Caller, Verifier
from fastapi import Depends, FastAPI, Header
from fastapi.responses import PlainTextResponse
from pydantic import BaseModel


class Refund(BaseModel):
    order: int
    cents: int


def shop(url: str) -> FastAPI:
    """Returns the service, whose public URL is `url`."""
    app, verifier = FastAPI(), Verifier.from_env(service=url)
    paid = set()

    @app.post("/refunds", response_class=PlainTextResponse)
    async def refund(
        refund: Refund,
        caller: Annotated[Caller, Depends(verifier.require("refunds.create", decide="refund"))],
        idempotency_key: Annotated[str, Header()],
    ) -> str:
        # An agent that crashes after a payment retries its call with the same key.
        if (call := (caller.agent_id, idempotency_key, refund.order, refund.cents)) not in paid:
            paid.add(call)
            print(f"The shop pays {refund.cents} cents for order {refund.order}.", flush=True)
        return f"Order {refund.order} is refunded."

    return app
