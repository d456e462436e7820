//! A download: one response that has many slices of a large object, and is cut into them as it
//! arrives.
//!
//! It is read only as far as a reader has asked, so the fastest reader sets the pace, and slower
//! ones find their slices in the cache. It ends when the last request that holds it is gone. The
//! origin need not be able to send any of it again.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Weak};

use caching::Part;
use futures_channel::oneshot;
use model::limits::{SLICE_BYTES, SLICES_AHEAD_MAX};
use model::{CacheKey, Tier};
use parking_lot::{Mutex, MutexGuard};
use ports::BodyStream;

use crate::buffer::FillBuffer;
use crate::buffer::cutter::Cutter;
use crate::cache_request::CacheRequest;
use crate::manifest::Manifest;
use crate::shares::Share;

/// The version of an object, and the tier in which this node fetches it: as a shield, it must not
/// read what it gets from itself as an edge.
type DownloadKey = (CacheKey, Tier);

/// The downloads on one node.
#[derive(Clone, Default)]
pub(crate) struct Downloads(Arc<Mutex<BTreeMap<DownloadKey, Weak<Download>>>>);

impl Downloads {
    pub(crate) fn get(&self, key: DownloadKey) -> Option<Weak<Download>> {
        self.lock().get(&key).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<DownloadKey, Weak<Download>>> {
        self.0.lock()
    }
}

/// A response that is being cut into slices.
pub(crate) struct Download {
    downloads: Downloads,
    pub(crate) request: CacheRequest,
    pub(crate) manifest: Manifest,
    key: DownloadKey,
    /// The number after that of its last slice.
    pub(crate) end: u64,
    progress: Mutex<Progress>,
    _share: Option<Share>,
}

pub(crate) struct Progress {
    /// The first slice that nobody has asked for; `end` once the body has broken off.
    pub(crate) next: u64,
    /// The slices that were asked for and are not complete.
    pub(crate) pending: BTreeMap<u64, Arc<FillBuffer>>,
    /// The rest of the body, once all of these have had their part.
    pub(crate) rest: oneshot::Receiver<Cutter>,
}

/// A download as the source of one slice. Its fills read the body one after another.
pub(crate) struct DownloadPart {
    pub(crate) download: Arc<Download>,
    pub(crate) number: u64,
    pub(crate) body: oneshot::Receiver<Cutter>,
    pub(crate) successor: Option<oneshot::Sender<Cutter>>,
}

impl DownloadPart {
    /// Waits for the earlier slices, and returns this one; `None` if the body has broken off.
    pub(crate) async fn open(&mut self) -> Option<BodyStream> {
        let mut body = (&mut self.body).await.ok()?;
        let bytes = self.download.manifest.slice_bytes(self.number);
        body.skip_to(self.number * SLICE_BYTES)
            .await
            .then(|| body.cut(bytes, self.successor.take()))
    }

    /// Leaves this slice and all later ones to other sources.
    pub(crate) fn break_off(&self) {
        let mut progress = self.download.lock();
        progress.next = self.download.end;
        progress.pending.clear();
    }
}

impl Drop for DownloadPart {
    fn drop(&mut self) {
        self.download.lock().pending.remove(&self.number);
    }
}

impl Download {
    /// The download of `body`, which is this `part` of the object. Nothing is read yet.
    pub(crate) fn begin(
        downloads: &Downloads,
        request: &CacheRequest,
        (manifest, rank): (Manifest, Tier),
        part: Part,
        body: BodyStream,
        share: Option<Share>,
    ) -> Arc<Download> {
        let slices = part.slices();
        let key = (manifest.version(), rank);
        let (sender, rest) = oneshot::channel();
        drop(sender.send(Cutter::new(body, part.range)));
        let progress = Progress { next: slices.start, pending: BTreeMap::new(), rest };
        let download = Arc::new(Download {
            downloads: downloads.clone(),
            request: CacheRequest { interim: None, ..request.clone() },
            manifest,
            key,
            end: slices.end,
            progress: Mutex::new(progress),
            _share: share,
        });
        let mut all = downloads.lock();
        if slices.end - slices.start > 1 || !all.contains_key(&key) {
            all.insert(key, Arc::downgrade(&download));
        }
        drop(all);
        download
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock()
    }

    /// Whether a reader who begins with slice `number` gains anything from it.
    pub(crate) fn is_near(&self, number: u64) -> bool {
        number < self.end && number <= self.lock().next + SLICES_AHEAD_MAX
    }

    /// Whether it answers a request for a range, which shows that the origin serves ranges.
    pub(crate) fn is_of_range(&self) -> bool {
        self.request.slice.is_some()
    }

    /// Whether it goes on up to slice `number`.
    pub(crate) fn reaches(&self, number: u64) -> bool {
        number < self.end
    }

    /// Whether slice `number` is arriving or still to come.
    pub(crate) fn brings(&self, number: u64) -> bool {
        let progress = self.lock();
        let first = progress.pending.first_key_value().map_or(progress.next, |(first, _)| *first);
        (first..self.end).contains(&number)
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        let mut all = self.downloads.lock();
        if all.get(&self.key).is_some_and(|there| there.strong_count() == 0) {
            all.remove(&self.key);
        }
    }
}

impl fmt::Debug for Download {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Download").field(&self.key).finish()
    }
}
