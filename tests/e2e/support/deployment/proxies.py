"""The proxies of docs/verifying.md, in front of a service, and a forward proxy for outbound requests."""

import contextlib
import os
import socket
import subprocess
import time
from pathlib import Path

import pytest
import requests
import yaml

from support.harness import ROOT, TIMEOUT_S, free_port
from support.terminal.fences import fences

PAGE = (ROOT / "docs" / "verifying.md").read_text().split("## At a proxy")[1]
SERVERS = Path(os.environ["SERVERS"])


@contextlib.contextmanager
def running(command, address, folder, not_yet=None, speaks_http=True):
    """Runs a server, and returns its URL once it listens, and any HTTP status is not `not_yet`."""
    url = f"http://{address}"
    with (folder / "log").open("w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, "HOME": str(folder)})
    deadline = time.monotonic() + TIMEOUT_S
    try:
        while True:
            with contextlib.suppress(ConnectionError, requests.ConnectionError):
                if not speaks_http:
                    socket.create_connection(address.split(":"), TIMEOUT_S).close()
                    break
                if requests.get(url, timeout=TIMEOUT_S).status_code != not_yet:
                    break
            assert process.poll() is None and time.monotonic() < deadline, (folder / "log").read_text()
            time.sleep(0.05)
        yield url
    finally:
        process.terminate()
        process.wait()


def configuration(language, authrai, service, resource):
    """Returns the blocks in this language, with the test's addresses and resource id substituted."""
    blocks = [fence.text for fence in fences(PAGE) if fence.language == language]
    config = "".join(blocks).replace("127.0.0.1:8080", authrai).replace("127.0.0.1:9000", service)
    return config.replace("RESOURCE_ID", resource)


def nginx(folder, authrai, service, resource, address=None, changes=()):
    """Runs nginx with the page's configuration, after replacements such as `("old", "new")`."""
    config = configuration("nginx", authrai, service, resource)
    for old, new in changes:
        assert old in config
        config = config.replace(old, new)
    return nginx_with(folder, config, address)


def nginx_with(folder, config, address=None):
    """Runs nginx with these directives in its server block, and its defaults otherwise."""
    address = address or f"127.0.0.1:{free_port()}"
    paths = "".join(
        f"{name}_temp_path {folder}/{name}; " for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    )
    (folder / "nginx.conf").write_text(
        f"pid {folder}/pid; error_log stderr; events {{}} "
        f"http {{ access_log off; {paths} server {{ listen {address}; {config} }} }}"
    )
    command = [SERVERS / "usr/sbin/nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr", "-g", "daemon off;"]
    return running(command, address, folder)


def caddy(folder, authrai, service, resource):
    """Runs Caddy with the page's configuration."""
    address = f"127.0.0.1:{free_port()}"
    config = configuration("caddyfile", authrai, service, resource)
    config = config.replace("reports.example.com {", f"http://{address} {{")
    (folder / "Caddyfile").write_text("{\n admin off\n}\n" + config)
    return running([SERVERS / "usr/bin/caddy", "run", "--config", folder / "Caddyfile"], address, folder)


def traefik(folder, authrai, service, resource):
    """Runs Traefik with the page's middleware."""
    program = SERVERS / "traefik/bin/traefik"
    if not program.exists():
        pytest.skip(f"{program} is missing: scripts/test extended installs it if micromamba is on the PATH")
    address = f"127.0.0.1:{free_port()}"
    config = yaml.safe_load(configuration("yaml", authrai, service, resource))["http"]
    config["routers"] = {"all": {"rule": "PathPrefix(`/`)", "middlewares": ["authrai"], "service": "reports"}}
    config["services"] = {"reports": {"loadBalancer": {"servers": [{"url": f"http://{service}"}]}}}
    (folder / "routes.yaml").write_text(yaml.safe_dump({"http": config}))
    flags = [f"--entryPoints.web.address={address}", f"--providers.file.filename={folder}/routes.yaml"]
    # Traefik listens before it has read its routes.
    return running([program, "--global.checkNewVersion=false", *flags], address, folder, not_yet=404)


@contextlib.contextmanager
def forward_proxy(folder, host="localhost"):
    """Runs Tinyproxy, which connects only to `host`. Yields its address and its log."""
    port, log = free_port(), folder / "proxy.log"
    (folder / "filter").write_text(f"^{host}$\n")
    settings = (
        f'Port {port}\nListen 127.0.0.1\nBasicAuth user hunter2\nFilter "{folder}/filter"\nFilterDefaultDeny Yes\n'
    )
    (folder / "proxy.conf").write_text(settings)
    command = [Path(os.environ["SERVERS"]) / "usr/bin/tinyproxy", "-d", "-c", folder / "proxy.conf"]
    with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out) as process:
        try:
            deadline = time.monotonic() + TIMEOUT_S
            while "Accepting connections" not in log.read_text():
                assert time.monotonic() < deadline, log.read_text()
                time.sleep(0.02)
            yield f"127.0.0.1:{port}", log
        finally:
            process.kill()
