//! What a derived object inherits from its inputs, so that every purge of one covers it (rule R3).

use std::sync::Arc;

use bytes::Bytes;
use caching::Terms;
use control::{PurgeStatus, State};
use http::HeaderMap;
use model::object::Head;
use model::{Attributes, Moment, Object, Tags};
use ports::entry::proof::Proof;
use ports::{CachedResponse, Derived, DerivedKind, Entry};

/// That of one input, or of several.
#[derive(Clone, Debug)]
pub(crate) struct Lineage {
    /// The URL under which the first input is stored.
    pub(crate) url: Arc<Attributes>,
    pub(crate) other_urls: Vec<Arc<Attributes>>,
    pub(crate) tags: Tags,
    /// Position, proof and age. The fields are the result's own.
    pub(crate) head: Head,
    pub(crate) born_at: Moment,
    /// `None` if an input is for one viewer only. Then so is the result.
    pub(crate) terms: Option<Terms>,
}

impl Lineage {
    pub(crate) fn of_entry(entry: &Entry) -> Option<Lineage> {
        let CachedResponse { object, terms, born_at, .. } = entry.copy()?;
        Some(Lineage {
            url: object.attributes.clone(),
            other_urls: entry.other_urls().to_vec(),
            tags: object.tags.clone(),
            head: object.head.with(HeaderMap::new()),
            born_at: *born_at,
            terms: Some(*terms),
        })
    }

    /// All URLs and tags of both, their oldest position, weakest proof, shortest lifetime and
    /// strictest privacy.
    pub(crate) fn merge(mut self, other: Lineage, state: &State, now: Moment) -> Lineage {
        let is_any_purged = self.is_purged(state) || other.is_purged(state);
        self.other_urls.extend([other.url].into_iter().chain(other.other_urls));
        self.tags = self.tags.merge(&other.tags);
        self.head.as_of = self.head.as_of.min(other.head.as_of);
        self.born_at = self.born_at.min(other.born_at);
        Proof::of(&other.head).weaken(&mut self.head, now);
        self.terms = self.terms.zip(other.terms).map(|(own, theirs)| {
            let lifetime = theirs.lifetime.saturating_add(self.head.age_at(now));
            Terms {
                lifetime: own.lifetime.min(lifetime.saturating_sub(other.head.age_at(now))),
                stale_while_revalidate: own
                    .stale_while_revalidate
                    .min(theirs.stale_while_revalidate),
                stale_if_error: own.stale_if_error.min(theirs.stale_if_error),
                must_revalidate: own.must_revalidate || theirs.must_revalidate,
                no_cache: own.no_cache || theirs.no_cache,
            }
        });
        // The newer input's URL may have been purged between the two fetches. That covers neither
        // input, but would cover every result for as long as the older one is cached.
        if !is_any_purged && self.is_purged(state) {
            self.head.as_of = state.applied();
        }
        self
    }

    /// The result with `body`, if it may be stored.
    pub(crate) fn into_entry(
        self,
        kind: DerivedKind,
        is_persistent: bool,
        body: Vec<Bytes>,
    ) -> Option<Entry> {
        let Lineage { url, other_urls, tags, head, born_at, terms } = self;
        let copy =
            CachedResponse::new(Object::new(url, tags, &head, body), terms?).born_by(born_at);
        Some(Entry::Derived(Box::new(Derived { copy, kind, other_urls, is_persistent })))
    }

    fn is_purged(&self, state: &State) -> bool {
        let mut urls = self.other_urls.iter().chain([&self.url]);
        urls.any(|url| state.purge_status(url, &self.tags, self.head.as_of) == PurgeStatus::Hard)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use model::{Host, LogPosition, Path};

    use super::*;

    const NOW: u64 = 100;

    fn at(seconds: u64) -> Moment {
        Moment::at(Duration::from_secs(seconds))
    }

    /// An input that was fetched in this `second`, which is also its path, tag and position.
    fn input(second: u64, lifetime: u64) -> Lineage {
        let path = Path::parse(&format!("/{second}")).unwrap();
        let host = Host::parse("a.example").unwrap();
        Lineage {
            url: Arc::new(Attributes { distribution: "a".parse().unwrap(), host, path }),
            other_urls: Vec::new(),
            tags: Tags::from_marks(vec![second]),
            head: Head {
                status: http::StatusCode::OK,
                headers: HeaderMap::new(),
                as_of: LogPosition::new(0, second),
                requested_at: at(second),
                received_at: at(second),
                initial_age: Duration::ZERO,
                proof_age: Duration::ZERO,
            },
            born_at: at(second),
            terms: Some(Terms {
                lifetime: Duration::from_secs(lifetime),
                stale_while_revalidate: None,
                stale_if_error: Some(Duration::from_secs(second)),
                must_revalidate: false,
                no_cache: false,
            }),
        }
    }

    fn in_both_orders(one: Lineage, other: Lineage) -> [Option<Entry>; 2] {
        [(one.clone(), other.clone()), (other, one)].map(|(first, second)| {
            let both = first.merge(second, &State::default(), at(NOW));
            both.into_entry(DerivedKind::Compressed, false, Vec::new())
        })
    }

    #[test]
    fn result_has_the_worst_of_each_input() {
        for entry in in_both_orders(input(10, 500), input(90, 30)).map(Option::unwrap) {
            let CachedResponse { object, terms, born_at, .. } = entry.copy().unwrap();
            let mut paths = [&object.attributes, &entry.other_urls()[0]].map(|it| it.path.as_str());
            paths.sort_unstable();
            assert_eq!(paths, ["/10", "/90"]);
            assert_eq!(object.tags.marks(), [10, 90]);
            assert_eq!(object.head.as_of.index(), 10);
            assert_eq!(*born_at, at(10));
            assert_eq!(object.head.proof_age_at(at(NOW)).as_secs(), 90);
            assert_eq!(terms.ttl_at(object.head.age_at(at(NOW))), 20);
            assert_eq!(terms.stale_if_error, Some(Duration::from_secs(10)));
        }
    }

    #[test]
    fn result_of_a_private_input_is_not_stored() {
        let private = Lineage { terms: None, ..input(1, 9) };
        assert!(in_both_orders(private, input(2, 9)).iter().all(Option::is_none));
    }

    #[test]
    fn result_is_versioned_only_if_all_inputs_are() {
        let tags = Tags::of(State::default().secret(), [model::tag::VERSIONED].into_iter());
        let versioned = Lineage { tags, ..input(1, 9) };
        for (other, expected) in [(versioned.clone(), true), (input(2, 9), false)] {
            for entry in in_both_orders(versioned.clone(), other) {
                assert_eq!(entry.unwrap().copy().unwrap().object.tags.is_versioned(), expected);
            }
        }
    }
}
