//! Starts, moves and ends rollouts, and finds the version that a request has.
//!
//! The table has only the current version. A rollout holds its changes until it is promoted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::limits::rollouts::{DISTRIBUTIONS_MAX, ROLLOUTS_MAX};
use model::resource::{Document, Key, Kind};
use model::rollout::{Lineage, Plan, RolloutId};
use model::{DefinitionName, Distribution, DistributionName, LogPosition};

use crate::command::{Actor, Batch, Change, Condition, Refusal};
use crate::document::any::VersionedDocument;
use crate::functions::Function;
use crate::rollouts::{End, Rollout, Running, Step, Target, Version};
use crate::state::State;
use crate::state::table::Source;

impl State {
    /// Whether any rollout is running. Every request asks.
    #[inline]
    pub fn has_rollouts(&self) -> bool {
        !self.rollouts.running.is_empty()
    }

    /// The running rollouts, oldest first.
    pub fn running_rollouts(&self) -> impl Iterator<Item = &Rollout> {
        self.rollouts.running.values().map(|running| &running.rollout)
    }

    /// The same with those that have ended and are still known.
    pub fn rollouts(&self) -> BTreeMap<RolloutId, &Rollout> {
        let ended = self.rollouts.sites.values().flat_map(|site| &site.ended).map(Arc::as_ref);
        ended.chain(self.running_rollouts()).map(|rollout| (rollout.id, rollout)).collect()
    }

    /// The running rollout of a distribution, and its candidate.
    pub fn candidate(&self, name: &DistributionName) -> Option<(&Rollout, &Arc<Distribution>)> {
        let candidate = &self.other_version(name)?.distribution;
        Some((&self.rollouts.running.get(&candidate.version)?.rollout, candidate))
    }

    /// The distribution in that `version`, if this node has it.
    pub fn distribution_in(
        &self,
        name: &DistributionName,
        version: RolloutId,
    ) -> Option<&Arc<Distribution>> {
        let other = || Some(&self.other_version(name)?.distribution);
        let is_wanted = |site: &&Arc<Distribution>| site.version == version;
        self.distribution(name).filter(is_wanted).or_else(|| other().filter(is_wanted))
    }

    /// The code that this version of a distribution runs for the function `name`.
    pub fn function_of(
        &self,
        site: &Distribution,
        name: &DefinitionName,
    ) -> Option<&Arc<Function>> {
        let other = self.other_version(&site.name);
        let other = other.filter(|other| other.distribution.version == site.version);
        other.and_then(|it| it.functions.get(name)).or_else(|| self.function(name)?.live.as_ref())
    }

    /// The value of the header that selects the candidate of rollout `id`.
    pub fn rollout_secret(&self, id: RolloutId) -> String {
        let mac = self.secret.mac("rollout", &[&id.0.to_le_bytes()]);
        format!("{:032x}", u128::from_le_bytes(mac))
    }

    pub(super) fn change_rollout(
        &mut self,
        at: LogPosition,
        step: &Step,
        actor: Option<&Actor>,
    ) -> Result<(), Refusal> {
        let writer = self.recorded_writer(actor);
        let by = Source { at, batch: Some(&Batch::default()), actor, writer: writer.as_ref() };
        let (id, stage, to, reason, time) = match step {
            Step::Start { changes, plan } => return self.start_rollout(changes, plan, by),
            Step::Move { id, stage, to, reason, time } => (*id, *stage, *to, reason.clone(), *time),
        };
        let refuse = |problem| Refusal::misfit(format!("rollout {id}"), problem);
        let running = self.rollouts.running.get(&id).cloned();
        let mut running = Arc::unwrap_or_clone(running.ok_or_else(|| refuse("it is not running"))?);
        let rollout = &mut running.rollout;
        if stage.is_some_and(|stage| stage != rollout.stage) {
            return Err(refuse("it has moved on meanwhile: see `shoal rollout status`"));
        }
        match to {
            Target::Back => self.rollouts.end(id, End { is_promoted: false, reason }, time),
            Target::Next if rollout.stage as usize + 1 < rollout.plan.stages.len() => {
                (rollout.stage, rollout.since) = (rollout.stage + 1, time);
                self.rollouts.running.insert(id, Arc::new(running));
            }
            Target::Next | Target::All => match self.promoted(&running, (at, time), reason) {
                Ok(next) => *self = next,
                Err(refusal) => {
                    let reason = format!("the change is no longer valid: {refusal}");
                    self.rollouts.end(id, End { is_promoted: false, reason }, time);
                }
            },
        }
        Ok(())
    }

    /// Ends the rollouts that a write, which has made this state of `before`, leaves outdated.
    pub(super) fn end_outdated_rollouts(&mut self, before: &State, by: Source<'_>) {
        for running in before.rollouts.running.values() {
            let is_changed = |key: &&Key| self.table.get(key) != before.table.get(key);
            let is_deleted = |key: &&Key| self.table.get(key).is_none();
            let changed = running.sources.iter().find(is_changed);
            if let Some(key) = changed.or(running.references.iter().find(is_deleted)) {
                let author = by.actor.map_or("another command", |actor| actor.name.as_str());
                let reason = format!("the {} was changed by {author}", key.stable_text());
                let time = by.time().max(running.rollout.since);
                self.rollouts.end(running.rollout.id, End { is_promoted: false, reason }, time);
            }
        }
    }

    /// What the candidate of a distribution names, and what its functions do.
    pub(super) fn named_by_candidate(&self, name: &DistributionName) -> Vec<Key> {
        let Some((_, candidate)) = self.candidate(name) else { return Vec::new() };
        let functions = self.other_version(name).into_iter().flat_map(|it| it.functions.values());
        let stores = functions.filter_map(|function| function.store.as_ref());
        let stores = stores.filter_map(|store| Key::new(Kind::Store, store.as_str()).ok());
        named_by(candidate).chain(stores).collect()
    }

    fn other_version(&self, name: &DistributionName) -> Option<&Version> {
        self.rollouts.sites.get(name)?.other.as_deref()
    }

    fn start_rollout(
        &mut self,
        all: &[Change],
        plan: &Plan,
        by: Source<'_>,
    ) -> Result<(), Refusal> {
        plan.check()?;
        all.iter().try_for_each(|change| self.check_stageable(change))?;
        let after = self.written(all, by)?;
        let (changes, new): (Vec<_>, Vec<_>) = all.iter().cloned().partition(is_versioned);
        let resources: BTreeSet<Key> = changes.iter().map(Change::key).collect();
        let distributions = self.affected(&after, &resources)?;
        let mut next = self.written(&new, by)?;
        let id = RolloutId(self.rollouts.last.0 + 1);
        let (mut sources, mut references) = (resources.clone(), BTreeSet::new());
        for name in &distributions {
            let (Some(current), Some(mut candidate)) =
                (self.version_of(name, &resources), after.version_of(name, &resources))
            else {
                continue;
            };
            let is_changed = |it: &_| current.functions.get(it) != candidate.functions.get(it);
            let both = (&*current.distribution, &*candidate.distribution);
            let lineage = Lineage::of_candidate(id, both, self.modes.has_owners, is_changed);
            lineage.stamp(Arc::make_mut(&mut candidate.distribution));
            let (policies, others): (Vec<_>, Vec<_>) = named_by(&candidate.distribution)
                .partition(|key| Kind::POLICIES.contains(&key.kind()));
            sources.extend(policies.into_iter().chain([name.into()]));
            let policies = named_by(&current.distribution);
            sources.extend(policies.filter(|key| Kind::POLICIES.contains(&key.kind())));
            references.extend(others.into_iter().filter(|key| !resources.contains(key)));
            next.rollouts.sites.entry(name.clone()).or_default().other = Some(Arc::new(candidate));
        }
        let author = by.actor.map(|actor| actor.name.to_string());
        let (plan, started, since) = (plan.clone(), by.time(), by.time());
        let rollout = Rollout {
            id,
            resources,
            distributions,
            plan,
            stage: 0,
            author,
            started,
            since,
            end: None,
        };
        let actor = by.actor.map(|actor| Actor { token: None, ..actor.clone() });
        let running = Running { rollout, changes, actor, sources, references };
        next.rollouts.running.insert(id, Arc::new(running));
        next.rollouts.last = id;
        let starters = self.rollout_starters.clone().into_iter();
        let starters = starters.filter(|(id, _)| self.rollouts.running.contains_key(id));
        next.rollout_starters = starters.chain(by.writer.map(|it| (id, it.clone()))).collect();
        *self = next;
        Ok(())
    }

    fn check_stageable(&self, change: &Change) -> Result<(), Refusal> {
        let (key, how) = (change.key(), "apply that first, without a rollout");
        let known = self.table.get(&key);
        let problem = match (known, change.document()) {
            (_, None) => format!("a deletion has no stages: {how}"),
            (None, Some(Document::Distribution(_))) => {
                format!("a new site has no version to compare with: {how}")
            }
            (Some(Document::Distribution(current)), Some(Document::Distribution(candidate))) => {
                let Some(name) = current.unstageable_key(candidate) else { return Ok(()) };
                format!("`{name}` cannot have two values at once: {how}")
            }
            _ if is_versioned(change) => return Ok(()),
            (None, _) if key.kind().is_declarative() && key != Key::blocked() => return Ok(()),
            _ => format!("both versions would use it: {how}, or give the new one another name"),
        };
        Err(Refusal::misfit(key, problem))
    }

    /// The distributions for which the change of `resources`, which gives `after`, matters.
    fn affected(
        &self,
        after: &State,
        resources: &BTreeSet<Key>,
    ) -> Result<BTreeSet<DistributionName>, Refusal> {
        let users = after.users_of(resources).filter_map(Document::as_distribution);
        let names: BTreeSet<_> = users
            .map(|site| site.name.clone())
            .filter(|name| self.version_of(name, resources) != after.version_of(name, resources))
            .collect();
        let busy = names.iter().find_map(|name| Some((name, self.candidate(name)?.0.id)));
        let problem = if let Some((name, id)) = busy {
            format!("{name} is in rollout {id}: promote or abort that first")
        } else if names.is_empty() {
            "no site would change: write it without a rollout".to_owned()
        } else if names.len() > DISTRIBUTIONS_MAX {
            format!("{} sites would change, at most {DISTRIBUTIONS_MAX} may", names.len())
        } else if self.rollouts.running.len() >= ROLLOUTS_MAX {
            format!("{ROLLOUTS_MAX} are running, the limit: wait for one to end")
        } else {
            return Ok(names);
        };
        Err(Refusal::misfit("rollout", problem))
    }

    /// The current version of a distribution, with its code for the functions among `changed`.
    fn version_of(&self, name: &DistributionName, changed: &BTreeSet<Key>) -> Option<Version> {
        let distribution = self.distribution(name)?.clone();
        let named: BTreeSet<Key> = named_by(&distribution).collect();
        let policies = named.iter().filter(|key| Kind::POLICIES.contains(&key.kind()));
        let policies = policies.filter_map(|key| self.table.get(key)).map(VersionedDocument::of);
        let functions = named.intersection(changed).filter(|key| key.kind() == Kind::Function);
        let functions = functions.filter_map(|key| {
            let live = self.function(&key.name().parse().ok()?)?.live.clone()?;
            Some((live.name.clone(), live))
        });
        Some(Version { distribution, policies: policies.collect(), functions: functions.collect() })
    }

    /// The state in which the candidates of `running` are the current versions.
    fn promoted(
        &self,
        running: &Running,
        (at, time): (LogPosition, u64),
        reason: String,
    ) -> Result<State, Refusal> {
        let Rollout { id, distributions, resources, .. } = &running.rollout;
        let mut next = self.clone();
        next.rollouts.end(*id, End { is_promoted: true, reason }, time);
        for name in distributions {
            let Some(site) = next.rollouts.sites.get_mut(name) else { continue };
            let former = self.version_of(name, resources).map(Arc::new);
            let candidate = std::mem::replace(&mut site.other, former);
            site.lineage = candidate.map(|it| Lineage::of(&it.distribution)).unwrap_or_default();
        }
        // The conditions held at the start, and any write since would have ended the rollout.
        let changes: Vec<_> =
            running.changes.iter().map(|change| change.clone().only_if(Condition::Any)).collect();
        let actor = running.actor.clone().map(|actor| Actor { time, ..actor });
        let writer = self.rollout_starters.get(id);
        let by = Source { at, batch: Some(&Batch::default()), actor: actor.as_ref(), writer };
        let mut next = next.written(&changes, by)?;
        next.resolve_all_policies();
        Ok(next)
    }
}

/// Whether each version of a distribution can have its own of this kind.
fn is_versioned(change: &Change) -> bool {
    let kind = change.kind();
    matches!(kind, Kind::Distribution | Kind::Function) || Kind::POLICIES.contains(&kind)
}

fn named_by(site: &Arc<Distribution>) -> impl Iterator<Item = Key> + use<> {
    Document::Distribution(site.clone()).references().into_iter().map(|it| it.target)
}
