//! The log, the edges and the provider's zone of a run, and what happens to them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use control::{Change, Command, CommandId, Envelope, Fingerprint, State, Times};
use model::dns::DnsRecord;
use model::resource::{Document, Kind};
use model::{Instance, LogPosition, Member, Secret, Tiers};
use parking_lot::{Mutex, MutexGuard};
use serde_json::json;

use super::RecordsMutant;
use crate::dice::Dice;
use crate::executor::Clock;

pub(super) const APEX: &str = "shop.example";
pub(super) const WWW: &str = "www.shop.example";
/// The domain that the operator removes and adds.
pub(super) const IMAGES: &str = "img.shop.example";
pub(super) const ZONE: &str = "cdn.shop.example";
pub(super) const TTL: Duration = Duration::from_secs(30);

/// Records by their names.
pub(super) type Records = BTreeMap<String, Vec<DnsRecord>>;

pub(super) struct World {
    pub(super) clock: Clock,
    pub(super) mutant: Option<RecordsMutant>,
    inner: Mutex<Inner>,
}

pub(super) struct Inner {
    pub(super) rng: Dice,
    pub(super) state: Arc<State>,
    pub(super) term: u64,
    pub(super) edges: Vec<Edge>,
    /// What the provider lists, and what its name server gives a little later.
    pub(super) listed: Records,
    pub(super) served: Records,
    /// Until when the provider fails.
    pub(super) flaky_until: Duration,
    /// When the leader or the provider's settings last changed, which restarts its timers.
    pub(super) restarted_at: Duration,
    pub(super) has_delegate: bool,
    pub(super) has_images: bool,
    /// The TTL in the provider's settings.
    ttl_seconds: u64,
    /// When the operator last removed `delegate` or the domain.
    pub(super) removed_at: Option<Duration>,
}

pub(super) struct Edge {
    pub(super) member: Member,
    pub(super) dead_since: Option<Duration>,
}

impl Edge {
    pub(super) fn ip(&self) -> IpAddr {
        self.member.address.ip()
    }
}

impl World {
    pub(super) fn new(clock: Clock, mut rng: Dice, mutant: Option<RecordsMutant>) -> World {
        let edge = |number: usize| Edge {
            member: Member {
                name: format!("edge-{number}").parse().expect("a DNS label"),
                instance: Instance(number as u64),
                region: format!("region-{}", number % 3).parse().expect("a DNS label"),
                tiers: Tiers::ALL,
                capacity: 100,
                address: ([198, 51, 100, number as u8], 7_000).into(),
            },
            dead_since: None,
        };
        let mut inner = Inner {
            edges: (1..=rng.within(3..=6)).map(edge).collect(),
            has_delegate: rng.chance(50),
            rng,
            state: Arc::default(),
            term: 0,
            listed: Records::new(),
            served: Records::new(),
            flaky_until: Duration::ZERO,
            restarted_at: Duration::ZERO,
            has_images: true,
            ttl_seconds: if mutant == Some(RecordsMutant::ShortTtl) { 1 } else { TTL.as_secs() },
            removed_at: None,
        };
        let mut members =
            Vec::from_iter(inner.edges.iter().map(|it| it.member.clone())).into_iter();
        let form = |founder| Command::Form {
            mesh: "sim".into(),
            founder,
            times: Times::default(),
            secret: Secret::new(1),
        };
        for command in members
            .next()
            .map(form)
            .into_iter()
            .chain(members.map(|member| Command::Join { member, replaces: None }))
        {
            inner.apply(command).expect("a mesh is formed");
        }
        inner.configure(inner.has_delegate);
        World { clock, mutant, inner: Mutex::new(inner) }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    pub(super) fn next_term(&self) -> u64 {
        let mut inner = self.lock();
        inner.restarted_at = self.clock.now();
        inner.term += 1;
        inner.term
    }

    /// Kills or revives one. Most stay alive.
    pub(super) fn toggle_edge(&self) {
        let inner = &mut *self.lock();
        let dead = inner.edges.iter().filter(|it| it.dead_since.is_some()).count();
        let may_die = 2 * (dead + 1) < inner.edges.len();
        let at = inner.rng.below(inner.edges.len());
        let edge = &mut inner.edges[at];
        edge.dead_since = (edge.dead_since.is_none() && may_die).then(|| self.clock.now());
        if self.mutant == Some(RecordsMutant::AliasFollowsHealth) {
            let is_healthy = inner.edges.iter().all(|it| it.dead_since.is_none());
            inner.restarted_at = self.clock.now();
            inner.configure(inner.has_delegate && is_healthy);
        }
    }

    pub(super) fn toggle_delegate(&self) {
        let inner = &mut *self.lock();
        inner.has_delegate = !inner.has_delegate;
        inner.restarted_at = self.clock.now();
        inner.removed_at = Some(self.clock.now());
        inner.configure(inner.has_delegate);
    }

    pub(super) fn toggle_domain(&self) {
        let inner = &mut *self.lock();
        inner.has_images = !inner.has_images;
        inner.restarted_at = self.clock.now();
        inner.removed_at = Some(self.clock.now());
        inner.configure(inner.has_delegate);
    }

    pub(super) fn make_flaky(&self, time: Duration) {
        self.lock().flaky_until = self.clock.now() + time;
    }

    pub(super) fn heal(&self) {
        self.lock().edges.iter_mut().for_each(|it| it.dead_since = None);
    }
}

impl Inner {
    pub(super) fn apply(&mut self, command: Command) -> Result<(), String> {
        let state = Arc::make_mut(&mut self.state);
        let index = state.applied().index() + 1;
        let entry = (Envelope::new(CommandId(index.into()), command), Fingerprint::default());
        state
            .apply(LogPosition::new(0, index), &[entry])
            .remove(0)
            .verdict
            .map_err(|it| it.to_string())
    }

    fn configure(&mut self, has_delegate: bool) {
        let provider = json!({
            "name": "main", "kind": "program", "name_servers": ["ns.example"],
            "ttl_seconds": self.ttl_seconds, "delegate": has_delegate.then_some(ZONE),
        });
        let domains = &[APEX, WWW, IMAGES][..2 + usize::from(self.has_images)];
        let site =
            json!({ "name": "shop", "aliases": domains, "origin": "http://app", "dns": "main" });
        let put =
            |(kind, json)| Change::put(Document::deserialize_as(kind, json).expect("a document"));
        let changes =
            Vec::from([(Kind::DnsProvider, provider), (Kind::Distribution, site)].map(put));
        self.apply(Command::Apply(changes.into())).expect("valid settings");
    }
}
