//! Invalidations. One is `Completed` once it is fenced.

use std::sync::Arc;

use control::invalidation_batches::Entry;
use model::cloudfront::InvalidationBatch;
use model::limits::SCOPES_MAX;
use model::resource::Kind;
use model::{Distribution, Effect, Invalidation, Level, Path, Scope, Tag, WhenFenced};
use serde_json::{Value, json};

use crate::call::{Call, Response, ok};
use crate::error::{Error, Result};
use crate::store::check_text;
use crate::{id, shape};

/// Characters of a path, and of a tag.
const PATH_CHARS_MAX: usize = 4_000;
const TAG_CHARS_MAX: usize = 256;

pub(crate) async fn create(call: &Call<'_>, distribution: &str) -> Result<Response> {
    let site = find(call, distribution)?;
    if site.purging.when_fenced == WhenFenced::StaleOk {
        let why = "with when_fenced = \"stale-ok\", no invalidation would ever be completed";
        return Err(Error::invalid(format!("{why}: use `shoal purge`, or change that key")));
    }
    let shape::InvalidationBatch { paths, caller_reference } = call.body()?;
    check_text("CallerReference", &caller_reference)?;
    Error::at_most("BatchTooLarge", "Paths", paths.len(), SCOPES_MAX)?;
    let scope = |(at, path): (usize, &String)| {
        scope(site, path).map_err(|problem| Error::invalid(format!("Paths.Items[{at}]: {problem}")))
    };
    let scopes = paths.iter().enumerate().map(scope).collect::<Result<_>>()?;
    let purge = Invalidation { distribution: site.name.clone(), scopes, effect: Effect::Hard };
    let batch = InvalidationBatch { caller_reference, paths: paths.items };
    let (time, is_completed) =
        match call.state.invalidation_batch(&site.name, &batch.caller_reference) {
            Some(first) if first.batch == batch => {
                (first.time, call.has_reached(first.position, Level::Fenced).await)
            }
            _ => {
                let level = call.session.create_invalidation(purge, batch.clone()).await?;
                let state = call.session.log.state();
                let entry = state.invalidation_batch(&site.name, &batch.caller_reference);
                (entry.map_or(call.now(), |entry| entry.time), level == Level::Fenced)
            }
        };
    Ok(call.created(&id_of(site, &batch), answer(site, &batch, time, is_completed)))
}

pub(crate) async fn get(call: &Call<'_>, distribution: &str, id: &str) -> Result<Response> {
    let site = find(call, distribution)?;
    let mut all = call.state.invalidation_batches(&site.name).iter().rev();
    let missing = || Error::new("NoSuchInvalidation", format!("there is no invalidation {id}"));
    let entry = all.find(|entry| id_of(site, &entry.batch) == id).ok_or_else(missing)?;
    let is_completed = call.has_reached(entry.position, Level::Fenced).await;
    Ok(answer(site, &entry.batch, entry.time, is_completed))
}

/// Newest first.
pub(crate) async fn list(call: &Call<'_>, distribution: &str) -> Result<Response> {
    let (site, page) = (find(call, distribution)?, call.page()?);
    let all = call.state.invalidation_batches(&site.name);
    let pending = count_pending(call, all).await;
    let summaries = all.iter().rev().enumerate();
    let mut rest = summaries.map(|(at, it)| summary(site, &it.batch, it.time, at >= pending));
    if !page.marker.is_empty() {
        // If the marker's invalidation is forgotten, so are all older ones.
        rest.find(|summary| summary["Id"] == page.marker);
    }
    let (items, next) = page.cut(rest.collect(), |it| it["Id"].as_str().unwrap_or("").to_owned());
    Ok(page.answer("InvalidationList", items, next))
}

/// The number of a distribution's invalidations that are not completed.
pub(super) async fn in_progress(call: &Call<'_>, distribution: &str) -> usize {
    let Ok(site) = find(call, distribution) else { return 0 };
    count_pending(call, call.state.invalidation_batches(&site.name)).await
}

async fn count_pending(call: &Call<'_>, all: &[Arc<Entry>]) -> usize {
    let positions: Vec<_> = all.iter().map(|entry| entry.position).collect();
    all.len() - call.count_reached(&positions, Level::Fenced).await
}

fn find<'a>(call: &'a Call<'_>, id: &str) -> Result<&'a Distribution> {
    let name = id::key(Kind::Distribution, id).and_then(|key| key.name().parse().ok());
    let site = name.and_then(|name| call.state.distribution(&name));
    let missing = || Error::new("NoSuchDistribution", format!("there is no distribution {id}"));
    site.map(Arc::as_ref).ok_or_else(missing)
}

fn scope(site: &Distribution, path: &str) -> std::result::Result<Scope, String> {
    // Sites from site files have their tags in `Surrogate-Key` and `Cache-Tag`.
    let has_tags = !site.cloudfront_headers || !site.purging.tag_headers.is_empty();
    let parsed = match path.strip_prefix('#') {
        Some(_) if !has_tags => return Err("tags need a distribution with CacheTagConfig".into()),
        Some(tag) if tag.len() <= TAG_CHARS_MAX => Tag::parse(tag).map(Scope::Tag),
        Some(_) => return Err(format!("a tag has at most {TAG_CHARS_MAX} characters")),
        None if !path.starts_with('/') => {
            return Err("expected a path with its /, or a #tag".into());
        }
        None if path.len() > PATH_CHARS_MAX => {
            return Err(format!("a path has at most {PATH_CHARS_MAX} characters"));
        }
        // Only a last `*` is a wildcard. A pattern has no literal one, and covers it with the rest.
        None if !path.ends_with('*') => {
            Path::from_input(path).map(|path| Scope::Url { host: None, path })
        }
        None => Scope::parse(path),
    };
    parsed.map_err(|error| error.to_string())
}

/// All nodes find the same id, also for a request that is repeated.
fn id_of(site: &Distribution, batch: &InvalidationBatch) -> String {
    let hash = blake3::hash(format!("{} {}", site.name, batch.caller_reference).as_bytes());
    id::short('I', u128::from_be_bytes(hash.as_bytes().as_chunks().0[0]))
}

fn summary(site: &Distribution, batch: &InvalidationBatch, time: u64, is_completed: bool) -> Value {
    let status = if is_completed { "Completed" } else { "InProgress" };
    json!({ "Id": id_of(site, batch), "CreateTime": id::timestamp(time), "Status": status })
}

fn answer(
    site: &Distribution,
    batch: &InvalidationBatch,
    time: u64,
    is_completed: bool,
) -> Response {
    let mut content = summary(site, batch, time, is_completed);
    content["InvalidationBatch"] =
        json!({ "Paths": { "Items": batch.paths }, "CallerReference": batch.caller_reference });
    ok("Invalidation", &content)
}
