//! Generated requests for uncacheable responses, sent directly and through Shoal: origin and viewer
//! see the same both ways, and the origin sees each request once.
//!
//! Requests go through one node and through three tiers, over HTTP/1.1, 2 and 3. The direct request
//! is HTTP/1.1, as are those of Shoal to this origin. [`compare`] has all that may differ. Each run
//! has a new seed, and `SHOAL_DIFFERENTIAL_SEED` repeats one.

mod compare;
mod generate;
mod message;
mod origin;
mod viewer;

use std::time::SystemTime;

use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, stream};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::cluster::connector::{self, Connector};
use crate::cluster::stage;
use crate::conformance::run::RUNTIME;
use crate::conformance::shapes::{Shape, panic_checks, shapes};
use crate::conformance::viewer::Version;
use message::{Request, Response};
use origin::{Origin, Resource};

/// Cases for each situation, mesh and version of HTTP.
const CASES: usize = 150;
/// Cases under way at once.
const CONCURRENCY: usize = 8;
/// Failed cases that are printed whole; of the others, only what differs.
const REPORTED_MAX: usize = 12;
/// `SHOAL_DIFFERENTIAL_SEED` chooses other requests.
const DEFAULT_SEED: u64 = 1;

/// What Shoal knows about a URL when the request arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Situation {
    CachingDisabled,
    /// The edge has seen one uncacheable response for it.
    KnownUncacheable,
    FirstRequest,
}

/// A request, and what the origin has at its URL.
struct Case {
    situation: Situation,
    version: Version,
    request: Request,
    resource: Resource,
}

#[test]
fn with_caching_disabled_requests_and_responses_pass_unchanged() {
    run(Situation::CachingDisabled, false);
}

#[test]
fn through_a_tunnel_requests_and_responses_pass_unchanged() {
    run(Situation::CachingDisabled, true);
}

#[test]
fn for_a_url_known_to_be_uncacheable_requests_and_responses_pass_unchanged() {
    run(Situation::KnownUncacheable, false);
}

#[test]
fn a_first_request_differs_only_as_documented() {
    run(Situation::FirstRequest, false);
}

fn run(situation: Situation, has_tunnel: bool) {
    let seed = match std::env::var("SHOAL_DIFFERENTIAL_SEED") {
        Ok(seed) => seed.parse().expect("SHOAL_DIFFERENTIAL_SEED is a number"),
        Err(_) => DEFAULT_SEED,
    };
    eprintln!("{situation:?}: SHOAL_DIFFERENTIAL_SEED={seed}");
    let failures = RUNTIME
        .block_on(failures(situation, has_tunnel, seed))
        .expect("the mesh and the origin run");
    let (whole, others) = failures.split_at(failures.len().min(REPORTED_MAX));
    let others = others.iter().filter_map(|failure| failure.lines().next());
    let others: String = others.map(|line| format!("\n{line:.200}")).collect();
    let reported = format!("{}\n{others}", whole.join("\n\n"));
    assert!(failures.is_empty(), "{} cases of seed {seed} fail:\n\n{reported}", failures.len());
}

async fn failures(situation: Situation, has_tunnel: bool, seed: u64) -> Result<Vec<String>> {
    // A peer that gets no CPU for 400 ms counts as silent, and its requests are sent again.
    let _turn = stage::turn_alone().await?;
    let (origin, mut rng) = (Origin::start().await?, StdRng::seed_from_u64(seed));
    let site = format!("differential-{situation:?}-{has_tunnel}").to_lowercase();
    let directory = tempfile::tempdir()?;
    let mut connectors = Vec::new();
    let mut cases = Vec::new();
    let _panics = panic_checks().await?;
    for shape in shapes().await? {
        let mut settings = settings(situation, &origin)?;
        if has_tunnel {
            let token = connector::create(shape.admins()[0], &site).await?;
            let connector =
                Connector::start(&token, &origin.address.to_string(), directory.path())?;
            connector.says("is connected to", shape.admins().len()).await?;
            connectors.push(connector);
            let keys = format!("[[origins]]\ndomain_name = 'tunnel://{site}'\nhttp_port = 80");
            settings.extend(keys.parse::<toml::Table>()?);
        }
        shape.publish(&site, &settings).await?;
        for version in [Version::Http1, Version::Http2, Version::Http3] {
            cases.extend((0..CASES).map(|_| (shape, version, rng.random::<u64>())));
        }
    }
    let (origin, site) = (&origin, &site);
    let outcomes = stream::iter(cases).map(async |(shape, version, seed)| {
        // With a host of its own, no case marks or invalidates the URL of another.
        let host = format!("{seed:x}.{site}.test");
        let case = generate::case(&mut StdRng::seed_from_u64(seed), situation, version, host);
        let error = check(shape, origin, &case).await.err()?;
        let Case { request, resource, .. } = case;
        Some(format!("{}, {version:?}: {error:#}\n{request}\nfor {resource}", shape.name))
    });
    let outcomes: Vec<Option<String>> = outcomes.buffer_unordered(CONCURRENCY).collect().await;
    let stray = origin.stray_requests().into_iter();
    let stray = stray.map(|request| format!("no viewer waited for {request}"));
    Ok(outcomes.into_iter().flatten().chain(stray).collect())
}

fn settings(situation: Situation, origin: &Origin) -> Result<toml::Table> {
    let mut text = format!("[[origins]]\nhttp_port = {}\n", origin.address.port());
    if situation == Situation::CachingDisabled {
        text.push_str("[default_cache_behavior]\ncache_policy = \"CachingDisabled\"\n");
    }
    Ok(text.parse()?)
}

/// What both ends saw of one request.
struct Exchange {
    at_origin: Request,
    at_viewer: Response,
    /// Whether the origin got a request for a slice before it.
    is_second: bool,
}

async fn check(shape: &Shape, origin: &Origin, case: &Case) -> Result<()> {
    let Case { situation, version, request, resource } = case;
    if *situation == Situation::KnownUncacheable {
        let (plain, resource) = (generate::plain_get(request), resource.without_server_error());
        let sent = viewer::send(shape, *version, &plain);
        observe(origin, &plain, &resource, sent).await.context("the request before")?;
    }
    let sent = viewer::send_http1(origin.address, request);
    let direct = observe(origin, request, resource, sent).await.context("without Shoal")?;
    let proxied =
        observe(origin, request, resource, viewer::send(shape, *version, request)).await?;
    let differences = compare::differences(case, &direct, &proxied);
    ensure!(differences.is_empty(), "{}\ngot {}", differences.join("; "), proxied.at_viewer);
    Ok(())
}

/// Awaits `sent` while the origin has `resource`. Exactly one request must reach the origin, unless
/// a slice comes in a form whose bytes may not be its range.
async fn observe(
    origin: &Origin,
    request: &Request,
    resource: &Resource,
    sent: impl Future<Output = Result<Response>>,
) -> Result<Exchange> {
    origin.serve(&request.host, resource);
    let response = tokio::time::timeout(stage::DEADLINE, sent).await;
    let mut seen = origin.take_requests(&request.host);
    let at_viewer = response.context("no complete response in time")??;
    let all: String = seen.iter().map(|request| format!("\nsaw {request}")).collect();
    let is_uncountable = resource.is_chunked && resource.response.headers.has("content-encoding");
    let is_second =
        seen.len() == 2 && is_uncountable && seen[0].headers.all("range") == ["bytes=0-1048575"];
    ensure!(
        seen.len() == 1 || is_second,
        "the origin saw {} requests{all}\ngot {at_viewer}",
        seen.len()
    );
    Ok(Exchange { at_origin: seen.remove(is_second.into()), at_viewer, is_second })
}

#[expect(clippy::disallowed_methods, reason = "the origin dates its responses")]
fn http_date() -> String {
    httpdate::fmt_http_date(SystemTime::now())
}
