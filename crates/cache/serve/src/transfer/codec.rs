//! An entry on its way to another node. Its times travel as ages, and count from before the request
//! for it was sent, so it never gets younger.

use std::sync::Arc;

use bytes::Bytes;
use caching::Terms;
use control::PurgeStatus;
use http::{HeaderName, StatusCode};
use model::fields::Fields;
use model::object::Head;
use model::{Attributes, DistributionName, Moment, Object, Tags};
use ports::{CachedResponse, Derived, DerivedKind, Entry, Selectors};
use wire::transfer::{CopyHead, CopyKind, Response};

use crate::cache::gate::moving;
use crate::cache::unconfirmed;
use crate::world::World;

/// The head of `entry`; `None` for what each edge derives for itself.
pub(super) fn encode(entry: &Entry, now: Moment) -> Option<Response> {
    let kind = match entry {
        Entry::Varies(Selectors { fields, distribution }) => {
            let names = fields.iter().map(ToString::to_string).collect();
            return Some(Response::Varies(distribution.clone(), names));
        }
        Entry::Object(_) => CopyKind::Object,
        Entry::Manifest(_) => CopyKind::Manifest,
        Entry::Slice(_) => CopyKind::Slice,
        Entry::Derived(derived) => match derived.kind {
            DerivedKind::Delta { ordinary_bytes } => CopyKind::Delta(ordinary_bytes),
            DerivedKind::Compressed | DerivedKind::DictionaryHash | DerivedKind::Image => {
                return None;
            }
        },
    };
    let CachedResponse { object, terms, born_at, .. } = entry.copy()?;
    let Object { attributes, tags, head, body_bytes, .. } = object;
    let Terms { lifetime, stale_while_revalidate, stale_if_error, must_revalidate, no_cache } =
        *terms;
    let urls = [attributes].into_iter().chain(entry.other_urls());
    Some(Response::Copy(Box::new(CopyHead {
        kind,
        distribution: attributes.distribution.clone(),
        urls: urls.map(|url| (url.host.clone(), url.path.clone())).collect(),
        tags: tags.marks().to_vec(),
        status: head.status.as_u16(),
        fields: Fields::pack(&head.headers.unpack()).packed().clone(),
        body_bytes: *body_bytes,
        as_of: head.as_of,
        age: head.age_at(now),
        proof_age: head.proof_age_at(now),
        content_age: now.since(*born_at),
        lifetime,
        stale_while_revalidate,
        stale_if_error,
        must_revalidate,
        no_cache,
    })))
}

pub(super) fn decode_selectors(
    distribution: Option<DistributionName>,
    names: &[String],
) -> Option<Entry> {
    let fields = names.iter().map(|name| HeaderName::from_lowercase(name.as_bytes()).ok());
    Some(Entry::Varies(Selectors { fields: fields.collect::<Option<_>>()?, distribution }))
}

pub(super) fn decode(
    world: &World,
    sent: CopyHead,
    body: Vec<Bytes>,
    requested_at: Moment,
) -> Option<Entry> {
    let head = Head {
        status: StatusCode::from_u16(sent.status).ok()?,
        headers: Fields::restore(sent.fields)?.unpack(),
        as_of: sent.as_of,
        requested_at,
        received_at: requested_at,
        initial_age: sent.age,
        proof_age: sent.proof_age,
    };
    let terms = Terms {
        lifetime: sent.lifetime,
        stale_while_revalidate: sent.stale_while_revalidate,
        stale_if_error: sent.stale_if_error,
        must_revalidate: sent.must_revalidate,
        no_cache: sent.no_cache,
    };
    let url =
        |(host, path)| Arc::new(Attributes { distribution: sent.distribution.clone(), host, path });
    let urls = Vec::from_iter(sent.urls.into_iter().map(url));
    let (url, other_urls) = urls.split_first()?;
    let tags = unconfirmed::from_peer(world, Tags::from_marks(sent.tags));
    let mut object = Object::new(url.clone(), tags, &head, body);
    object.body_bytes = sent.body_bytes;
    let born_at = requested_at.before(sent.content_age).unwrap_or(Moment::START);
    let entry = |copy| match sent.kind {
        CopyKind::Object => Entry::Object(copy),
        CopyKind::Manifest => Entry::Manifest(copy),
        CopyKind::Slice => Entry::Slice(copy),
        CopyKind::Delta(ordinary_bytes) => Entry::Derived(Box::new(Derived {
            copy,
            kind: DerivedKind::Delta { ordinary_bytes },
            other_urls: other_urls.to_vec(),
            is_persistent: true,
        })),
    };
    let plain = entry(CachedResponse::new(object.clone(), terms).born_by(born_at));
    Some(match moving::purge_status(world, &plain) {
        // Like one from a disk, it is stale since the purge, and not only from now on (rule R20).
        PurgeStatus::Soft => entry(CachedResponse::restore(object, terms, born_at)),
        PurgeStatus::None | PurgeStatus::Hard => plain,
    })
}
