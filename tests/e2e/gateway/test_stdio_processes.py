"""When the gateway starts and stops a stdio server's processes, and how many it runs."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from support.gateway.gateways import LEGACY, META, MODERN, approval_id, eventually, message, review, tool_text
from support.gateway.stdio_gateways import StdioGateway, is_running, wait_until_stopped
from support.harness import TIMEOUT_S, free_port

HANDSHAKE = ["initialize", "notifications/initialized"]
#: Responds with the IDs of the server and its child. From then on, only SIGKILL stops them.
RESIST = "ignore_sigterm(), finish(request_id, [os.getpid(), grandchild()]), hang()"
UNKNOWN = "The outcome is unknown"


@pytest.fixture(scope="module")
def added(node, tmp_path_factory):
    return StdioGateway(node, tmp_path_factory)


@pytest.fixture
def gateway(added):
    added.reset()
    return added


def error_of(response):
    return response.status_code, message(response)["error"]["data"]["code"]


def test_a_process_starts_on_demand_and_only_after_authentication(gateway):
    with gateway.running():
        revoked = gateway.caller().token
        gateway.node.post("/v1/tokens/revoke", {"token": revoked}, 200)
        for token in ("forged", revoked, gateway.caller(name="other").token):
            assert gateway.caller(token=token).initialize().status_code == 401
            assert gateway.caller(MODERN, token).call("run").status_code == 401

        assert {gateway.connect().pid()} == gateway.started()


def test_ending_a_session_closes_stdin_and_stops_the_grandchildren(gateway):
    address = f"127.0.0.1:{free_port()}"

    def metrics():
        return requests.get(f"http://{address}/metrics", timeout=TIMEOUT_S).text

    with gateway.running("--metrics-listen", address):
        client = gateway.connect()
        pid, grandchild = client.run("os.getpid(), grandchild()")
        assert 'authrai_gateway_processes{upstream="local"} 1' in metrics()

        assert client.send("DELETE").ok
        gateway.wait_for(pid, "eof")
        wait_until_stopped(pid, grandchild)
        eventually(lambda: 'authrai_gateway_processes{upstream="local"} 0' in metrics(), metrics)
        eventually(lambda: not os.path.exists(f"/proc/{pid}"), lambda: "the process was not reaped")

        assert client.request("ping").status_code == 404
        assert gateway.started() == {pid}


@pytest.mark.nightly
def test_a_process_that_ignores_stdin_and_sigterm_is_killed(gateway):
    with gateway.running():
        client = gateway.connect()
        pids = client.run(RESIST)
        assert client.send("DELETE").ok

        wait_until_stopped(*pids)
        for pid in pids:
            gateway.wait_for(pid, "sigterm")


def test_sigterm_lets_a_call_finish_and_leaves_no_process(gateway):
    with ThreadPoolExecutor() as pool, gateway.running() as process:
        resisting = gateway.connect().run(RESIST) + gateway.connect(MODERN).run(RESIST)
        client = gateway.connect()
        pid = client.run("signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1]) or os.getpid()")
        call = pool.submit(client.run, "mark('waiting') or signal.sigwait([signal.SIGUSR1])")
        gateway.wait_for(pid, "waiting")

        process.popen.terminate()
        process.wait_for("stopping")
        os.kill(pid, signal.SIGUSR1)
        assert call.result() == signal.SIGUSR1
        assert process.popen.wait(TIMEOUT_S) == 0
    wait_until_stopped(*resisting)


def test_an_idle_process_stops_and_its_successor_gets_the_handshake_but_no_call(gateway, clock):
    gateway.configure(idle_seconds=120)
    with gateway.running():
        sessionless = gateway.connect(MODERN)
        client = gateway.caller().connect(clientInfo={"name": "replayed", "version": "7"})
        first = client.pid()
        # Hosts keep this stream open for as long as they run.
        with client.send("GET", stream=True) as stream:
            assert stream.status_code == 200
            pids = [first, sessionless.pid()]
            clock.advance(120)
            wait_until_stopped(*pids)

        second = client.pid()
        assert gateway.methods(second) == [*HANDSHAKE, "tools/call"]
        assert gateway.messages(second)[0]["params"] == gateway.messages(first)[0]["params"]
        assert "initialize" not in gateway.methods(sessionless.pid())


def test_a_process_with_a_call_in_flight_is_not_idle(gateway, clock):
    gateway.configure(idle_seconds=120)
    with ThreadPoolExecutor() as pool, gateway.running():
        client = gateway.connect(MODERN)
        call = pool.submit(client.run, "PENDING")
        (pid,) = eventually(gateway.started, lambda: "no process started")
        gateway.wait_for(pid, "pending")

        idle = gateway.connect().pid()
        clock.advance(120)
        wait_until_stopped(idle)
        client.run("finish(pending_ids.pop(), 'done')")
        assert call.result() == "done"


@pytest.mark.parametrize("version", [LEGACY, pytest.param(MODERN, marks=pytest.mark.nightly)])
def test_a_crash_gives_a_call_an_unknown_outcome_and_never_repeats_it(gateway, version):
    with gateway.running():
        client = gateway.connect(version)
        grandchild = client.run("grandchild()")
        assert client.fail("os._exit(3)").startswith(UNKNOWN)
        wait_until_stopped(grandchild)

        pid = client.pid()
        assert b"_exit" not in gateway.input(pid)
        assert (gateway.methods(pid)[:2] == HANDSHAKE) == (version == LEGACY)


def test_concurrent_requests_start_one_process(gateway):
    with ThreadPoolExecutor(8) as pool, gateway.running():
        client = gateway.connect(MODERN)
        calls = [pool.submit(client.pid) for _ in range(8)]
        assert len({call.result() for call in calls} | gateway.started()) == 1


def test_a_failing_start_is_quoted_only_in_the_log_and_affects_no_other_upstream(gateway):
    gateway.on_startup("sys.exit('the database is locked')")
    with gateway.running() as process:
        client = gateway.caller()
        response = client.initialize()
        assert error_of(response) == (502, "upstream_unreachable") and "locked" not in response.text
        process.wait_for("the database is locked")
        assert gateway.connect(name="other").pid()

        gateway.on_startup("")
        eventually(lambda: client.initialize().ok, process.log)


@pytest.mark.nightly
@pytest.mark.parametrize("version", [LEGACY, MODERN])
@pytest.mark.parametrize("startup", ["", "sys.exit(1)"])
def test_restarts_back_off_only_for_the_caller_whose_process_crashes(gateway, version, startup):
    with gateway.running():
        client = gateway.connect(version)
        gateway.on_startup(startup)
        assert any("keeps crashing" in client.fail("os._exit(1)") for _ in range(10))

        gateway.on_startup("")
        assert gateway.connect().pid()


def test_a_missing_command_affects_no_other_upstream(gateway):
    gateway.configure(command="no-such-server")
    with gateway.running() as process:
        assert error_of(gateway.caller().initialize()) == (502, "upstream_unreachable")
        process.wait_for("no-such-server")
        assert gateway.connect(name="other").pid()


@pytest.mark.nightly
def test_a_process_that_hangs_at_startup_is_stopped(gateway):
    gateway.configure(start_seconds=1)
    gateway.on_startup("hang()")
    with gateway.running() as process:
        assert error_of(gateway.caller().initialize()) == (502, "upstream_unreachable")
        process.wait_for("start_seconds")
        wait_until_stopped(*gateway.started())


@pytest.mark.nightly
def test_a_start_is_not_part_of_the_call_that_needs_it(gateway):
    gateway.configure(max_call_seconds=2)
    gateway.on_startup("signal.sigtimedwait([], 3)")
    with gateway.running():
        assert gateway.connect(MODERN).pid()


@pytest.mark.nightly
def test_a_process_that_never_reads_blocks_neither_other_callers_nor_its_own_stop(gateway):
    gateway.configure(max_call_seconds=2)
    with gateway.running():
        client = gateway.connect()
        pids = client.run(RESIST)
        client.fail("0", data="more than a pipe holds" * 10_000)
        assert gateway.connect().pid()

        assert client.send("DELETE").ok
        wait_until_stopped(*pids)


def test_a_new_session_replaces_its_callers_processes_that_have_no_request_or_stream(gateway):
    with ThreadPoolExecutor() as pool, gateway.running():
        bystander = gateway.connect().pid()
        busy = gateway.connect()
        busy_pid = busy.pid()
        call = pool.submit(busy.run, "PENDING")
        gateway.wait_for(busy_pid, "pending")

        listening = gateway.connect(token=busy.token)
        listening_pid = listening.pid()
        with listening.send("GET", stream=True):
            abandoned = gateway.connect(token=busy.token).pid()
            gateway.on_startup(f"assert not os.path.exists('/proc/{abandoned}')")
            gateway.connect(token=busy.token)
            assert all(map(is_running, [bystander, busy_pid, listening_pid]))

        eventually(lambda: gateway.connect(token=busy.token) and not is_running(listening_pid), lambda: "it was kept")
        busy.run("finish(pending_ids.pop(), 'done')")
        assert call.result() == "done"


def test_only_max_call_seconds_limits_a_silent_tool(gateway, clock):
    gateway.configure(max_call_seconds=120)
    with ThreadPoolExecutor() as pool, gateway.running():
        call = pool.submit(gateway.connect(MODERN).fail, "PENDING")
        (pid,) = eventually(gateway.started, lambda: "no process started")
        gateway.wait_for(pid, "pending")
        clock.advance(120)
        assert "max_call_seconds" in call.result()

    gateway.configure(timeout_seconds=1)
    assert "only for a `url`" in gateway.command("pin", "local", status=78)


def test_a_caller_at_its_cap_loses_its_own_longest_idle_process(gateway):
    gateway.configure(processes_per_caller=2)
    with gateway.running():
        bystander = gateway.connect().pid()
        older = gateway.connect()
        newer = gateway.connect(token=older.token)
        longest_idle = newer.pid()
        recently_used = older.pid()

        gateway.connect(token=older.token)
        wait_until_stopped(longest_idle)
        assert is_running(bystander) and older.pid() == recently_used
        assert gateway.methods(newer.pid()) == [*HANDSHAKE, "tools/call"]


def test_a_busy_process_is_not_evicted_and_a_new_token_does_not_raise_the_cap(gateway):
    gateway.configure(processes_per_caller=1)
    agent = gateway.node.agent()["id"]
    with ThreadPoolExecutor() as pool, gateway.running():
        client = gateway.connect(agent_id=agent)
        pid = client.pid()
        call = pool.submit(client.fail, "PENDING")
        gateway.wait_for(pid, "pending")

        assert error_of(gateway.caller(agent_id=agent).initialize()) == (429, "too_many_processes")
        assert is_running(pid)
        assert client.send("DELETE").ok
        assert call.result().startswith(UNKNOWN)


def test_a_full_upstream_rejects_a_new_caller_and_takes_nobodys_only_process(gateway):
    gateway.configure(max_processes=1, processes_per_caller=1)
    with gateway.running() as process:
        first = gateway.connect()
        pid = first.pid()
        second = gateway.caller()
        assert error_of(second.initialize()) == (429, "too_many_processes")
        assert first.pid() == pid and gateway.connect(name="other").pid()

        assert first.send("DELETE").ok
        eventually(lambda: second.initialize().ok, process.log)


def test_a_full_upstream_takes_a_process_from_a_caller_with_several(gateway):
    gateway.configure(max_processes=2, processes_per_caller=2)
    with gateway.running():
        first = gateway.connect()
        longest_idle = first.pid()
        kept = gateway.connect(token=first.token).pid()

        assert gateway.connect().pid()
        assert is_running(kept) and not is_running(longest_idle)


def test_a_host_that_never_closes_a_session_stays_within_its_cap(gateway):
    gateway.configure(processes_per_caller=4)
    with gateway.running():
        token = gateway.caller().token
        for _ in range(8):
            gateway.connect(token=token)
            assert sum(map(is_running, gateway.started())) <= 4


def test_a_failed_restart_spends_no_approval(gateway):
    with gateway.running():
        client = gateway.connect()
        approval = approval_id(client.fail("1 + 1", "held"))
        review(gateway.node, approval)

        gateway.on_startup("sys.exit(1)")
        client.fail("os._exit(1)")
        tool_text(client.resume(approval), is_error=True)

        gateway.on_startup("")
        assert tool_text(client.resume(approval)) == "2"


def test_a_command_changes_only_on_sighup_and_sessions_survive_it(gateway):
    with gateway.running() as process:
        changed = gateway.connect()
        unchanged = gateway.connect(name="other")
        replaced = changed.pid()
        kept = unchanged.pid()

        gateway.configure(env={"MODE": "new"})
        assert gateway.connect().run("os.getenv('MODE')") is None

        assert "reloaded" in process.reload()
        assert changed.run("os.getenv('MODE')") == "new"
        assert unchanged.pid() == kept
        wait_until_stopped(replaced)


def test_a_closed_session_stays_closed_when_its_command_changes(gateway):
    with gateway.running() as process:
        client = gateway.connect()
        assert client.send("DELETE").ok

        gateway.configure(env={"MODE": "new"})
        assert "reloaded" in process.reload()
        assert client.request("ping").status_code == 404


def test_removing_an_upstream_stops_its_processes(gateway):
    with gateway.running() as process:
        client = gateway.connect()
        pids = client.run("os.getpid(), grandchild()")
        with gateway.editing() as config:
            del config["upstreams"]["local"]

        with client.send("GET", stream=True):
            assert "reloaded" in process.reload()
            wait_until_stopped(*pids)


def test_a_restart_waits_until_the_old_process_is_gone(gateway):
    with gateway.running():
        client = gateway.connect()
        old = client.pid()
        client.call("run", {"code": "ignore_sigterm(), os.close(1), hang()"})

        assert not client.run(f"os.path.exists('/proc/{old}')")


def discover(gateway, capabilities):
    return gateway.caller(MODERN).request("server/discover", {"_meta": {f"{META}clientCapabilities": capabilities}})


def reject_initialize(gateway, code):
    gateway.on_startup(
        "serve = handle\n"
        "globals()['handle'] = lambda sent, serve=serve: "
        f"send(id=sent['id'], error=dict(code={code})) if sent['method'] == 'initialize' else serve(sent)"
    )


def test_an_internal_error_in_initialize_does_not_let_a_host_skip_it(gateway):
    with gateway.running():
        reject_initialize(gateway, code=-32603)

        assert "it rejected the handshake" in discover(gateway, {"elicitation": {"form": {}}}).text


def test_a_host_that_can_confirm_must_use_initialize_if_the_server_supports_it(gateway):
    forms = {"elicitation": {"form": {}}}
    with gateway.running() as process:
        rejected = discover(gateway, forms)
        assert rejected.status_code == 400 and "prefer_initialize" in rejected.text
        wait_until_stopped(*gateway.started())
        assert discover(gateway, {}).ok

        reject_initialize(gateway, code=-32601)
        assert discover(gateway, forms).ok

        gateway.on_startup("")
        gateway.configure(prefer_initialize=False)
        process.reload()
        assert discover(gateway, forms).ok


def test_a_slow_server_gets_only_messages_of_the_hosts_version(gateway):
    gateway.on_startup(
        "lines = [sys.stdin.buffer.readline() for _ in range(2)]\n"
        "for line in lines: record.write(line); handle(json.loads(line))"
    )
    with gateway.running():
        pid = gateway.connect(MODERN).pid()

    assert gateway.methods(pid) == ["server/discover", "ping", "tools/call"]
    assert all(sent["params"]["_meta"][f"{META}protocolVersion"] == MODERN for sent in gateway.messages(pid))


def test_pin_lists_the_tools_that_a_host_with_forms_gets(gateway):
    gateway.command("pin", "local")
    (pid,) = gateway.started()
    assert gateway.messages(pid)[0]["params"]["capabilities"] == {"elicitation": {"form": {}}}
