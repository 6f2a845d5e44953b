//! A gateway's files as the only writer of its resources: adding, moving, renaming and planning.

use serde_json::{Value, json};

use crate::{
    cli::remote::User,
    testkit::{
        harness::{TestNode, text},
        process::output_of,
    },
};

const LAPTOP: &str = "http://127.0.0.1:8090";
const PRODUCTION: &str = "https://tools.example.com";

const OPERATIONS: &str = r#"operations:
  list: {route: "GET /files", scope: files.read, query: [page]}
  purge: {route: "DELETE /files/{name}", scope: files.write}
  query:
    route: POST /query
    scope: files.read
    body: {properties: {sql: {type: string}}, required: [sql]}
"#;
const POLICIES: &str = r#"policies:
  - name: Files
    rules:
      - {effect: require_approval, resources: [files], tools: ["*"], except_scopes: [files.read]}
      - effect: deny
        resources: [files]
        tools: [query]
        condition: call.arguments.body.sql.contains('DROP')
"#;

const DROP_TABLE: &str =
    r#"{"path": {}, "query": {}, "headers": {}, "body": {"sql": "DROP TABLE orders"}}"#;
const SELECT: &str = r#"{"path": {}, "query": {}, "headers": {}, "body": {"sql": "SELECT 1"}}"#;
const PURGE: &str = r#"{"path": {"name": "a"}, "query": {}, "headers": {}}"#;

/// What a command did.
struct Outcome {
    code: i32,
    stdout: String,
    stderr: String,
}

impl Outcome {
    /// Asserts the exit code, and that one of the streams has `words`.
    #[track_caller]
    fn expect(&self, code: i32, words: &str) {
        let printed = format!("{}{}", self.stdout, self.stderr);
        assert!(printed.contains(words), "no {words:?} in:\n{printed}");
        assert_eq!(self.code, code, "{printed}");
    }
}

/// A directory with the HTTP upstream `files` and its policies, both applied.
struct Repository {
    node: TestNode,
    admin: User,
    folder: tempfile::TempDir,
    agent: String,
}

impl Repository {
    async fn empty() -> Self {
        let node = TestNode::start().await;
        let admin = User::log_in(&node.api.url, node.api.key.as_deref().expect("a key")).await;
        let agent = node.api.agent("clerk").await;
        Self { node, admin, folder: tempfile::tempdir().expect("a folder"), agent }
    }

    async fn new() -> Self {
        let repository = Self::empty().await;
        repository.write("files.tools.yaml", OPERATIONS);
        repository.add("files").await.expect(0, "Added files");

        repository.write("policies.yaml", POLICIES);
        repository.run("apply -f . --strict").await.expect(0, "Applied 1 change");
        repository
    }

    async fn add(&self, name: &str) -> Outcome {
        self.run(&format!("gateway add {name} {} --http", self.node.api.url)).await
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(file)).expect("a file")
    }

    fn write(&self, file: &str, content: &str) {
        std::fs::write(self.folder.path().join(file), content).expect("written");
    }

    #[track_caller]
    fn edit(&self, file: &str, old: &str, new: &str) {
        let content = self.read(file);
        assert!(content.contains(old), "no {old:?} in:\n{content}");
        self.write(file, &content.replace(old, new));
    }

    async fn run(&self, line: &str) -> Outcome {
        self.run_words(&line.split(' ').collect::<Vec<_>>()).await
    }

    async fn run_words(&self, words: &[&str]) -> Outcome {
        let mut command = self.admin.command(words);
        command.current_dir(self.folder.path());

        let output = output_of(command).await;
        Outcome {
            code: output.status.code().expect("an exit code"),
            stdout: String::from_utf8(output.stdout).expect("UTF-8"),
            stderr: String::from_utf8(output.stderr).expect("UTF-8"),
        }
    }

    /// Returns the environment's only resource.
    async fn resource(&self) -> Value {
        let mut page = self.node.api.get("/v1/resources").await.expect(200);
        assert_eq!(page["data"].as_array().map(Vec::len), Some(1), "{page}");
        page["data"][0].take()
    }

    /// Issues a token with all of the resource's scopes.
    async fn token(&self) -> String {
        let resource = self.resource().await;
        let scopes = resource["scopes"].as_array().expect("scopes");
        let scope: Vec<_> = scopes.iter().map(|scope| &scope["name"]).collect();

        let target = &resource["identifier"];
        let request = json!({"agent_id": self.agent, "scope": scope, "target_service": target});
        text(&self.node.api.post("/v1/tokens", &request).await.expect(201), "token")
    }

    /// Has a call decided as the gateway would.
    async fn call(&self, tool: &str, arguments: &str) -> Outcome {
        let name = text(&self.resource().await, "name");
        let token = self.token().await;
        let words = [
            "call",
            "decide",
            tool,
            "--arguments",
            arguments,
            "--resource",
            &name,
            "--token",
            &token,
        ];
        self.run_words(&words).await
    }

    async fn assert_rules_apply(&self) {
        self.call("query", SELECT).await.expect(0, "allowed");
        self.call("query", DROP_TABLE).await.expect(77, "denied");
        self.call("purge", PURGE).await.expect(75, "needs approval");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn changing_the_public_url_moves_the_resource_and_keeps_its_rules() {
    let repository = Repository::new().await;
    let before = repository.resource().await;
    let token = repository.token().await;
    repository.edit("gateway.yaml", LAPTOP, PRODUCTION);

    repository.run("gateway pin").await.expect(0, "up to date");
    repository.run("plan -f .").await.expect(1, "This revokes 1 token, 0 grants and 0 approvals.");
    repository.run("apply -f .").await.expect(64, "changes the identifier of resource files");
    assert_eq!(repository.resource().await, before);

    repository.run("apply -f . --yes").await.expect(0, "Applied 1 change");
    let after = repository.resource().await;
    assert_eq!(after["id"], before["id"]);
    assert_eq!(after["identifier"], format!("{PRODUCTION}/files"));
    assert_ne!(repository.node.api.verdict(&token).await, "valid");
    repository.assert_rules_apply().await;

    let update = "resource update files --identifier https://elsewhere.example";
    repository.run(update).await.expect(64, "This moves the resource files");
    repository.run(&format!("{update} --yes")).await.expect(0, "https://elsewhere.example");
    repository.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn renaming_a_resource_in_git_and_reverting_it_keeps_its_rules() {
    let repository = Repository::new().await;
    let id = text(&repository.resource().await, "id");
    let gateway = repository.read("gateway.yaml");

    repository.edit("gateway.yaml", "protocol: http", "protocol: http\n    resource_name: Archive");
    repository.run("apply -f .").await.expect(65, "policies.yaml:4: item 1 of resources in rule 1");
    repository.edit("policies.yaml", "[files]", "[Archive]");
    repository.run("apply -f .").await.expect(0, "name: files → Archive");
    repository.assert_rules_apply().await;

    repository.write("gateway.yaml", &gateway);
    repository.write("policies.yaml", POLICIES);
    repository.run("apply -f .").await.expect(0, "name: Archive → files");
    repository.assert_rules_apply().await;

    // Renaming the upstream changes the name and the URL at once, so only the ID from `add` can match.
    repository.edit("gateway.yaml", "  files:", "  store:");
    repository.write("store.tools.yaml", OPERATIONS);
    repository.run("apply -f gateway.yaml --yes").await.expect(0, "name: files → store");
    assert_eq!(repository.resource().await["id"], id);
    repository.assert_rules_apply().await;
    repository.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tool_that_moves_to_a_stricter_scope_keeps_its_approval_and_no_default_grows() {
    let repository = Repository::new().await;
    let defaults = "protocol: http\n    default_scope: [files.read, files.write]";
    repository.edit("gateway.yaml", "protocol: http", defaults);
    repository.run("apply -f .").await.expect(0, "Applied 1 change");

    repository.edit("files.tools.yaml", "files.write", "files.admin");
    repository.run("gateway pin").await.expect(0, "up to date");
    let applied = repository.run("apply -f . --strict").await;
    applied.expect(0, "~ tool purge: scope files.write → files.admin");

    assert_eq!(repository.resource().await["default_scope"], json!(["files.read", "files.write"]));
    repository.assert_rules_apply().await;
    repository.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_is_reported_at_its_line_in_any_of_the_files() {
    let repository = Repository::new().await;
    for (file, old, new, located) in [
        ("policies.yaml", "[query]", "[qeury]", "policies.yaml:7: item 1 of tools in rule 2"),
        ("policies.yaml", "body.sql", "body.sq", "policies.yaml:8: condition in rule 2"),
        (
            "files.tools.yaml",
            "/query\n",
            "/query\n    summary: Run {body.text}\n",
            "files.tools.yaml:6: operations.query.summary",
        ),
        ("files.tools.yaml", "DELETE /files", "/files", "files.tools.yaml:3: operation purge"),
        (
            "gateway.yaml",
            "protocol: http",
            "protocol: http\n    allowed_people: all",
            "gateway.yaml:14: upstreams.files.allowed_people",
        ),
    ] {
        let good = repository.read(file);
        repository.edit(file, old, new);
        repository.run("plan -f .").await.expect(65, located);
        repository.write(file, &good);
    }

    repository.run("plan -f files.tools.yaml").await.expect(65, "Pass its gateway.yaml too");
    repository.edit("gateway.yaml", "environment: live", "environment: test");
    repository.run("plan -f .").await.expect(78, "is for the test environment");
    repository.run("apply -f .").await.expect(78, "is for the test environment");
    repository.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resource_cannot_be_defined_twice() {
    let repository = Repository::new().await;
    repository.run("export --only resources --out .").await.expect(0, "resources.yaml");
    repository
        .run("apply -f .")
        .await
        .expect(65, "resources.yaml:2: the resource \"files\" is defined twice");

    let scopes = json!([{"name": "a"}]);
    for (name, url) in [("FILES", "https://a.example"), ("other", "HTTP://127.0.0.1:8090/files")] {
        let entry = json!({"name": name, "identifier": url, "scopes": scopes});
        repository.write("resources.yaml", &json!({"resources": [entry]}).to_string());
        repository.run("plan -f .").await.expect(65, "by the upstream at gateway.yaml:");
    }
    repository.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn add_never_adopts_a_resource_and_leaves_no_file_behind() {
    let repository = Repository::empty().await;
    let body =
        json!({"name": "Files", "identifier": format!("{LAPTOP}/docs"), "scopes": [{"name": "a"}]});
    let existing = repository.node.api.post("/v1/resources", &body).await.expect(201);

    repository.add("files").await.expect(78, "the resource Files already exists");
    repository.add("docs").await.expect(78, "the resource Files already exists");
    repository.add("any").await.expect(65, "any");

    assert_eq!(repository.resource().await["updated_at"], existing["updated_at"]);
    assert_eq!(repository.folder.path().read_dir().expect("a folder").count(), 0);
    repository.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn warnings_are_part_of_the_plan_and_strict_never_exits_as_drift() {
    let repository = Repository::new().await;
    repository.edit("policies.yaml", "tools: [query]", "tools: [query]\n        owners: [nobody]");

    let plan = repository.run("plan -f .").await;
    assert!(
        plan.stdout.contains("warning: policies.yaml:8: item 1 of owners in rule 2"),
        "{}",
        plan.stdout
    );
    assert_eq!(plan.code, 1);

    repository.run("plan -f . --strict").await.expect(65, "1 warning");
    repository.run("apply -f . --strict").await.expect(65, "1 warning");
    repository.assert_rules_apply().await;

    repository.run("apply -f .").await.expect(0, "Applied 1 change");
    repository.run("plan -f . --strict").await.expect(65, "No changes");
    repository.node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn renaming_an_upstream_cannot_leave_behind_a_rule_from_outside_the_files() {
    let repository = Repository::new().await;
    let rule = json!({"effect": "deny", "resources": ["files"], "tools": ["query"]});
    repository
        .node
        .api
        .post("/v1/policies", &json!({"name": "Stop", "rules": [rule]}))
        .await
        .expect(201);

    repository.edit("gateway.yaml", "  files:", "  store:");
    repository.write(
        "store.tools.yaml",
        &format!("{OPERATIONS}  ping: {{route: GET /ping, scope: files.read}}\n"),
    );
    repository.edit("policies.yaml", "[files]", "[store]");
    let apply = "apply -f gateway.yaml -f policies.yaml --yes";
    let gateway = repository.read("gateway.yaml");
    repository.edit("gateway.yaml", " id: ", " # id: ");
    let plan = repository.run("plan -f gateway.yaml -f policies.yaml").await;
    plan.expect(1, r#"Rule 2 (deny) of the policy "Files" loses the tool "query" of "files""#);

    repository.write("gateway.yaml", &gateway);
    repository.run(apply).await.expect(0, r#"The tool "ping" of "store" is restricted by no rule"#);
    repository.call("query", SELECT).await.expect(77, "denied");
    repository.node.stop().await;
}
