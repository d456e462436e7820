//! Starts, promotes, aborts and reports rollouts.

mod stages;

use std::collections::BTreeMap;

use control::rollouts::{Rollout, Step, Target, Verdict, judge};
use control::{Command, Refusal, State};
use follow::nodes::Responses;
use model::resource::Key;
use model::rollout::{HEADER, Plan, RolloutId, Stage};
use model::traffic::Rank;
use model::{NodeName, Right, Tier};
use wire::rollouts::StageCounts;
use wire::timeline::GetUrls;

use crate::candidates::Checked;
use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    self, PromotionRequest, RolloutFigures, RolloutPlan, RolloutReceipt, RolloutRequest, Rollouts,
    WaitQuery,
};
use stages::Edge;

/// The period in which the edge of a first stage should have had viewers of the changed sites.
const RECENT_MINUTES: u32 = 5;
/// The sites of one rollout whose viewers are looked up.
const SITES_ASKED_MAX: usize = 8;

impl Session {
    /// The rollouts of the caller's distributions, with the figures of those that run.
    pub async fn rollouts(&self) -> Rollouts {
        let state = self.log.state();
        let counts = match state.has_rollouts() {
            true => follow::rollouts::collect(&*self.nodes).await,
            false => Responses::new(),
        };
        let shown = self.visible_rollouts(&state).map(|it| self.show(&state, it, &counts));
        Rollouts { rollouts: shown.collect() }
    }

    /// Starts a rollout.
    pub async fn start_rollout(
        &self,
        RolloutRequest { candidate, plan }: RolloutRequest,
        query: WaitQuery,
    ) -> Result<RolloutReceipt, Error> {
        let (state, options) = (self.log.state(), WriteOptions::of(query)?);
        let Checked { batch, warnings, .. } = self.check_candidate(&state, candidate).await?;
        let keys: Vec<_> = batch.changes.iter().map(control::Change::key).collect();
        let plan = self.plan(plan, &self.recent_requests(&state, &keys).await)?;
        let step = Step::Start { changes: batch.changes, plan };
        let receipt = self.submit(Command::Rollout(step), &options).await?;
        let is_it = |it: &&Rollout| it.resources.iter().all(|key| keys.contains(key));
        let after = self.log.state();
        let rollout = after.running_rollouts().filter(is_it).last();
        let rollout = rollout.map(|it| self.show(&after, it, &Responses::new()));
        Ok(RolloutReceipt { rollout, warnings, receipt })
    }

    /// Moves a rollout to its next stage, or to all viewers.
    pub async fn promote_rollout(
        &self,
        id: RolloutId,
        PromotionRequest { all, if_stage }: PromotionRequest,
        query: WaitQuery,
    ) -> Result<RolloutReceipt, Error> {
        let to = if all { Target::All } else { Target::Next };
        let stage = if_stage.map(|stage| stage.wrapping_sub(1));
        self.move_rollout(id, (stage, to), "promoted", query).await
    }

    /// Ends a rollout, and keeps the current version.
    pub async fn abort_rollout(
        &self,
        id: RolloutId,
        query: WaitQuery,
    ) -> Result<RolloutReceipt, Error> {
        self.move_rollout(id, (None, Target::Back), "aborted", query).await
    }

    /// Those that affect only distributions of the caller, oldest first.
    pub(crate) fn visible_rollouts<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = &'a Rollout> {
        let is_own =
            |it: &&Rollout| it.distributions.iter().all(|it| self.token.covers(it.as_str()));
        state.rollouts().into_values().filter(is_own)
    }

    async fn move_rollout(
        &self,
        id: RolloutId,
        (stage, to): (Option<u32>, Target),
        verb: &str,
        query: WaitQuery,
    ) -> Result<RolloutReceipt, Error> {
        if !self.visible_rollouts(&self.log.state()).any(|it| it.id == id) {
            let problem = "this node knows none: see `shoal rollout status`".into();
            return Err(Refusal::Misfit { key: format!("rollout {id}"), problem }.into());
        }
        let (reason, time) = (format!("{verb} by {}", self.name()), self.process.date().as_secs());
        let step = Step::Move { id, stage, to, reason, time };
        let receipt = self.submit(Command::Rollout(step), &WriteOptions::of(query)?).await?;
        let state = self.log.state();
        let rollout =
            state.rollouts().remove(&id).map(|it| self.show(&state, it, &Responses::new()));
        Ok(RolloutReceipt { rollout, warnings: Vec::new(), receipt })
    }

    /// The recent requests at each edge that had any for the sites which use `changed`.
    async fn recent_requests(&self, state: &State, changed: &[Key]) -> BTreeMap<NodeName, u64> {
        let changed = changed.iter().cloned().collect();
        let sites =
            state.users_of(&changed).filter_map(|it| Some(it.as_distribution()?.name.clone()));
        let sites: Vec<_> = sites.take(SITES_ASKED_MAX).collect();
        let mut requests = BTreeMap::new();
        for distribution in sites {
            let query = GetUrls { distribution, minutes: RECENT_MINUTES, by: Rank::Requests };
            for (edge, urls) in self.nodes.ask_all(&query).await {
                for (_, count) in urls.unwrap_or_default() {
                    *requests.entry(edge.clone()).or_default() += count;
                }
            }
        }
        requests
    }

    fn plan(&self, given: RolloutPlan, recent: &BTreeMap<NodeName, u64>) -> Result<Plan, Error> {
        let RolloutPlan { edges: first, header_first, manual, stage_seconds, .. } = given;
        let (state, facts) = (self.log.state(), self.process.facts());
        let edges = state.roster().filter(|member| member.tiers.contains(Tier::Edge));
        let edges = edges.filter_map(|member| {
            let (said, _) = facts.get(&member.name).filter(|(_, is_alive)| *is_alive)?;
            let requests = match recent.is_empty() {
                true => said.served[Tier::Edge as usize].requests,
                false => recent.get(&member.name).copied().unwrap_or(0),
            };
            let is_draining = state.draining_since(&member.name).is_some();
            (!is_draining).then_some(Edge { member, requests })
        });
        let stages = stages::of(edges.collect(), first).map_err(Error::Invalid)?;
        let plan = Plan {
            stages: header_first.then_some(Stage::Header).into_iter().chain(stages).collect(),
            stage_seconds,
            requests_min: given.requests_min,
            tolerated: given.tolerate,
            is_manual: manual,
        };
        plan.check()?;
        Ok(plan)
    }

    fn show(
        &self,
        state: &State,
        rollout: &Rollout,
        counts: &Responses<Vec<StageCounts>>,
    ) -> view::Rollout {
        let mut shown = view::Rollout::of(rollout);
        if rollout.end.is_some() {
            return shown;
        }
        let counts = follow::rollouts::add_up(state, rollout, counts);
        let Plan { stage_seconds, is_manual, .. } = rollout.plan;
        shown.reason = match judge(&rollout.plan, &counts) {
            _ if *rollout.audience() == Stage::Header => "waits for `shoal rollout promote`".into(),
            Verdict::Worse(reason) => format!("is being rolled back: {reason}"),
            Verdict::Undecided(reason) => reason,
            Verdict::Good if is_manual => {
                "no worse so far; waits for `shoal rollout promote`".into()
            }
            Verdict::Good => format!("no worse so far; a stage lasts at least {stage_seconds} s"),
        };
        let secret = || format!("{HEADER}: {}", state.rollout_secret(rollout.id));
        shown.header = self.token.has(Right::Write).then(secret);
        shown.figures =
            counts.iter().map(|(name, it)| (name.to_string(), RolloutFigures::of(it))).collect();
        shown
    }
}
