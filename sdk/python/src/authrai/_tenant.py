"""The organization and environment of an agent, which its guards send with every call."""

from __future__ import annotations

import re
from dataclasses import dataclass

from .errors import ConfigurationError

ORGANIZATION = re.compile(r"org_[0-7][0-9a-hjkmnp-tv-z]{25}")
_ISSUER_PATH = re.compile(rf".*/o/({ORGANIZATION.pattern})/(live|test)")


@dataclass(frozen=True)
class Tenant:
    """One environment of one organization."""

    organization_id: str
    environment: str


def tenant_of(issuer_path: str, organization: str | None) -> Tenant:
    """Reads the tenant from the issuer. A cluster's root issuer names none, and serves `organization` in `live`.

    Raises:
        ConfigurationError: Neither the issuer nor `organization` names an organization, or they disagree.
    """
    if named := _ISSUER_PATH.fullmatch(issuer_path):
        if organization and organization != named[1]:
            raise ConfigurationError(
                f"The issuer belongs to {named[1]}, but the agent is configured for another organization. Correct "
                "AUTHRAI_ISSUER or AUTHRAI_ORGANIZATION, or pass `organization` to Agent."
            )
        return Tenant(named[1], named[2])
    if organization and ORGANIZATION.fullmatch(organization):
        return Tenant(organization, "live")

    raise ConfigurationError(
        "A guard needs its agent's organization, and the issuer does not name one. Set AUTHRAI_ORGANIZATION to your "
        "organization id (org_…), or pass `organization` to Agent. `authrai dev` and `authrai login` print it."
    )
