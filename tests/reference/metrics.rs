//! The page of metrics, from what a scrape returns.

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use flow::{Fault, Light};
use model::traffic::RuleCounts;
use serve::Sight;
use telemetry::{Answers, Metrics, OriginReading};
use wire::incidents::{Expiry, ExpiryKind};

use super::compare_page;
use super::markdown::{code, sentence, table};

/// The value of labels that have the names of the operator's resources.
const ANY: &str = "NAME";

#[test]
fn metrics_are_current() -> Result<()> {
    let metrics = Metrics::new();
    metrics.observe_function(ANY, 0, 0);
    metrics.observe_origins(Fault::ALL.map(avoided_origin).to_vec());
    metrics.observe_tunnels(&[ANY], &[]);
    let kinds = [ExpiryKind::Certificate, ExpiryKind::Crl, ExpiryKind::Token];
    let expiries = kinds.map(|kind| Expiry { at: 0, kind, name: ANY.into() });
    let problems = [(ANY.into(), Some(ANY.into()))].into();
    metrics.observe_sites([(ANY.into(), Default::default())].into(), expiries.into(), problems);
    metrics.observe_versioned(ANY, Default::default());
    metrics.observe_images(ANY, Default::default());
    let (distribution, rule) = (ANY.into(), ANY.into());
    metrics.observe_rules(vec![RuleCounts { distribution, rule, matches: 0, refusals: 0 }]);
    let scrape = metrics.encode();
    let mut rows = scrape.split("# HELP ").skip(1).map(row).collect::<Result<Vec<_>>>()?;
    rows.sort();
    let buckets = labels(&scrape).filter(|(label, _)| *label == "le").map(|(_, bound)| bound);
    let buckets: Vec<_> = buckets.take_while(|bound| *bound != "+Inf").collect();
    let table = table(["metric", "type", "labels", "description"], &rows);
    let buckets = format!("The buckets of histograms, in seconds:\n{}.", buckets.join(", "));
    compare_page("metrics.md", &(table + &buckets))
}

fn avoided_origin(fault: Fault) -> OriginReading {
    OriginReading {
        distribution: ANY.into(),
        origin: ANY.into(),
        asked: [0; 3],
        answers: Answers::default(),
        is_failing: false,
        sight: Sight { light: Light::Open(fault), ..Sight::default() },
    }
}

/// `family` is the text from one `# HELP` to the next.
fn row(family: &str) -> Result<[String; 4]> {
    let mut lines = family.lines();
    let (name, help) = lines.next().and_then(|line| line.split_once(' ')).context("no help")?;
    let kind = lines.next().and_then(|line| line.rsplit(' ').next()).context("no type")?;
    let suffix = if kind == "counter" { "_total" } else { "" };
    let pairs: BTreeSet<_> = labels(family).filter(|(label, _)| *label != "le").collect();
    let pairs = Vec::from_iter(pairs);
    let labels = pairs.chunk_by(|one, next| one.0 == next.0).map(|pairs| {
        let values: Vec<_> = pairs.iter().map(|(_, value)| *value).collect();
        match values[..] {
            [ANY] => code(pairs[0].0),
            _ => format!("{} ({})", code(pairs[0].0), values.join(", ")),
        }
    });
    let labels = labels.collect::<Vec<_>>().join(", ");
    Ok([code(format!("{name}{suffix}")), kind.to_owned(), labels, sentence(help)])
}

fn labels(samples: &str) -> impl Iterator<Item = (&str, &str)> {
    let sets = samples.lines().filter_map(|line| Some(line.split_once('{')?.1.split_once('}')?.0));
    let pairs = sets.flat_map(|set| set.split(',')).filter_map(|pair| pair.split_once('='));
    pairs.map(|(label, value)| (label, value.trim_matches('"')))
}
