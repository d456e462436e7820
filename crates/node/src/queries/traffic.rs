//! Questions about the requests of viewers between nodes, which are asked while somebody looks.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use model::NodeName;
use model::evidence::Evidence;
use transport::{Links, Refused};
use wire::hello::Kind;
use wire::traffic::{Ask, Health, SAMPLES_MAX, Told};

use crate::host::Machine;
use crate::journal::Journal;
use crate::mesh::poll::{self, Question, poll};

/// How long a node may take. Who watches a screen waits no longer for a node that has just died.
const PATIENCE: Duration = Duration::from_millis(900);

/// Answers a peer that speaks `protocol`.
pub(crate) fn answer(journal: &Journal, question: &[u8], protocol: u16) -> Result<Bytes, Refused> {
    let ask = Ask::decode(question).map_err(|error| Refused(error.to_string()))?;
    Ok(tell(journal, ask).for_protocol(protocol).encode())
}

fn tell(journal: &Journal, ask: Ask) -> Told {
    let traffic = journal.access_logs.traffic();
    match ask {
        Ask::Figures { minutes, by } => {
            let mut figures = traffic.figures(minutes, by);
            figures.outages = journal.origins.outages();
            figures.functions = journal.functions.failing();
            Told::Figures(Box::new(figures))
        }
        Ask::Ended { watch, wanted } => {
            let ended = traffic.ended(watch, wanted, Machine.since_1970());
            ended.map_or(Told::TooManyWatches, |(ended, missed)| Told::Ended(ended, missed))
        }
        Ask::Health { minutes } => Told::Health(Health {
            refusals: traffic.refusals(),
            lacks_countries: journal.lacks_countries.load(Ordering::Relaxed),
            uncounted: traffic.uncounted(minutes),
        }),
        Ask::Hops(trace) => Told::Hops(traffic.hops(trace)),
        Ask::Functions => Told::Functions(journal.function_calls()),
        Ask::Evidence { after, all_max } => {
            let samples = journal.access_logs.samples();
            Told::Evidence(Box::new(samples.evidence(after, SAMPLES_MAX, all_max as usize)))
        }
    }
}

/// Asks this node and `others`. `None` for nodes that do not answer.
pub(crate) async fn ask_all(
    links: &Links,
    others: Vec<NodeName>,
    (me, journal): (NodeName, Arc<Journal>),
    ask: Ask,
) -> Vec<(NodeName, Option<Told>)> {
    let question = Question { kind: Kind::Traffic, message: ask.encode(), patience: PATIENCE };
    let mut told = poll(links, others, &question, Told::decode).await;
    told.push((me, Some(tell(&journal, ask))));
    told
}

/// About `all_max` of the requests that `node` remembers. `None` if it does not answer.
pub(crate) async fn evidence(links: &Links, node: &NodeName, all_max: usize) -> Option<Evidence> {
    let mut all: Option<Evidence> = None;
    // New requests are remembered meanwhile, so the end may be some answers away.
    for _ in 0..2 * all_max.div_ceil(SAMPLES_MAX) {
        let after = all.as_ref().and_then(|all| Some(all.samples.last()?.number));
        let ask = Ask::Evidence { after, all_max: u32::try_from(all_max).unwrap_or(u32::MAX) };
        let question = Question { kind: Kind::Traffic, message: ask.encode(), patience: PATIENCE };
        let Told::Evidence(next) = poll::ask(links, node, &question, Told::decode).await? else {
            return None;
        };
        let is_last = next.samples.len() < SAMPLES_MAX;
        all = Some(match all {
            Some(all) => all.with(*next),
            None => *next,
        });
        if is_last {
            break;
        }
    }
    all
}
