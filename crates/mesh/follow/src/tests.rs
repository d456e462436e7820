//! A node with ports that do nothing, for tests of single steps.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending};
use model::{Instance, Invalidation, LogPosition, Moment, NodeName};
use parking_lot::Mutex;
use wire::exchange::{Finding, Sample};
use wire::log::{Ask, Fate, Submission, Subscribe, Told};

use crate::search::{Pages, Purpose};
use crate::{
    Cache, Channel, Disconnected, Follow, Group, Host, Members, Peer, Peers, Ports, ProposeError,
    Role, Shelf,
};

/// The present time, which stands still.
pub(crate) const NOW: Duration = Duration::from_secs(100);

/// A node that does not lead and hears of no other.
pub(crate) fn quiet() -> Arc<Follow> {
    on_host(Still { is_busy: false })
}

/// The same with another host.
pub(crate) fn on_host(host: impl Host + 'static) -> Arc<Follow> {
    in_group(host, Quiet)
}

/// The same with another group too.
pub(crate) fn in_group(host: impl Host + 'static, group: impl Group + 'static) -> Arc<Follow> {
    let ports = Ports {
        host: Arc::new(host),
        group: Arc::new(group),
        peers: Arc::new(Quiet),
        members: Arc::new(Quiet),
        shelf: Arc::new(Quiet),
        cache: Arc::new(Quiet),
    };
    Follow::new(("quiet".parse().unwrap(), Instance(1)), ports, Arc::default())
}

/// A host whose clock jumps ahead whenever somebody sleeps.
#[derive(Default)]
pub(crate) struct Hasty(Arc<Mutex<Duration>>);

impl Host for Hasty {
    fn now(&self) -> Moment {
        Moment::at(NOW + *self.0.lock())
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        let passed = self.0.clone();
        async move { *passed.lock() += time }.boxed()
    }

    fn dice(&self) -> u128 {
        1
    }
}

/// A host whose clock stands still, and that may be busy.
pub(crate) struct Still {
    pub(crate) is_busy: bool,
}

impl Host for Still {
    fn now(&self) -> Moment {
        Moment::at(NOW)
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'static, ()> {
        pending().boxed()
    }

    fn dice(&self) -> u128 {
        1
    }

    fn is_busy(&self) -> bool {
        self.is_busy
    }
}

struct Quiet;

impl Group for Quiet {
    fn role(&self) -> Role {
        Role::default()
    }

    fn propose(
        &self,
        _: Bytes,
        _: Duration,
    ) -> BoxFuture<'static, Result<(LogPosition, Bytes), ProposeError>> {
        pending().boxed()
    }

    fn confirm(&self, _: Duration) -> BoxFuture<'static, Result<LogPosition, ProposeError>> {
        pending().boxed()
    }
}

impl Peers for Quiet {
    fn submit(
        &self,
        _: &NodeName,
        _: Submission,
    ) -> BoxFuture<'static, Result<Fate, Disconnected>> {
        pending().boxed()
    }

    fn ask(
        &self,
        _: &NodeName,
        _: Ask,
        _: Duration,
    ) -> BoxFuture<'static, Result<Told, Disconnected>> {
        pending().boxed()
    }

    fn follow(
        &self,
        _: &NodeName,
        _: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>> {
        pending().boxed()
    }

    fn follow_connected(
        &self,
        _: usize,
        _: Subscribe,
    ) -> BoxFuture<'static, Result<Channel, Disconnected>> {
        pending().boxed()
    }
}

impl Members for Quiet {
    fn peers(&self) -> Vec<Peer> {
        Vec::new()
    }
}

impl Shelf for Quiet {
    fn last(&self) -> LogPosition {
        LogPosition::ZERO
    }

    fn entries(&self) -> u64 {
        0
    }

    fn append(&self, _: LogPosition, _: &[Bytes]) {}

    fn replace(&self, _: LogPosition, _: Bytes) {}

    fn sync(&self, _: LogPosition) -> BoxFuture<'_, ()> {
        async {}.boxed()
    }
}

impl Cache for Quiet {
    fn stop_old(&self) -> u64 {
        0
    }

    fn search(&self, _: &Invalidation, _: Purpose) -> Pages {
        Box::new(std::iter::empty())
    }

    fn judge(&self, _: &Sample) -> Finding {
        Finding::Unknown
    }
}
