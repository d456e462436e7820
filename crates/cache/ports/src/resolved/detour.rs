//! Detours: a function may rewrite a URL, which keeps its behavior, and it or a rule may choose another
//! origin. Then the URL alone does not tell the next tier how to handle it.

use http::HeaderValue;
use model::key::{KeyHasher, Place};
use model::{CacheBehavior, CacheKey, Distribution};
use policy::function::ChosenOrigin;
use wire::exchange::Selection;

/// Which behavior and origin a request has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Detour {
    /// The path pattern of the behavior; empty for the default behavior.
    pattern: String,
    /// The origin, if one was chosen.
    pub(super) origin: Option<ChosenOrigin>,
}

impl Detour {
    /// The way of requests that `behavior` covers, to `origin` if one is given.
    pub fn along(behavior: &CacheBehavior, origin: Option<ChosenOrigin>) -> Detour {
        let pattern = behavior.path_pattern.as_ref().map_or("", |pattern| pattern.as_str());
        Detour { pattern: pattern.to_owned(), origin }
    }

    /// Whether an origin was chosen.
    pub fn has_origin(&self) -> bool {
        self.origin.is_some()
    }

    /// The index of the behavior, if it is not the default; none if there is no such behavior.
    pub(super) fn place(&self, distribution: &Distribution) -> Option<Option<usize>> {
        if self.pattern.is_empty() {
            return Some(None);
        }
        let is_it = |behavior: &CacheBehavior| {
            behavior.path_pattern.as_ref().is_some_and(|pattern| pattern.as_str() == self.pattern)
        };
        distribution.cache_behaviors.iter().position(is_it).map(Some)
    }

    /// The key for content that comes this way.
    pub(super) fn key(&self, key: &CacheKey) -> CacheKey {
        let mut hasher = KeyHasher::default();
        hasher.part(Place::Detour, key.as_bytes());
        hasher.part(Place::Detour, self.pattern.as_bytes());
        hasher.part(Place::Detour, self.chosen().unwrap_or_default().as_bytes());
        hasher.finish()
    }

    /// The chosen origin as JSON.
    fn chosen(&self) -> Option<String> {
        self.origin.as_ref().map(ChosenOrigin::to_text)
    }

    /// The same for the next tier.
    pub fn selection(&self) -> Option<Selection> {
        Some(Selection {
            path_pattern: HeaderValue::try_from(&self.pattern).ok()?,
            origin: self.chosen().and_then(|text| HeaderValue::try_from(text).ok()),
        })
    }

    /// The inverse of [`Detour::selection`].
    pub fn of_selection(Selection { path_pattern, origin }: &Selection) -> Option<Detour> {
        Some(Detour {
            pattern: path_pattern.to_str().ok()?.to_owned(),
            origin: origin.as_ref().map(|text| ChosenOrigin::from_text(text.as_bytes())),
        })
    }
}
