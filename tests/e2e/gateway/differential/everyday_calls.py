"""Four everyday calls per stock client, each with the responses that its vendor would send."""

import base64
import datetime
import json
import random
from collections.abc import Callable
from dataclasses import dataclass

import pytest
from stock_clients import APIS

TEXT = 'Größe: 5 + 5 = 100% & "more" 🙂\n'
PHOTO = base64.b64encode(random.Random(0).randbytes(900_000)).decode()
QUESTION = [{"role": "user", "content": TEXT}]
# A model writes properties in their schema's order.
SCHEMA = {"type": "object", "properties": {"reasoning": {"type": "string"}, "answer": {"type": "number"}}}
CLAUDE = {"model": "claude", "max_tokens": 100}
MESSAGE = {"type": "message", "role": "assistant", "content": [{"type": "text", "text": TEXT}], "usage": {}}
COMPLETION = {"choices": [{"message": {"role": "assistant", "content": TEXT}}]}
# The client rejects a response without this header.
ELASTIC = {"X-Elastic-Product": "Elasticsearch"}
POD = {"kind": "Pod", "metadata": {"name": "web-1", "resourceVersion": "7"}}
TWILIO_ACCOUNT = APIS["twilio"]["user"]
TWILIO_MESSAGES = f"/2010-04-01/Accounts/{TWILIO_ACCOUNT}/Messages.json"


@dataclass
class Call:
    api: str
    #: Takes the client, and returns what it reported.
    run: Callable
    #: One handler per request.
    responses: tuple


CALLS = []


def call(*responses):
    """Registers a call. The first word of its name is the client's."""

    def register(run):
        CALLS.append(Call(run.__name__.split("_")[0], run, responses))
        return run

    return register


def reply(body=b"", status=200, headers=None):
    return lambda request: request.reply(body, status, headers)


def first_page(body, headers=None):
    def respond(request):
        link = f'<{request.server.url}{request.path}&page=2>; rel="next"'
        request.reply(body, headers={"Link": link, **(headers or {})})

    return respond


def stream(*chunks, content_type="text/event-stream"):
    def respond(request):
        request.start_stream({"Content-Type": content_type})
        for chunk in (*chunks, ""):
            request.chunk(chunk.encode())

    return respond


def event(name, **data):
    return f"event: {name}\ndata: {json.dumps({'type': name, **data})}\n\n"


@call(reply({"object": "refund", "id": "re_1"}, headers={"Request-Id": "req_1"}))
def stripe_refunds_with_a_form(client):
    metadata = {"reason": TEXT, "order id": "007"}
    refund = client.refunds.create({"charge": "ch_1", "amount": 500, "reverse_transfer": True, "metadata": metadata})
    return refund.id, refund.last_response.request_id


@call(reply({"object": "checkout.session", "id": "cs_1"}))
def stripe_checks_out_with_a_nested_form(client):
    price = {"unit_amount": 1999, "currency": "eur", "product": "prod_1"}
    items = [{"quantity": quantity, "price_data": price} for quantity in range(1, 13)]
    session = {"success_url": "https://acme.example/?id={CHECKOUT_SESSION_ID}", "mode": "payment", "line_items": items}
    return client.checkout.sessions.create(session | {"expand": ["line_items", "customer"]}).id


@call(
    reply({"object": "list", "url": "/v1/charges", "data": [{"id": "ch_1"}], "has_more": True}),
    reply({"object": "list", "url": "/v1/charges", "data": [{"id": "ch_2"}], "has_more": False}),
)
def stripe_paginates_with_a_nested_query(client):
    charges = client.charges.list({"limit": 1, "created": {"lt": 1800000000, "gte": 0}, "expand": ["data.customer"]})
    return [charge.id for charge in charges.auto_paging_iter()]


@call(reply({"error": {"type": "card_error", "code": "card_declined", "message": "Declined."}}, 402))
def stripe_reports_a_decline_for_a_connected_account(client):
    from stripe import CardError

    with pytest.raises(CardError) as raised:
        client.payment_intents.capture("pi_1", options={"stripe_account": "acct_1"})
    return raised.value.code, raised.value.user_message


@call(reply(COMPLETION, headers={"X-Request-Id": "req_1", "X-Ratelimit-Remaining-Tokens": "99"}))
def openai_requests_structured_output(client):
    output = {"type": "json_schema", "json_schema": {"name": "answer", "schema": SCHEMA}}
    options = {"response_format": output, "temperature": 1.0, "seed": 2**63 - 1}
    response = client.chat.completions.with_raw_response.create(model="gpt", messages=QUESTION, **options)
    return response.parse().to_dict(), response.request_id, response.headers["X-Ratelimit-Remaining-Tokens"]


@call(stream('data: {"choices":[{"delta":', '{"content":"Hi"}}]}\n\n', 'data: {"choices":[]}\n\ndata: [DONE]\n\n'))
def openai_streams(client):
    return [chunk.to_dict() for chunk in client.chat.completions.create(model="gpt", messages=QUESTION, stream=True)]


@call(reply(COMPLETION))
def openai_sends_a_photo(client):
    photo = {"type": "image_url", "image_url": {"url": f"data:image/jpeg;base64,{PHOTO}"}}
    return client.chat.completions.create(model="gpt", messages=[{"role": "user", "content": [photo]}]).to_dict()


@call(reply({"data": [{"id": "vs_1"}], "has_more": True}), reply({"data": [{"id": "vs_2"}], "has_more": False}))
def openai_paginates_a_beta_api(client):
    return [store.id for store in client.vector_stores.list(order="desc", limit=1)]


@call(reply(MESSAGE, headers={"Request-Id": "req_1"}))
def anthropic_offers_a_tool_with_betas(client):
    tools = [{"name": "answer", "input_schema": SCHEMA}]
    message = client.beta.messages.create(**CLAUDE, messages=QUESTION, tools=tools, betas=["b-2026", "a-2025"])
    return message.to_dict(), message._request_id


@call(
    stream(
        event("message_start", message=MESSAGE),
        event("ping"),
        event("content_block_delta", index=0, delta={"type": "text_delta", "text": TEXT}),
        event("message_stop"),
    )
)
def anthropic_streams(client):
    with client.messages.stream(**CLAUDE, messages=QUESTION) as response:
        return list(response.text_stream)


@call(reply(MESSAGE))
def anthropic_sends_a_photo(client):
    photo = {"type": "image", "source": {"type": "base64", "media_type": "image/jpeg", "data": PHOTO}}
    return client.messages.create(**CLAUDE, messages=[{"role": "user", "content": [photo]}]).to_dict()


@call(
    reply({"data": [{"id": "a"}], "has_more": True, "last_id": "a"}),
    reply({"error": {"type": "overloaded_error"}}, 529, {"Retry-After-Ms": "1"}),
    reply({"data": [{"id": "b"}], "has_more": False}),
)
def anthropic_paginates_and_retries(client):
    return [model.id for model in client.models.list(limit=1)]


@call(reply({"number": 1}, 201, {"X-GitHub-Request-Id": "A:1"}))
def octokit_creates_an_issue(run):
    return run("createIssue")


@call(first_page([{"number": 1}]), reply([{"number": 2}]))
def octokit_paginates(run):
    return run("listIssues")


@call(reply(TEXT.encode(), headers={"Content-Type": "application/vnd.github.v3.raw; charset=utf-8"}))
def octokit_reads_a_raw_file(run):
    return run("readFile")


@call(reply(b"<h1>Hi</h1>", headers={"Content-Type": "text/html"}))
def octokit_sends_plain_text(run):
    return run("renderMarkdown")


@call(reply({"number": 1}, 201, {"X-RateLimit-Remaining": "4999"}))
def pygithub_creates_an_issue(client):
    issue = client.get_repo("acme/web").create_issue("It broke", TEXT, labels=["ui", "bug"])
    return issue.number, issue.raw_headers["x-ratelimit-remaining"]


@call(first_page([{"number": 1}]), reply([{"number": 2}]))
def pygithub_paginates(client):
    issues = client.get_repo("acme/web").get_issues(state="open", labels=["bug", "help wanted"])
    return [issue.number for issue in issues]


@call(reply([]))
def pygithub_sends_an_array(client):
    return client.get_repo("acme/web").get_issue(1).add_to_labels("ui", "bug")


@call(reply({"name": "Ada"}, headers={"ETag": 'W/"1"'}), reply(status=304))
def pygithub_revalidates(client):
    user = client.get_user("ada")
    return user.name, user.etag, user.update()


@call(reply({"iid": 1}, 201))
def gitlab_creates_an_issue_by_project_path(project):
    return project.issues.create({"title": "It broke", "description": TEXT, "assignee_ids": [2, 1]}).iid


@call(first_page([{"iid": 2}], {"X-Total": "2"}), reply([{"iid": 1}]))
def gitlab_paginates_with_an_array(project):
    issues = project.issues.list(state="opened", iids=[2, 1], iterator=True)
    return issues.total, [issue.iid for issue in issues]


@call(reply(bytes(range(256)), headers={"Content-Type": "application/octet-stream"}))
def gitlab_reads_a_binary_file(project):
    return project.files.raw(".gitlab/c++ logo.png", ref="release/1.0")


@call(reply(status=204))
def gitlab_deletes_a_branch(project):
    return project.branches.delete("fix/sign-in")


@call(reply({"ok": True, "ts": "1.000100"}))
def slack_posts_blocks(client):
    blocks = [{"type": "section", "text": {"type": "mrkdwn", "text": TEXT}}]
    return client.chat_postMessage(channel="#general", text=TEXT, blocks=blocks).data


@call(
    reply({"ok": True, "channels": [{"id": "C1"}], "response_metadata": {"next_cursor": "dGVh+/Q="}}),
    reply({"ok": True, "channels": [{"id": "C2"}]}),
)
def slack_paginates_with_a_form(client):
    pages = client.conversations_list(types=["public_channel", "im"], limit=1, exclude_archived=True)
    return [page["channels"] for page in pages]


@call(reply({"ok": True}))
def slack_reacts(client):
    return client.reactions_add(channel="C1", name="+1", timestamp="1700000000.000100").data


@call(reply({"ok": True, "user": "bot"}, headers={"x-oauth-scopes": "chat:write"}))
def slack_posts_without_a_body(client):
    response = client.auth_test()
    return response.data, response.headers["x-oauth-scopes"]


@call(reply({"sid": "SM1", "account_sid": TWILIO_ACCOUNT}, 201))
def twilio_sends_repeated_fields(client):
    media = {"media_url": ["https://acme.example/b.png", "https://acme.example/a.png"], "send_as_mms": True}
    message = client.messages.create(to="+15550100", from_="+15550101", body=TEXT, max_price=0.05, **media)
    return message.sid, message.account_sid


@call(
    reply({"messages": [{"sid": "SM1"}], "next_page_uri": f"{TWILIO_MESSAGES}?PageToken=PA1&Page=1"}),
    reply({"messages": [{"sid": "SM2"}], "next_page_uri": None}),
)
def twilio_paginates(client):
    messages = client.messages.list(to="+15550100", date_sent_after=datetime.datetime(2026, 1, 2), page_size=1)
    return [message.sid for message in messages]


@call(reply({"sid": "SM1", "body": ""}))
def twilio_redacts_with_an_empty_field(client):
    return client.messages("SM1").update(body="").body


@call(reply(status=204))
def twilio_deletes(client):
    return client.messages("SM1").delete()


@call(reply({"id": "1", "key": "WEB-1"}, 201))
def jira_creates_an_issue(client):
    fields = {"summary": TEXT, "project": {"key": "WEB"}, "issuetype": {"name": "Bug"}, "customfield_10016": 3.0}
    return client.create_issue(fields, prefetch=False).key


@call(reply([]), reply({"total": 1, "issues": [{"key": "WEB-1"}]}))
def jira_searches_with_repeated_names(client):
    return [issue.key for issue in client.search_issues('project = WEB AND text ~ "c++"', fields="summary,status")]


@call(reply([{"name": "ada", "self": "https://jira.example/user?username=ada"}]), reply(status=204))
def jira_sends_a_bare_string(client):
    return client.add_watcher("WEB-1", "ada").status_code


@call(reply(status=204))
def jira_transitions_an_issue(client):
    return client.transition_issue("WEB-1", "31", comment=TEXT, fields={"resolution": {"name": "Done"}})


@call(reply({"result": "created"}, 201, ELASTIC))
def elasticsearch_indexes_exact_numbers(client):
    # Dynamic mapping makes `10.0` a float field, and `10` a long one.
    document = {"price": 10.0, "id": 2**63 - 1, "epsilon": 1e-7, "@timestamp": "2026-01-02"}
    return client.index(index="orders", id="ada@acme.example", document=document, refresh=True).body


@call(reply({"hits": {"hits": [{"sort": [2**63 - 1]}]}}, headers=ELASTIC))
def elasticsearch_searches_several_indices(client):
    sort = {"priority": "desc", "created": "asc"}
    return client.search(index=["orders", "logs-*"], query={"match": {"title": TEXT}}, sort=sort).body


@call(reply({"errors": False, "items": []}, headers=ELASTIC))
def elasticsearch_writes_in_bulk(client):
    target = {"_index": "orders", "_id": "1"}
    return client.bulk(operations=[{"index": target}, {"title": TEXT, "price": 10.0}, {"delete": target}]).body


@call(reply(headers=ELASTIC), reply(status=404, headers=ELASTIC))
def elasticsearch_checks_with_head(client):
    return [bool(client.exists(index="orders", id=order)) for order in ("1", "2")]


@call(reply({"data": {"motd": TEXT}}))
def kubernetes_sends_a_merge_patch(client):
    patch = {"data": {"motd": TEXT, "legacy": None}}
    return client.patch_namespaced_config_map("web", "default", patch, field_manager="agent").data


@call(reply({"data": {"motd": TEXT}}))
def kubernetes_sends_a_json_patch(client):
    patch = [{"path": "/data/motd", "op": "replace", "value": TEXT}]
    return client.patch_namespaced_config_map("web", "default", patch).data


@call(
    stream(
        *(json.dumps({"type": change, "object": POD}) + "\n" for change in ("ADDED", "DELETED")),
        content_type="application/json",
    )
)
def kubernetes_watches(client):
    from kubernetes.watch import Watch

    options = {"label_selector": "app=web,tier in (a, b)", "timeout_seconds": 30}
    changes = Watch().stream(client.list_namespaced_pod, "default", **options)
    return [(change["type"], change["raw_object"]) for change in changes]


@call(reply(POD), reply(POD))
def kubernetes_deletes_with_and_without_a_body(client):
    bodies = [{"propagationPolicy": "Foreground", "gracePeriodSeconds": 0}, None]
    return [client.delete_namespaced_pod("web-1", "default", body=body) for body in bodies]
