//! The paths that are counted. Each function takes its path as often as it is told.

use std::hint::black_box;
use std::sync::Arc;

use control::{Command, State};
use gateway::{Limits, Listener};
use model::{Attributes, CacheKey, Host, Instance, LogPosition, Member, Path, Tier};
use placement::{Shields, View, walk};
use storage::{Memory, Weigh};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use crate::world::{BODY, distribution, member, request, say, target, world};
use crate::{OBJECTS, browser, rules};

type Take = fn(u64);

pub(crate) const ALL: [(&str, Take); 8] = [
    ("hit", hit),
    ("browser-hit", |turns| browse(&target(0), turns)),
    ("browser-pass", |turns| browse("/account", turns)),
    ("rules", hit_past_rules),
    ("miss", miss),
    ("key", key),
    ("walk", way),
    ("lookup", lookup),
];
/// A hit past a redirect list and an address set: small ones, and large ones.
pub(crate) const LISTS: [(&str, Take); 2] = [
    ("small-lists", |turns| converse(rules::lists(10, 10), hits(turns))),
    ("large-lists", |turns| converse(rules::lists(100_000, 1_000_000), hits(turns))),
];

/// Requests for one object in memory, over HTTP/1.1, with their viewer's share of the work.
fn hit(turns: u64) {
    converse(Vec::new(), hits(turns));
}

/// The same at a site with twenty rules, none of which matches.
fn hit_past_rules(turns: u64) {
    converse(rules::twenty(), hits(turns));
}

fn hits(turns: u64) -> impl Iterator<Item = String> {
    (0..turns).map(|_| target(0))
}

/// Requests for objects that are fetched and stored.
fn miss(turns: u64) {
    converse(Vec::new(), (0..turns).map(|turn| target(OBJECTS + turn)));
}

/// One viewer's requests over one connection, in the thread that serves them: nothing depends on
/// who runs first.
#[tokio::main(flavor = "current_thread")]
async fn converse(setup: Vec<Command>, targets: impl Iterator<Item = String>) {
    let mut viewer = connect(setup).await;
    let mut answer = Vec::new();
    for target in targets {
        let head = format!("GET {target} HTTP/1.1\r\nHost: shop.example\r\nAccept: */*\r\n\r\n");
        viewer.write_all(head.as_bytes()).await.expect("a listener");
        if answer.is_empty() {
            // All others are as long as the first.
            while !answer.ends_with(BODY) {
                viewer.read_buf(&mut answer).await.expect("a response");
            }
            assert!(answer.starts_with(b"HTTP/1.1 200 "));
        } else {
            viewer.read_exact(&mut answer).await.expect("a response as long as the first");
        }
    }
}

/// The same for a browser over HTTP/2. The origin says that `/account` is private.
#[tokio::main(flavor = "current_thread")]
async fn browse(target: &str, turns: u64) {
    browser::request(connect(Vec::new()).await, target, turns).await;
}

/// Starts a listener, and connects a viewer to it.
async fn connect(setup: Vec<Command>) -> TcpStream {
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let viewer = TcpStream::connect(listener.local_addr()).await.expect("a connection");
    let (world, ports) = world(0);
    let mut state = State::clone(&ports.state.load());
    setup.into_iter().for_each(|command| say(&mut state, command));
    ports.state.store(Arc::new(state));
    tokio::spawn(listener.serve(Arc::new(world), Limits::default(), CancellationToken::new()));
    viewer
}

fn key(turns: u64) {
    let (site, request) = (distribution(), request("/"));
    let kept = Attributes {
        distribution: site.name.clone(),
        host: Host::parse("shop.example").expect("a host"),
        path: Path::parse(&target(0)).expect("a path"),
    };
    for _ in 0..turns {
        black_box(policy::key(&site.default_cache_behavior, &kept, &request.headers));
    }
}

/// The nodes that an edge of a mesh of 50 may ask.
fn way(turns: u64) {
    let node = |at| Member {
        name: format!("node-{at}").parse().expect("a label"),
        instance: Instance(at),
        ..member()
    };
    let view = View::build(LogPosition::ZERO, (0..50).map(node));
    let me = view.seat_of(&node(7).name);
    for turn in 0..turns {
        let key = numbered(turn);
        let way = walk(&view, me, &member().region, Tier::Edge, &key, Shields::All, |_, _| true);
        black_box(way.count());
    }
}

struct Object;

impl Weigh for Object {
    fn weight(&self) -> u64 {
        1_000
    }
}

fn lookup(turns: u64) {
    let memory = Memory::new(1 << 30, 8);
    let keys: Vec<_> = (0..OBJECTS).map(|number| CacheKey::of(&[&number.to_le_bytes()])).collect();
    keys.iter().for_each(|key| memory.keep(*key, Arc::new(Object)));
    for key in keys.iter().cycle().take(turns as usize) {
        black_box(memory.find(key));
    }
}

fn numbered(number: u64) -> CacheKey {
    let mut bytes = [0; 32];
    bytes[..8].copy_from_slice(&number.to_le_bytes());
    CacheKey::from_bytes(bytes)
}
