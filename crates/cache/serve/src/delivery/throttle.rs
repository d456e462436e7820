//! Sends a body no faster than a rule's `bandwidth_limit`.

use std::future::poll_fn;
use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{Either, select};
use futures_util::{StreamExt, stream};
use model::Moment;
use model::rule::BandwidthLimit;
use ports::{Body, BodyError, BodyStream, Chunk};

use super::Delivery;
use super::recall::{Parts, Recall, Watched};
use crate::world::World;

/// Pieces in each second.
const PIECES: u32 = 10;

struct Throttle {
    world: Arc<World>,
    rest: BodyStream,
    held: Bytes,
    /// Its `after_bytes` counts down.
    limit: BandwidthLimit,
    /// When the next piece may be sent.
    due: Moment,
    recall: Parts,
}

impl Delivery {
    /// Limits the speed of `body`.
    pub(crate) fn throttle(&mut self, body: &mut Body, world: &Arc<World>, limit: BandwidthLimit) {
        let bytes = body.bytes();
        if bytes.is_some_and(|bytes| bytes <= limit.after_bytes) {
            return;
        }
        // A sender only looks for purges while it waits for the viewer.
        let recall = Parts::default();
        self.join(&recall);
        self.recall = Recall(Watched::Parts(recall.clone()));
        let rest = mem::replace(body, Body::Empty).into_stream();
        let throttle = Throttle {
            world: world.clone(),
            rest,
            held: Bytes::new(),
            limit,
            due: world.host.now(),
            recall,
        };
        *body =
            Body::Stream { stream: stream::try_unfold(throttle, Throttle::next).boxed(), bytes };
    }
}

impl Throttle {
    async fn next(mut self) -> Result<Option<(Chunk, Throttle)>, BodyError> {
        while self.held.is_empty() {
            match self.rest.next().await.transpose()? {
                Some(Chunk::Data(data)) => self.held = data,
                end => return Ok(end.map(|trailers| (trailers, self))),
            }
        }
        let BandwidthLimit { bytes_per_second, after_bytes } = self.limit;
        let paced = u64::from(bytes_per_second / PIECES);
        let bytes = (self.held.len() as u64).min(if after_bytes > 0 { after_bytes } else { paced });
        let now = self.world.host.now();
        let wait = match now < self.due {
            true => Either::Left(self.world.host.sleep(self.due.since(now))),
            false => Either::Right(std::future::ready(())),
        };
        if let Either::Left(_) = select(poll_fn(|context| self.recall.poll(context)), wait).await {
            return Err(BodyError::Broken("a purge covers it".into()));
        }
        if after_bytes > 0 {
            self.limit.after_bytes -= bytes;
        } else {
            // A late timer is made up for, and a pause of the viewer is not.
            let is_paused = now.since(self.due) > Duration::from_secs(1) / PIECES;
            let start = if is_paused { now } else { self.due };
            self.due = start.plus(Duration::from_secs(bytes) / bytes_per_second);
        }
        Ok(Some((Chunk::Data(self.held.split_to(bytes as usize)), self)))
    }
}
