//! The recipe of an image. Its key has the hash of the original and the geometry of the result, so
//! further URLs for the same file or the same pixels cause no further computation.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use caching::Coding;
use futures_util::FutureExt;
use model::CacheKey;
use model::image::{ImageFailure, Transform};
use ports::body::Cut;
use ports::{Body, DerivedKind, ImageClient, ImageJob};

use super::download::Download;
use crate::cache_request::{CacheBypass, CacheRequest};
use crate::derived::input::{self, Encoded};
use crate::derived::{self, IMAGE};
use crate::fill::sources::Computed;
use crate::lend;
use crate::lineage::Lineage;
use crate::upstream::UpstreamResponse;
use crate::world::World;

/// How long a file is not tried again after a worker has refused it.
const FAILURE_TTL: Duration = Duration::from_secs(24 * 60 * 60);

/// So much of a body without a length is read before it reserves the memory for a large one.
const UNRESERVED_BYTES: u64 = 128 * 1024;

/// An original in memory, and what to make of it.
pub(super) struct Job {
    /// That of the original's bytes and the transform.
    pub(super) key: CacheKey,
    pub(super) bytes: u64,
    hash: blake3::Hash,
    transform: Transform,
    original: Encoded,
    pub(super) work: Box<dyn ImageJob>,
}

impl Job {
    /// Waits for memory, and reads and hashes the body of `response`. That can still be sent afterwards.
    pub(super) async fn read(
        world: &World,
        request: &CacheRequest,
        transform: Transform,
        response: &mut UpstreamResponse,
    ) -> Result<Job, ImageFailure> {
        let processor = world.image_processor.as_ref().ok_or(ImageFailure::Unchanged)?;
        let coding = Coding::of(&response.head.headers);
        let site = request.site();
        let client = ImageClient {
            site: site.clone(),
            party: request.party,
            is_background: transform.is_optional(),
        };
        let mut download = Download::of(mem::replace(&mut response.body, Body::Empty));
        let work = async {
            if download.bytes.is_none() {
                download.read_past(UNRESERVED_BYTES).await?;
            }
            let work = processor.admit(client, download.bytes.filter(|_| coding.is_none())).await?;
            download.read_past(work.bytes_max()).await?;
            if download.hasher.count() > work.bytes_max() {
                Err(ImageFailure::TooLarge)
            } else {
                Ok(work)
            }
        };
        let work = work.await;
        let hash = download.hasher.finalize();
        let bytes = download.hasher.count();
        let pieces = download.pieces.clone();
        response.body = download.into_body();
        let work = work?;
        let text = transform.without_flags().to_string();
        let key = key(request, &hash, &text);
        Ok(Job { key, bytes, hash, transform, original: Encoded { pieces, coding }, work })
    }

    /// The result for one viewer, which neither uses nor leaves any work for others.
    pub(super) async fn own_result(
        &mut self,
        world: &World,
        request: &CacheRequest,
    ) -> Result<Bytes, ImageFailure> {
        self.inspect(world).await?;
        self.run(world, request).await
    }

    /// The result from memory, from a computation in progress, or from a new one.
    pub(super) async fn shared_result(
        mut self,
        world: &Arc<World>,
        request: &CacheRequest,
        lineage: Lineage,
    ) -> Result<Bytes, ImageFailure> {
        let failure = |key| world.fills.marks.bad_images.get(key, world.host.now());
        failure(self.key).map_or(Ok(()), Err)?;
        let pixels = self.inspect(world).await.inspect_err(|it| mark(world, self.key, *it))?;
        let key = key(request, &self.hash, &pixels);
        failure(key).map_or(Ok(()), Err).inspect_err(|it| mark(world, self.key, *it))?;
        let body = if let Some(entry) = derived::find(world, request, &key) {
            lend::body(&world.host, &entry, Cut::Whole)
        } else {
            let request = CacheRequest { bypass: CacheBypass::None, ..request.clone() };
            let compute = || self.compute(world.clone(), request.clone(), key, lineage).boxed();
            IMAGE
                .fill(world, &request, key, None, compute)
                .expect("viewers wait for it")
                .into_body(None)
        };
        let result = body.collect(|_| true).await.ok().flatten();
        result.ok_or_else(|| failure(key).unwrap_or(ImageFailure::Overload))
    }

    async fn compute(
        mut self,
        world: Arc<World>,
        request: CacheRequest,
        key: CacheKey,
        lineage: Lineage,
    ) -> Option<Computed> {
        let file =
            self.run(&world, &request).await.inspect_err(|it| mark(&world, key, *it)).ok()?;
        Some(Computed { key, kind: DerivedKind::Image, lineage, body: Body::from_bytes(file) })
    }

    async fn inspect(&mut self, world: &World) -> Result<String, ImageFailure> {
        let pieces = mem::take(&mut self.original.pieces);
        let pieces = match self.original.coding {
            None => pieces,
            coding => {
                let decode =
                    move |it: &dyn ports::Encoders| Some(Encoded { pieces, coding }.decode(it));
                let decoded = input::compute(world, decode).await.ok_or(ImageFailure::Overload)?;
                let fits = |it: &Vec<u8>| it.len() as u64 <= self.work.bytes_max();
                vec![decoded.filter(fits).ok_or(ImageFailure::TooLarge)?.into()]
            }
        };
        self.work.inspect(pieces, self.transform).await
    }

    async fn run(&mut self, world: &World, request: &CacheRequest) -> Result<Bytes, ImageFailure> {
        let file = self.work.run().await?;
        world.fills.images.counts.add(request.site(), |counts| counts.computed += 1);
        Ok(file)
    }
}

fn key(request: &CacheRequest, original: &blake3::Hash, result: &str) -> CacheKey {
    CacheKey::of(&[
        b"image",
        request.site().as_str().as_bytes(),
        original.as_bytes(),
        result.as_bytes(),
    ])
}

fn mark(world: &World, key: CacheKey, failure: ImageFailure) {
    if failure != ImageFailure::Overload {
        world.fills.marks.bad_images.set(key, failure, world.host.now(), FAILURE_TTL);
    }
}
