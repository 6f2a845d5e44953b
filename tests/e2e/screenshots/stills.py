"""The screenshots in docs/images. `scripts/screenshots` runs each `take_` function with the tests' fixtures."""

import re
import time

from playwright.sync_api import expect

from support.harness import ROOT, running_node
from support.people.person import open_link

IMAGES = ROOT / "docs/images"
#: Enough traffic to fill most of a five-minute chart, which still includes the demo's first denials.
TRAFFIC_SECONDS = 240
WORKERS = 400


def save(page, name):
    page.mouse.move(0, 0)
    page.screenshot(path=IMAGES / name, animations="disabled")


def take_fleet(node, browser):
    for number in range(1, WORKERS + 1):
        agent = {"name": f"x-worker-{number:04}", "owner": "Data Science", "allowed_scope": ["db.read"]}
        node.post("/v1/agents", agent, 201)

    page = browser.new_page(viewport={"width": 1280, "height": 720})
    open_link(page, node.sign_in_url)
    page.goto(f"{node.url}/dashboard/agents?owner=Data+Science")
    page.get_by_text(f"Page 1 · {WORKERS} agents").wait_for()

    page.get_by_label("Select the agents on this page").click()
    page.get_by_role("button", name=f"Select all {WORKERS} agents").click()
    expect(page.get_by_text(f"All {WORKERS} agents selected")).to_be_visible()
    save(page, "fleet.png")


def take_demo(browser, tmp_path):
    with running_node(tmp_path, "--demo") as node:
        time.sleep(TRAFFIC_SECONDS)
        links = dict(re.findall(r"\((\w+)\) +(http\S+)", (tmp_path / "out").read_text()))

        desktop = browser.new_page(viewport={"width": 1440, "height": 806}, device_scale_factor=1.5)
        open_link(desktop, links["admin"])
        desktop.goto(f"{node.url}/dashboard")
        desktop.get_by_label("Period").first.click()
        desktop.get_by_role("option", name="Last 5 minutes").click()
        desktop.get_by_role("heading", name="Overview").click()
        desktop.get_by_text("daily-refunds").first.wait_for()
        desktop.wait_for_load_state("networkidle")
        save(desktop, "dashboard.png")

        pending = node.get("/v1/approvals?status=pending")["data"]
        (refund,) = [approval for approval in pending if approval["tool"] == "refund"]
        phone = browser.new_page(viewport={"width": 380, "height": 780}, device_scale_factor=2, has_touch=True)
        open_link(phone, links["approver"])
        phone.goto(refund["approval_url"])
        expect(phone.get_by_role("button", name="Approve")).to_be_enabled()
        save(phone, "approval-page.png")
