"""Stock API clients, configured only with a base URL and a key. Each is named as in stock_apis.yaml.

Imports are local, because only the nightly tier installs most of these packages.
"""

import json
import subprocess
from pathlib import Path

import yaml

from support.harness import SCRIPTS, TIMEOUT_S
from support.servers.real_upstreams import NIGHTLY_MODULES

APIS = yaml.safe_load(Path(__file__).with_name("stock_apis.yaml").read_text())


def stripe(url, key):
    from stripe import StripeClient

    return StripeClient(key, base_addresses={"api": url}, max_network_retries=2).v1


def openai(url, key):
    from openai import OpenAI

    return OpenAI(base_url=url, api_key=key)


def anthropic(url, key):
    from anthropic import Anthropic

    return Anthropic(base_url=url, api_key=key)


def octokit(url, key):
    script = (SCRIPTS / "nightly/octokit.mjs").read_text()
    return lambda call: run_node(script, url, key, call, cwd=NIGHTLY_MODULES.parent)


def pygithub(url, key):
    from github import Auth, Github

    # Unless it is lazy, PyGithub follows the URLs in GitHub's bodies, which the gateway does not rewrite.
    return Github(base_url=url, auth=Auth.Token(key), lazy=True)


def gitlab(url, key):
    from gitlab import Gitlab

    return Gitlab(url, private_token=key).projects.get("acme/web", lazy=True)


def slack(url, key):
    from slack_sdk import WebClient

    return WebClient(key, base_url=f"{url}/")


def twilio(url, key):
    from twilio.rest import Client

    client = Client(APIS["twilio"]["user"], key)
    client.api.base_url = url
    return client


def jira(url, key):
    from jira import JIRA

    return JIRA(url, basic_auth=(APIS["jira"]["user"], key), get_server_info=False)


def elasticsearch(url, key):
    from elasticsearch import Elasticsearch

    return Elasticsearch(url, api_key=key)


def kubernetes(url, key):
    from kubernetes import client, config

    kubeconfig = {
        "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "clusters": [{"name": "test", "cluster": {"server": url}}],
        "users": [{"name": "test", "user": {"token": key}}],
    }
    return client.CoreV1Api(config.new_client_from_config_dict(kubeconfig))


def run_node(script, *arguments, cwd=None):
    """Runs a JavaScript module. Returns the JSON that it prints, or raises its output if it fails."""
    command = ["node", "--input-type=module", "-", *arguments]
    done = subprocess.run(command, input=script, cwd=cwd, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT_S)
    if done.returncode != 0:
        raise RuntimeError(done.stdout)
    return json.loads(done.stdout)
