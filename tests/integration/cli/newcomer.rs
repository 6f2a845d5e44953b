//! What a newcomer types out of habit from other CLIs: each line either works or suggests the fix.

use serde_json::json;

use crate::testkit::{
    harness::{TestNode, free_address},
    process::{bash, output_of},
};

/// A shell command, its exit code, and a string that must appear exactly once in its output. Later
/// lines depend on earlier ones.
const LINES: &str = r#"
authrai agents list | 64 | 'agent'
authrai agent ls | 64 | 'list'
authrai agent list --json | 0 | "name": "crawler"
authrai agent get CRAWLER -o json | 0 | "owner"
authrai agent revoke crawler | 64 | This revokes the agent crawler
authrai revoke agent crawler | 64 | 'agent revoke'
authrai offboard ada@example.com | 64 | 'person offboard'
authrai doctor | 64 | 'cluster doctor'
authrai domain list | 64 | 'org domain'
authrai org domain list | 0 | authrai org domain add
authrai agent pause crawler | 0 | crawler is paused
authrai token verify "$TOKEN" | 1 | authrai agent resume
authrai agent resume crawler --json | 0 | "status": "active"
authrai person remove ada@example.com --yes | 64 | unrecognized subcommand 'remove'
authrai webhook pause example.com | 64 | unrecognized subcommand 'pause'
authrai agnet ls | 64 | 'agent'
authrai agent frobnicate | 64 | try '--help'
authrai token "$TOKEN" | 64 | 'SECRET'
authrai verify "$TOKEN" | 64 | 'token verify'
authrai agent create x --owner | 64 | a value is required for '--owner
authrai agent update crawler --status revoked | 64 | possible values: active, paused
authrai token revoke "$AUTHRAI_KEY" | 64 | this is a key
authrai audit list --from 1h --to 2h | 64 | Swap them
authrai audit list --event agent.created --event token.issued --limit 1 -o json | 0 | "token.issued"
authrai agent create x | 64 | required arguments were not provided
authrai agent create x --onwer y | 64 | a similar argument exists: '--owner'
authrai agent create my agent --owner y | 64 | unexpected argument 'agent'
authrai agent list --api-key "$AUTHRAI_KEY" | 64 | set AUTHRAI_KEY
authrai agent list --env test | 64 | the API key determines the environment
authrai agent update crawler | 64 | nothing to change
authrai agent revoke crawlr | 1 | Did you mean "crawler"?
authrai agent revoke Crawler | 1 | Did you mean "crawler"?
authrai agent revoke craw | 1 | there is no agent named "craw"
authrai agent get "" | 64 | is empty
authrai policy get "$AGENT" | 64 | is an agent, but this command needs a policy
AUTHRAI_KEY=$TEST_KEY authrai agent get crawler | 1 | in the test environment
AUTHRAI_KEY=$NARROW_KEY authrai token issue crawler --scope a | 1 | If you pass an ID, only the command
AUTHRAI_KEY=$NARROW_KEY authrai token issue "$AGENT" --scope a --target-service b -q | 0 | rai_live_
authrai agent create twin --owner y -q | 0 | already belongs to another agent
authrai agent revoke twin | 64 | Use the ID of one of these 2
authrai agent revoke "$TWIN" --yes -q && authrai agent get twin -o json | 0 | "status": "active"
authrai token issue crawler --scope 'a b' --scope c --ttl 1h -o json | 0 | "c"
authrai token issue crawler --scope a --ttl soon | 64 | such as 90s
authrai token issue crawler --scope a --ttl 2d | 1 | --ttl: must
authrai token verify "Bearer \"$TOKEN\"" -o json | 0 | "valid": true
authrai token verify - -o json <<< "Bearer $TOKEN" | 0 | "valid": true
authrai token verify "$TOKEN" --required-scope other | 1 | insufficient_scope
authrai audit list --token-id "$TOKEN" --since 2h -o json | 0 | "token.issued"
authrai audit list --agent crawler --to 2h -o json | 0 | "data": []
authrai audit list --event token.isued | 1 | token.issued
authrai search "Bearer $TOKEN" -q | 0 | tok_
authrai key get "$TEST_KEY" -o json | 0 | "environment": "test"
authrai person create Ada --email ada@example.com --roles admn | 64 | Did you mean admin?
authrai person get ada@example.com -o json | 0 | "name": "Ada Lovelace"
authrai resource create https://files.example.com --name Files --scopes a,b -q | 0 | res_
authrai token issue crawler --scope a --resource Files -o json | 0 | "https://files.example.com"
authrai token issue crawler --scope a --target-service Fiels -q | 0 | Did you mean "Files"?
authrai token issue crawler --scope a --resource files -o json | 0 | "https://files.example.com"
authrai token issue crawler --scope a --resource Fiels -q | 64 | Did you mean "Files"?
authrai audit list --resource Fiels | 1 | Did you mean "Files"?
authrai token list --target-service plain | 0 | No active tokens match
authrai person grant list --resource-id Files -o json | 0 | "data": []
authrai call decide t --token "$TOKEN" --resource Fiels | 64 | Did you mean "Files"?
authrai token issue crawler --scope a,z --resource Files -q | 0 | Files does not define the scope 'z'
authrai audit list --resource https://file.example.com | 1 | Did you mean "Files"?
authrai token issue crawler --scope a,b..c | 1 | got 'b..c'
authrai resource update Files --default-scope a,z | 1 | includes 'z'
authrai resource update Files --add-scope 'c.*' | 1 | got 'c.*'
authrai resource update Files --add-scope c --remove-scope b --json | 0 | "name": "c"
authrai policy create p --rules '[{"effect":"deny","scopes":["a b"]}]' | 1 | in 'a b'
authrai policy create p --rules '[{effect: deny}]' | 64 | single-quote the whole value
authrai key create spare --environment live -q && authrai key delete spare --yes | 0 | Deleted the API key spare
authrai audit tail -f | 64 | unexpected argument '-f'
authrai agent create x --owner y --scope a | 64 | unexpected argument '--scope'
authrai search deploy-7 | 0 | --request-id
authrai apply policies.yaml | 64 | --file <PATH>
authrai agent create -f - <<< '[1]' | 65 | one object
authrai webhook update x --url https://example.com/hook --events '*' | 64 | --new-url
AUTHRAI_KEY="Bearer $AUTHRAI_KEY" authrai whoami --url "${AUTHRAI_URL#http://}/v1" | 0 | from AUTHRAI_KEY
AUTHRAI_KEY=$TOKEN authrai agent list | 1 | is from AUTHRAI_KEY
env -u AUTHRAI_KEY AUTHRAI_API_KEY=x authrai agent list | 64 | AUTHRAI_API_KEY is set
authrai org list | 64 | no operator key
authrai agent list --url "https${AUTHRAI_URL#http}" | 69 | needs http://
authrai agent list --url "$NOBODY" | 69 | `authrai dev` starts one
authrai cluster version | 0 | node    0.
authrai cluster version --url "$NOBODY" | 0 | No response from
authrai org settings update --default-effect allow --json | 0 | "default_effect": "allow"
authrai token verify token.txt | 1 | - < FILE
authrai token issue crawler --scope a -o json|authrai token verify - | 1 | add -q
authrai audit export - | 64 | cannot write to standard output
authrai backup create - | 64 | cannot write to standard output
authrai audit export "$XDG_CONFIG_HOME/none/log" | 73 | its directory does not exist
authrai agent get - | 64 | xargs -n 1
authrai agent get crawler -o json|authrai agent update crawler -f - | 1 | Remove these fields
authrai agent get "$(tr a-z A-Z <<< "$AGENT")" | 64 | IDs are lowercase: agent_
authrai explain POLICY_DENIED | 0 | 403 policy_denied
AUTHRAI_KEY=$AGENT authrai agent list | 64 | is only an ID
authrai key get rai_pk_live_…abcd | 64 | only part of a secret
authrai person create Bob --email bob --roles member | 1 | --email: must be an email address
AUTHRAI_KEY=$(authrai key create own --environment live -q) authrai key delete own --yes | 0 | no longer works
authrai agent create bot --owner y --allowed-scope a,b -q > "$XDG_CONFIG_HOME/bot" && eval "$AS_BOT"; authrai token --scope a --may-act crawler --format env | 0 | AUTHRAI_TOKEN=
eval "$AS_BOT"; authrai token --scope z | 1 | includes 'z', which is outside the agent's allowed_scope
eval "$AS_BOT"; authrai token --scope b --resource https://files.example.com | 1 | includes 'b', which is outside the resource's scopes
authrai policy simulate bot --scope z | 0 | The scope z is beyond
eval "$AS_BOT"; authrai token --scope a --resource Files | 0 | Files is the resource https://files.example.com
eval "$AS_BOT"; env -u AUTHRAI_KEY authrai token --scope a --resource Files | 64 | full URL
eval "$AS_BOT"; authrai policy create no --rules '[{"effect":"deny"}]' -q; authrai token --scope b | 1 | `authrai policy simulate`
authrai login "$AUTHRAI_KEY" | 64 | standard input
authrai login <<< "$AUTHRAI_KEY" && authrai logout && env -u AUTHRAI_KEY authrai whoami | 64 | no API key
"#;

/// Runs the rest of the line as the agent `bot`.
const AS_BOT: &str = r#"export AUTHRAI_CLIENT_ID=$(authrai agent get bot -q) \
    AUTHRAI_ISSUER=$(authrai whoami -o json | grep '"issuer"' | cut -d '"' -f 4) \
    AUTHRAI_CLIENT_SECRET=$(< "$XDG_CONFIG_HOME/bot") XDG_CACHE_HOME=$XDG_CONFIG_HOME"#;

#[tier::extended]
#[tokio::test(flavor = "multi_thread")]
async fn every_newcomer_mistake_works_or_suggests_the_fix() {
    let node = TestNode::start().await;
    let (agent, twin) = (node.api.agent("crawler").await, node.api.agent("twin").await);
    let (token, _) = node.api.token(&agent, &["a"]).await;
    let person = json!({"name": "Ada Lovelace", "email": "ada@example.com", "roles": ["member"]});
    node.api.post("/v1/people", &person).await.expect(201);
    let (test, narrow) = (node.key("test", &["agents:read"]), node.key("live", &["tokens:issue"]));
    let [key, test_key, narrow_key] =
        [node.api.key.clone(), test.await.key, narrow.await.key].map(|key| key.expect("a key"));
    let home = tempfile::tempdir().expect("a folder");
    let variables = [
        ("AUTHRAI_URL", &node.api.url),
        ("AUTHRAI_KEY", &key),
        ("TEST_KEY", &test_key),
        ("NARROW_KEY", &narrow_key),
        ("AGENT", &agent),
        ("TWIN", &twin),
        ("TOKEN", &token),
        ("AS_BOT", &AS_BOT.to_owned()),
        ("NOBODY", &free_address().to_string()),
    ];
    let mut faults = Vec::new();
    for row in LINES.trim().lines() {
        let [line, code, expected] = row.split(" | ").collect::<Vec<_>>()[..] else {
            panic!("{row} does not have three columns");
        };
        let mut shell = bash(line);
        shell
            .envs(variables)
            .env("XDG_CONFIG_HOME", home.path())
            .env_remove("AUTHRAI_OPERATOR_KEY");
        let output = output_of(shell).await;
        let said = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
        let shows_secret = [&key, &test_key, &token].iter().any(|secret| said.contains(*secret));
        let is_right =
            output.status.code() == code.parse().ok() && said.matches(expected).count() == 1;
        if shows_secret || !is_right {
            faults.push(format!("{row}\n{}: {said}", output.status));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    node.stop().await;
}
