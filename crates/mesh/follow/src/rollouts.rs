//! The leader reviews running rollouts: it collects the edges' counts, and moves each on or back.
//!
//! It remembers only since when it has seen each stage, so a new leader takes over by waiting for a
//! stage's duration again.

use std::collections::BTreeMap;
use std::time::Duration;

use control::rollouts::{Rollout, Step, Target, Verdict, judge};
use control::{CommandId, State};
use model::limits::SUBMIT;
use model::limits::rollouts::REVIEW_INTERVAL;
use model::rollout::{Comparison, Counts, Stage};
use model::{DistributionName, Level, Region};
use wire::rollouts::{GetWholeCounts, StageCounts};

use crate::Follow;
use crate::nodes::{Nodes, Responses};
use crate::submit::submit;

/// Reviews rollouts whenever this node leads, until the future is dropped. `date` gives the
/// seconds since 1970.
pub async fn supervise(node: &Follow, nodes: &dyn Nodes, date: impl Fn() -> u64) {
    let mut seen_since = BTreeMap::new();
    loop {
        node.host.tick(REVIEW_INTERVAL).await;
        let state = node.replica.state().clone();
        if !node.group.role().leads || !state.has_rollouts() {
            seen_since.clear();
            continue;
        }
        let responses = collect(nodes).await;
        let now = node.host.now();
        let earlier = std::mem::take(&mut seen_since);
        for rollout in state.running_rollouts() {
            let (id, stage) = (rollout.id, rollout.stage);
            let since = earlier.get(&(id, stage)).copied().unwrap_or(now);
            seen_since.insert((id, stage), since);
            let counts = add_up(&state, rollout, &responses);
            let Some((to, reason)) = decide(rollout, &counts, now.since(since)) else { continue };
            let step = Step::Move { id, stage: Some(stage), to, reason, time: date() };
            let command = state.automatic_step(step);
            // If it fails, the next review decides again.
            let command_id = CommandId::drawn(node.host.dice(), Duration::from_secs(date()));
            _ = submit(node, command_id, command, Level::Committed, SUBMIT).await;
        }
    }
}

/// What each live node has counted.
pub async fn collect(nodes: &dyn Nodes) -> Responses<Vec<StageCounts>> {
    let ask = |node| async move {
        let all = nodes.ask(&node, &GetWholeCounts).await?;
        Ok(all.into_iter().map(StageCounts::from).collect())
    };
    nodes.for_each(ask).await
}

/// The counts of all edges in the present stage of `rollout`. Latencies are those of regions that
/// have both versions, since regions differ in their distance to the origin.
pub fn add_up(
    state: &State,
    rollout: &Rollout,
    responses: &Responses<Vec<StageCounts>>,
) -> BTreeMap<DistributionName, Comparison> {
    let mut by_region = BTreeMap::<(&DistributionName, &Region), Comparison>::new();
    for (edge, counts) in responses {
        let Some(member) = state.member(edge) else { continue };
        for StageCounts { distribution, stage, comparison } in counts.iter().flatten() {
            let is_wanted = *stage == (rollout.id, rollout.stage)
                && rollout.distributions.contains(distribution);
            if is_wanted {
                by_region.entry((distribution, &member.region)).or_default().add(comparison);
            }
        }
    }
    let mut all = BTreeMap::<_, Comparison>::new();
    for ((distribution, _), mut comparison) in by_region {
        let Comparison { current, candidate, .. } = &mut comparison;
        if current.warm == 0 || candidate.warm == 0 {
            let none = Counts::default().latencies;
            (current.latencies, candidate.latencies) = (none, none);
        }
        all.entry(distribution.clone()).or_default().add(&comparison);
    }
    all
}

/// Where a rollout moves whose stage has `lasted` so long, and why.
fn decide(
    rollout: &Rollout,
    counts: &BTreeMap<DistributionName, Comparison>,
    lasted: Duration,
) -> Option<(Target, String)> {
    let plan = &rollout.plan;
    let is_due = !plan.is_manual && lasted.as_secs() >= u64::from(plan.stage_seconds);
    match judge(plan, counts) {
        _ if *rollout.audience() == Stage::Header => None,
        Verdict::Worse(reason) => Some((Target::Back, reason)),
        Verdict::Good if is_due => {
            Some((Target::Next, "no worse than the current version in any stage".to_owned()))
        }
        Verdict::Good | Verdict::Undecided(_) => None,
    }
}
