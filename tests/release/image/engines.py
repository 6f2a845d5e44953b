"""Two ways to run a Compose project with the image under test: Docker, and buildah for machines without an engine.

A project is the output of `docker compose config`. Each engine keeps its files in `folder`.
"""

import json
import os
import signal
import subprocess
from pathlib import Path

TIMEOUT_S = 120


def run(*command):
    """Runs a command that must succeed, and returns its standard output."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=5 * TIMEOUT_S)
    assert done.returncode == 0, f"{command} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


def render(file):
    """Validates a Compose file, and returns its project."""
    program = ["docker", "compose"] if os.environ["ENGINE"] == "Docker" else ["docker-compose"]
    return json.loads(run(*program, "--file", file, "config", "--format", "json"))


class Docker:
    """Runs the project under its own name and on free ports, so that it cannot touch a developer's cluster."""

    def __init__(self, project, archive, folder):
        self.project, self.folder = project, folder
        image = run("docker", "load", "--quiet", "--input", archive).split()[-1]
        for service in project["services"].values():
            service["image"] = image
            service.pop("build", None)
            for port in service.get("ports", []):
                del port["published"]
        project["name"] = f"authrai-test-{os.getpid()}"
        for resource in [*project["volumes"].values(), *project["networks"].values()]:
            del resource["name"]
        (folder / "compose.json").write_text(json.dumps(project))

    def compose(self, *arguments):
        return run("docker", "compose", "--file", self.folder / "compose.json", *arguments)

    def up(self):
        self.compose("up", "--detach")

    def down(self):
        self.compose("down")

    def remove(self):
        self.compose("down", "--volumes")

    def url(self, service):
        return "http://" + self.compose("port", service, "8080").strip()

    def logs(self, service):
        return self.compose("logs", service)

    def read(self, service, path):
        self.compose("cp", f"{service}:{path}", self.folder / "copied")
        return (self.folder / "copied").read_text()

    def execute(self, service, command, **environment):
        variables = [f"--env={name}={value}" for name, value in environment.items()]
        return self.compose("exec", "-T", *variables, service, *command)


class Buildah:
    """Gives each service its own root, user, network namespace and host name. Must run in `unshare --net --mount`."""

    def __init__(self, project, archive, folder):
        self.services, self.folder, self.processes = project["services"], folder, {}
        self.program = ["buildah", "--root", folder / "store", "--runroot", folder / "run", "--storage-driver", "vfs"]
        self.addresses = {name: f"10.0.0.{number}" for number, name in enumerate(self.services, 2)}
        Path("/run/netns").mkdir(exist_ok=True)
        run("mount", "--types", "tmpfs", "tmpfs", "/run/netns")
        self.ip("link add bridge0 up type bridge", "address add 10.0.0.1/24 dev bridge0")
        hosts = [f"--add-host={name}:{address}" for name, address in self.addresses.items()]
        for name, address in self.addresses.items():
            run(*self.program, "from", "--quiet", "--name", name, *hosts, f"docker-archive:{archive}")
            self.ip(
                f"netns add {name}",
                f"link add to-{name} up master bridge0 type veth peer name eth0 netns {name}",
                f"-n {name} address add {address}/24 dev eth0",
                f"-n {name} link set eth0 up",
                f"-n {name} link set lo up",
            )
        self.config = json.loads(run(*self.program, "inspect", name))["Docker"]["config"]
        self.root = Path(run(*self.program, "mount", name).strip())

    @staticmethod
    def ip(*commands):
        for command in commands:
            run("ip", *command.split())

    def source(self, mount):
        """Returns a mount's path on this machine. As in Docker, a new volume is a copy of the image's directory."""
        volume = self.folder / f"volume-{mount['source']}"
        if not volume.exists():
            run("cp", "--archive", f"{self.root}{mount['target']}", volume)
        return volume / mount["volume"].get("subpath", "")

    def command(self, service, command, environment):
        spec = self.services[service]
        options = [f"--env={name}={value}" for name, value in (spec.get("environment", {}) | environment).items()]
        for mount in spec["volumes"]:
            options.append(
                f"--volume={self.source(mount)}:{mount['target']}:{'ro' if mount.get('read_only') else 'rw'}"
            )
        enter = ["nsenter", f"--net=/run/netns/{service}"]
        return [*enter, *self.program, "run", "--isolation", "chroot", *options, service, "--", *command]

    def start(self, service):
        if service in self.processes and self.processes[service].poll() is None:
            return self.processes[service]
        arguments = self.config["Entrypoint"] + (self.services[service]["command"] or self.config["Cmd"])
        with (self.folder / f"{service}.log").open("a") as log:
            command = self.command(service, arguments, {})
            self.processes[service] = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self.processes[service]

    def up(self):
        jobs = {name for spec in self.services.values() for name in spec.get("depends_on", {})}
        for name in jobs:
            assert self.start(name).wait(TIMEOUT_S) == 0, self.logs(name)
        for name in self.services.keys() - jobs:
            self.start(name)

    def down(self):
        # buildah would turn the signal into SIGKILL, so send it to the container's process.
        for name in self.processes:
            for pid in run("ip", "netns", "pids", name).split():
                if Path(f"/proc/{pid}/comm").read_text().strip() == self.config["Entrypoint"][0]:
                    os.kill(int(pid), signal.Signals[self.config["StopSignal"]])
        for name, process in self.processes.items():
            assert process.wait(TIMEOUT_S) == 0, self.logs(name)

    def remove(self):
        try:
            self.down()
        finally:
            self.ip(*(f"link delete to-{name}" for name in self.services), "link delete bridge0", "-all netns delete")

    def url(self, service):
        return f"http://{self.addresses[service]}:8080"

    def logs(self, service):
        return (self.folder / f"{service}.log").read_text()

    def read(self, service, path):
        (mount,) = (mount for mount in self.services[service]["volumes"] if Path(path).is_relative_to(mount["target"]))
        return (self.source(mount) / Path(path).relative_to(mount["target"])).read_text()

    def execute(self, service, command, **environment):
        return run(*self.command(service, command, environment))
