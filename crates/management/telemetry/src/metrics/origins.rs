//! Metrics about origins: how they have answered, which of them fail, and what the tiers spare
//! them.
//!
//! The program counts. It passes all counts in before
//! each scrape, so the series of a deleted distribution disappear with it.

use std::fmt;

use flow::Light;
use http::StatusCode;
use model::Tier;
use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use serve::Sight;

use super::labels::Class;

/// The number of classes: those of statuses, and `failed`.
const CLASSES: usize = Class::ALL.len() + 1;
/// The class of requests without a response.
const FAILED: &str = "failed";

/// How many requests an origin has answered, by the class of the response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Answers([u64; CLASSES]);

impl Answers {
    /// Counts a request with the status of its response, or `None` if there was no response.
    pub fn count(&mut self, status: Option<StatusCode>) {
        self.0[status.map_or(Class::ALL.len(), |status| Class::of(status).place())] += 1;
    }

    /// The number of all requests.
    pub fn all(&self) -> u64 {
        self.0.iter().sum()
    }

    /// The number of requests without a response, or with a status from 500 to 599.
    pub fn failed(&self) -> u64 {
        self.0[Class::ALL.len() - 1..].iter().sum()
    }

    fn by_class(&self) -> impl Iterator<Item = (&'static str, u64)> {
        Class::ALL.into_iter().chain([FAILED]).zip(self.0)
    }
}

/// The present values of one origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OriginReading {
    /// The name of its distribution.
    pub distribution: String,
    /// Its id in that distribution.
    pub origin: String,
    /// Requests for its content since the start, by the tier in which this node was asked.
    pub asked: [u64; 3],
    /// How it has answered since the start.
    pub answers: Answers,
    /// Whether it fails.
    pub is_failing: bool,
    /// Its breaker, its latency, and the requests in progress.
    pub sight: Sight,
}

#[derive(Debug, Default)]
pub(super) struct Origins(Mutex<Vec<OriginReading>>);

impl Origins {
    pub(super) fn set(&self, readings: Vec<OriginReading>) {
        *self.0.lock() = readings;
    }
}

/// The labels and the value of one series.
type Sample<'a> = (Vec<(&'static str, &'a str)>, u64);

impl Collector for Origins {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), fmt::Error> {
        let all = &**self.0.lock();
        let mut counter = |name, help, samples: Vec<Sample<'_>>| {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
            samples.iter().try_for_each(|(labels, value)| {
                ConstCounter::new(*value).encode(family.encode_family(labels)?)
            })
        };
        let help = "Requests to origins, by status class; failed: no response";
        counter("origin_requests", help, all.iter().flat_map(OriginReading::by_class).collect())?;
        let help = "Requests for the content of origins, by the tier that received them";
        let samples = all.iter().flat_map(OriginReading::by_tier).collect();
        counter("origin_content_requests", help, samples)?;
        let help = "Requests refused because the origin's concurrency limit was reached";
        let refused = all.iter().map(|one| (one.labels(), one.sight.refused));
        counter("origin_requests_refused", help, refused.collect())?;

        let mut gauge = |name, help, samples: Vec<Sample<'_>>| {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            samples.iter().try_for_each(|(labels, value)| {
                ConstGauge::new(*value as i64).encode(family.encode_family(labels)?)
            })
        };
        let help = "1 while most requests to the origin fail, or the last one has failed";
        let failing = all.iter().map(|one| (one.labels(), one.is_failing.into()));
        gauge("origin_failing", help, failing.collect())?;
        let help = "1 while the origin's circuit breaker is open or half open, by reason";
        gauge("origin_avoided", help, all.iter().filter_map(OriginReading::avoided).collect())?;
        let running = all.iter().map(|one| (one.labels(), one.sight.under_way.into()));
        gauge("origin_requests_running", "Requests to the origin in progress", running.collect())?;
        let help = "Requests in the queue for the origin";
        let waiting = all.iter().map(|one| (one.labels(), one.sight.waiting.into()));
        gauge("origin_requests_waiting", help, waiting.collect())
    }
}

impl OriginReading {
    fn labels(&self) -> Vec<(&'static str, &str)> {
        vec![("distribution", &self.distribution), ("origin", &self.origin)]
    }

    fn with<'a>(&'a self, label: &'static str, value: &'a str) -> Vec<(&'static str, &'a str)> {
        [self.labels(), vec![(label, value)]].concat()
    }

    fn by_class(&self) -> impl Iterator<Item = Sample<'_>> {
        self.answers.by_class().map(|(class, count)| (self.with("class", class), count))
    }

    fn by_tier(&self) -> impl Iterator<Item = Sample<'_>> {
        let tiers = Tier::ALL.into_iter().zip(self.asked);
        tiers.map(|(tier, count)| (self.with("tier", tier.as_str()), count))
    }

    fn avoided(&self) -> Option<Sample<'_>> {
        match self.sight.light {
            Light::Open(fault) | Light::HalfOpen(fault) => {
                Some((self.with("reason", fault.as_str()), 1))
            }
            Light::Closed => None,
        }
    }
}
