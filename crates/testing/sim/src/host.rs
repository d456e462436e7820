//! The host of one process: its clock, its random numbers and its tasks.
//!
//! Every machine has its own clock, which runs at its own rate and continues when processes end;
//! all share one wall clock. While a node sleeps its clock continues, but its timers do not, like
//! `CLOCK_BOOTTIME` and tokio. Nothing here uses the time of the real machine.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use model::{Moment, NodeName};
use parking_lot::Mutex;
use ports::Account;
use wire::exchange::Sample;

use crate::dice::Dice;
use crate::executor::{Clock, Owner};
use crate::setting::Setting;

/// The wall clock when a run begins.
pub(crate) const WALL_START: Duration = Duration::from_secs(1_800_000_000);

/// A random number from the seed.
pub(crate) fn roll(dice: &Mutex<Dice>) -> u128 {
    let mut dice = dice.lock();
    u128::from(dice.roll()) << 64 | u128::from(dice.roll())
}

/// The clock of a simulated machine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Machine {
    /// The rate at which it runs.
    pub(crate) rate: f64,
    /// The machine's uptime at the start of the run.
    pub(crate) up_for: Duration,
    /// Whether it continues while the machine sleeps.
    pub(crate) counts: Counts,
}

/// What a clock counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counts {
    /// All time, as `CLOCK_BOOTTIME`.
    Always,
    /// Only time awake, as `CLOCK_MONOTONIC`.
    Awake,
}

/// The clock, random numbers and tasks of one process.
pub(crate) struct Host {
    clock: Clock,
    owner: Owner,
    machine: Machine,
    /// How long its node has slept.
    slept: Arc<Mutex<Duration>>,
    dice: Arc<Mutex<Dice>>,
}

impl Host {
    /// The host of a new process, on a machine with the given uptime at the start of the run.
    pub(crate) fn boot(
        clock: Clock,
        owner: Owner,
        machine: Machine,
        dice: Arc<Mutex<Dice>>,
    ) -> Host {
        Host { clock, owner, machine, slept: Arc::default(), dice }
    }

    /// Every machine counts from its own start, so that times of two machines cannot be compared.
    fn moment(&self) -> Moment {
        let slept = match self.machine.counts {
            Counts::Always => Duration::ZERO,
            Counts::Awake => *self.slept.lock(),
        };
        let passed = self.clock.now().saturating_sub(slept);
        Moment::at(passed.mul_f64(self.machine.rate) + self.machine.up_for)
    }

    /// Notes that its node has slept for `time`, which delays its timers by as much.
    pub(crate) fn wake_up(&self, time: Duration) {
        *self.slept.lock() += time;
    }
}

impl ports::Host for Host {
    fn now(&self) -> Moment {
        self.moment()
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        follow::Host::sleep(self, time)
    }

    fn dice(&self) -> u128 {
        roll(&self.dice)
    }

    fn wall(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + WALL_START + self.clock.now()
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.clock.spawn(self.owner, task);
    }

    /// In every other second, so that fills begin in both ways.
    fn is_serving_hits(&self) -> bool {
        self.clock.now().as_secs().is_multiple_of(2)
    }
}

impl follow::Host for Host {
    fn now(&self) -> Moment {
        self.moment()
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        let (clock, slept) = (self.clock.clone(), self.slept.clone());
        let slept = move || *slept.lock();
        let deadline = clock.now().saturating_sub(slept()) + time.div_f64(self.machine.rate);
        async move {
            while clock.now().saturating_sub(slept()) < deadline {
                clock.sleep_until(deadline + slept()).await;
            }
        }
        .boxed()
    }

    fn dice(&self) -> u128 {
        roll(&self.dice)
    }
}

/// Notes for which visits nodes keep a record. Nothing else relies on what they say, since viewers
/// check every response.
pub(crate) struct Journal {
    pub(crate) setting: Arc<Setting>,
    /// Whether some records are lost.
    pub(crate) is_forgetful: bool,
}

impl ports::Journal for Journal {
    fn record(&self, account: Box<Account>) {
        let port = account.said.map_or(0, |said| usize::from(said.channel.port));
        if self.is_forgetful && port % 8 == 1 {
            return;
        }
        let mut records = self.setting.history.write();
        if let Some(visit) = port.checked_sub(1).and_then(|number| records.visits.get_mut(number)) {
            visit.records += 1;
        }
    }

    fn wants_sample(&self) -> bool {
        false
    }

    fn sample(&self, _: NodeName, _: Sample) {}
}
