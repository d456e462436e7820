//! A URL with its distribution and cache behavior, and the URL under which its response is stored.

mod detour;
mod with_origin;

use std::sync::Arc;

use http::HeaderMap;
use model::limits::OTHER_URLS_MAX;
use model::redirect::RedirectTarget;
use model::{Attributes, CacheBehavior, CacheKey, Distribution, Origin, Path, RequestHeaders};
use policy::access::unsigned;
use policy::function::{ChosenOrigin, Flaw};
use policy::origin_response::Rules;
use policy::{OtherBehavior, bypass};

pub use detour::Detour;

/// A URL with its distribution and behavior.
#[derive(Clone)]
pub struct Resolved {
    /// The distribution it belongs to.
    pub distribution: Arc<Distribution>,
    /// The requested URL in canonical form. Purges match it.
    pub requested_url: Arc<Attributes>,
    /// The URL under which the response is stored. Purges match it too.
    pub stored_url: Arc<Attributes>,
    /// The URLs that the request had before it was rewritten, the viewer's first. Purges match
    /// these too.
    earlier: Option<Arc<Vec<Arc<Attributes>>>>,
    /// The index of the behavior that applies, if it is not the default.
    place: Option<usize>,
    /// Set if the URL alone would have another behavior or origin.
    detour: Option<Arc<Detour>>,
}

impl Resolved {
    /// Finds the behavior and the stored URL for `requested_url`.
    pub fn of(distribution: Arc<Distribution>, requested_url: Arc<Attributes>) -> Resolved {
        let place =
            policy::place(&distribution, &policy::resource(&distribution, &requested_url.path));
        Resolved::in_place(distribution, requested_url, place)
    }

    /// The same with the behavior and the origin of `detour`, if they exist.
    pub fn by(
        distribution: Arc<Distribution>,
        requested_url: Arc<Attributes>,
        detour: Detour,
    ) -> Result<Resolved, Flaw> {
        let missing = || Flaw::Invalid("the behavior".into());
        let place = detour.place(&distribution).ok_or_else(missing)?;
        let plain = Resolved::of(distribution.clone(), requested_url.clone());
        if plain.place == place && detour.origin.is_none() {
            return Ok(plain);
        }
        let distribution = match &detour.origin {
            Some(origin) => with_origin::get(&distribution, place, origin)?,
            None => distribution,
        };
        let resolved = Resolved::in_place(distribution, requested_url, place);
        Ok(Resolved { detour: Some(Arc::new(detour)), ..resolved })
    }

    /// The same from the origin or group `id`, unless a function has chosen an origin.
    pub fn at_origin(&self, id: &str) -> Result<Resolved, Flaw> {
        if self.behavior().target_origin_id == id || self.detour().is_some_and(Detour::has_origin) {
            return Ok(self.clone());
        }
        let detour = Detour::along(self.behavior(), Some(ChosenOrigin::called(id)));
        let resolved = Resolved::by(self.distribution.clone(), self.requested_url.clone(), detour)?;
        Ok(Resolved { earlier: self.earlier.clone(), ..resolved })
    }

    /// The same from the origin or group of `other`.
    pub fn at_origin_of(&self, other: &Resolved) -> Result<Resolved, Flaw> {
        let Some(chosen) = other.detour().and_then(|it| it.origin.clone()) else {
            return self.at_origin(&other.behavior().target_origin_id);
        };
        let detour = Detour::along(self.behavior(), Some(chosen));
        let resolved = Resolved::by(self.distribution.clone(), self.requested_url.clone(), detour)?;
        Ok(Resolved { earlier: self.earlier.clone(), ..resolved })
    }

    fn in_place(
        distribution: Arc<Distribution>,
        requested_url: Arc<Attributes>,
        place: Option<usize>,
    ) -> Resolved {
        let resource = policy::resource(&distribution, &requested_url.path);
        let behavior = distribution.behavior_at(place);
        let path = policy::kept_path(&behavior.cache_policy, &resource).unwrap_or(resource);
        let stored_url = match distribution.shared_host(behavior) {
            Some(host) => {
                Arc::new(Attributes { host: host.clone(), path, ..requested_url.as_ref().clone() })
            }
            None if path == requested_url.path => requested_url.clone(),
            None => Arc::new(Attributes { path, ..requested_url.as_ref().clone() }),
        };
        Resolved { distribution, requested_url, stored_url, earlier: None, place, detour: None }
    }

    /// The same as what a request for `before` gets. A purge must find that URL as it would without
    /// the rewrite: also by its index file, and without the parameters that are not in the key.
    pub fn rewritten_from(self, before: &Resolved) -> Resolved {
        let in_key = policy::kept_path(&self.behavior().cache_policy, &before.requested_url.path);
        let own =
            [Some(before.requested_url.path.clone()), Some(before.stored_url.path.clone()), in_key];
        let paths = before.earlier_paths().cloned().chain(own.into_iter().flatten());
        self.with_earlier(paths)
    }

    /// The same for a request that has had these `paths` before.
    pub fn with_earlier(self, paths: impl IntoIterator<Item = Path>) -> Resolved {
        let mut earlier: Vec<Arc<Attributes>> = Vec::new();
        for path in paths {
            if !earlier.iter().chain([&self.requested_url]).any(|known| known.path == path) {
                earlier.push(Arc::new(Attributes { path, ..self.requested_url.as_ref().clone() }));
            }
        }
        Resolved { earlier: (!earlier.is_empty()).then(|| Arc::new(earlier)), ..self }
    }

    /// The same, which purges of these `paths` cover too, as far as a question has room for them.
    pub fn with_other_urls(&self, paths: impl IntoIterator<Item = Path>) -> Resolved {
        let all = self.earlier_paths().cloned().chain(paths);
        self.clone().with_earlier(all.take(OTHER_URLS_MAX))
    }

    /// The same without the parameters of a signature.
    pub fn unsigned(&self) -> Resolved {
        self.with_queries(&unsigned)
    }

    /// The same with another query in each of its URLs.
    pub fn with_queries(&self, change: &dyn Fn(&Path) -> Path) -> Resolved {
        let requested_url = Attributes {
            path: change(&self.requested_url.path),
            ..self.requested_url.as_ref().clone()
        };
        let resolved = Resolved::of(self.distribution.clone(), Arc::new(requested_url));
        resolved.with_earlier(self.earlier_paths().map(change))
    }

    /// The paths that the request had before it was rewritten.
    pub fn earlier_paths(&self) -> impl Iterator<Item = &Path> {
        self.earlier.iter().flat_map(|earlier| earlier.iter()).map(|url| &url.path)
    }

    /// The path that the viewer asked for, if it was rewritten.
    pub fn viewer_path(&self) -> Option<&Path> {
        self.earlier_paths().next()
    }

    /// Whether purges match other URLs than the stored one.
    #[inline]
    pub fn has_other_urls(&self) -> bool {
        self.earlier.is_some() || !Arc::ptr_eq(&self.requested_url, &self.stored_url)
    }

    /// These URLs.
    pub fn other_urls(&self) -> impl Iterator<Item = &Arc<Attributes>> {
        let requested_url = Some(&self.requested_url)
            .filter(|requested_url| !Arc::ptr_eq(requested_url, &self.stored_url));
        requested_url.into_iter().chain(self.earlier.iter().flat_map(|earlier| earlier.iter()))
    }

    /// The restricted behaviors whose signature the request needs.
    #[inline]
    pub fn guards(&self) -> Vec<&CacheBehavior> {
        policy::guards(
            &self.distribution,
            [&self.requested_url.path].into_iter().chain(self.viewer_path()),
        )
    }

    /// The behaviors of the other readings of its path.
    #[inline]
    pub fn other_behaviors(&self) -> Vec<OtherBehavior> {
        policy::other_behaviors(&self.distribution, &self.requested_url.path, self.place)
    }

    /// Why a request with `headers` is in the `bypass` lists of its behavior, if it is.
    pub fn bypass(&self, headers: &HeaderMap) -> Option<bypass::Match> {
        let lists = Some(&self.behavior().bypass).filter(|lists| !lists.is_empty())?;
        bypass::find(
            (&self.distribution, lists),
            &self.requested_url.path,
            self.viewer_path(),
            headers,
        )
    }

    /// The key of the resource in the cache.
    #[inline]
    pub fn key(&self, headers: &RequestHeaders) -> CacheKey {
        let key = self.original_key(headers);
        if let Some(target) = &headers.metadata.redirect_target {
            return target_key(key, target, headers);
        }
        match headers.metadata.image {
            Some(image) => CacheKey::of(&[b"image", key.as_bytes(), image.to_string().as_bytes()]),
            None if headers.metadata.source_tags.is_some() => {
                CacheKey::of(&[b"optimized", key.as_bytes()])
            }
            None => key,
        }
    }

    /// The same for the resource as the origin has it.
    pub fn original_key(&self, headers: &RequestHeaders) -> CacheKey {
        let behavior = self.behavior();
        let key = policy::key(behavior, &self.stored_url, headers);
        let key = policy::salted(&self.distribution, behavior, key);
        let has_rules = !self.distribution.rules.is_empty();
        let key = if has_rules { policy::rules::headers::keyed(key, headers) } else { key };
        let has_dictionaries = self.distribution.versioned_files.is_on();
        let key = if has_dictionaries { policy::dictionary::keyed(key, headers) } else { key };
        self.detour.as_ref().map_or(key, |detour| detour.key(&key))
    }

    /// Another path of the same host, if it has the same behavior and origin.
    pub fn beside(&self, path: Path) -> Option<Resolved> {
        let distribution = self.distribution.clone();
        let requested_url = Arc::new(Attributes { path, ..self.requested_url.as_ref().clone() });
        match self.detour {
            Some(_) => {
                let resolved = Resolved::in_place(distribution, requested_url, self.place);
                Some(Resolved { detour: self.detour.clone(), ..resolved })
            }
            None => {
                Some(Resolved::of(distribution, requested_url)).filter(|it| it.place == self.place)
            }
        }
    }

    /// The distribution's rules for the origin's responses to this URL.
    pub fn origin_rules(&self) -> Rules<'_> {
        Rules { all: &self.distribution.origin_responses, path: &self.stored_url.path }
    }

    /// What the next tier has to know besides the URL.
    pub fn detour(&self) -> Option<&Detour> {
        self.detour.as_deref()
    }

    /// The cache behavior that applies, for the account of the request.
    pub fn target(&self) -> Target {
        Target { distribution: self.distribution.clone(), place: self.place }
    }

    /// The index of that behavior, if it is not the default.
    pub fn place(&self) -> Option<usize> {
        self.place
    }

    /// The cache behavior that applies.
    pub fn behavior(&self) -> &CacheBehavior {
        self.distribution.behavior_at(self.place)
    }
}

/// The key of the bytes to which the resource under `key` redirects. They are stored with the tags of
/// the redirect, so one with other tags must not find them.
#[cold]
fn target_key(key: CacheKey, target: &RedirectTarget, headers: &RequestHeaders) -> CacheKey {
    let tags = headers.metadata.source_tags.as_ref().map_or(&b""[..], |it| it.as_bytes());
    CacheKey::of(&[b"target", key.as_bytes(), target.location.resource().as_bytes(), tags])
}

/// The cache behavior that applied to a request.
#[derive(Clone, Debug)]
pub struct Target {
    /// The distribution.
    pub distribution: Arc<Distribution>,
    /// The index of the behavior, if it is not the default.
    pub place: Option<usize>,
}

impl Target {
    /// The behavior itself.
    pub fn behavior(&self) -> &CacheBehavior {
        self.distribution.behavior_at(self.place)
    }

    /// The origin that has the content; of a group, the preferred one.
    pub fn origin(&self) -> Option<&Origin> {
        let behavior = self.behavior();
        let origin = || self.distribution.origin_of(behavior);
        behavior.fixed_response.is_none().then(origin).flatten()
    }
}
