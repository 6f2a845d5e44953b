//! Tests for maximum-size commands: each accepted command is applied, audited, stored and read back
//! within the limits, on three machines that must agree. Every string is at its length limit, or
//! sometimes one character over, and consists of characters that expand when escaped.

mod call_fill;
mod client_fill;
mod people_fill;
mod upstream_fill;

use authrai_core::{
    agent::*,
    billing::*,
    codec,
    dns_domain::*,
    idempotency::IdempotencyClaim,
    limits,
    policy::*,
    testing::{client_samples::*, samples::*, world::*},
    token::*,
    trust::*,
    webhook::*,
    *,
};
use proptest::{collection::vec, prelude::*, sample::select};

use super::{
    agreement::Replicas,
    change_commands::{action_of, change_of},
    commands::{policy_setup, step},
    step::Step,
    *,
};

/// The fill character for strings, and how far they exceed their limits.
#[derive(Debug, Clone, Copy)]
struct Fill {
    /// A character that takes two bytes when escaped, or up to four bytes in UTF-8. Strings that
    /// allow control characters use one that escapes to six bytes.
    character: char,
    excess: usize,
}

fn fill() -> impl Strategy<Value = Fill> {
    let excess = prop_oneof![9 => Just(0), 1 => Just(1)];
    (select(vec!['"', '\\', '\u{10ffff}', 'é', '\u{7ff}']), excess)
        .prop_map(|(character, excess)| Fill { character, excess })
}

impl Fill {
    fn text(self, chars: usize) -> String {
        self.character.to_string().repeat(chars + self.excess)
    }

    fn bytes(self, bytes: usize) -> String {
        let mut text = self.character.to_string().repeat(bytes / self.character.len_utf8());
        text.push_str(&"\"".repeat(bytes - text.len() + self.excess));
        text
    }

    fn name(self, text: &mut String) {
        *text = self.text(limits::NAME_MAX_CHARS);
    }

    fn description(self, text: &mut Option<String>) {
        *text = Some(self.text(limits::DESCRIPTION_MAX_CHARS));
    }

    fn approver_groups(self) -> std::collections::BTreeSet<String> {
        let long = self.text(limits::GROUP_MAX_CHARS - 2);
        (0..limits::WEBHOOK_GROUPS_MAX).map(|index| format!("{index:02}{long}")).collect()
    }

    /// Sets the maximum number of scopes, each of the maximum length.
    fn scope(self, scope: &mut Vec<String>) {
        let long = "x".repeat(limits::SCOPE_MAX_BYTES - 3 + self.excess);
        *scope = (0..limits::SCOPES_MAX).map(|n| format!("{n:03}{long}")).collect();
    }

    fn request(self, scope: &mut Vec<String>, target: &mut Target, intent: &mut Option<String>) {
        self.scope(scope);
        *target = self.text(limits::TARGET_SERVICE_MAX_CHARS).into();
        *intent = Some(self.text(limits::INTENT_MAX_CHARS));
    }

    fn agent(self, new: &mut CreateAgent) {
        self.name(&mut new.name);
        self.name(&mut new.owner);
        self.description(&mut new.description);
        self.description(&mut new.model_provider);
        self.description(&mut new.model_name);
        self.description(&mut new.framework);
        let value = self.text(limits::METADATA_VALUE_MAX_CHARS);
        let entries = 0..limits::METADATA_ENTRIES_MAX;
        new.metadata = entries.map(|n| (self.metadata_key(n), value.clone())).collect();
    }

    fn agent_changes(self, change: &mut UpdateAgent) {
        self.name(change.name.get_or_insert_default());
        self.name(change.owner.get_or_insert_default());
        self.description(change.description.get_or_insert_default());
        self.description(change.framework.get_or_insert_default());
        let value = Some(self.text(limits::METADATA_VALUE_MAX_CHARS));
        let entries = 0..limits::METADATA_ENTRIES_MAX;
        let entries = entries.map(|n| (self.metadata_key(n), value.clone())).collect();
        change.metadata = Some(Some(entries));
    }

    fn metadata_key(self, n: usize) -> String {
        let text = self.text(limits::METADATA_KEY_MAX_CHARS - 2);
        format!("{n:02}{text}")
    }

    fn policy(self, new: &mut CreatePolicy) {
        self.name(&mut new.name);
        self.description(&mut new.description);
        self.rules(&mut new.rules, limits::POLICY_MAX_BYTES - POLICY_FRAME_BYTES);
    }

    fn policy_changes(self, change: &mut UpdatePolicy) {
        self.name(change.name.get_or_insert_default());
        self.description(change.description.get_or_insert_default());
        if let Some(rules) = &mut change.rules {
            self.rules(rules, limits::POLICY_MAX_BYTES - POLICY_FRAME_BYTES);
        }
    }

    /// Sets as many worst-case rules as fit in `room` bytes. Each has either a long condition whose
    /// characters expand sixfold, or many short patterns.
    fn rules(self, rules: &mut CheckedRules, room: usize) {
        let Some(mut rule) = rules.rules.first().cloned() else { return };
        if self.character.len_utf8() == 1 {
            rule.condition = Some("\u{1}".repeat(limits::CONDITION_MAX_BYTES));
        } else {
            rule.agents = Some(vec![String::new(); limits::PATTERNS_MAX]);
            rule.owners = Some(vec![self.bytes(limits::PATTERN_MAX_BYTES); 2]);
        }
        let number = (room / codec::encoded_len(&rule)).min(limits::RULES_MAX);
        rules.rules = vec![rule; number + self.excess].into();
    }
}

/// An upper bound on a stored policy's size, excluding its rules.
const POLICY_FRAME_BYTES: usize =
    4 * limits::NAME_MAX_CHARS + 4 * limits::DESCRIPTION_MAX_CHARS + 256;

/// Makes `action` as large as it can be.
fn enlarge(action: &mut Action, fill: Fill) {
    match action {
        Action::CreateOrganization(new) => fill.name(&mut new.name),
        Action::UpdateOrganization(change) => fill.name(change.name.get_or_insert_default()),
        Action::CreateApiKey(new) => fill.name(&mut new.name),
        Action::UpdateApiKey(change) => fill.name(change.name.get_or_insert_default()),
        Action::CreateAgent(new) => {
            fill.agent(new);
            client_fill::client(fill).apply(&mut new.client);
        }
        Action::UpdateAgent(change) => {
            fill.agent_changes(change);
            change.client = client_fill::client(fill);
        }
        Action::IssueToken(IssueToken { request, .. })
        | Action::DenyToken(DenyToken { request, .. }) => fill_token_request(fill, request),
        Action::RecordRejection(RecordRejection { request, .. }) => match request {
            Request::Token(request) => fill_token_request(fill, std::sync::Arc::make_mut(request)),
            Request::Call(request) => {
                std::sync::Arc::make_mut(request).call = call_fill::call(fill);
            }
        },
        Action::DecideCall(call) => call.request.call = call_fill::call(fill),
        Action::RecordResults(report) => {
            report.results.resize(limits::RESULTS_PER_REPORT_MAX, report.results[0]);
        }
        Action::UpdateSettings(change) => {
            change.documents = Some(Some(client_fill::urls(fill, limits::CLIENT_RULES_MAX)));
            change.redirects.clone_from(&change.documents);
        }
        Action::CreateIdentityProvider(new) => {
            new.issuer = fill.text(limits::ISSUER_MAX_CHARS);
            people_fill::provider(fill).apply(&mut new.settings);
        }
        Action::UpdateIdentityProvider(change) => change.changes = people_fill::provider(fill),
        Action::CreatePerson(new) => {
            fill.name(&mut new.name);
            new.email = Some(fill.text(limits::EMAIL_MAX_CHARS));
        }
        Action::AdmitPerson(new) => people_fill::account(fill, &mut new.account),
        Action::SignIn(new) => {
            people_fill::account(fill, &mut new.account);
            let room = limits::GROUPS_PER_PERSON_MAX - new.groups.len();
            new.groups.extend(
                ['g', 'm']
                    .into_iter()
                    .flat_map(|it| people_fill::groups::<Vec<_>>(fill, it))
                    .take(room),
            );
        }
        Action::PutScimUser(user) => people_fill::scim_user(fill, user),
        Action::Consent(consent) => people_fill::consent(fill, consent),
        Action::CreateResource(new) => client_fill::resource(fill, new),
        Action::LinkAccount(link) => link.tokens.sealed = upstream_fill::account(fill),
        Action::FinishRefresh(finish) => {
            if let upstream::RefreshResult::Refreshed(tokens) = &mut finish.result {
                tokens.sealed = upstream_fill::account(fill);
            }
        }
        Action::UpdateResource(change) if change.upstream.is_some() => {
            change.upstream = Some(Some(upstream_fill::upstream(fill).into()));
        }
        Action::UpdateResource(change) => client_fill::resource_changes(fill, change),
        Action::CreateTrustedIssuer(new) => client_fill::issuer(fill, new),
        Action::UpdateTrustedIssuer(change) => client_fill::issuer_changes(fill, change),
        Action::AddIdentity(new) => client_fill::identity(fill, new),
        Action::CreatePolicy(new) => fill.policy(new),
        Action::UpdatePolicy(change) => fill.policy_changes(change),
        Action::ApplyPolicies(ApplyPolicies(changes)) => {
            for change in changes {
                match &mut change.command {
                    PolicyCommand::Create(new) => fill.policy(new),
                    PolicyCommand::Update(change) => fill.policy_changes(change),
                    PolicyCommand::Delete(_) => {}
                }
            }
        }
        Action::ApplyChanges(set) => {
            for change in &mut set.changes {
                let mut action = action_of(change.clone());
                enlarge(&mut action, fill);
                *change = change_of(action).expect("a change");
            }
        }
        Action::Contain(all) => {
            let most = limits::SUSPENSIONS_MAX + fill.excess;
            all.steps = all.steps.iter().copied().cycle().take(most).collect();
        }
        Action::Approve(review) => fill.description(&mut review.comment),
        Action::DenyApproval(denial) => fill.description(&mut denial.reason),
        Action::CreateOperatorKey(new) => fill.name(&mut new.name),
        Action::ReplaceOperatorKey(replace) => fill.name(&mut replace.new.name),
        Action::CreateWebhook(new) => {
            fill.name(new.name.get_or_insert_default());
            new.url = fill.bytes(limits::WEBHOOK_URL_MAX_BYTES);
            new.events = event_names().iter().map(|name| (*name).to_owned()).collect();
            new.selector.approver_groups = Some(fill.approver_groups());
            fill.description(&mut new.description);
            new.sealed_secret = vec![7; limits::WEBHOOK_SEALED_SECRET_MAX_BYTES + fill.excess];
        }
        Action::UpdateWebhook(change) => {
            change.name = Some(Some(fill.text(limits::NAME_MAX_CHARS)));
            change.url = Some(fill.bytes(limits::WEBHOOK_URL_MAX_BYTES));
            // Vary the selection, so that the endpoint retains the old one.
            let names = event_names().iter().skip(usize::from(change.enabled == Some(true)));
            change.events = Some(names.map(|name| (*name).to_owned()).collect());
            change.approver_groups = Some(Some(fill.approver_groups()));
            fill.description(change.description.get_or_insert_default());
        }
        Action::RotateWebhookSecret(change) => {
            let bytes = limits::WEBHOOK_SEALED_SECRET_MAX_BYTES + fill.excess;
            change.secret.sealed = vec![8; bytes];
        }
        Action::RecordDeliveries(report) => {
            let attempts = report.endpoints.iter_mut().flat_map(|endpoint| &mut endpoint.attempts);
            for attempt in attempts {
                if let AttemptResult::Failed(failure) = &mut attempt.result {
                    failure.body = Some(fill.bytes(limits::WEBHOOK_BODY_KEPT_BYTES));
                }
            }
        }
        Action::RecordDomainCheck(check) => {
            if let TxtLookup::Texts(texts) = &mut check.seen {
                texts.resize(limits::DOMAIN_SEEN_MAX, String::new());
                texts.iter_mut().skip(1).for_each(|text| {
                    *text = fill.text(limits::DOMAIN_SEEN_MAX_CHARS);
                });
            }
        }
        Action::SetPlans(SetPlans(plans)) => {
            plans.iter_mut().for_each(|plan| fill.name(&mut plan.price));
        }
        Action::Restore(new) => fill.name(&mut new.operator_key.name),
        Action::ResealSecrets(batch) => {
            batch.0 = vec![batch.0[0].clone(); limits::RESEAL_BATCH_MAX + fill.excess];
        }
        Action::RegisterLogKey(new)
        | Action::ActivateKeyVersion(key_file::ActivateKeyVersion { log_key: new, .. }) => {
            new.sealed = vec![7; limits::LOG_KEY_SEALED_MAX_BYTES + fill.excess];
        }
        Action::SetAuditSettings(new) => {
            new.archive_url = Some(Some(fill.text(limits::ARCHIVE_URL_MAX_CHARS)));
        }
        // These commands have only ids, hashes, numbers and existing names.
        Action::RotateApiKey(_)
        | Action::DeleteApiKey(_)
        | Action::TouchApiKeys(_)
        | Action::RotateAgentKey(_)
        | Action::RevokeAgentTokens(_)
        | Action::RevokeAgent(_)
        | Action::RevokeToken(_)
        | Action::AdoptApiKey(_)
        | Action::DeleteIdentityProvider(_)
        | Action::SetScimSecret(_)
        | Action::SetGatewaySecret(_)
        | Action::ClaimCallback(_)
        | Action::ClaimRefresh(_)
        | Action::DisconnectAccount(_)
        | Action::ReleaseUpstreamToken(_)
        | Action::CreateSignInLink(_)
        | Action::UpdatePerson(_)
        | Action::RevokePersonTokens(_)
        | Action::ErasePerson(_)
        | Action::UnblockPerson(_)
        | Action::SignInWithLink(_)
        | Action::EndSession(_)
        | Action::EndScimUser(_)
        | Action::EndScimSubject(_)
        | Action::OffboardPerson(_)
        | Action::ReportLostDevice(_)
        | Action::EndKeySession(_)
        | Action::SetDefaultOrganization(_)
        | Action::EndGrant(_)
        | Action::RevokeRefreshToken(_)
        | Action::ReportReuse(_)
        | Action::UseAssertion(_)
        | Action::DeleteResource(_)
        | Action::DeleteTrustedIssuer(_)
        | Action::RemoveIdentity(_)
        | Action::RegisterSigningKey(_)
        | Action::RetireSigningKey(_)
        | Action::RevokeSigningKey(_)
        | Action::ReserveKeyVersion(_)
        | Action::DeleteOperatorKey(_)
        | Action::DeletePolicy(_)
        | Action::DeleteOrganization(_)
        | Action::Tick(_)
        | Action::DeleteWebhook(_)
        | Action::RetryDelivery(_)
        | Action::CreateDomain(_)
        | Action::DeleteDomain(_)
        | Action::ChangePlan(_)
        | Action::SetRetention(_)
        | Action::SetCapacity(_)
        | Action::ReportHardware(_)
        | Action::BeginUpload(_)
        | Action::FinishUpload(_)
        | Action::PruneAudit(_)
        | Action::RecordClusterOperation(_)
        | Action::LiftSuspension(_) => {}
    }
}

/// Splits a snapshot into its encoded records.
pub(super) fn snapshot_records(bytes: &[u8]) -> Vec<&[u8]> {
    let mut rest = &bytes[authrai_core::snapshot::MAGIC.len()..];
    let mut records = Vec::new();
    while let Some((length, behind)) = rest.split_first_chunk::<4>() {
        let length = u32::from_be_bytes(*length) as usize;
        records.push(&behind[..length]);
        rest = &behind[length..];
    }
    records
}

/// The tag of a stored reply's snapshot record. It follows the version byte.
const STORED_REPLY_TAG: u8 = 47;

/// Asserts that every record of the machine's snapshot is within the limit for an item. A stored
/// reply also holds its command's sealed secret, which is at most `sealed_bytes` long.
fn assert_records_fit(machine: &AuthMachine, sealed_bytes: usize) {
    for record in snapshot_records(&snapshot(machine)) {
        let tag = record[1];
        let secret = if tag == STORED_REPLY_TAG { sealed_bytes } else { 0 };
        let bytes = record.len();
        assert!(bytes <= limits::ITEM_MAX_BYTES + secret, "record {tag} has {bytes} bytes");
    }
}

fn run(steps: &[(Step, Fill, bool, u8)]) {
    let mut replicas = Replicas::new();
    for command in policy_setup() {
        replicas.apply(&command).expect("accepted");
    }
    for (step, fill, is_large, choice) in steps {
        let mut step = step.clone();
        if *is_large {
            enlarge(&mut step.command.action, *fill);
            step.command.request_id = "\"".repeat(limits::REQUEST_ID_MAX_BYTES);
        }
        replicas.stamp = step.jump.from(replicas.stamp);
        let command = step.command_in(replicas.first.state(), replicas.stamp);
        let _ = replicas.apply(&command);
        replicas.restore(choice % 16);
    }

    let claims = steps.iter().filter_map(|(step, ..)| step.command.idempotency.as_ref());
    let sealed_bytes = claims.map(|claim| claim.sealed.len()).max().unwrap_or(0);
    assert_records_fit(&replicas.first, sealed_bytes);
    replicas.assert_agreement();
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, ..ProptestConfig::default() })]

    #[tier::randomized]
    #[test]
    fn the_largest_commands_are_stored_and_read_back(
        steps in vec((step(), fill(), proptest::bool::weighted(0.8), any::<u8>()), 1..60),
    ) {
        run(&steps);
    }
}

/// Expands when escaped.
const ESCAPED: Fill = Fill { character: '"', excess: 0 };
/// Has the longest encoding in UTF-8.
const WIDEST: Fill = Fill { character: '\u{10ffff}', excess: 0 };

/// Makes every string and list of `action` longer than its limit by `excess`, which may be 0.
pub(super) fn fill_to_limits(action: &mut Action, excess: usize) {
    enlarge(action, Fill { character: 'é', excess });
}

/// Runs the largest resource-creating commands, and returns the length of each one's longest event.
fn largest_events(fill: Fill) -> Vec<(&'static str, usize)> {
    let mut machine = AuthMachine::default();
    let mut index = 0;
    let mut run = |actor: Actor, mut action: Action| {
        enlarge(&mut action, fill);
        let mut command = command(actor, action);
        command.request_id = "\"".repeat(limits::REQUEST_ID_MAX_BYTES);
        let bytes = encoded(&command).len();
        assert!(2 * bytes < authrai_cluster::limits::COMMAND_MAX_BYTES, "{bytes}");
        index += 1;
        let applied = apply(&mut machine, index, T0, &command);
        applied.reply.unwrap_or_else(|rejection| panic!("{rejection:?}: {:?}", command.action));
        assert_records_fit(&machine, 0);
        applied.records.iter().map(|record| record.bytes.len()).max().unwrap_or(0)
    };
    for command in genesis() {
        match command.action {
            // The token was evaluated against the agent before it was enlarged.
            Action::IssueToken(_) => {}
            action => {
                run(command.actor, action);
            }
        }
    }
    let policy = policy_setup().pop().expect("a policy").action;
    let Action::CreatePolicy(policy) = policy else { panic!("another command") };
    let plans = (1..limits::PLANS_MAX)
        .map(|n| new_plan(&format!("{n:0>40}"), n as u16, Some(limits::PLAN_LIMIT_MAX / 2)))
        .collect();
    let mut token = new_token(9, 9, S0, 300);
    // Its call needs the resource, whose creation starts a new epoch.
    token.evaluation.policy_epoch = 1;

    vec![
        ("agent", run(ALICE, Action::CreateAgent(new_agent(9)))),
        ("policy", run(BOB, Action::CreatePolicy(policy))),
        ("webhook", run(ALICE, Action::CreateWebhook(new_webhook(1)))),
        ("operator key", run(OPERATOR, Action::CreateOperatorKey(new_operator(9)))),
        ("client", run(ALICE, new_client(10).into())),
        ("resource", run(ALICE, new_resource(1).into())),
        ("token", run(ALICE, token.into())),
        ("trusted issuer", run(ALICE, new_issuer(1, IssuerKind::Workload).into())),
        ("identity", run(ALICE, new_identity(1, 9, 1).into())),
        ("settings", run(ALICE, deny_by_default().into())),
        // One event shows all plans.
        ("plans", run(OPERATOR, SetPlans(plans).into())),
    ]
}

#[test]
fn the_events_of_the_largest_commands_are_within_the_limits() {
    let events: Vec<_> = [ESCAPED, WIDEST].into_iter().flat_map(largest_events).collect();
    for (what, bytes) in &events {
        // A change from one such record to another shows both.
        assert!(2 * *bytes <= limits::EVENT_MAX_BYTES, "{what}: {bytes} bytes");
    }
    let longest = |what: &str| events.iter().filter(|known| known.0 == what).map(|r| r.1).max();
    assert!(longest("policy") > Some(5 * limits::POLICY_MAX_BYTES), "{events:?}");
    assert!(longest("agent") > Some(50_000), "{events:?}");
}

#[test]
fn a_reply_with_a_secret_that_fills_its_command_is_replayed_from_a_snapshot() {
    let mut action = Action::CreateAgent(new_agent(9));
    enlarge(&mut action, WIDEST);
    let sealed_bytes = limits::PROPOSED_MAX_BYTES - limits::ITEM_MAX_BYTES;
    let claim =
        IdempotencyClaim { record: hash(1), request: hash(2), sealed: vec![7; sealed_bytes] };
    let command = Command { idempotency: Some(claim), ..command(ALICE, action) };

    let mut replicas = Replicas::new();
    replicas.apply(&command).expect("accepted");
    assert_records_fit(&replicas.first, sealed_bytes);

    replicas.restore(0);
    assert!(matches!(replicas.apply(&command), Ok(reply::Outcome::Replayed(_))));
    replicas.assert_agreement();
}

fn fill_token_request(fill: Fill, request: &mut TokenRequest) {
    fill.request(&mut request.scope, &mut request.target_service, &mut request.intent);
    client_fill::source(fill, &mut request.source);
}
