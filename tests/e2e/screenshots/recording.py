"""The README's recording. Its commands, output and pages come from a real run, replayed at a readable pace."""

import base64
import io
import re
from pathlib import Path

from PIL import Image
from playwright.sync_api import expect

from support.harness import ROOT
from support.people.person import open_link, press
from support.terminal.readme import APPROVAL_URL, Readme

RECORDING = ROOT / "docs/images/approved-call.gif"
STAGE = Path(__file__).with_name("stage.html")
SCALE = 1.5
CHARACTERS_PER_FRAME = 12


class Film:
    """Frames of stage.html, which shows a terminal next to a browser."""

    def __init__(self, browser):
        self.page = browser.new_page(viewport={"width": 1080, "height": 660}, device_scale_factor=SCALE)
        self.page.goto(STAGE.as_uri())
        self.scene = {}
        self.frames = []
        self.durations = []

    def add(self, milliseconds, **changes):
        self.scene |= changes
        self.page.evaluate("scene => show(scene)", self.scene)
        self.frames.append(Image.open(io.BytesIO(self.page.screenshot())).convert("RGB"))
        self.durations.append(milliseconds)

    def save(self, path):
        # Viewers that do not play animations show only the first frame, so start with the result.
        poster = self.frames[-1]
        poster.save(path, save_all=True, append_images=self.frames, duration=[500, *self.durations], loop=0)


def picture_of(page):
    return "data:image/png;base64," + base64.b64encode(page.screenshot(animations="disabled")).decode()


def take_recording(node, browser, tmp_path):
    page = browser.new_page(viewport={"width": 380, "height": 552}, device_scale_factor=SCALE)
    open_link(page, node.sign_in_url)

    with Readme(node, tmp_path / "readme") as readme:
        readme.follow_until_serving()
        held = readme.call_until_held(page)
        (url,) = re.findall(APPROVAL_URL, held)

        page.goto(url)
        approve = page.get_by_role("button", name="Approve")
        expect(approve).to_be_enabled()
        request = picture_of(page)
        button = approve.bounding_box()
        press(page, "Approve")
        approved = picture_of(page)

        result = readme.shell(readme.call)
        assert result.returncode == 0, result.stderr

        check = "cat memos/plan.txt"
        contents = readme.shell(check).stdout

    # Show the README's ports instead of this run's.
    call = readme.call.replace(f":{readme.port}/", ":8090/")
    held = held.replace(node.url, "http://127.0.0.1:8080")
    url = url.replace(node.url, "http://127.0.0.1:8080")

    film = Film(browser)
    for typed in range(0, len(call), CHARACTERS_PER_FRAME):
        film.add(70, step=1, terminal=[[call[:typed], ""]], url="", picture="")
    film.add(900, terminal=[[call, ""]])
    film.add(3000, terminal=[[call, held]])

    film.add(3000, step=2, url=url, picture=request)
    film.add(900, click=button)
    film.add(1600, click=None, picture=approved)

    film.add(1000, step=3, terminal=[[call, ""]])
    film.add(1500, terminal=[[call, result.stdout]])
    film.add(4000, terminal=[[call, result.stdout], [check, contents]])
    film.save(RECORDING)
