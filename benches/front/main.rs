//! What viewers cost: the processor time of a node for a cache hit over HTTP/3 and for a full TLS
//! handshake, beside nginx and Caddy on the same machine, and how many sessions resume on another
//! node.
//!
//! Budget, as a ratio of processor times: a hit of 1 KiB over HTTP/3 takes at most 1.4 of nginx's
//! over HTTP/2 and 0.3 of Caddy's over HTTP/3, a full TLS 1.3 handshake at most 0.6 of nginx's; and
//! 95 % of sessions resume. The servers take turns for several rounds, and medians are printed, so
//! that other work on the machine hardly matters.
//!
//! `cargo bench -p shoal --bench front`; it takes a few minutes. Servers that are not installed
//! (`nginx`, `caddy`) are left out.

mod servers;
mod viewers;

use anyhow::Result;
use terminal::output::line;

use servers::{Server, Servers};
use viewers::Viewers;

const ROUNDS: usize = 9;
/// Requests and handshakes of one round.
const REQUESTS: usize = 16_000;
const HANDSHAKES: usize = 4_000;
const SESSIONS: usize = 1_000;

fn main() -> Result<()> {
    tokio::runtime::Runtime::new()?.block_on(run())
}

async fn run() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let servers = Servers::start(directory.path()).await?;
    let viewers = Viewers::trusting(&servers.certificate)?;
    let nginx = servers.nginx.as_ref().map(|nginx| (nginx, Work::Http2));
    let caddy = servers.caddy.as_ref().map(|caddy| (caddy, Work::Http3));
    let hits = [Some((&servers.shoal, Work::Http3)), nginx, caddy];
    compare("a hit of 1 KiB", &viewers, hits.into_iter().flatten().collect()).await?;
    let both = [Some(&servers.shoal), servers.nginx.as_ref()].into_iter().flatten();
    let handshakes = both.map(|server| (server, Work::Handshakes)).collect();
    compare("a full handshake (P-256, X25519)", &viewers, handshakes).await?;
    let resumed = viewers.resume(servers.shoal.address, servers.other_node, SESSIONS).await?;
    let percent = resumed as f64 / SESSIONS as f64 * 100.0;
    line(format!("sessions resumed on another node: {resumed} of {SESSIONS}, {percent:.1} %"));
    Ok(())
}

/// What viewers do.
#[derive(Clone, Copy)]
enum Work {
    Http2,
    Http3,
    Handshakes,
}

impl Work {
    fn name(self) -> &'static str {
        match self {
            Work::Http2 => "HTTP/2",
            Work::Http3 => "HTTP/3",
            Work::Handshakes => "TLS 1.3",
        }
    }
}

/// Lets the servers do their work in turns, and prints what the first takes beside the others.
async fn compare(what: &str, viewers: &Viewers, all: Vec<(&Server, Work)>) -> Result<()> {
    let mut took = vec![Vec::with_capacity(ROUNDS); all.len()];
    for _ in 0..ROUNDS {
        for ((server, work), took) in all.iter().zip(&mut took) {
            took.push(match work {
                Work::Http2 => viewers.ask_over_http2(server, REQUESTS).await?,
                Work::Http3 => viewers.ask_over_http3(server, REQUESTS).await?,
                Work::Handshakes => viewers.shake_hands(server, HANDSHAKES).await?,
            });
        }
    }
    line(format!("{what}, microseconds of processor time, medians of {ROUNDS} rounds:"));
    for ((server, work), times) in all.iter().zip(&took) {
        let ratios = took[0].iter().zip(times).map(|(ours, theirs)| ours / theirs);
        let (ratio, least, most) = spread(ratios);
        let (time, _, _) = spread(times.iter().copied());
        let name = format!("{}, {}", server.name, work.name());
        line(format!("  {name:<18} {time:>6.1}   shoal / it {ratio:.2} ({least:.2} to {most:.2})"));
    }
    Ok(())
}

/// The median, the least and the most.
fn spread(values: impl Iterator<Item = f64>) -> (f64, f64, f64) {
    let mut values: Vec<f64> = values.collect();
    values.sort_unstable_by(f64::total_cmp);
    (values[values.len() / 2], values[0], values[values.len() - 1])
}
