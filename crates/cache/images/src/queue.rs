//! A queue for memory and workers. It is fair by the cost of jobs: between sites, and then between
//! the addresses of a site. Background jobs get what the others leave.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::limits::images::WAITING_MAX;
use model::{DistributionName, Party};
use parking_lot::{Mutex, MutexGuard};
use ports::ImageClient;
use tokio::sync::oneshot;

/// The sites, or the addresses of one, whose past costs are remembered while the queue is busy.
const CLIENTS_MAX: usize = 4_096;

/// What a queue gives out.
#[derive(Clone, Copy, Default)]
pub(crate) struct Capacity {
    pub(crate) bytes: u64,
    /// The part of these that one site may hold. Beside other sites, it may hold the same fraction of
    /// what they leave, so that slow originals of a few sites never take everything.
    pub(crate) site_bytes: u64,
    /// Jobs at a time for viewers, and in the background.
    pub(crate) jobs: [usize; 2],
}

#[derive(Clone)]
pub(crate) struct FairQueue(Arc<Mutex<State>>);

/// A job's part of the capacity, until it is dropped.
pub(crate) struct Permit {
    queue: FairQueue,
    number: u64,
}

#[derive(Default)]
struct State {
    capacity: Capacity,
    /// Oldest first.
    waiting: Vec<Waiter>,
    held: BTreeMap<u64, (ImageClient, u64)>,
    last_number: u64,
    /// For viewers, and for the background.
    shares: [Shares; 2],
}

struct Waiter {
    client: ImageClient,
    bytes: u64,
    cost: u64,
    grant: oneshot::Sender<Permit>,
}

#[derive(Default)]
struct Shares {
    sites: VirtualTime<DistributionName>,
    parties: BTreeMap<DistributionName, VirtualTime<Party>>,
}

/// Start-time fair queueing (Goyal, Vin and Cheng, 1996): the job with the earliest start is next.
struct VirtualTime<K> {
    now: u64,
    /// When the last job of each client ends, if that is later.
    ends: BTreeMap<K, u64>,
}

impl Capacity {
    /// Whether a site may hold its `own` bytes, if that leaves `free` ones.
    fn allows(&self, own: u64, free: u64) -> bool {
        own * (self.bytes - self.site_bytes) <= free.saturating_mul(self.site_bytes)
    }

    /// The most that one job of `client` can get.
    pub(crate) fn bytes_max(&self, client: &ImageClient) -> u64 {
        if client.is_background { self.site_bytes.min(self.bytes / 2) } else { self.site_bytes }
    }
}

impl FairQueue {
    pub(crate) fn new(capacity: Capacity) -> FairQueue {
        FairQueue(Arc::new(Mutex::new(State { capacity, ..State::default() })))
    }

    pub(crate) fn bytes_max(&self, client: &ImageClient) -> u64 {
        self.lock().capacity.bytes_max(client)
    }

    /// Waits for a job's turn and its `bytes`; `None` if too many of its site wait.
    pub(crate) async fn acquire(
        &self,
        client: &ImageClient,
        bytes: u64,
        cost: u64,
    ) -> Option<Permit> {
        let (grant, permit) = oneshot::channel();
        self.update(|state| {
            if state.waiting.iter().filter(|it| it.client.site == client.site).count() < WAITING_MAX
            {
                state.waiting.push(Waiter { client: client.clone(), bytes, cost, grant });
            }
        });
        permit.await.ok()
    }

    /// Makes a `change`, and then starts the jobs that can.
    fn update(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.lock();
        state.waiting.retain(|it| !it.grant.is_closed());
        change(&mut state);
        let granted = Vec::from_iter(std::iter::from_fn(|| state.start_next()));
        if state.held.is_empty() {
            state.shares = Default::default();
        }
        // A permit that nobody takes is dropped, which needs the lock.
        drop(state);
        for (number, grant) in granted {
            drop(grant.send(Permit { queue: self.clone(), number }));
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl Permit {
    pub(crate) fn shrink_to(&self, bytes: u64) {
        self.queue.update(|state| {
            state.held.entry(self.number).and_modify(|(_, held)| *held = bytes.min(*held));
        });
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.queue.update(|state| drop(state.held.remove(&self.number)));
    }
}

impl State {
    /// Smaller jobs do not overtake the one whose turn it is, or it would wait for ever.
    fn start_next(&mut self) -> Option<(u64, oneshot::Sender<Permit>)> {
        let mut site_bytes = BTreeMap::<_, u64>::new();
        for (client, bytes) in self.held.values() {
            *site_bytes.entry(&client.site).or_default() += bytes;
        }
        let free = self.capacity.bytes - site_bytes.values().sum::<u64>();
        let is_within_share = |it: &Waiter| {
            let own = site_bytes.get(&it.client.site).unwrap_or(&0) + it.bytes;
            self.capacity.allows(own, free.saturating_sub(it.bytes))
        };
        let order = |client: &ImageClient| {
            let shares = &self.shares[usize::from(client.is_background)];
            let party = shares.parties.get(&client.site).map_or(0, |it| it.lead(&client.party));
            (client.is_background, shares.sites.lead(&client.site), party)
        };
        let eligible = self.waiting.iter().enumerate().filter(|(_, it)| is_within_share(it));
        let (at, next) = eligible.min_by_key(|(_, it)| order(&it.client))?;
        if !self.has_room(next) {
            return None;
        }
        let Waiter { client, bytes, cost, grant } = self.waiting.remove(at);
        let Shares { sites, parties } = &mut self.shares[usize::from(client.is_background)];
        sites.charge(&client.site, cost);
        parties.entry(client.site.clone()).or_default().charge(&client.party, cost);
        self.last_number += 1;
        self.held.insert(self.last_number, (client, bytes));
        Some((self.last_number, grant))
    }

    fn has_room(&self, Waiter { client, bytes, .. }: &Waiter) -> bool {
        let of_class =
            self.held.values().filter(|(it, _)| it.is_background == client.is_background);
        let class_bytes: u64 = of_class.clone().map(|(_, bytes)| bytes).sum();
        let all_bytes: u64 = self.held.values().map(|(_, bytes)| bytes).sum();
        let has_job = of_class.count() < self.capacity.jobs[usize::from(client.is_background)];
        let leaves_half = !client.is_background || class_bytes + bytes <= self.capacity.bytes / 2;
        has_job && leaves_half && all_bytes + bytes <= self.capacity.bytes
    }
}

impl<K: Ord + Clone> VirtualTime<K> {
    /// By how much `client` has had more than its share.
    fn lead(&self, client: &K) -> u64 {
        self.ends.get(client).map_or(0, |end| end - self.now)
    }

    fn charge(&mut self, client: &K, cost: u64) {
        self.now += self.lead(client);
        let is_full = self.ends.len() >= CLIENTS_MAX;
        self.ends.retain(|_, end| *end > self.now && !is_full);
        self.ends.insert(client.clone(), self.now + cost);
    }
}

impl<K> Default for VirtualTime<K> {
    fn default() -> Self {
        VirtualTime { now: 0, ends: BTreeMap::new() }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    const ONE_AT_A_TIME: Capacity = Capacity { bytes: 90, site_bytes: 90, jobs: [1, 1] };
    const BY_MEMORY: Capacity = Capacity { bytes: 90, site_bytes: 60, jobs: [usize::MAX; 2] };

    /// A letter for the site and a digit for the address. A `-` is for the background.
    fn client(name: &str) -> ImageClient {
        let site = name[..1].parse().unwrap();
        let party = Party::of([192, 0, 2, name.as_bytes()[1]].into());
        ImageClient { site, party, is_background: name.ends_with('-') }
    }

    async fn order(jobs: &[(&str, u64)]) -> String {
        let queue = FairQueue::new(ONE_AT_A_TIME);
        let order = Mutex::new(Vec::new());
        let job = async |&(name, cost): &(&str, u64)| {
            let _permit = queue.acquire(&client(name), 1, cost).await;
            order.lock().push(name.to_owned());
            tokio::task::yield_now().await;
        };
        join_all(jobs.iter().map(job)).await;
        order.into_inner().join(" ")
    }

    #[tokio::test]
    async fn sites_share_by_cost_however_many_viewers_they_have() {
        let jobs = [[("a1", 30), ("a2", 30), ("a3", 30)].as_slice(), &[("b1", 10); 4]].concat();
        assert_eq!(order(&jobs).await, "a1 b1 b1 b1 a2 b1 a3");
    }

    #[tokio::test]
    async fn addresses_of_a_site_share_by_cost() {
        let jobs = [("a1", 30), ("a1", 30), ("a2", 10), ("a2", 10)];
        assert_eq!(order(&jobs).await, "a1 a2 a2 a1");
    }

    #[test]
    fn site_and_background_leave_memory_to_the_others() {
        let queue = FairQueue::new(BY_MEMORY);
        let take = |name, bytes| queue.acquire(&client(name), bytes, 1).now_or_never().flatten();
        let first = take("a1", 60).unwrap();
        assert!(take("a2", 1).is_none() && take("b1", 21).is_none());
        let second = take("b1", 20).unwrap();
        assert!(take("c1", 6).is_some());
        drop(second);
        first.shrink_to(10);
        let _background = take("b1-", 45).unwrap();
        assert!(take("c1-", 1).is_none() && take("a2", 20).is_some());
    }

    #[test]
    fn only_so_many_of_a_site_wait() {
        let queue = FairQueue::new(BY_MEMORY);
        let [own, other] = ["a1", "b1"].map(client);
        let _held = queue.acquire(&own, 60, 1).now_or_never();
        let mut waiting =
            Vec::from_iter((0..WAITING_MAX).map(|_| queue.acquire(&own, 1, 1).boxed()));
        assert!(waiting.iter_mut().all(|it| it.now_or_never().is_none()));
        assert!(matches!(queue.acquire(&own, 1, 1).now_or_never(), Some(None)));
        assert!(matches!(queue.acquire(&other, 1, 1).now_or_never(), Some(Some(_))));
    }
}
