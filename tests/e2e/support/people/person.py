"""What a person does in the browser."""

import os
from pathlib import Path

from playwright.sync_api import expect

# Matches a consent page's URL in a client's output.
CONSENT_URL = r"(https?://\S+/oauth/authorize\?\S+)\s"


def press(page, name):
    """Clicks a button and waits for the next page."""
    with page.expect_navigation():
        page.get_by_role("button", name=name).click()
    # On loopback, a sign-in passes through this page.
    expect(page.get_by_role("heading", name="Signing in", exact=True)).to_be_hidden()
    page.wait_for_load_state()


def api_get(page, url):
    """Calls the API with the browser's session, as the dashboard does."""
    origins = page.context.storage_state()["origins"]
    stored = [it for origin in origins if url.startswith(origin["origin"] + "/") for it in origin["localStorage"]]
    proofs = next((it["value"] for it in stored if it["name"] == "authrai.proofs"), "1")
    return page.request.get(url, headers={"AuthRAI-Session": proofs})


def open_link(page, url):
    """Signs in with a link."""
    page.goto(url)
    press(page, "Sign in")


def sign_in(node, page, roles=("member",), name="Ada Lovelace"):
    """Signs in a new local person, and returns that person."""
    person = node.post("/v1/people", {"name": name, "email": "ada@example.com", "roles": roles}, 201)
    open_link(page, person["sign_in_url"])
    return person


def consent(page, url):
    """Allows a request, and returns the URL that the browser is redirected to."""
    page.goto(url)
    assert page.get_by_role("button", name="Allow").count(), page.inner_text("body")
    with page.expect_request(lambda request: request.redirected_from) as redirect:
        press(page, "Allow")
    return redirect.value.url


def look_at(page, name, *texts):
    """Asserts that the page shows `texts` and fits its window. Saves a screenshot if SCREENSHOTS names a folder."""
    if folder := os.environ.get("SCREENSHOTS"):
        page.screenshot(path=Path(folder) / f"{name}.png", full_page=True)
    for text in texts:
        expect(page.locator("body")).to_contain_text(text)
    assert page.evaluate("document.documentElement.scrollWidth") <= page.viewport_size["width"], name
