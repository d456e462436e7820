//! Starts, promotes, aborts and reports rollouts.

mod stages;

use std::collections::BTreeMap;

use control::rollouts::{Rollout, Step, Target, Verdict, judge};
use control::{Command, Refusal, State};
use follow::join_all;
use follow::nodes::Responses;
use model::resource::Key;
use model::rollout::{Comparison, HEADER, Plan, RolloutId, Stage};
use model::{DistributionName, Right, Tier};
use wire::query::QueryError;
use wire::report::{GetReport, Section};
use wire::rollouts::StageCounts;
use wire::timeline::{STEP_SECONDS, STEPS};

use crate::candidates::Checked;
use crate::error::Error;
use crate::options::WriteOptions;
use crate::session::Session;
use crate::view::{
    self, PromotionRequest, RolloutFigures, RolloutPlan, RolloutReceipt, RolloutRequest, Rollouts,
    WaitQuery,
};
use stages::{Edges, Requests};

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
        let plan = self.plan(&state, plan, &keys).await?;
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

    fn serving_edges(&self, state: &State) -> Edges {
        let facts = self.process.facts();
        let edges = state.roster().filter(|member| {
            member.tiers.contains(Tier::Edge)
                && facts.get(&member.name).is_some_and(|(_, is_alive)| *is_alive)
                && state.draining_since(&member.name).is_none()
        });
        edges.map(|member| (member.name.clone(), member.region.clone())).collect()
    }

    /// Those of the last five minutes.
    async fn recent_requests(&self, site: DistributionName, edges: &Edges) -> Requests {
        let period = u64::from(STEP_SECONDS * STEPS);
        let since = self.process.date().as_secs().saturating_sub(period);
        let query = &GetReport::of(&[Section::Timeline(Some([site].into()))]);
        // The query's timeout is short, and a far or busy edge must not count as idle.
        let ask = |node| async move {
            match self.nodes.ask(&node, query).await {
                Err(QueryError::Timeout) => self.nodes.ask(&node, query).await,
                response => response,
            }
        };
        let responses = self.nodes.for_each(ask).await.into_iter();
        let requests = responses.filter_map(|(edge, response)| {
            let recent = response.ok()?.0.timeline.steps.split_off(&since);
            let count: u64 = recent.values().map(|step| step.requests()).sum();
            (count > 0 && edges.contains_key(&edge)).then_some((edge, count))
        });
        requests.collect()
    }

    async fn plan(
        &self,
        state: &State,
        given: RolloutPlan,
        changed: &[Key],
    ) -> Result<Plan, Error> {
        let RolloutPlan { edges: named, header_first, manual, stage_seconds, .. } = given;
        let edges = self.serving_edges(state);
        let changed = changed.iter().cloned().collect();
        let sites =
            state.users_of(&changed).filter_map(|it| Some(it.as_distribution()?.name.clone()));
        let sites: Vec<_> = sites.take(SITES_ASKED_MAX).collect();
        let requests = join_all(sites.into_iter().map(|it| self.recent_requests(it, &edges))).await;
        let stages = stages::of(&edges, &requests, named).map_err(Error::Invalid)?;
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
            Verdict::Undecided(reason) if is_one_sided(rollout, &counts) => format!(
                "{reason}. The edges of this stage have all viewers or none: run `shoal rollout \
                 abort` and start again without --edges, or `shoal rollout promote`"
            ),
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

/// Whether the edges of the stage give one version enough requests, and the other none.
fn is_one_sided(rollout: &Rollout, counts: &BTreeMap<DistributionName, Comparison>) -> bool {
    let mut all = Comparison::default();
    counts.values().for_each(|comparison| all.add(comparison));
    let [current, candidate] = [all.current, all.candidate].map(|it| it.requests);
    matches!(rollout.audience(), Stage::Edges(_))
        && current.min(candidate) == 0
        && current.max(candidate) >= u64::from(rollout.plan.requests_min)
}
