//! Sample traffic of a small shop, so that the console has something to show.

use std::net::SocketAddr;
use std::time::Duration;

use http::StatusCode;
use rand::prelude::*;
use tokio::task::JoinSet;

use crate::client::{self, Call};
use crate::{Manner, Origin};

const TIMEOUT: Duration = Duration::from_secs(10);
const VIEWERS_PER_EDGE: usize = 2;

/// A kind of URL of the shop.
struct Section {
    /// Its path, in which `#` stands for the number of an object.
    path: &'static str,
    objects: u64,
    /// Its share of the requests, in percent.
    percent: u64,
    bytes: usize,
    cache_control: &'static str,
    origin_ms: u64,
    status: StatusCode,
}

const PAGE: Section = Section {
    path: "/products/#",
    objects: 300,
    percent: 24,
    bytes: 30_000,
    cache_control: "max-age=60",
    origin_ms: 60,
    status: StatusCode::OK,
};
const FILE: Section = Section { cache_control: "max-age=86400", origin_ms: 10, ..PAGE };
const PRIVATE: Section = Section { objects: 1, bytes: 2_000, cache_control: "private", ..PAGE };
const SECTIONS: [Section; 6] = [
    PAGE,
    Section { path: "/", objects: 1, percent: 12, cache_control: "max-age=10", ..PAGE },
    Section { path: "/assets/app-#.js", objects: 4, percent: 24, bytes: 90_000, ..FILE },
    Section { path: "/img/#.webp", objects: 200, percent: 34, bytes: 45_000, ..FILE },
    Section { path: "/api/cart", percent: 4, origin_ms: 35, ..PRIVATE },
    Section { path: "/old/#", objects: 9, percent: 2, status: StatusCode::NOT_FOUND, ..FILE },
];

/// Starts viewers at each edge. They stop when the set is dropped.
pub(super) fn start(edges: &[SocketAddr], origin: &Origin) -> JoinSet<()> {
    for section in &SECTIONS {
        let manner = Manner {
            status: section.status,
            delay: Duration::from_millis(section.origin_ms),
            bytes: Some(section.bytes),
            cache_control: section.cache_control.into(),
            ..Manner::default()
        };
        (0..section.objects).for_each(|at| origin.behave(&section.object(at), manner.clone()));
    }
    edges.repeat(VIEWERS_PER_EDGE).into_iter().enumerate().map(browse).collect()
}

async fn browse((seed, edge): (usize, SocketAddr)) {
    let mut rng = SmallRng::seed_from_u64(seed as u64);
    while let Ok(section) = SECTIONS.choose_weighted(&mut rng, |it| it.percent) {
        // Low numbers are popular.
        let highest = rng.random_range(0..section.objects);
        let path = section.object(rng.random_range(0..=highest));
        // A failure shows in the console; the user may have killed the node.
        drop(client::send(edge, Call::get("demo.example", &path), TIMEOUT).await);
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..400))).await;
    }
}

impl Section {
    fn object(&self, number: u64) -> String {
        self.path.replace('#', &number.to_string())
    }
}
