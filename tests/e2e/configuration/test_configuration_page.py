"""Follows docs/configuration-as-code.md as a reader would."""

import re

from support.harness import assert_shows, run_shell
from support.terminal.programs import DOCS, blocks
from support.terminal.repository import load, schema_errors

PAGE = "configuration-as-code.md"
STEPS = re.findall(r"^```sh\n(.*?)^```\n(?:```text\n(.*?)^```)?", (DOCS / PAGE).read_text(), re.MULTILINE | re.DOTALL)


def test_the_commands_print_what_the_page_shows_and_the_workflow_runs_with_their_keys(node, tmp_path):
    for commands, shown in STEPS:
        assert_shows(shown, run_shell(node, f"exec 2>&1\n{commands}", tmp_path))
    files = [*tmp_path.glob("*/*.yaml"), *tmp_path.glob("*.yaml")]
    assert [it.name for it in files if schema_errors(load(it.read_text()))] == ["triage.yaml"]

    jobs = load(blocks("yaml", PAGE)[0])["jobs"]

    def passes(job):
        env = {"AUTHRAI_KEY": (tmp_path / f"{job}.key").read_text().strip(), "GITHUB_STEP_SUMMARY": "summary"}
        env["SLACK_URL"] = "https://hooks.slack.com/services/T0/B0/example"
        return run_shell(node, jobs[job]["steps"][-1]["run"], tmp_path, **env).returncode == 0

    assert passes("plan") and "approvals" in (tmp_path / "summary").read_text()
    assert passes("apply") and len(node.get("/v1/webhooks")["data"]) == 1
    for tools, is_green in [("send_email", True), ("send_emial", False), ("send_email, 'wipe_*'", False)]:
        rule = f"{{effect: deny, resources: [Mail], tools: [{tools}]}}"
        (tmp_path / "authrai/freeze.yaml").write_text(f"policies: [{{name: Freeze, rules: [{rule}]}}]")
        assert passes("plan") == is_green, tools
    (tmp_path / "authrai/freeze.yaml").unlink()

    (tmp_path / "triage.yaml").rename(tmp_path / "authrai/triage.yaml")
    assert not passes("plan")
