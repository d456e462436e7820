//! The recipe of an image. Its key is the hash of the original, so further URLs for the same file,
//! such as those with a random query, cause no further computation.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use caching::Coding;
use futures_util::{FutureExt, StreamExt};
use http::HeaderMap;
use model::image::{ImageFailure, Transform};
use model::limits::images::{FILE_BYTES_MAX, JOB_BYTES_MIN, QUEUE_BYTES_MAX};
use model::limits::versioned::DICTIONARY_BYTES_MAX;
use model::{CacheKey, DistributionName};
use ports::body::Cut;
use ports::{Body, Chunk, DerivedKind};

use crate::cache_request::{CacheBypass, CacheRequest};
use crate::derived::input::{self, Encoded};
use crate::derived::{self, IMAGE};
use crate::fill::sources::Computed;
use crate::lend;
use crate::lineage::Lineage;
use crate::quota::QuotaPermit;
use crate::race::yield_now;
use crate::world::World;

/// How long a file is not tried again after a worker has refused it.
const FAILURE_TTL: Duration = Duration::from_secs(24 * 60 * 60);

/// An original in memory, and what to make of it.
pub(super) struct Job {
    pub(super) key: CacheKey,
    pub(super) bytes: u64,
    site: DistributionName,
    transform: Transform,
    original: Encoded,
    _memory: QuotaPermit,
}

impl Job {
    /// Reads and hashes the `body` of a response with `headers`.
    pub(super) async fn read(
        world: &World,
        site: &DistributionName,
        transform: Transform,
        headers: &HeaderMap,
        body: Body,
    ) -> Result<Job, ImageFailure> {
        let announced = body.bytes().unwrap_or_default();
        let mut memory = world.fills.images.input_bytes.empty_permit(site);
        let mut original = Encoded { pieces: Vec::new(), coding: Coding::of(headers) };
        let mut hasher = Box::new(blake3::Hasher::new());
        let mut stream = body.into_stream();
        while let Some(chunk) = stream.next().await {
            let Chunk::Data(piece) = chunk.map_err(|_| ImageFailure::Damaged)? else { continue };
            let bytes = hasher.update(&piece).count().max(announced);
            if bytes > FILE_BYTES_MAX {
                return Err(ImageFailure::TooLarge);
            } else if !memory.resize(bytes) {
                return Err(ImageFailure::Overload);
            }
            original.pieces.push(piece);
            yield_now().await;
        }
        let key = CacheKey::of(&[
            b"image",
            site.as_str().as_bytes(),
            hasher.finalize().as_bytes(),
            transform.to_string().as_bytes(),
        ]);
        Ok(Job {
            key,
            bytes: hasher.count(),
            site: site.clone(),
            transform,
            original,
            _memory: memory,
        })
    }

    /// The result from memory, from a computation in progress, or from a new one.
    pub(super) async fn result(
        self,
        world: &Arc<World>,
        request: &CacheRequest,
        lineage: Lineage,
    ) -> Result<Bytes, ImageFailure> {
        let key = self.key;
        let failure = || world.fills.marks.bad_images.get(key, world.host.now());
        let body = if let Some(failure) = failure() {
            return Err(failure);
        } else if let Some(entry) = derived::find(world, request, &key) {
            lend::body(&world.host, &entry, Cut::Whole)
        } else {
            let request = CacheRequest { bypass: CacheBypass::None, ..request.clone() };
            let compute = || self.compute(world.clone(), lineage).boxed();
            IMAGE
                .fill(world, &request, key, None, compute)
                .expect("viewers wait for it")
                .into_body(None)
        };
        let result = body.collect(|_| true).await.ok().flatten();
        result.ok_or_else(|| failure().unwrap_or(ImageFailure::Overload))
    }

    async fn compute(self, world: Arc<World>, lineage: Lineage) -> Option<Computed> {
        match self.run(&world).await {
            Ok(file) => {
                world.fills.images.counts.add(&self.site, |counts| counts.computed += 1);
                Some(Computed {
                    key: self.key,
                    kind: DerivedKind::Image,
                    lineage,
                    body: Body::from_bytes(file),
                })
            }
            Err(ImageFailure::Overload) => None,
            Err(failure) => {
                world.fills.marks.bad_images.set(self.key, failure, world.host.now(), FAILURE_TTL);
                None
            }
        }
    }

    async fn run(&self, world: &World) -> Result<Bytes, ImageFailure> {
        let processor = world.image_processor.as_ref().ok_or(ImageFailure::Unchanged)?;
        let mut queued = world.fills.images.queue_bytes.empty_permit(&self.site);
        let bytes = if self.original.coding.is_some() {
            DICTIONARY_BYTES_MAX as u64
        } else {
            self.bytes.max(JOB_BYTES_MIN)
        };
        // Half of the queue is for viewers who wait.
        let reserve = if self.transform.is_optional() { QUEUE_BYTES_MAX / 2 } else { 0 };
        if !queued.resize(bytes + reserve) || !queued.resize(bytes) {
            return Err(ImageFailure::Overload);
        }
        let original = self.original.clone();
        let pieces = match original.coding {
            None => original.pieces,
            Some(_) => {
                let decoded = input::compute(world, move |it| Some(original.decode(it))).await;
                vec![decoded.ok_or(ImageFailure::Overload)?.ok_or(ImageFailure::TooLarge)?.into()]
            }
        };
        processor.transform(&self.site, &pieces, self.transform).await
    }
}
