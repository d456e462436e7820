//! Questions about the requests of viewers, which nodes ask each other while somebody looks.

use std::time::Duration;

use model::behavior::PathPattern;
use model::evidence::{Evidence, Obstacle};
use model::traffic::{Counts, Period, Rank, Refusals};
use serde::{Deserialize, Serialize};

use crate::codec::message;

/// Remembered requests in one answer.
pub const SAMPLES_MAX: usize = 3_000;
/// Bytes of the longest answer.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;
/// Bytes of the longest question.
const ASK_BYTES_MAX: usize = 16 * 1024;

/// A question about the requests of a node's viewers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ask {
    /// Figures of the last minutes.
    Figures {
        /// How many minutes.
        minutes: u32,
        /// By what URLs are ranked.
        by: Rank,
    },
    /// The requests that have ended since the last such question with the same number. The first
    /// one only begins to watch.
    Ended {
        /// Drawn by who asks.
        watch: u64,
        /// Which requests.
        wanted: Wanted,
    },
    /// What was done for the trace with this number.
    Hops(u128),
    /// What became of the calls of functions.
    Functions,
    /// What the node remembers of its viewers' requests: those after the one with this number.
    Evidence {
        /// The number; none for the oldest.
        after: Option<u32>,
        /// If there are more in all, only those for some URLs are told.
        all_max: u32,
    },
    /// What [`Ask::Figures`] leaves out.
    Health {
        /// Of how many minutes uncounted requests are told.
        minutes: u32,
    },
}

/// Which requests are watched: those that fit all of this.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wanted {
    /// The lowest and the highest status.
    pub status: Option<(u16, u16)>,
    /// The least time that they took.
    pub slower: Duration,
    /// Their path without the query.
    pub path: Option<PathPattern>,
}

/// The answer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Told {
    /// Figures.
    Figures(Box<Figures>),
    /// Requests, and how many there are besides.
    Ended(Vec<Ended>, u64),
    /// The part of this node in a trace.
    Hops(Vec<Hop>),
    /// The calls of each function.
    Functions(Vec<(String, Calls)>),
    /// Some of the requests, up to [`SAMPLES_MAX`].
    Evidence(Box<Evidence>),
    /// What the figures leave out.
    Health(Health),
    /// The node has no room for another watch.
    TooManyWatches,
}

/// What a node knows besides its [`Figures`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// What it has refused lately.
    pub refusals: Refusals,
    /// Whether it is an edge without a countries file.
    pub lacks_countries: bool,
    /// Requests of the wanted minutes that came too fast to be counted.
    pub uncounted: u64,
}

/// What became of the calls of a function since the node was started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calls {
    /// All calls.
    pub calls: u64,
    /// Those without a valid result.
    pub failures: u64,
    /// The processor time of all calls, in microseconds.
    pub micros: u64,
}

/// What one node did for a traced request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hop {
    /// The request that caused it; 0 if there is none.
    pub parent: u64,
    /// The request that it caused at the next hop, and who got that: a node, or the origin.
    pub next: Option<(u64, String)>,
    /// The tier in which the node was asked.
    pub tier: String,
    /// The status of its response.
    pub status: u16,
    /// How it came by the response, as in metrics.
    pub outcome: String,
    /// The time until the response began.
    pub head: Duration,
    /// The time until it had ended.
    pub took: Duration,
}

/// The figures of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Figures {
    /// All requests since the node was started, for who asks again and again.
    pub total: Counts,
    /// The last hour, oldest first.
    pub periods: Vec<Period>,
    /// The wanted minutes, by distribution.
    pub distributions: Vec<(String, Counts)>,
    /// The URLs that stand out in the wanted minutes, and their weight.
    pub urls: Vec<(String, u64)>,
    /// The origins that fail: distribution, id, and since when, in seconds since 1970.
    pub outages: Vec<(String, String, u64)>,
    /// The functions that fail again and again, and since when, in seconds since 1970.
    pub functions: Vec<(String, u64)>,
}

/// A request of a viewer that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// When, in milliseconds since 1970.
    pub at_ms: u64,
    /// The viewer's address.
    pub viewer: String,
    /// The method.
    pub method: String,
    /// The URL.
    pub url: String,
    /// The status of the response.
    pub status: u16,
    /// Bytes of its body.
    pub bytes: u64,
    /// How long it took.
    pub took: Duration,
    /// How the node came by the response, as in metrics.
    pub outcome: String,
    /// Why it was not stored, or why the request failed.
    pub detail: String,
}

message!(Ask, ASK_BYTES_MAX);
message!(Told, ANSWER_BYTES_MAX);

impl Told {
    /// The nearest answer that a peer with this `protocol` can decode.
    pub fn for_protocol(mut self, protocol: u16) -> Told {
        if let (Told::Evidence(evidence), ..4) = (&mut self, protocol) {
            let obstacles = evidence.samples.iter_mut().map(|one| &mut one.shelf_life.obstacle);
            obstacles
                .filter(|it| **it == Some(Obstacle::SetCookie))
                .for_each(|it| *it = Some(Obstacle::Other));
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn questions_and_answers_arrive_as_they_were_sent() {
        let path = Some("/img/*".to_owned().try_into().unwrap());
        let wanted = Wanted { status: Some((500, 599)), slower: Duration::from_secs(1), path };
        for ask in [Ask::Figures { minutes: 5, by: Rank::Slow }, Ask::Ended { watch: 7, wanted }] {
            assert_eq!(Ask::decode(&ask.encode()).unwrap(), ask);
        }
        let figures = Figures { urls: vec![("a.example/".into(), 3)], ..Figures::default() };
        for told in [Told::Figures(Box::new(figures)), Told::Ended(Vec::new(), 9)] {
            assert_eq!(Told::decode(&told.encode()).unwrap(), told);
        }
    }
}
