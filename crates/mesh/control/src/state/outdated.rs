//! The purges that go with a change of settings (rule R34). The leader logs them after the change,
//! in the same entry, so they need no right, and are no part of what a retry must repeat.

use std::collections::BTreeSet;

use model::resource::{Key, Kind};
use model::{
    CacheBehavior, Distribution, DistributionName, Effect, Invalidation, LogPosition, Scope,
};

use crate::command::{Change, Command, Envelope};
use crate::rollouts::Step;
use crate::state::State;

impl State {
    /// The sites that `changes` write, or whose named policies they write.
    pub fn sites_changed_by(&self, changes: &[Change]) -> BTreeSet<DistributionName> {
        let written = || changes.iter().filter_map(Change::document);
        let policies = written().filter(|it| Kind::POLICIES.contains(&it.kind()));
        let policies: BTreeSet<Key> = policies.map(|it| it.key()).collect();
        let users = (!policies.is_empty()).then(|| self.users_of(&policies));
        let sites = written().chain(users.into_iter().flatten());
        sites.filter_map(|it| Some(it.as_distribution()?.name.clone())).collect()
    }

    /// What has to be purged in `sites` since they were as in `before`, besides the `given` purges.
    pub fn purges_since(
        &self,
        before: &State,
        sites: &BTreeSet<DistributionName>,
        given: &[Invalidation],
    ) -> Vec<Invalidation> {
        let mut purges = Vec::new();
        for new in sites.iter().filter_map(|name| self.distribution(name)) {
            let name = &new.name;
            let is_purged = given.iter().any(|it| {
                it.distribution == *name
                    && it.effect == Effect::Hard
                    && it.scopes.contains(&Scope::All)
            });
            // CloudFront keeps the copies of a distribution that changes.
            let is_cloudfronts =
                |state: &State| state.record_of(&name.into()).is_some_and(|it| !it.is_outdated);
            if is_purged || is_cloudfronts(before) && is_cloudfronts(self) {
                continue;
            }
            // The candidate of a rollout that has ended may have stored copies for both versions.
            let candidate = before.candidate(name).filter(|_| self.candidate(name).is_none());
            for old in before.distribution(name).into_iter().chain(candidate.map(|it| it.1)) {
                let found = new.purges_after(old).into_iter();
                // CloudFront's API may have removed a behavior, and kept its copies.
                match self.record_of(&name.into()) {
                    Some(_) => purges.extend(found.map(Invalidation::without_behaviors)),
                    None => purges.extend(found),
                }
            }
        }
        purges
    }

    /// Whether a request that began under `site` would fetch copies that a change since has purged.
    pub fn is_outdated(&self, site: &Distribution) -> bool {
        let present = self.distribution_in(&site.name, site.version);
        present.is_none_or(|it| !std::ptr::eq(&**it, site) && !it.purges_after(site).is_empty())
    }

    /// The position of the last change of `site`, or of the policies by which `behavior` fetches.
    pub fn settings_changed_at(
        &self,
        site: &Distribution,
        behavior: &CacheBehavior,
    ) -> LogPosition {
        let policies = [
            (Kind::CachePolicy, &behavior.cache_policy.name),
            (Kind::OriginRequestPolicy, &behavior.origin_request_policy.name),
        ];
        let keys = policies.into_iter();
        let keys = keys.filter_map(|(kind, name)| Key::new(kind, name.as_ref()?.as_str()).ok());
        keys.map(|key| self.changed_at(&key)).fold(self.changed_at(&(&site.name).into()), Ord::max)
    }

    /// The sites whose settings the command in `envelope` may change.
    pub(super) fn sites_of(&self, envelope: &Envelope) -> BTreeSet<DistributionName> {
        let Command::Rollout(Step::Move { id, .. }) = &envelope.command else {
            return self.sites_changed_by(&self.changes_of(envelope));
        };
        let running = self.rollouts.running.get(id);
        running.map(|it| it.rollout.distributions.clone()).unwrap_or_default()
    }
}
