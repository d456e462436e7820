//! Fetches the keys of an issuer of JWTs, once for all requests that wait.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use http::header::{ACCEPT, USER_AGENT};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::limits::rules::{JWKS_RETRY, JWKS_STALE, JWKS_TTL};
use model::rule::{Jwk, ServiceUrl, discovery_url};
use model::{DistributionName, Moment, Party};
use parking_lot::Mutex;
use serde_json::Value;
use serve::World;
use wire::traffic::KeyError;

use super::service;
use crate::Edge;

/// Errors in one answer to a query.
const ERRORS_MAX: usize = 100;

pub(super) type Keys = Arc<[Jwk]>;

/// Where the keys are.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    /// At this URL.
    Jwks(String),
    /// At the URL that this issuer publishes by OpenID discovery.
    Issuer(String),
}

/// The keys of issuers of JWTs, by site: one may reach a source that another may not.
#[derive(Default)]
pub(crate) struct KeySets(Mutex<BTreeMap<(DistributionName, Source), KeySet>>);

#[derive(Clone)]
struct KeySet {
    /// The keys of the last fetch that succeeded, and its time.
    keys: Option<(Keys, Moment)>,
    /// The last fetch, which may still run, and when it began.
    fetch: (Shared<BoxFuture<'static, Option<Keys>>>, Moment),
    /// Why the last fetch that has ended failed.
    error: Option<KeyError>,
}

/// A URL, and what went wrong there.
struct Failure(String, String);

/// The fetches of the last minutes that have failed.
pub fn key_errors(edge: &Edge) -> Vec<KeyError> {
    let now = edge.world.host.now();
    let all = edge.key_sets.0.lock();
    let recent = all.values().filter(|set| now.since(set.fetch.1) < JWKS_TTL);
    recent.filter_map(|set| set.error.clone()).take(ERRORS_MAX).collect()
}

/// The keys at `source`. A request only waits for them if there are none, or none is called `key_id`.
pub(super) async fn get(
    edge: &Arc<Edge>,
    (site, source): (&DistributionName, Source),
    key_id: Option<&str>,
) -> Option<Keys> {
    let id = (site.clone(), source);
    let has_key = |keys: &Keys| key_id.is_none_or(|id| keys.iter().any(|key| key.get("kid") == id));
    let (keys, fetch) = {
        let mut all = edge.key_sets.0.lock();
        let now = edge.world.host.now();
        let known = all.get(&id);
        let keys =
            known.and_then(|it| it.keys.clone()).filter(|(_, at)| now.since(*at) < JWKS_STALE);
        let is_good =
            keys.as_ref().is_some_and(|(keys, at)| now.since(*at) < JWKS_TTL && has_key(keys));
        let fetch = match known.map(|known| &known.fetch) {
            Some((fetch, began)) if is_good || now.since(*began) < JWKS_RETRY => fetch.clone(),
            Some(_) | None => {
                let error = known.and_then(|known| known.error.clone());
                let fetch = refresh(edge.clone(), id.clone()).boxed().shared();
                edge.world.host.spawn(fetch.clone().map(drop).boxed());
                all.retain(|_, it| now.since(it.fetch.1) < JWKS_STALE);
                all.insert(id, KeySet { keys: keys.clone(), fetch: (fetch.clone(), now), error });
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

async fn refresh(edge: Arc<Edge>, (site, source): (DistributionName, Source)) -> Option<Keys> {
    let fetched = fetch(&edge.world, &site, &source).await;
    let error = fetched.as_ref().err().map(|Failure(url, cause)| KeyError {
        site: site.to_string(),
        // A query may have a secret.
        url: url.split('?').next().unwrap_or_default().replace(char::is_control, " "),
        cause: cause.replace(char::is_control, " "),
    });
    let mut all = edge.key_sets.0.lock();
    let set = all.get_mut(&(site, source))?;
    if let Some((error, authenticator)) = error.as_ref().zip(edge.ports.authenticator.as_ref())
        && set.error.as_ref() != Some(error)
    {
        authenticator.log_key_error(error);
    }
    set.error = error;
    let keys = fetched.ok()?;
    set.keys = Some((keys.clone(), edge.world.host.now()));
    Some(keys)
}

async fn fetch(world: &World, site: &DistributionName, source: &Source) -> Result<Keys, Failure> {
    let url = match source {
        Source::Jwks(url) => url.clone(),
        Source::Issuer(issuer) => discover(world, site, issuer).await?,
    };
    let body = download(world, site, &url).await?;
    let cause = match policy::rules::jwt::keys(&body) {
        Some(keys) if !keys.is_empty() => return Ok(keys.into()),
        Some(_) => "it has no key for signatures",
        None if text_at(&body, "jwks_uri").is_some() => {
            "this is a discovery document: remove jwks_url, and give only issuer"
        }
        None => "the response is no JWKS",
    };
    Err(Failure(url, cause.to_owned()))
}

/// The URL of the issuer's keys (OpenID Connect Discovery §4.3).
async fn discover(world: &World, site: &DistributionName, issuer: &str) -> Result<String, Failure> {
    let url = discovery_url(issuer);
    let body = download(world, site, &url).await?;
    let cause = match (text_at(&body, "issuer"), text_at(&body, "jwks_uri")) {
        (Some(other), _) if discovery_url(&other) != url => {
            format!("it describes another issuer, {other:.200}")
        }
        (Some(_), Some(keys)) if keys.starts_with("https://") || url.starts_with("http://") => {
            return Ok(keys);
        }
        (Some(_), Some(_)) => "its jwks_uri has no HTTPS".to_owned(),
        _ => "the response is no discovery document".to_owned(),
    };
    Err(Failure(url, cause))
}

async fn download(world: &World, site: &DistributionName, url: &str) -> Result<Bytes, Failure> {
    let fail = |cause: String| Failure(format!("{url:.500}"), cause);
    let parsed =
        ServiceUrl::parse(url).map_err(|error| fail(format!("expected {}", error.expected)))?;
    let headers = [(ACCEPT, "application/json"), (USER_AGENT, "Shoal")];
    let headers =
        HeaderMap::from_iter(headers.map(|(name, it)| (name, HeaderValue::from_static(it))));
    match service::get(world, site, &parsed, headers, (Party::NOBODY, None)).await {
        Ok((StatusCode::OK, _, body)) => Ok(body),
        Ok((status, ..)) if status.is_redirection() => {
            Err(fail(format!("status {}, and redirects are not followed", status.as_u16())))
        }
        Ok((status, ..)) => Err(fail(format!("status {}", status.as_u16()))),
        Err(error) => Err(fail(error.to_string())),
    }
}

fn text_at(json: &[u8], key: &str) -> Option<String> {
    Some(serde_json::from_slice::<Value>(json).ok()?.get(key)?.as_str()?.to_owned())
}
