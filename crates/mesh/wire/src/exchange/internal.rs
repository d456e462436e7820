//! The parts of a question that released protocols send as headers. Only this module knows their
//! names.

use std::sync::Arc;

use http::{HeaderMap, HeaderName, HeaderValue};
use model::fields::RequestMetadata;
use model::fields::stored::CONTEXT;
use model::image::Transform;
use model::redirect::{Accepts, Location, RedirectTarget};
use model::rollout::RolloutId;
use model::{Path, RequestHeaders};

use super::{DeltaRequest, Question, Selection};

const RAW_QUERY: &str = "x-forwarded-raw-query";
const RULE_HEADERS: &str = "x-forwarded-shoal-rules";
const UNKNOWN_VIEWER: &str = "x-forwarded-shoal-unknown";
const POOL_MEMBER: &str = "x-forwarded-shoal-member";
const BACKGROUND: &str = "x-forwarded-shoal-background";
/// Origins get it too.
const REQUEST_ID: &str = "shoal-request-id";
const IMAGE: &str = "x-forwarded-shoal-image";
const SOURCE_TAGS: &str = "x-forwarded-shoal-tags";
const TARGET: &str = "x-forwarded-shoal-target";
/// An `ETag`, or empty for [`Accepts::Nothing`].
const TARGET_ETAG: &str = "x-forwarded-shoal-target-etag";
/// Since protocol 8.
const ADMITTED: &str = "x-forwarded-shoal-admitted";
const DELTA_HASHES: &str = "x-forwarded-shoal-delta-hashes";
const DELTA_PATH: &str = "x-forwarded-shoal-delta-path";
const PREFETCH: &str = "shoal-prefetch";
const VERSION: &str = "shoal-version";
const BEHAVIOR: &str = "shoal-behavior";
const ORIGIN: &str = "shoal-origin";
/// It is never sent, but older nodes use it within themselves.
const PORT: &str = "shoal-port";

/// In the answer with a delta.
const ORDINARY_BYTES: HeaderName = HeaderName::from_static("x-forwarded-shoal-delta-instead");

/// Removes these headers from what a viewer, a function or a peer has sent.
#[inline]
pub fn remove_internal(request: &mut RequestHeaders) {
    request.remove_uncommon(is_internal);
}

/// The headers of the answer with a delta, whose new file has `bytes` with ordinary compression.
pub fn delta_headers(bytes: u64) -> HeaderMap {
    HeaderMap::from_iter([(ORDINARY_BYTES, bytes.into())])
}

/// The inverse of [`delta_headers`].
pub fn ordinary_bytes(answer: &HeaderMap) -> Option<u64> {
    answer.get(ORDINARY_BYTES)?.to_str().ok()?.parse().ok()
}

fn is_internal(name: &HeaderName) -> bool {
    match name.as_str() {
        RAW_QUERY | RULE_HEADERS | UNKNOWN_VIEWER | POOL_MEMBER | DELTA_HASHES | DELTA_PATH
        | BACKGROUND | IMAGE | SOURCE_TAGS | REQUEST_ID | PREFETCH | VERSION | BEHAVIOR
        | ORIGIN | PORT | TARGET | TARGET_ETAG | ADMITTED => true,
        _ => name == CONTEXT,
    }
}

/// The lines to add to the headers of `question`. The port travels with the host.
pub(super) fn encode(question: &Question) -> Vec<(&'static str, Vec<u8>)> {
    let Question { headers, version, selection, delta, tier, .. } = question;
    let RequestMetadata {
        port: _,
        has_raw_query,
        is_prefetch,
        is_background,
        is_unknown_viewer,
        is_admitted,
        pool_member,
        rule_headers,
        image,
        source_tags,
        redirect_target,
        request_id,
    } = &headers.metadata;
    let bytes = |value: &HeaderValue| value.as_bytes().to_vec();
    let target_etag = redirect_target.as_ref().and_then(|it| match &it.accepts {
        Accepts::Any => None,
        Accepts::Etag(etag) => Some(bytes(etag)),
        Accepts::Nothing => Some(Vec::new()),
    });
    let lines = [
        // It holds for one hop.
        (RAW_QUERY, has_raw_query.then(|| tier.as_str().into())),
        (RULE_HEADERS, rule_headers.as_deref().map(bytes)),
        (REQUEST_ID, request_id.as_deref().map(bytes)),
        (IMAGE, image.map(|it| it.to_string().into())),
        (SOURCE_TAGS, source_tags.as_deref().map(bytes)),
        (TARGET, redirect_target.as_ref().map(|it| bytes(&it.location.reveal()))),
        (TARGET_ETAG, target_etag),
        (UNKNOWN_VIEWER, is_unknown_viewer.then(|| "1".into())),
        (ADMITTED, is_admitted.then(|| "1".into())),
        (POOL_MEMBER, pool_member.map(|mark| format!("{mark:016x}").into())),
        (DELTA_HASHES, delta.as_ref().map(|it| hex::encode(it.hashes.as_flattened()).into())),
        (DELTA_PATH, delta.as_ref().map(|it| it.old_path.as_str().into())),
        (PREFETCH, is_prefetch.then(|| "1".into())),
        (BACKGROUND, is_background.then(|| "1".into())),
        (VERSION, (*version != RolloutId::default()).then(|| version.0.to_string().into())),
        (BEHAVIOR, selection.as_ref().map(|it| bytes(&it.path_pattern))),
        (ORIGIN, selection.as_ref().and_then(|it| it.origin.as_ref().map(bytes))),
    ];
    lines.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// Moves these lines from the headers of `question` into its fields.
pub(super) fn decode(question: &mut Question) {
    let lines = Vec::from_iter(question.headers.iter().filter(|(name, _)| is_internal(name)));
    if lines.is_empty() {
        return;
    }
    let get =
        |name: &str| lines.iter().find(|(it, _)| it.as_str() == name).map(|(_, value)| *value);
    let text = |name: &str| get(name)?.to_str().ok();
    question.version = text(VERSION).and_then(|it| it.parse().ok()).unwrap_or_default();
    question.selection = get(BEHAVIOR).map(|pattern| {
        Box::new(Selection { path_pattern: pattern.clone(), origin: get(ORIGIN).cloned() })
    });
    question.delta = text(DELTA_PATH).and_then(|path| {
        let mut hashes = [[0; 32]; 2];
        hex::decode_to_slice(text(DELTA_HASHES)?, hashes.as_flattened_mut()).ok()?;
        Some(Box::new(DeltaRequest { old_path: Path::parse(path).ok()?, hashes }))
    });
    let redirect_target = text(TARGET).and_then(Location::parse).map(|location| {
        let accepts = match get(TARGET_ETAG) {
            None => Accepts::Any,
            Some(etag) if etag.is_empty() => Accepts::Nothing,
            Some(etag) => Accepts::Etag(etag.clone()),
        };
        Arc::new(RedirectTarget { location, accepts })
    });
    question.headers.metadata = RequestMetadata {
        port: question.headers.metadata.port,
        has_raw_query: text(RAW_QUERY) == Some(question.tier.as_str()),
        is_prefetch: get(PREFETCH).is_some(),
        is_background: get(BACKGROUND).is_some(),
        is_unknown_viewer: get(UNKNOWN_VIEWER).is_some(),
        is_admitted: get(ADMITTED).is_some(),
        pool_member: text(POOL_MEMBER).and_then(|it| u64::from_str_radix(it, 16).ok()),
        image: text(IMAGE).and_then(Transform::parse),
        source_tags: get(SOURCE_TAGS).cloned().map(Arc::new),
        redirect_target,
        request_id: get(REQUEST_ID).cloned().map(Arc::new),
        rule_headers: get(RULE_HEADERS).cloned().map(Arc::new),
    };
    remove_internal(&mut question.headers);
}
