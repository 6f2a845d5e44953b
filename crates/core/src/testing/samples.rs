//! Shared sample ids, commands and records for policies, webhooks, domains and the cluster.

use std::collections::BTreeSet;

use super::world::{T0, hash, new_operator, new_request, org};
use crate::{
    capacity::{DiskLevel, Hardware, ReportHardware, SetCapacity},
    cluster::*,
    dns_domain::*,
    id::*,
    operator_key::*,
    policy::*,
    token::*,
    webhook::*,
    *,
};

pub fn pol(n: u128) -> PolicyId {
    PolicyId::from_ulid(n)
}

pub fn apr(n: u128) -> ApprovalId {
    ApprovalId::from_ulid(n)
}

/// Returns a rule that matches every request.
pub fn rule(effect: Effect) -> Rule {
    Rule {
        effect,
        tools: None,
        except_tools: None,
        except_scopes: None,
        resources: None,
        scopes: None,
        agents: None,
        owners: None,
        target_services: None,
        groups: None,
        signed: None,
        condition: None,
        message: None,
    }
}

pub fn throttle(limit: u64, per: Per) -> Rule {
    rule(Effect::Throttle(Throttle {
        name: None,
        cost: None,
        limit,
        schedule: Schedule::FromFirstCharge(60),
        per,
    }))
}

pub fn approval_rule() -> Rule {
    rule(Effect::RequireApproval(require_approval(60)))
}

/// Returns the parameters of a rule that requires one reviewer.
pub fn require_approval(approval_ttl_s: Seconds) -> RequireApproval {
    RequireApproval { approval_ttl_s, approvers: Approvers::default() }
}

pub fn new_policy(n: u128, rules: Vec<Rule>) -> CreatePolicy {
    CreatePolicy {
        id: pol(n),
        name: "p".into(),
        description: None,
        priority: 100,
        rules: CheckedRules { rules: rules.into(), steps: 1, version: crate::Version::FIRST },
        is_active: true,
    }
}

pub fn update_policy(n: u128) -> UpdatePolicy {
    UpdatePolicy {
        id: pol(n),
        name: None,
        description: None,
        priority: None,
        rules: None,
        is_active: None,
    }
}

/// Builds the command that applies these changes without revision checks.
pub fn apply_policies(commands: impl IntoIterator<Item = PolicyCommand>) -> Action {
    let changes = commands.into_iter().map(|command| PolicyChange { command, revision: None });
    ApplyPolicies(changes.collect()).into()
}

/// Returns the command for a request of agent `of` that the policies do not grant.
pub fn deny_token(n: u128, of: u128, evaluation: Evaluation) -> DenyToken {
    let public_url = "https://auth.example".into();
    DenyToken { request: new_request(of, 300), evaluation, id: apr(n), public_url }
}

pub fn wh(n: u128) -> WebhookId {
    WebhookId::from_ulid(n)
}

pub fn new_webhook(n: u8) -> CreateWebhook {
    CreateWebhook {
        id: wh(n.into()),
        name: None,
        url: "https://a.example/hook?token=secret".into(),
        format: Default::default(),
        include_arguments: false,
        events: BTreeSet::from(["*".into()]),
        selector: Default::default(),
        description: None,
        sealed_secret: vec![n; 72],
    }
}

pub fn update_webhook(n: u128) -> UpdateWebhook {
    UpdateWebhook { id: wh(n), ..UpdateWebhook::default() }
}

pub fn dom(n: u128) -> DomainId {
    DomainId::from_ulid(n)
}

pub fn new_domain(n: u8, name: &str) -> Action {
    Action::CreateDomain(CreateDomain { id: dom(n.into()), name: name.into(), challenge: [n; 32] })
}

pub fn new_restore(n: u8) -> Restore {
    Restore {
        cluster: [n; 16],
        backup: BackupOrigin { cluster: [9; 16], index: 7, at: T0, sha256: hash(8) },
        operator_key: CreateOperatorKey { secret_hash: hash(150 + n), ..new_operator(1) },
    }
}

pub fn a_restoration() -> Restoration {
    Restoration { cluster: [1; 16], backup: new_restore(1).backup, at: 2 }
}

pub fn an_operation(operation: ClusterOperation) -> RecordClusterOperation {
    RecordClusterOperation { id: [1; 16], operation }
}

pub fn a_domain() -> DnsDomain {
    DnsDomain {
        id: dom(1),
        org: org(1),
        name: "a.b".into(),
        challenge: [2; 32],
        status: DomainStatus::Verified,
        seen: Some(TxtLookup::Texts(vec!["c".into()])),
        last_check: Some([3; 16]),
        last_checked_at: Some(4),
        epoch: 5,
        created_at: 6,
        verified_at: Some(7),
        lost_at: None,
    }
}

/// Returns the command that records rejection `n` of a request by agent `of`.
pub fn record_rejection(n: u128, of: u128) -> RecordRejection {
    let reason = DenialReason::NotAllowed(Rejected::Scope);
    RecordRejection { id: n.to_be_bytes(), request: new_request(of, 300).into(), reason }
}

/// Returns the report of a voter with this much memory and a 20 GiB disk.
pub fn hardware_report(memory_mib: u64) -> ReportHardware {
    let hardware = Hardware {
        memory_bytes: memory_mib << 20,
        disk_bytes: 20 << 30,
        disk_level: DiskLevel::Ample,
    };
    ReportHardware { hardware, departed: None }
}

pub fn memory_capacity(mib: u64) -> SetCapacity {
    SetCapacity { memory_bytes: Some(Some(mib << 20)), disk_bytes_per_day: None }
}
