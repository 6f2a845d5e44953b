"""An OpenID Provider that people sign in through: oidc-provider, from tests/tools/interop/js."""

import os
import shutil
from pathlib import Path

import requests

from support.deployment.proxies import running
from support.harness import SCRIPTS, TIMEOUT_S, free_port
from support.people.person import press

CLIENT = {"client_id": "authrai", "client_secret": "a secret with + & % and: more than 32 bytes"}


def running_provider(folder):
    """Returns a context manager that runs the provider, and yields its issuer URL."""
    address = f"localhost:{free_port()}"
    (folder / "node_modules").symlink_to(Path(os.environ["NODE_PACKAGES"]) / "node_modules")
    script = shutil.copy(SCRIPTS / "oidc-provider.mjs", folder)
    # The provider and the node are on different sites, so the browser treats their cookies as it would in production.
    return running(["node", script, f"http://{address}", *CLIENT.values()], address, folder)


def allow_redirect(issuer, provider):
    requests.post(f"{issuer}/redirects", params={"uri": provider["redirect_uri"]}, timeout=TIMEOUT_S).raise_for_status()


def log_in(page, url, login):
    """Signs in at the provider, with a name that tests/tools/interop/js/oidc-provider.mjs explains."""
    page.context.clear_cookies(domain="localhost")
    page.goto(url)
    press(page, "Continue with")
    page.get_by_label("Login").fill(login)
    press(page, "Log in")
