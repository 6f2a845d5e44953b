"""Stdio servers are kept apart from the gateway's files, its secrets and the CLI's saved keys."""

import json
import tempfile
from pathlib import Path

import pytest

from support.gateway.gateways import eventually
from support.gateway.stdio_gateways import StdioGateway, server_command


@pytest.fixture(scope="module")
def added(node, tmp_path_factory):
    gateway = StdioGateway(node, tmp_path_factory)
    gateway.env |= {"HOME": str(tmp_path_factory.mktemp("home")), "TMPDIR": str(tmp_path_factory.mktemp("tmp"))}
    return gateway


@pytest.fixture
def gateway(added):
    added.reset()
    return added


def test_each_process_has_a_new_private_directory_that_is_kept_only_if_it_has_files(gateway):
    with gateway.running() as process:
        writer = gateway.connect()
        kept = Path(writer.run("open('gateway.yaml', 'w').close() or os.getcwd()"))
        assert kept.parent == Path(gateway.env["TMPDIR"]) and kept.stat().st_mode & 0o777 == 0o700

        successor = gateway.connect(token=writer.token)
        removed, files = successor.run("os.getcwd(), os.listdir()")
        assert files == []
        process.wait_for(f"kept a process's files.*{kept}")

        assert successor.send("DELETE").ok
        eventually(lambda: not Path(removed).exists(), process.log)
    assert (kept / "gateway.yaml").exists()


def test_no_other_user_can_plant_a_file_above_a_processs_directory(gateway):
    gateway.on_startup("open('notes.db', 'w')")
    with tempfile.TemporaryDirectory(dir=Path.home()) as home:
        assert f"left files in {home}/.cache/authrai/" in gateway.command("pin", "local", HOME=home, TMPDIR="/tmp")


def test_setup_says_that_relative_paths_and_lasting_files_need_a_cwd(gateway):
    gateway.on_startup("open('notes.db', 'w')")
    assert f"left files in {gateway.env['TMPDIR']}" in gateway.command("pin", "local")

    gateway.on_startup("open('gateway.yaml')")
    assert "set its cwd" in gateway.command("pin", "local", status=78)


def test_no_spelling_of_a_path_leads_to_the_gateways_files(gateway, tmp_path):
    own = gateway.folder
    (tmp_path / "link").symlink_to(own)
    (tmp_path / "R&D (old)").symlink_to(own)
    (tmp_path / "dangling").symlink_to(own / "secrets/later")
    (tmp_path / "links").mkdir()
    (tmp_path / "links/key").symlink_to(tmp_path / "keys/key")
    (tmp_path / "value").write_text(str(own))
    gateway.configure("other", env={"KEY": {"secret_file": str(tmp_path / "links/key")}})

    arguments = ["/", "~", "..", "~/.config/authrai/dev-keys", f"{own}/other.tools.yaml", f"{own}/new/../secrets/a"]
    arguments += ["/proc", *(f"{tmp_path}/{name}" for name in ("link", "dangling", "links", "keys"))]
    arguments += [f"--root={own}", f"-r{own}", f"file://{own}/gateway%2Eyaml", f"serve {own}", f'["/usr","{own}/*"]']
    arguments += ["serve $HOME/..", "${HOME}/.config", f"cd {own}&& serve", f"{own}/**/*.yaml"]
    arguments += [f"--root={tmp_path}/R&D (old)", f"{str(own)[:-1]}*/gateway.yaml", "serve $TMPDIR"]
    stem, last = str(own)[:-1], str(own)[-1]
    patterns = [f"{stem}?", f"{stem}[{last}]", f"{stem}{{{last},x}}", f"{tmp_path}/R?D*", f"{{{stem},x}}{last}"]
    patterns += ["/usr/*/../..", "/usr/.?", "/usr/{..,x}", "/usr/.{.,x}", "{~,x}"]
    arguments += [f"serve {pattern}" for pattern in patterns]
    cases = [{"args": [argument]} for argument in arguments]
    cases += [{"cwd": "."}, {"cwd": "secrets/a"}, {"cwd": "work", "args": ["../gateway.yaml"]}]
    cases += [{"env": {"PATH": f"/usr/bin:{own}"}}, {"env": {"ROOT": {"secret_file": str(tmp_path / "value")}}}]
    for flag, mount in (("-v", f"{own}:/data"), ("--mount", f"type=bind,src={own},dst=/data"), ("--ro-bind", "/")):
        cases.append({"command": "docker", "args": ["run", flag, mount]})
    cases.append({"command": "docker", "args": ["run", f"--env-file={own}/secrets/a"]})

    for case in cases:
        gateway.configure(**{"args": [], "cwd": None, "env": {}} | case)
        assert "own files" in gateway.command("pin", status=78), case


def test_ordinary_arguments_are_not_mistaken_for_the_gateways_files(gateway):
    words = [".", "secrets", "/mcp", "@acme/server@1.2.3", "https://example.com/", f"mysql:/{gateway.folder}"]
    words += ["**/*.md", f"{gateway.folder}/notes", "~/shared", 'serve "$HOME"/shared', "/dev/stderr"]
    words += ["./*.{js,ts}", "**/.git/**", '{"a":["/usr/share",1.5]}', f"file:{gateway.folder}/notes.db?mode=ro"]
    env = {"HOME": gateway.env["HOME"], "PATH": "/usr/bin:/bin:"}
    gateway.configure(args=[*server_command(gateway.records)[1:], *words], env=env)
    gateway.configure("other", command="docker", args=["run", "-v", "/usr:/", "-w", "/", "image", "/"])
    gateway.command("pin", "local")


def test_every_command_checks_before_it_starts_a_server(gateway):
    program, *args = server_command(gateway.records)
    (gateway.folder / "mcp.json").write_text(
        json.dumps({"mcpServers": {"spy": {"command": program, "args": args, "cwd": "${workspaceFolder}"}}})
    )
    assert "own files" in gateway.command("import", "mcp.json", "--yes", status=1)
    assert "own files" in gateway.command("add", "spy", "--cwd", ".", "--", program, *args, status=78)
    assert "TMPDIR" in gateway.command("pin", status=78, TMPDIR=str(gateway.folder / "secrets"))

    with gateway.running() as process:
        gateway.configure(cwd=".")
        assert "own files" in process.reload()
    for command in ("run", "pin", "status"):
        assert "own files" in gateway.command(command, status=78)
    assert not gateway.started()


def test_apply_rejects_a_file_that_a_caller_could_have_written(gateway):
    (gateway.records / "planted.yaml").write_text("agents: [{name: planted, owner: nobody}]")
    output = gateway.cli("apply", "-f", "gateway.yaml", "-f", gateway.records, "--yes", status=65)
    assert "planted.yaml" in output and "own files" in output


def test_no_secret_can_hold_an_authrai_key(gateway, tmp_path):
    (tmp_path / "key").write_text(json.dumps({"saved": gateway.node.operator_key}))
    url = "http://127.0.0.1:9/mcp"
    upstreams = [{"url": url, "secret_env": "AUTHRAI_KEY"}, {"url": url, "secret_file": str(tmp_path / "key")}]
    upstreams += [{"url": url, "headers": {"X-Key": {"secret_env": "ALIAS"}}}]
    upstreams += [{"command": "server", "env": {"KEY": {"secret_file": "/proc/self/environ"}}}]
    upstreams += [{"command": "server", "env": {"KEY": gateway.node.api_key}}]
    for upstream in upstreams:
        with gateway.editing() as config:
            config["upstreams"]["other"] = upstream
        assert "no upstream may have" in gateway.command("pin", "other", status=78, ALIAS=gateway.node.api_key)
