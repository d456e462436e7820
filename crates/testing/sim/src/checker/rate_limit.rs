//! Rate limits. No edge admits more than the limit in any period, also without the key's owner. A
//! whole mesh admits at most the limit, and what arrives in one reporting interval and round trip.
//! A client below its limit is never refused.

use std::time::Duration;

use model::limits::rules::{RATE_REFUSAL_DELAY, RATE_REPORT_DELAY};

use super::{Case, Promise, Violation};
use crate::history::Records;
use crate::history::limited::Limited;
use crate::limits::{CLIENTS, Client, PARTITIONED, PER};

/// How long after the last partition all nodes agree again on who is alive.
const HEALING: Duration = Duration::from_secs(15);

pub(crate) fn check(case: &Case<'_>) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut add = |at, how| found.push(Violation { promise: Promise::RateLimit, at, how });
    for (number, Client { limit, sends }) in CLIENTS.into_iter().enumerate() {
        let own = || case.records.limited.iter().filter(move |it| it.client == number);
        if let Some(refused) = own().find(|it| !it.is_admitted && sends < limit) {
            add(
                refused.at,
                format!("{} refused {sends} a minute, below {limit}", case.name(refused.node)),
            );
        }
        for edge in case.scenario.edges() {
            let (most, at) = busiest_period(own().filter(|it| it.node == edge));
            if most > limit {
                add(
                    at,
                    format!("{} alone admitted {most} with a limit of {limit}", case.name(edge)),
                );
            }
        }
        let (most, at) = most_while_whole(case.records, number);
        let late =
            (RATE_REPORT_DELAY + RATE_REFUSAL_DELAY + round_trip(case)).div_duration_f64(PER);
        if most > limit + (late * f64::from(sends)).ceil() as u32 {
            add(at, format!("the mesh admitted {most} with a limit of {limit}"));
        }
    }
    found
}

/// The most requests of `client` that the whole mesh admitted in one period, and when that ended.
pub(crate) fn most_while_whole(records: &Records, client: usize) -> (u32, Duration) {
    let whole_from = records.opened + PARTITIONED + HEALING;
    busiest_period(records.limited.iter().filter(|it| it.client == client && it.at >= whole_from))
}

fn busiest_period<'a>(requests: impl Iterator<Item = &'a Limited>) -> (u32, Duration) {
    let times: Vec<_> = requests.filter(|it| it.is_admitted).map(|it| it.at).collect();
    let until = |(index, end): (usize, &Duration)| {
        ((index + 1 - times.partition_point(|at| *at + PER <= *end)) as u32, *end)
    };
    times.iter().enumerate().map(until).max().unwrap_or_default()
}

/// The longest, with half as much again for jitter.
fn round_trip(case: &Case<'_>) -> Duration {
    let regions: Vec<_> = case.scenario.edges().map(|edge| case.scenario.region_of(edge)).collect();
    let pairs = regions.iter().flat_map(|one| regions.iter().map(move |other| (*one, *other)));
    pairs.map(|(one, other)| case.scenario.latency(one, other)).max().unwrap_or_default() * 3
}
