//! Tests the cost of batch commands, since they block all other commands.

use super::*;

/// Returns the largest batch commands, each with its time limit as a multiple of the median
/// command.
fn batches(world: &World) -> Vec<(Actor, Action, u32)> {
    let keys = world.state.api_keys.values().map(|key| (key.id, T0 + 1));
    let keys: Vec<_> = keys.take(limits::KEY_USES_PER_COMMAND_MAX).collect();
    let endpoints = world.state.webhooks.values().map(|webhook| EndpointProgress {
        webhook: webhook.id,
        position: 3,
        attempts: Vec::new(),
        wants_checkpoint: false,
    });
    let report = RecordDeliveries { endpoints: endpoints.collect() };
    let plans: Vec<Plan> =
        (0..90).map(|rank| new_plan(&format!("plan-{rank}"), rank + 10, None)).collect();
    let mut throttles = new_policy(9, vec![throttle(1, Per::Agent); limits::RULES_MAX]);
    throttles.rules.steps = limits::RULES_MAX as u64;
    let pause = |n| Change::UpdateAgent(UpdateAgent { paused: Some(true), ..update_agent(n) });
    let pauses = (1_000..).take(limits::CHANGES_MAX).map(pause).collect();
    vec![
        (ALICE, planned(world, pauses), 10_000),
        (ALICE, contain((1_000..).take(limits::SUSPENSIONS_MAX)), 3_000),
        (NODE, TouchApiKeys(keys).into(), 150),
        (NODE, Action::RecordDeliveries(report), 50),
        (OPERATOR, SetPlans(plans).into(), 150),
        (ALICE, Action::CreatePolicy(throttles), 100),
        (ALICE, Action::CreatePolicy(large_items::policy_with_most_patterns(9)), 1_000),
        (NODE, Tick.into(), 1_500),
    ]
}

/// Builds a world with more maximum-size approvals and webhooks due than one tick removes.
fn with_large_due_items() -> World {
    let mut world = large_items::with_large_items();
    let most = limits::PRUNE_BATCH_LARGE_MAX as u128 + 1;
    let width = limits::SCOPE_MAX_BYTES;
    let scope: Vec<String> = (0..limits::SCOPES_MAX).map(|n| format!("{n:0>width$}")).collect();
    let webhook = Arc::clone(&world.state.webhooks[&wh(1)]);
    let secret = SealedSecret { version: 1, sealed: vec![1; 72] };
    let previous = PreviousSigningSecret { secret, works_until: T0 };
    for n in 1_000..1_000 + most {
        let pending = Approval::clone(&pending(n, agent(1)));
        world.state.approvals.insert(Arc::new(Approval { scope: scope.clone(), ..pending }));
        let previous = Some(previous.clone());
        let rotated = Webhook { id: wh(n), previous, ..Webhook::clone(&webhook) };
        world.state.webhooks.insert(Arc::new(rotated));
    }
    world
}

/// Returns a state in which revoking agent 1 cancels as many approvals as an agent can have open.
fn with_most_open_approvals() -> World {
    let mut world = small();
    for n in 0..limits::OPEN_APPROVALS_PER_REQUESTER_MAX + limits::OPEN_APPROVALS_PER_DELEGATE_MAX {
        world.state.approvals.insert(pending(1_000 + u128::from(n), agent(1)));
    }
    world
}

#[tier::nightly]
#[test]
fn the_cost_of_a_command_that_changes_many_records_is_limited() {
    let median = median_time(&small());
    // Every record has expired.
    let late = T0 + 30 * 86_400_000;
    let (large, large_items) = (large().at(late), with_large_due_items().at(late));
    let due = large.state.tokens.len() + large.state.approvals.len();
    assert!(due > 40 * limits::PRUNE_BATCH_MAX, "{due} records are due, more than a tick removes");
    let mut all: Vec<_> = batches(&large).into_iter().map(|batch| (&large, batch)).collect();
    all.push((&large_items, (NODE, Tick.into(), 1_500)));
    let backlog = with_most_open_approvals();
    all.push((&backlog, (ALICE, RevokeAgent(agent(1)).into(), 3_000)));
    for (world, (actor, action, most)) in all {
        let time = time(world, &command(actor, action.clone()));
        let name = action.variant();
        assert!(time <= median * most, "{name}: {time:?}, more than {most} times {median:?}");
    }
    let tick = |world: &World| {
        let decision = world.state.decide(world.state.clock, &command(NODE, Tick.into()));
        decision.map(|decision| decision.events.len())
    };
    assert_eq!(tick(&large), Ok(limits::PRUNE_BATCH_MAX));
    assert!(tick(&large_items).is_ok_and(|number| number > 2 * limits::PRUNE_BATCH_LARGE_MAX));
}
