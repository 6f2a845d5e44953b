//! Random commands, both valid and hostile. They use few ids so that they interact, and include
//! unknown callers, other tenants, long strings, large numbers and clock jumps.

use std::collections::BTreeMap;

use authrai_core::{
    agent::*,
    api_key::*,
    approval::*,
    id::*,
    operator_key::*,
    organization::*,
    policy::*,
    signing_key::*,
    testing::{client_samples::*, people_samples::*, samples::*, world::*},
    token::*,
    trust::*,
    webhook::*,
    *,
};
use proptest::{collection::vec, option, prelude::*, sample::select};

use super::{
    call_commands, change_commands, client_commands, domain_commands, people_commands,
    plan_commands, restoration_commands,
    step::{Jump, Step},
    upstream_commands, webhook_commands,
};

fn jump() -> impl Strategy<Value = Jump> {
    prop_oneof![
        400 => (0u64..3_000).prop_map(Jump::Forward),
        40 => (0u64..90_000).prop_map(Jump::Forward),
        60 => (0u64..10_000).prop_map(Jump::Back),
        1 => Just(Jump::Far),
    ]
}

pub(super) fn text() -> impl Strategy<Value = String> {
    prop_oneof![
        8 => "[a-z]{1,8}",
        1 => Just(String::new()),
        1 => "\\PC{0,12}",
        1 => Just("\u{202e}\u{0}".to_owned()),
        1 => Just("x".repeat(10_000)),
    ]
}

fn small() -> impl Strategy<Value = u8> {
    1u8..7
}

fn actor() -> impl Strategy<Value = Actor> {
    prop_oneof![
        12 => small().prop_map(|n| Actor::ApiKey(key(n.into()))),
        3 => (1u8..4).prop_map(|n| Actor::Operator(op(n.into()))),
        3 => (1u64..3).prop_map(Actor::Node),
        2 => small().prop_map(|n| Actor::Agent(agent(n.into()))),
        2 => small().prop_map(|n| Actor::Person(usr(n.into()))),
        1 => Just(Actor::Provider(idp(1))),
        1 => Just(SETUP),
    ]
}

fn permissions() -> impl Strategy<Value = Permissions> {
    prop_oneof![
        3 => Just(Permissions::all()),
        1 => vec(select(Permission::ALL.to_vec()), 0..4).prop_map(Permissions::from_iter),
    ]
}

fn environment() -> impl Strategy<Value = Environment> {
    select(vec![Environment::Live, Environment::Live, Environment::Test])
}

fn secret() -> impl Strategy<Value = Hash> {
    (1u8..12).prop_map(hash)
}

fn times() -> impl Strategy<Value = Option<Millis>> {
    option::of(prop_oneof![T0 - 10..T0 + 60_000, Just(u64::MAX)])
}

pub(super) fn organizations() -> impl Strategy<Value = Action> {
    let effect = || select(vec![DefaultEffect::Allow, DefaultEffect::Deny]);
    let restriction = || option::weighted(0.9, any::<bool>());
    prop_oneof![
        1 => (0u128..5, text()).prop_map(|(id, name)| {
            CreateOrganization { name, ..new_org(id) }.into()
        }),
        1 => (1u128..4, option::of(text())).prop_map(|(id, name)| update_org(id, name.as_deref())),
        3 => (1u128..4, restriction(), option::weighted(0.2, Just("small".to_owned()))).prop_map(
            |(id, suspended, plan)| UpdateOrganization { id: org(id), name: None, suspended, plan }.into()
        ),
        1 => (option::of(effect()), restriction(), restriction()).prop_map(
            |(default_effect, verify_requires_target, registered_resources_only)| {
                UpdateSettings { default_effect, verify_requires_target, registered_resources_only, dynamic_registration: verify_requires_target, record_client_address: registered_resources_only, ..UpdateSettings::default() }
                    .into()
            }
        ),
        1 => option::of(1u128..5).prop_map(|id| {
            let default = id.map_or(DefaultOrganization::Any, |id| DefaultOrganization::Only(org(id)));
            SetDefaultOrganization(default).into()
        }),
        // Rare, because nothing else can happen to a deleted organization.
        1 => (2u128..5).prop_map(|id| DeleteOrganization(org(id)).into()),
    ]
}

fn api_keys() -> impl Strategy<Value = Action> {
    let create = (small(), 1u128..4, environment(), text(), permissions(), secret(), times());
    prop_oneof![
        create.prop_map(|(id, of, environment, name, permissions, secret_hash, expires_at)| {
            let sample = new_key(id, of, environment);
            Action::CreateApiKey(CreateApiKey {
                name,
                permissions,
                secret_hash,
                expires_at,
                ..sample
            })
        }),
        (small(), option::of(text()), option::of(any::<bool>())).prop_map(|(id, name, enabled)| {
            Action::UpdateApiKey(UpdateApiKey { id: key(id.into()), name, enabled })
        }),
        (small(), secret(), prop_oneof![Just(0), 1u64..100, Just(u64::MAX)]).prop_map(
            |(id, secret_hash, grace_s)| {
                let last_four = "abcd".into();
                let id = key(id.into());
                Action::RotateApiKey(RotateApiKey { id, secret_hash, last_four, grace_s })
            }
        ),
        small().prop_map(|id| DeleteApiKey(key(id.into())).into()),
        vec((small(), prop_oneof![T0..T0 + 60_000, Just(u64::MAX)]), 0..4).prop_map(|uses| {
            TouchApiKeys(uses.into_iter().map(|(id, at)| (key(id.into()), at)).collect()).into()
        }),
    ]
}

pub(super) fn agents() -> impl Strategy<Value = Action> {
    let metadata = vec(("[a-c]", option::of(text())), 0..4)
        .prop_map(|entries| entries.into_iter().collect::<BTreeMap<_, _>>());
    let create = (small(), text(), option::of(text()), 0u8..8, any::<bool>());
    let update = (
        small(),
        option::of(text()),
        option::of(option::of(text())),
        option::of(option::of(metadata)),
        option::of(any::<bool>()),
        option::of(any::<bool>()),
    );
    prop_oneof![
        3 => small().prop_map(|id| Action::CreateAgent(new_agent(id))),
        1 => create.prop_map(|(id, name, description, public_key, require_signature)| {
            let public_key = [public_key; 32];
            let sample = new_agent(id);
            Action::CreateAgent(CreateAgent {
                name, description, public_key, require_signature, ..sample
            })
        }),
        3 => update.prop_map(|(id, name, description, metadata, require_signature, paused)| {
            let nothing = update_agent(id.into());
            Action::UpdateAgent(UpdateAgent {
                name, description, metadata, require_signature, paused, ..nothing
            })
        }),
        1 => (small(), any::<bool>()).prop_map(|(id, paused)| {
            let nothing = update_agent(id.into());
            Action::UpdateAgent(UpdateAgent { paused: Some(paused), ..nothing })
        }),
        1 => (small(), 0u8..8).prop_map(|(id, public_key)| {
            let public_key = [public_key; 32];
            Action::RotateAgentKey(RotateAgentKey { id: agent(id.into()), public_key, secret_hash: public_key })
        }),
        1 => small().prop_map(|id| RevokeAgentTokens(agent(id.into())).into()),
        1 => small().prop_map(|id| RevokeAgent(agent(id.into())).into()),
    ]
}

fn issue() -> impl Strategy<Value = Action> {
    let lateness = prop_oneof![8 => 0u64..4, 1 => 0u64..20];
    let ttl = prop_oneof![8 => 1u64..90, 1 => select(vec![0, 86_400, 86_401, u64::MAX])];
    let scope = prop_oneof![
        6 => Just(vec!["db.read".to_owned(), "mail.*".to_owned()]),
        1 => vec(text(), 0..4),
    ];
    let claims = (scope, text(), option::of(text()), option::weighted(0.2, 0u32..3));
    let collected = option::weighted(0.3, (0u128..12).prop_map(ApprovalId::from_ulid));
    (0u128..24, small(), 1u8..4, lateness, ttl, claims, decision(), collected).prop_map(
        |(id, of, signed_by, lateness, ttl, claims, decision, approval)| {
            let (scope, target_service, intent, epoch) = claims;
            let new = new_token(id, of.into(), S0 - lateness, ttl);
            let signing_key = sig(signed_by.into());
            Action::IssueToken(hashed(IssueToken {
                signing_key,
                evaluation: evaluation(of.into(), S0, decision),
                ..new.with(|it| {
                    it.scope = scope;
                    it.target_service = target_service.into();
                    it.intent = intent;
                    it.approval = approval;
                    it.signed = epoch.map(|key_epoch| SignedRequest { key_epoch, ..signed(1, S0) });
                })
            }))
        },
    )
}

/// Returns commands that create an organization to delete, an API key for reviewing approvals,
/// a token for calls, people, an identity, and a policy with approvals and a throttle.
pub(super) fn policy_setup() -> Vec<Command> {
    let approval_rule = rule(Effect::RequireApproval(require_approval(3_600)));
    let approvers = Approvers::Reviewers(Reviewers { groups: None, count: 2, allow_local: false });
    let of_two = Effect::RequireApproval(RequireApproval { approvers, ..require_approval(3_600) });
    let policy = new_policy(9, vec![throttle(2, Per::Agent), approval_rule, rule(of_two)]);
    let others = [
        command(OPERATOR, new_org(3).into()),
        command(ALICE, Action::CreateApiKey(new_key(5, 1, Environment::Live))),
        command(ALICE, new_issuer(2, IssuerKind::Workload).into()),
        command(ALICE, new_identity(1, 1, 2).into()),
        // Random commands would rarely find something to re-enable.
        command(ALICE, new_agent(4).into()),
        command(ALICE, UpdateAgent { paused: Some(true), ..update_agent(4) }.into()),
        command(
            ALICE,
            CreatePolicy { is_active: false, ..new_policy(10, vec![rule(Effect::Deny)]) }.into(),
        ),
        command(ALICE, new_webhook(1).into()),
        command(ALICE, UpdateWebhook { enabled: Some(false), ..update_webhook(1) }.into()),
        command(ALICE, Action::CreatePolicy(policy)),
    ];
    let token = new_token(30, 1, S0, 3_600).with(|it| it.target_service = SERVICE.into());
    let token = by_holder(World::with_people().current(token));
    people_commands::setup().into_iter().chain([token]).chain(others).collect()
}

pub(super) fn policies() -> impl Strategy<Value = Action> {
    let change = (change_of_policy(), option::weighted(0.2, 1u64..3))
        .prop_map(|(command, revision)| PolicyChange { command, revision });
    prop_oneof![
        4 => change_of_policy().prop_map(|command| match command {
            PolicyCommand::Create(create) => create.into(),
            PolicyCommand::Update(update) => update.into(),
            PolicyCommand::Delete(delete) => delete.into(),
        }),
        1 => vec(change, 0..3).prop_map(|changes| ApplyPolicies(changes).into()),
    ]
}

fn schedule() -> impl Strategy<Value = Schedule> {
    let time_zone = select(vec!["UTC", "Europe/Berlin", "Pacific/Chatham", "Mars/Olympus_Mons"]);
    prop_oneof![
        (0u64..60).prop_map(Schedule::FromFirstCharge),
        (select(Period::ALL.to_vec()), time_zone).prop_map(|(period, time_zone)| {
            Schedule::Calendar(Calendar { period, time_zone: time_zone.to_owned() })
        }),
    ]
}

fn change_of_policy() -> impl Strategy<Value = PolicyCommand> {
    let id = || (7u128..11).prop_map(PolicyId::from_ulid);
    let effect = prop_oneof![
        1 => Just(Effect::Allow(Allow { max_ttl_s: None })),
        1 => Just(Effect::Deny),
        2 => (0u64..3, schedule(), select(Per::ALL.to_vec()))
            .prop_map(|(limit, schedule, per)| Effect::Throttle(Throttle { name: None, cost: None, limit, schedule, per })),
        3 => (0u64..600, 0u8..5).prop_map(|(approval_ttl_s, count)| {
            let approvers = match count {
                0 => Approvers::Subject,
                // People sign in with groups that are named after roles.
                4 => Approvers::Reviewers(Reviewers {
                    groups: Some(["member", "admin"].map(String::from).into()),
                    count: 1,
                    allow_local: true,
                }),
                _ => Approvers::Reviewers(Reviewers { groups: None, count, allow_local: false }),
            };
            Effect::RequireApproval(RequireApproval { approval_ttl_s, approvers })
        }),
    ];
    let rules = || {
        let owners = option::weighted(0.2, vec(text(), 1));
        let rule =
            (effect.clone(), owners).prop_map(|(effect, owners)| Rule { owners, ..rule(effect) });
        vec(rule, 0..4).prop_map(|rules| CheckedRules {
            rules: rules.into(),
            steps: 10,
            version: Version::FIRST,
        })
    };
    prop_oneof![
        4 => (id(), text(), rules(), any::<bool>()).prop_map(|(id, name, rules, is_active)| {
            let sample = new_policy(0, Vec::new());
            PolicyCommand::Create(CreatePolicy { id, name, rules, is_active, ..sample })
        }),
        2 => (id(), option::of(rules()), option::of(any::<bool>())).prop_map(
            |(id, rules, is_active)| {
                PolicyCommand::Update(UpdatePolicy { id, rules, is_active, ..update_policy(0) })
            }
        ),
        1 => id().prop_map(|id| PolicyCommand::Delete(DeletePolicy(id))),
    ]
}

pub(super) fn decision() -> impl Strategy<Value = PolicyDecision> {
    let rule = || {
        (7u128..11, 0u16..4)
            .prop_map(|(policy, rule)| RuleRef { policy: PolicyId::from_ulid(policy), rule })
    };
    prop_oneof![
        3 => Just(PolicyDecision::Allow(None)),
        1 => rule().prop_map(|rule| PolicyDecision::Deny(Some(rule))),
        3 => rule().prop_map(|rule| PolicyDecision::RequireApproval(rule.into())),
        // The longest lists have more rules than an approval can hold.
        1 => prop_oneof![
            4 => vec(rule(), 2..4),
            1 => vec(rule(), 30),
        ]
        .prop_filter_map("no rules", ApprovalRules::of)
        .prop_map(PolicyDecision::RequireApproval),
    ]
}

fn approvals() -> impl Strategy<Value = Action> {
    let id = || (0u128..12).prop_map(ApprovalId::from_ulid);
    let deny = (id(), small(), decision(), option::weighted(0.2, 0u8..5)).prop_map(
        |(id, of, decision, nonce)| {
            let signed = nonce.map(|nonce| signed(nonce, S0));
            let new = deny_token(0, of.into(), evaluation(of.into(), S0, decision));
            Action::DenyToken(DenyToken {
                id,
                ..new.with(|it| {
                    it.signed = signed;
                    it.ttl_s = 60;
                })
            })
        },
    );
    prop_oneof![
        4 => deny,
        1 => (0u128..12, small()).prop_map(|(n, of)| record_rejection(n, of.into()).into()),
        3 => id().prop_map(|id| Approve { id, comment: (id.0[15] % 2 == 0).then(|| "yes".into()) }.into()),
        1 => id().prop_map(|id| DenyApproval::new(id, (id.0[15] % 2 == 0).then(|| "no".into())).into()),
    ]
}

/// Generates token and approval requests with any source.
pub(super) fn issue_from() -> impl Strategy<Value = Action> {
    let request = prop_oneof![4 => issue().boxed(), 1 => approvals().boxed()];
    (request, client_commands::sources()).prop_map(|(action, source)| match action {
        Action::IssueToken(token) => token.with(|it| it.source = source).into(),
        Action::DenyToken(request) => request.with(|it| it.source = source).into(),
        other => other,
    })
}

fn others() -> impl Strategy<Value = Action> {
    prop_oneof![
        4 => (0u128..24).prop_map(|id| RevokeToken(TokenRef::Id(tok(id))).into()),
        1 => (0u8..8).prop_map(|n| RevokeToken(TokenRef::Text(TokenFingerprint { id: tok(0), hash: hash(n) })).into()),
        2 => (1u8..4).prop_map(|n| Action::RegisterSigningKey(new_signing_key(n))),
        1 => (1u8..4).prop_map(|n| RetireSigningKey(sig(n.into())).into()),
        1 => (1u8..4).prop_map(|n| RevokeSigningKey(sig(n.into())).into()),
        1 => (1u8..4).prop_map(|n| Action::CreateOperatorKey(new_operator(n))),
        1 => (1u8..4).prop_map(|n| DeleteOperatorKey(op(n.into())).into()),
        1 => (1u8..4, 1u8..4).prop_map(|(lost, new)| replace_operator(lost, new).into()),
        4 => Just(Tick.into()),
    ]
}

/// Adds a caller: usually an authorized one, sometimes an arbitrary one.
pub(super) fn with_caller(action: Action) -> impl Strategy<Value = (Actor, Action)> {
    let person = Actor::Person(usr(0));
    let likely = match &action {
        Action::CreateOrganization(_)
        | Action::UpdateOrganization(_)
        | Action::DeleteOrganization(_)
        | Action::SetDefaultOrganization(_)
        | Action::RevokeSigningKey(_)
        | Action::ReserveKeyVersion(_)
        | Action::ActivateKeyVersion(_)
        | Action::CreateOperatorKey(_)
        | Action::DeleteOperatorKey(_)
        | Action::SetPlans(_)
        | Action::SetAuditSettings(_)
        | Action::SetRetention(_)
        | Action::SetCapacity(_)
        | Action::LiftSuspension(_) => vec![OPERATOR],
        Action::RecordClusterOperation(_) | Action::RegisterLogKey(_) => vec![OPERATOR, NODE],
        Action::Restore(_) | Action::ReplaceOperatorKey(_) => vec![SETUP],
        Action::Approve(_) | Action::DenyApproval(_) => {
            vec![Actor::ApiKey(key(5)), Actor::ApiKey(key(5)), person]
        }
        Action::EndSession(_)
        | Action::Consent(_)
        | Action::ClaimCallback(_)
        | Action::LinkAccount(_) => vec![person],
        Action::PutScimUser(_) | Action::EndScimUser(_) | Action::EndScimSubject(_) => {
            vec![Actor::Provider(idp(1))]
        }
        Action::UseAssertion(_)
        | Action::AdmitPerson(_)
        | Action::ReportReuse(_)
        | Action::DecideCall(_) => {
            vec![Actor::Agent(agent(1))]
        }
        Action::TouchApiKeys(_)
        | Action::RecordResults(_)
        | Action::EndKeySession(_)
        | Action::ReportHardware(_)
        | Action::RegisterSigningKey(_)
        | Action::RetireSigningKey(_)
        | Action::ResealSecrets(_)
        | Action::RecordDeliveries(_)
        | Action::BeginUpload(_)
        | Action::FinishUpload(_)
        | Action::PruneAudit(_)
        | Action::ClaimRefresh(_)
        | Action::FinishRefresh(_)
        | Action::DisconnectAccount(_)
        | Action::ReleaseUpstreamToken(_)
        | Action::Tick(_) => vec![NODE],
        Action::RecordDomainCheck(_) => vec![ALICE, BOB, NODE],
        Action::IssueToken(_) | Action::DenyToken(_) | Action::RevokeToken(_) => {
            vec![ALICE, ALICE, ALICE_TEST, BOB, Actor::Agent(agent(1))]
        }
        _ => vec![ALICE, ALICE, ALICE, ALICE_TEST, BOB, person],
    };
    (prop_oneof![5 => select(likely), 1 => actor()], Just(action))
}

/// Generates a step.
pub(super) fn step() -> BoxedStrategy<Step> {
    let action = prop_oneof![
        2 => organizations().boxed(),
        3 => api_keys().boxed(),
        8 => agents().boxed(),
        9 => issue().boxed(),
        9 => issue_from().boxed(),
        10 => call_commands::calls().boxed(),
        10 => client_commands::clients().boxed(),
        20 => people_commands::people().boxed(),
        8 => upstream_commands::upstreams().boxed(),
        4 => policies().boxed(),
        3 => change_commands::change_sets().boxed(),
        1 => change_commands::containments().boxed(),
        12 => approvals().boxed(),
        7 => others().boxed(),
        8 => webhook_commands::webhooks().boxed(),
        6 => webhook_commands::reports().boxed(),
        8 => domain_commands::domains().boxed(),
        3 => plan_commands::plans().boxed(),
        3 => restoration_commands::restorations().boxed(),
        4 => super::audit_commands::audit().boxed(),
    ];
    let request_id = prop_oneof![20 => Just("req".to_owned()), 1 => text()];
    (
        jump(),
        action.prop_flat_map(with_caller).boxed(),
        request_id,
        option::weighted(0.3, plan_commands::claim()),
        option::weighted(0.02, 0..3_u64),
    )
        .prop_map(|(jump, (actor, action), request_id, idempotency, revision)| Step {
            jump,
            command: Command {
                actor,
                request_id,
                action,
                idempotency,
                credential: None,
                checked_in: None,
                revision: Since::new(revision),
                client_address: Some([192, 0, 2, 1].into()),
            },
        })
        .boxed()
}
