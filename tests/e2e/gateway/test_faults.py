"""Two gateways and three nodes are killed under concurrent calls. The upstream's own log shows what got through."""

import contextlib
import os
import random
import signal
import threading
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
import requests

from support.deployment.cluster import Cluster
from support.gateway.gateways import Client, Gateway, approval_id, eventually
from support.harness import free_port
from support.servers.recording_upstream import RecordingUpstream, tool
from support.terminal.programs import listens

pytestmark = pytest.mark.nightly

PROPERTIES = {"id": {"type": "string"}, "budget": {"type": "string"}, "cents": {"type": "integer"}}
TOOLS = [tool(name, PROPERTIES) for name in ("read", "refund", "pay")]
LIMIT, COST = 10, 3
#: How often each scenario must succeed after each kill and each restart.
ROUNDS = 3
#: What a caller sees when a tool has run, a budget is spent, an approval is used, or a token is revoked.
RAN, THROTTLED, CONSUMED, REVOKED = '"ran ', "exceeds a budget", "already used", "invalid_token"
#: What a caller sees when no node decides: in a tool result, or in a 503 if its call was not parsed yet.
UNAVAILABLE = "cannot be authorized right now"


def unique():
    return uuid.uuid4().hex


class Deployment:
    """The nodes and gateways, and requests to them that tolerate a dead process."""

    def __init__(self, cluster, upstream, folder, stack):
        self.cluster, self._stack, node = cluster, stack, cluster.nodes[0]
        self._files = Gateway(node, folder)
        self.resource = self._files.add("shop", upstream.url + "/mcp")
        with self._files.editing() as config:
            config["authrai"]["urls"], config["session_key_env"] = list(cluster.pids), "SESSION_KEY"
        with self._files.editing("shop.tools.yaml") as pins:
            for settings in pins["tools"].values():
                settings["audit_arguments"] = ["id"]
        self._files.apply()
        budget = {"effect": "throttle", "tools": ["pay"], "name": "pay", "resources": ["shop"]}
        budget |= {"per": "agent", "cost": "call.arguments.cents", "limit": LIMIT, "window_seconds": 86_400}
        self.api(
            "POST", "/v1/policies", name="shop", rules=[budget, {"effect": "require_approval", "tools": ["refund"]}]
        )
        permissions = ["approvals:read", "approvals:write"]
        self.reviewer = self.api("POST", "/v1/api-keys", name="r", environment="live", permissions=permissions)["key"]
        self.addresses, self.gateways = [f"127.0.0.1:{free_port()}" for _ in range(2)], {}
        #: How often the gateways responded with each status. `None` counts broken connections.
        self.statuses = Counter()
        self.unavailable = 0
        self.restart()

    def api(self, method, path, key=None, also=None, **body):
        """Tries the nodes until one responds with a success, or with the status `also`."""

        def attempt():
            with contextlib.suppress(requests.RequestException):
                response = random.choice(self.cluster.nodes).call(method, path, key, json=body or None)
                assert response.ok or response.status_code in (503, also), response.text
                return response.status_code != 503 and [response.json()]

        return eventually(attempt, lambda: f"no node responded to {method} {path}")[0]

    def send(self, request):
        """Sends a request to a gateway, once, and returns the response's body, if there is one."""
        try:
            response = request()
        except requests.RequestException:
            self.statuses[None] += 1
            return ""
        self.statuses[response.status_code] += 1
        self.unavailable += UNAVAILABLE in response.text
        return response.text

    def kill_nodes(self, urls):
        for url in urls:
            os.kill(self.cluster.pids[url], signal.SIGKILL)
        eventually(lambda: not any(listens(urlsplit(url).port) for url in urls), lambda: "a node survived")

    def restart(self):
        """Starts whatever is not running."""
        self.cluster.start()
        for at, address in enumerate(self.addresses):
            if at not in self.gateways or self.gateways[at].popen.poll() is not None:
                self.gateways[at] = self._stack.enter_context(self._files.running("--listen", address))


class Caller:
    """A new agent with one token and one session, which it uses on both gateways."""

    def __init__(self, deployment):
        self._deployment = deployment
        self.id = deployment.api("POST", "/v1/agents", name="caller", owner="tests", allowed_scope=["*"])["id"]
        asked = {"agent_id": self.id, "scope": ["shop.write"], "target_service": deployment.resource, "ttl": 900}
        self.token, self._session = deployment.api("POST", "/v1/tokens", **asked)["token"], None
        self._session = eventually(self._initialize, lambda: "no gateway started a session")

    def _client(self, gateway):
        address = self._deployment.addresses[random.randrange(2) if gateway is None else gateway]
        return Client(f"http://{address}/shop/mcp", self.token, session=self._session)

    def _initialize(self):
        client = self._client(None)
        self._deployment.send(client.initialize)
        return client.session

    def call(self, name, gateway=None, **arguments):
        return self._deployment.send(lambda: self._client(gateway).call(name, arguments))

    def race(self, calls):
        """Sends each tool and its arguments to both gateways, all at once. `calls` is asked once per gateway."""
        both = [(name, gateway, arguments) for gateway in range(2) for name, arguments in calls()]
        random.shuffle(both)
        with ThreadPoolExecutor(len(both)) as threads:
            return "\n".join(threads.map(lambda it: self.call(it[0], it[1], **it[2]), both))


class Load:
    """Runs the scenarios.

    Each one sets up a limit and attacks it. It returns the attack, and whether a call ran and the limit then held.
    """

    def __init__(self, deployment):
        self._deployment, self.stop = deployment, threading.Event()
        self.scenarios = self.plain, self.approval, self.budget, self.revocation
        #: The IDs of the calls that were approved, and of those sent after their token's revocation.
        self.approved, self.too_late = set(), set()
        #: How often each scenario has succeeded.
        self.rounds = {scenario.__name__: 0 for scenario in self.scenarios}

    def repeat(self, scenario):
        """Also returns to earlier limits, which must survive whatever has happened since."""
        attacks = []
        while not self.stop.is_set():
            attack, is_shown = scenario()
            self.rounds[scenario.__name__] += is_shown
            attacks.append(attack)
            random.choice(attacks)()

    def plain(self):
        caller = Caller(self._deployment)

        def read():
            return caller.race(lambda: [("read", {"id": unique()})])

        return read, RAN in read()

    def approval(self):
        caller, id_ = Caller(self._deployment), unique()

        def hold():
            return "/approvals/" in (text := caller.call("refund", id=id_)) and approval_id(text)

        approval = eventually(hold, lambda: "no call was held")
        self.approved.add(id_)
        # A 409 means that an earlier attempt succeeded, but its response was lost.
        self._deployment.api("POST", f"/v1/approvals/{approval}/approve", self._deployment.reviewer, also=409)

        def run():
            return caller.race(lambda: [("authrai_resume", {"approval_id": approval}), ("refund", {"id": id_})])

        return run, RAN in run() and CONSUMED in run()

    def budget(self):
        caller = Caller(self._deployment)

        def pay():
            return caller.race(lambda: [("pay", {"id": unique(), "budget": caller.id, "cents": COST}) for _ in "abc"])

        return pay, RAN in pay() and THROTTLED in pay()

    def revocation(self):
        caller = Caller(self._deployment)
        before = caller.race(lambda: [("read", {"id": unique()})])
        self._deployment.api("POST", "/v1/tokens/revoke", token=caller.token)

        def late_call():
            self.too_late.add(id_ := unique())
            return [("read", {"id": id_})]

        def read():
            return caller.race(late_call)

        return read, REVOKED in read() and RAN in before


def inject_faults(deployment, load, workers):
    def wait_until(check):
        def poll():
            for worker in filter(lambda it: it.done(), workers):
                worker.result()
            return check()

        eventually(poll, lambda: f"the callers are stuck: {load.rounds}, {deployment.statuses}")

    def make_progress():
        for _ in range(ROUNDS):
            start = load.rounds.copy()
            wait_until(lambda start=start: all(load.rounds[name] > count for name, count in start.items()))

    make_progress()
    # Which gateways and nodes die together. Node 0 is the leader.
    for gateways, nodes in [([0], []), ([], [0]), ([1], [1]), ([0], [0]), ([], [0, 1, 2])]:
        urls, unavailable = deployment.cluster.leader_first(), deployment.unavailable
        for at in gateways:
            deployment.gateways[at].kill()
        deployment.kill_nodes([urls[at] for at in nodes])
        if len(nodes) < len(urls):
            make_progress()
        else:
            wait_until(lambda before=unavailable: deployment.unavailable > before)
        deployment.restart()
        make_progress()


def test_the_upstream_sees_only_what_was_allowed_while_gateways_and_nodes_are_killed(tmp_path):
    with contextlib.ExitStack() as stack:
        upstream, cluster = stack.enter_context(RecordingUpstream(TOOLS)), Cluster(tmp_path / "cluster")
        stack.callback(cluster.stop)
        cluster.start()
        deployment = Deployment(cluster, upstream, tmp_path, stack)
        load = Load(deployment)
        with ThreadPoolExecutor(len(load.scenarios)) as threads:
            workers = [threads.submit(load.repeat, scenario) for scenario in load.scenarios]
            try:
                inject_faults(deployment, load, workers)
            finally:
                load.stop.set()
        for worker in workers:
            worker.result()
        calls = upstream.calls()
        ran = Counter(arguments["id"] for _, arguments in calls)

        def unaudited():
            events = deployment.api("GET", "/v1/audit/export?event=call.allowed")
            return ran.keys() - {event["data"]["arguments"]["id"] for event in events}

        # A follower may not have applied the last calls yet.
        eventually(lambda: not unaudited(), lambda: f"calls have no audit event: {unaudited()}")

    refunds = {arguments["id"] for name, arguments in calls if name == "refund"}
    payments = Counter(arguments["budget"] for name, arguments in calls if name == "pay")
    assert not [id_ for id_, count in ran.items() if count > 1], "a call ran twice"
    assert not refunds - load.approved, "a call ran without its approval"
    assert not ran.keys() & load.too_late, "a call ran after its token's revocation"
    assert max(payments.values()) == LIMIT // COST, "a budget was exceeded, or none was used up"
    # A 404 would be a session that the other gateway, or a restarted one, does not accept.
    assert set(deployment.statuses) - {503} == {200, 401, None}
    least = 10 * ROUNDS
    assert min(len(refunds), len(payments), len(load.too_late), *load.rounds.values()) >= least, load.rounds
