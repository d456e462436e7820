//! Fetches from other nodes the files that the log names, and knows what this node still lacks.

use std::collections::BTreeSet;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::Context;
use follow::Follow;
use follow::nodes::{Handlers, Nodes};
use futures_util::future::select;
use futures_util::{StreamExt, stream};
use machine::Machine;
use model::purging::Digest;
use model::{Need, NodeName};
use parking_lot::Mutex;
use ports::Countries;
use text::aws::AwsCredentials;
use tokio::time::sleep;
use wire::files::{GetFilePart, KeepBucketKeys, PART_BYTES};

use crate::config::Config;
use crate::data::THREADS;
use crate::data::mesh_files::MeshFiles;
use crate::serving::countries::Atlas;

/// The least and the longest pause between two rounds, and that while a file is missing.
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(600);
const RETRY: Duration = Duration::from_secs(1);
/// A node that has just joined knows no live peer yet. After so many rounds, it is ready anyway.
const FIRST_ROUNDS: u32 = 15;

/// What sites need of this node.
pub(crate) struct Needs {
    pub(crate) files: Arc<MeshFiles>,
    pub(crate) node_key: AwsCredentials,
    atlas: Arc<Atlas>,
    follow: Arc<Follow>,
    nodes: Arc<dyn Nodes>,
    /// The keys that were not to be had in the last round.
    missing: Mutex<Vec<Digest>>,
    has_started: AtomicBool,
}

impl Needs {
    pub(crate) fn new(
        config: &Config,
        follow: Arc<Follow>,
        nodes: Arc<dyn Nodes>,
        atlas: Arc<Atlas>,
    ) -> anyhow::Result<Arc<Needs>> {
        let files = MeshFiles::open(&config.data_dir);
        let files = files.with_context(|| format!("{}: mesh-files", config.data_dir.display()))?;
        let files = Arc::new(files);
        let node_key = config.origins.credentials()?;
        let (missing, has_started) = Default::default();
        Ok(Arc::new(Needs { files, node_key, atlas, follow, nodes, missing, has_started }))
    }

    pub(crate) fn lacking(&self) -> Vec<Need> {
        let countries = (!self.atlas.are_known()).then_some(Need::Countries);
        let node_key = self.node_key.current().is_err().then_some(Need::NodeKey);
        let mut keys = self.missing.lock().clone();
        keys.retain(|digest| !self.files.has(*digest));
        countries.into_iter().chain(node_key).chain(keys.into_iter().map(Need::of_key)).collect()
    }

    /// Whether it has just started, and lacks what it cannot do without. Only that delays its
    /// readiness: a file that no node has must not take the other sites out of a load balancer.
    pub(crate) fn is_starting(&self) -> bool {
        let state = self.follow.replica.state();
        !self.has_started.load(Relaxed)
            && (state.countries().is_some() && !self.atlas.are_known()
                || state.bucket_keys().into_iter().any(|it| !self.files.has(it)))
    }

    /// Runs for as long as the node does.
    pub(crate) async fn keep(self: Arc<Self>) {
        let replica = &self.follow.replica;
        let mut rounds = 0_u32;
        loop {
            let seen = replica.applied();
            rounds = rounds.saturating_add(self.follow.is_caught_up().into());
            let is_complete = self.round().await;
            self.has_started.fetch_or(is_complete || rounds >= FIRST_ROUNDS, Relaxed);
            let pause = if is_complete { PAUSE_MAX } else { RETRY };
            sleep(PAUSE_MIN).await;
            let changed = replica.changed().until(|| (replica.applied() != seen).then_some(()));
            select(changed, pin!(sleep(pause))).await;
        }
    }

    /// Returns whether nothing is left to do.
    async fn round(&self) -> bool {
        // In this order: a state from before catching up may lack files.
        let is_current = self.follow.is_caught_up();
        let state = Arc::clone(&self.follow.replica.state());
        let (keys, countries) = (state.bucket_keys(), state.countries());
        let mut missing = Vec::new();
        for key in &keys {
            missing.extend((!self.fetch(*key).await).then_some(*key));
        }
        let has_countries = match countries {
            Some(digest) => self.fetch(digest).await,
            None => true,
        };
        let is_complete = is_current && has_countries && missing.is_empty();
        let used = BTreeSet::from_iter(keys.into_iter().chain(countries));
        let (files, atlas) = (self.files.clone(), self.atlas.clone());
        let settled = THREADS.call(move || {
            if is_current && files.use_countries(countries)? {
                atlas.look()?;
            }
            if is_complete {
                files.sweep(&used, Machine.now());
            }
            anyhow::Ok(())
        });
        if let Ok(Err(error)) = settled.await {
            tracing::warn!("the mesh's database of countries is not used: {error:#}");
        }
        *self.missing.lock() = missing;
        is_complete
    }

    /// Returns whether this node has the file now.
    async fn fetch(&self, digest: Digest) -> bool {
        if self.files.has(digest) {
            return true;
        }
        let mut members = self.follow.members.peers();
        members.retain(|it| it.alive && it.name != self.follow.name);
        let state = self.follow.replica.state();
        let region = state.member(&self.follow.name).map(|it| it.region.clone());
        drop(state);
        members
            .sort_by_cached_key(|it| (Some(&it.region) != region.as_ref(), rand::random::<u32>()));
        for peer in members {
            let content = parts(self.nodes.clone(), peer.name, digest);
            match self.files.receive(content, |_| Ok(())).await {
                Ok(received) if received == digest => return true,
                outcome => tracing::debug!(?outcome, "a file of the mesh was not fetched"),
            }
        }
        false
    }
}

fn parts(nodes: Arc<dyn Nodes>, peer: NodeName, digest: Digest) -> manage::Upload {
    let next = move |offset: Option<u64>| {
        let (nodes, peer) = (nodes.clone(), peer.clone());
        async move {
            let Some(offset) = offset else { return Ok(None) };
            let part = nodes.ask(&peer, &GetFilePart { digest, offset }).await;
            let part = part.map_err(io::Error::other)?.ok_or(io::ErrorKind::NotFound)?;
            let next = (part.len() == PART_BYTES).then_some(offset + PART_BYTES as u64);
            Ok(Some((part, next)))
        }
    };
    stream::try_unfold(Some(0), next).boxed()
}

/// Lets other nodes fetch and bring files.
pub(crate) fn register(handlers: &mut Handlers, files: &Arc<MeshFiles>) {
    handlers.add(files, |files, GetFilePart { digest, offset }| async move {
        Ok(THREADS.call(move || files.part(digest, offset)).await.unwrap_or_default())
    });
    handlers.add(files, |files, KeepBucketKeys(keys)| async move {
        for key in keys {
            let content = stream::iter([Ok(key.reveal().as_str().to_owned().into())]);
            if let Err(error) = files.receive(content.boxed(), |_| Ok(())).await {
                tracing::warn!("cannot store the key of a bucket: {error:#}");
                return Ok(false);
            }
        }
        Ok(true)
    });
}
