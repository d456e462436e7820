//! Tentative purges: purges that this node hears of before they are in the log (rule R24).
//!
//! They have no position yet, so this node's own clock decides: a tentative purge covers what was
//! fetched before the node heard of it. Dropping one is harmless, since the log brings it again; so
//! is keeping one that never enters the log. Acknowledgements never include them.

use std::time::Duration;

use imbl::OrdMap;
use model::{Attributes, DistributionName, Effect, Invalidation, Moment, Secret, Tags};

use crate::epochs::{Names, PurgeStatus, Purged};

/// How long a purge is remembered at least; by then the log has long delivered it.
const LIFE: Duration = Duration::from_secs(15);
/// Scopes remembered within one [`LIFE`]. Further purges take effect when the log brings them.
const SCOPES_MAX: usize = 100_000;
/// The same for one distribution, so that one that purges in bulk leaves room for the others.
const DISTRIBUTION_SCOPES_MAX: usize = 10_000;

type Heard = OrdMap<DistributionName, [Purged<Moment>; 2]>;

/// The purges heard of.
#[derive(Clone, Debug, Default)]
pub struct Tentative {
    secret: Secret,
    young: Heard,
    old: Heard,
    scopes: usize,
    turned_at: Moment,
    newest: Moment,
}

impl Tentative {
    /// Records a purge that the node hears of at `now`; `secret` is the mesh's.
    pub fn note(&mut self, secret: &Secret, purge: &Invalidation, now: Moment) {
        self.secret = *secret;
        if now.since(self.turned_at) > LIFE {
            self.old = std::mem::take(&mut self.young);
            (self.scopes, self.turned_at) = (0, now);
        }
        let known = self.young.get(&purge.distribution).into_iter().flatten();
        let (own, added) = (known.map(Purged::len).sum::<usize>(), purge.scopes.len());
        if own + added > DISTRIBUTION_SCOPES_MAX || self.scopes + added > SCOPES_MAX {
            return;
        }
        self.newest = self.newest.max(now);
        self.scopes += added;
        let [hard, soft] = self.young.entry(purge.distribution.clone()).or_default();
        let covered = match purge.effect {
            Effect::Hard => hard,
            Effect::Soft => soft,
        };
        for scope in &purge.scopes {
            // Only the log knows whether the distribution merges slashes, so both forms count.
            covered.purge(secret, scope, now);
            covered.purge(secret, &scope.with_slashes_merged(), now);
        }
    }

    /// Whether all of these purges are long in a log that is known to be complete up to `moment`.
    pub fn is_settled_at(&self, moment: Moment) -> bool {
        moment.since(self.newest) > LIFE
    }

    /// How these purges affect a copy fetched at `fetched_at`. Costs one comparison if there was no
    /// purge since.
    pub fn purge_status(
        &self,
        attributes: &Attributes,
        tags: &Tags,
        fetched_at: Moment,
    ) -> PurgeStatus {
        if fetched_at >= self.newest {
            return PurgeStatus::None;
        }
        let known = [&self.young, &self.old].map(|heard| heard.get(&attributes.distribution));
        if known.iter().all(Option::is_none) {
            return PurgeStatus::None;
        }
        let names = Names::of(&self.secret, attributes, tags);
        let covered = |effect: usize| {
            let mut known = known.iter().flatten();
            known.any(|purged| purged[effect].covers(&names, fetched_at))
        };
        if covered(0) {
            PurgeStatus::Hard
        } else if covered(1) {
            PurgeStatus::Soft
        } else {
            PurgeStatus::None
        }
    }
}

#[cfg(test)]
mod tests {
    use model::{Host, Path, Scope};

    use super::*;

    fn second(seconds: u64) -> Moment {
        Moment::START.plus(Duration::from_secs(seconds))
    }

    fn purge(scope: &str, effect: Effect) -> Invalidation {
        let scopes = vec![Scope::parse(scope).unwrap()];
        Invalidation { distribution: "shop".parse().unwrap(), scopes, effect }
    }

    fn purge_status(heard: &Tentative, path: &str, fetched: u64) -> PurgeStatus {
        let attributes = Attributes {
            distribution: "shop".parse().unwrap(),
            host: Host::parse("x").unwrap(),
            path: Path::parse(path).unwrap(),
        };
        heard.purge_status(&attributes, &Tags::NONE, second(fetched))
    }

    #[test]
    fn a_purge_covers_what_was_fetched_before_the_node_heard_of_it() {
        let mut heard = Tentative::default();
        heard.note(&Secret::default(), &purge("/a", Effect::Hard), second(100));
        heard.note(&Secret::default(), &purge("/b", Effect::Soft), second(101));
        assert_eq!(purge_status(&heard, "/a", 99), PurgeStatus::Hard);
        assert_eq!(purge_status(&heard, "/a", 100), PurgeStatus::None);
        assert_eq!(purge_status(&heard, "/b", 100), PurgeStatus::Soft);
        assert_eq!(purge_status(&heard, "/c", 99), PurgeStatus::None);
    }

    fn bulk(distribution: &str, urls: usize) -> Invalidation {
        let scopes = (0..urls).map(|url| Scope::parse(&format!("/{url}")).unwrap()).collect();
        Invalidation { distribution: distribution.parse().unwrap(), scopes, effect: Effect::Hard }
    }

    #[test]
    fn a_purge_beyond_a_limit_is_left_to_the_log_and_covers_nothing_else() {
        let most = DISTRIBUTION_SCOPES_MAX;
        let others = (1..SCOPES_MAX / most).map(|site| bulk(&format!("site{site}"), most));
        let full_mesh = others.chain([bulk("blog", most - 1)]).collect();
        for before in [vec![bulk("shop", most - 1)], full_mesh] {
            let mut heard = Tentative::default();
            let last = ["/at", "/above"].map(|path| purge(path, Effect::Hard));
            for purge in before.iter().chain(&last) {
                heard.note(&Secret::default(), purge, second(100));
            }
            let statuses = ["/at", "/above", "/other"].map(|path| purge_status(&heard, path, 99));
            assert_eq!(statuses, [PurgeStatus::Hard, PurgeStatus::None, PurgeStatus::None]);
        }
    }

    #[test]
    fn a_purge_is_remembered_for_a_while_and_then_forgotten() {
        let mut heard = Tentative::default();
        heard.note(&Secret::default(), &purge("/a", Effect::Hard), second(100));
        heard.note(&Secret::default(), &purge("/b", Effect::Hard), second(116));
        assert_eq!(purge_status(&heard, "/a", 99), PurgeStatus::Hard);
        heard.note(&Secret::default(), &purge("/c", Effect::Hard), second(140));
        assert_eq!(purge_status(&heard, "/a", 99), PurgeStatus::None);
        assert_eq!(purge_status(&heard, "/b", 99), PurgeStatus::Hard);
    }
}
