//! A site with `versioned_files`, in runs with that profile. Each release renames its script, and
//! the origin has only the newest. Its pages are purged, and now and then an old script is.
//!
//! Each response has the time at which the origin made it as its version. The page also has it in
//! its body, under an `ETag` that never changes, so only a purge ends its compressed copy. Viewers
//! have the previous script as a dictionary.

use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use control::Command;
use futures_util::StreamExt;
use http::header::{ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE, ETAG};
use http::{HeaderMap, HeaderValue, StatusCode};
use model::{Distribution, DistributionName, Effect, Host, Invalidation, Scope, VersionedFiles};
use policy::dictionary::{self, AVAILABLE_DICTIONARY, Hash};
use ports::{Body, Chunk, OriginAnswer};

use crate::dice::Dice;
use crate::history::{DeployPurge, DeployResponse, Sighting, StrictPurge};
use crate::origin::X_VERSION;
use crate::stage::Stage;
use crate::{operators, stale_if_error, viewers};

pub(crate) const HOST: &str = "app.example";
pub(crate) const PAGE: &str = "/";
const RELEASE_SECONDS: u64 = 15;
/// Viewers ask for the scripts of so many releases.
const RELEASES: usize = 3;

/// The command that creates the site.
pub(crate) fn founding() -> Command {
    let mut site = Distribution {
        aliases: vec![Host::parse(HOST).expect("a host name")],
        versioned_files: VersionedFiles::Hashed(true),
        ..Distribution::of_origin(name(), "http://app.example").expect("the URL of an origin")
    };
    site.default_cache_behavior.compress = true;
    site.default_cache_behavior.cache_policy.enable_accept_encoding_gzip = true;
    Command::put(site)
}

/// What its origin answers at `now`.
pub(crate) fn answer(target: &str, now: Duration) -> OriginAnswer {
    let (status, lifetime) = match target {
        PAGE => (StatusCode::OK, "max-age=3600"),
        _ if target == script(now, 0) => (StatusCode::OK, "max-age=4"),
        _ => (StatusCode::NOT_FOUND, "max-age=1"),
    };
    let made = HeaderValue::from(u64::try_from(now.as_micros()).unwrap_or(u64::MAX));
    let headers = [(X_VERSION, made), (CACHE_CONTROL, HeaderValue::from_static(lifetime))];
    let mut headers = HeaderMap::from_iter(headers);
    headers.insert("surrogate-key", HeaderValue::try_from(target).expect("a path"));
    let mut body = content(target);
    if target == PAGE {
        headers.insert(ETAG, HeaderValue::from_static("\"page\""));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/html"));
        body = format!("{:01000}", now.as_micros());
    }
    OriginAnswer { status, headers, body: Body::from_bytes(body.into()) }
}

/// The hash of the script at `path`.
pub(crate) fn hash(path: &str) -> Hash {
    dictionary::hash(content(path).as_bytes())
}

fn content(script: &str) -> String {
    format!("{script:>200}")
}

/// Sends requests to all edges, and purges, until the time `until`.
pub(crate) async fn work(stage: Arc<Stage>, mut rng: Dice, until: Duration) {
    while stage.setting.now() < until {
        let old = script(stage.setting.now(), rng.below(RELEASES));
        let target = if rng.chance(30) { PAGE.to_owned() } else { old };
        let edges = stage.ready(stage.setting.scenario.edges());
        if !edges.is_empty() && rng.chance(15) {
            let effect = if target != PAGE && rng.chance(50) { Effect::Soft } else { Effect::Hard };
            purge(&stage, *rng.pick(&edges), &target, effect);
        }
        edges.into_iter().for_each(|node| visit(&stage, node, target.clone()));
        let pause = rng.millis(300..=900);
        stage.setting.clock.sleep(pause).await;
    }
}

fn name() -> DistributionName {
    "app".parse().expect("a DNS label")
}

/// The path of the script that was current so many releases before `now`.
fn script(now: Duration, before: usize) -> String {
    let release = (now.as_secs() / RELEASE_SECONDS).saturating_sub(before as u64);
    format!("/app.a{release:07}.js")
}

fn purge(stage: &Arc<Stage>, node: usize, target: &str, effect: Effect) {
    let target = (target != PAGE).then(|| target.to_owned());
    let scope = target.as_ref().map_or(Scope::Pages, |it| Scope::parse(it).expect("a path"));
    let purge = Invalidation { distribution: name(), scopes: vec![scope], effect };
    let called = stage.setting.now();
    let times =
        StrictPurge { called, fenced: operators::purge(stage, node, stage.new_id(), purge) };
    stage.setting.history.write().deploy_purges.push(DeployPurge { target, effect, times });
}

fn visit(stage: &Arc<Stage>, node: usize, target: String) {
    let Some(process) = stage.process(node).filter(|it| it.is_open()) else { return };
    let own = stage.clone();
    stage.setting.clock.spawn(process.owner, async move {
        let at = own.setting.now();
        let world = &process.edge.world;
        let has_lease = world.ledger.knowledge().valid_until >= Some(world.host.now());
        let mut request = stale_if_error::request(HOST, &target);
        let previous = format!(":{}:", BASE64_STANDARD.encode(hash(&script(at, 1))));
        request.headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip, dcz"));
        request.headers.insert(AVAILABLE_DICTIONARY, previous.try_into().expect("Base64"));
        let response = edge::handle(&process.edge, request).await;
        let mut body = response.body.into_stream();
        let is_content = response.status == StatusCode::OK;
        let headers = response.headers.into_map();
        let Some(made) = viewers::version_of(&headers).filter(|_| is_content) else { return };
        let seen = Sighting { at, node, made: Duration::from_micros(made) };
        let response = DeployResponse { target, is_kept: headers.contains_key("sunset"), seen };
        own.setting.history.write().deploy_responses.push(response);
        // Without a lease, a node has to believe a strong `ETag` (rule R14).
        if has_lease
            && headers.get(CONTENT_ENCODING).is_some_and(|coding| coding == "gzip")
            && let Some(Ok(Chunk::Data(digits))) = body.next().await
            && let Ok(made @ 1..) = String::from_utf8_lossy(&digits).parse()
        {
            let seen = Sighting { at, node, made: Duration::from_micros(made) };
            own.setting.history.write().derived.compressed_pages.push(seen);
        }
    });
}
