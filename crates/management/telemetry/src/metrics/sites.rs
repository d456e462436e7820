//! Metrics by site, the dates on which something expires, and the mesh's problems.

use std::collections::BTreeMap;
use std::fmt;

use parking_lot::Mutex;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, NoLabelSet};
use prometheus_client::metrics::MetricType::{Counter, Gauge, Histogram};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use wire::history::Totals;
use wire::incidents::{Expiry, ExpiryKind, ProblemIds};
use wire::timeline::{LATENCY_BOUND, OUTCOMES, STATUSES};

/// Only the next ones have a series.
const EXPIRIES_MAX: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Sites(Mutex<(BTreeMap<String, Totals>, Vec<Expiry>, ProblemIds)>);

impl Sites {
    pub(super) fn set(
        &self,
        totals: BTreeMap<String, Totals>,
        mut expiries: Vec<Expiry>,
        problems: ProblemIds,
    ) {
        expiries.sort();
        expiries.dedup();
        expiries.truncate(EXPIRIES_MAX);
        *self.0.lock() = (totals, expiries, problems);
    }
}

impl Collector for Sites {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (sites, expiries, problems) = &*self.0.lock();
        let mut counters = |name, help, label, values: &[&str], counts: fn(&Totals) -> Vec<u64>| {
            let mut family = encoder.encode_descriptor(name, help, None, Counter)?;
            for (site, totals) in sites {
                for (value, count) in values.iter().zip(counts(totals)) {
                    let labels = [("distribution", site.as_str()), (label, *value)];
                    ConstCounter::new(count).encode(family.encode_family(&labels)?)?;
                }
            }
            Ok(())
        };
        counters(
            "site_requests",
            "Requests of viewers, by cache result",
            "verdict",
            &OUTCOMES,
            |it| it.outcomes.into(),
        )?;
        counters(
            "site_responses",
            "Responses to viewers, by status class",
            "class",
            &STATUSES,
            |it| it.statuses.into(),
        )?;
        let help = "Bytes of bodies that were sent to viewers, and received from origins";
        counters("site_body_bytes", help, "peer", &["viewer", "origin"], |it| {
            vec![it.bytes, it.origin_bytes]
        })?;

        let help = "Time to first byte for viewers, in buckets of 0.25 ms times a power of 4";
        let mut family =
            encoder.encode_descriptor("site_time_to_head_seconds", help, None, Histogram)?;
        for (site, totals) in sites {
            let sum = totals.latency_micros as f64 / 1e6;
            family
                .encode_family(&[("distribution", site.as_str())])?
                .encode_histogram::<NoLabelSet>(sum, totals.requests(), &buckets(totals), None)?;
        }

        let help = "1 for each problem that `shoal top` shows, from the second scrape on; the same on all nodes";
        let mut family = encoder.encode_descriptor("problem", help, None, Gauge)?;
        for (id, site) in problems {
            let id = label(id);
            let kind = id.split('/').next().unwrap_or_default();
            let labels = [
                ("distribution", site.as_deref().unwrap_or_default()),
                ("kind", kind),
                ("id", &id),
            ];
            ConstGauge::new(1_i64).encode(family.encode_family(&labels)?)?;
        }

        let help = "When a certificate, a CRL or a token in use expires; the next 100 of those that need an operator";
        let mut family =
            encoder.encode_descriptor("expiry_timestamp_seconds", help, None, Gauge)?;
        expiries.iter().try_for_each(|Expiry { at, kind, name }| {
            let kind = match kind {
                ExpiryKind::Certificate => "certificate",
                ExpiryKind::Crl => "crl",
                ExpiryKind::Token => "token",
            };
            ConstGauge::new(*at as i64)
                .encode(family.encode_family(&[("kind", kind), ("name", &label(name))])?)
        })
    }
}

/// The library does not escape values.
fn label(text: &str) -> String {
    text.replace(|it: char| it.is_control() || "\"\\".contains(it), "")
}

fn buckets(totals: &Totals) -> Vec<(f64, u64)> {
    let pairs = totals.latency.chunks(2).map(|pair| pair.iter().sum());
    let bounds = (1..pairs.len()).map(|at| (LATENCY_BOUND * (1 << (2 * at - 1))).as_secs_f64());
    bounds.chain([f64::INFINITY]).zip(pairs).collect()
}
