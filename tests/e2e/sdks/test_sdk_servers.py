"""The Python SDK works, and keeps its deadline, under each common server's forking and threading model."""

import socket
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import requests
from authrai.testing import DevNode

from support.harness import PROGRAMS, TIMEOUT_S, free_port
from support.terminal.dialogue import talking_to

GUNICORN = "gunicorn django_service --workers 2 --timeout 120 --bind {}"
UWSGI = "pyuwsgi --module django_service --master --processes 2 --http-socket {}"
QUICK = {"gunicorn-gevent": f"{GUNICORN} -k gevent", "uwsgi": UWSGI}
SLOW = {
    "gunicorn-sync": GUNICORN,
    "gunicorn-sync-preload": f"{GUNICORN} --preload",
    "gunicorn-gthread-preload": f"{GUNICORN} --threads 4 --preload",
    "gunicorn-gevent-preload": f"{GUNICORN} -k gevent --preload",
    "gunicorn-gevent-patched-before-fork": f"{GUNICORN} -k gevent --preload --config patch.py",
    "gunicorn-gevent-patched-after-use": f"{GUNICORN} -k gevent --config hook.py",
    "uwsgi-threads": f"{UWSGI} --threads 4",
    "uwsgi-lazy": f"{UWSGI} --lazy-apps",
    "uwsgi-gevent": f"{UWSGI} --gevent 20 --gevent-early-monkey-patch",
}
INTENTS = [f"call-{n}" for n in range(12)]


@pytest.fixture(scope="module")
def env():
    with DevNode(["--tls"]) as node, socket.create_server(("127.0.0.1", 0)) as silent:
        yield {
            **node.env,
            **node.agent_env("a.read"),
            "SILENT_URL": f"http://127.0.0.1:{silent.getsockname()[1]}",
            "PATH": str(Path(sys.executable).parent),
            "PYTHONPATH": str(PROGRAMS),
        }


@pytest.mark.parametrize("server", [*QUICK, *(pytest.param(it, marks=pytest.mark.nightly) for it in SLOW)])
def test_the_sdk_and_the_django_orm_work_in_a_web_server(server, env, tmp_path):
    address = f"127.0.0.1:{free_port()}"
    (tmp_path / "patch.py").write_text("from gevent import monkey\nmonkey.patch_all()\n")
    (tmp_path / "hook.py").write_text("def post_fork(server, worker):\n    import django_service\n")
    command = (QUICK | SLOW)[server].format(address).split()
    with ThreadPoolExecutor(len(INTENTS)) as threads, talking_to(command, tmp_path, **env) as running:
        running.expect("Booting worker|spawned uWSGI worker")
        responses = threads.map(lambda it: requests.get(f"http://{address}/{it}", timeout=2 * TIMEOUT_S), INTENTS)
        if [it.text for it in responses] != INTENTS:
            pytest.fail(running.expect(r"Traceback[\s\S]*?^\S.*\n")[0])


@pytest.mark.nightly
@pytest.mark.parametrize("pool", ["prefork", "threads", "gevent"])
def test_the_sdk_and_the_django_orm_work_in_a_celery_worker(pool, env, tmp_path):
    (tmp_path / "queue").mkdir()
    worker = f"celery --app django_service:celery worker --pool {pool} --concurrency 2 --prefetch-multiplier 8 -l info"
    client = f"from django_service import work; print(*[it.get() for it in list(map(work.delay, {INTENTS}))])"
    with talking_to(worker.split(), tmp_path, **env) as running:
        running.expect(r" ready\.")
        with talking_to(["python", "-c", client], tmp_path, **env) as sender:
            sender.expect(" ".join(INTENTS))
