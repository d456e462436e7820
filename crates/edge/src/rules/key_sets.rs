//! Fetches the keys at a JWKS URL, once for all requests that wait.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use http::header::{ACCEPT, USER_AGENT};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::limits::rules::{JWKS_RETRY, JWKS_STALE, JWKS_TTL};
use model::rule::ServiceUrl;
use model::{Moment, Party};
use serve::lock;

use super::service;
use crate::Edge;

/// Each key as JSON, with its `kid`.
pub(super) type Keys = Arc<[(Option<String>, String)]>;

/// The keys of issuers of JWTs, by URL.
#[derive(Default)]
pub(crate) struct KeySets(Mutex<BTreeMap<String, KeySet>>);

#[derive(Clone)]
struct KeySet {
    /// The keys of the last fetch that succeeded, and its time.
    keys: Option<(Keys, Moment)>,
    /// The last fetch, which may still run, and when it began.
    fetch: (Shared<BoxFuture<'static, Option<Keys>>>, Moment),
}

/// The keys at `url`. A request only waits for them if there are none, or none is called `key_id`.
pub(super) async fn get(edge: &Arc<Edge>, url: &ServiceUrl, key_id: Option<&str>) -> Option<Keys> {
    let has_key = |keys: &Keys| key_id.is_none() || keys.iter().any(|it| it.0.as_deref() == key_id);
    let (keys, fetch) = {
        let (mut all, now) = (lock(&edge.key_sets.0), edge.world.host.now());
        let known = all.get(url.as_str());
        let keys =
            known.and_then(|it| it.keys.clone()).filter(|(_, at)| now.since(*at) < JWKS_STALE);
        let is_good =
            keys.as_ref().is_some_and(|(keys, at)| now.since(*at) < JWKS_TTL && has_key(keys));
        let fetch = match known.map(|known| &known.fetch) {
            Some((fetch, began)) if is_good || now.since(*began) < JWKS_RETRY => fetch.clone(),
            Some(_) | None => {
                let fetch = fetch(edge.clone(), url.clone()).boxed().shared();
                edge.world.host.spawn(fetch.clone().map(drop).boxed());
                all.retain(|_, it| now.since(it.fetch.1) < JWKS_STALE);
                all.insert(
                    url.to_string(),
                    KeySet { keys: keys.clone(), fetch: (fetch.clone(), now) },
                );
                fetch
            }
        };
        (keys.map(|(keys, _)| keys), fetch)
    };
    match keys {
        Some(keys) if has_key(&keys) => Some(keys),
        keys => fetch.await.or(keys),
    }
}

async fn fetch(edge: Arc<Edge>, url: ServiceUrl) -> Option<Keys> {
    let headers = [(ACCEPT, "application/json"), (USER_AGENT, "Shoal")];
    let headers =
        HeaderMap::from_iter(headers.map(|(name, it)| (name, HeaderValue::from_static(it))));
    let (status, _, body) = service::get(&edge.world, &url, headers, (Party::NOBODY, None)).await?;
    let keys: Keys = policy::rules::jwt::keys(&body).filter(|_| status == StatusCode::OK)?.into();
    lock(&edge.key_sets.0).get_mut(url.as_str())?.keys =
        Some((keys.clone(), edge.world.host.now()));
    Some(keys)
}
