//! What a record of a request costs: the thread that answers, and all threads together, with and
//! without an access log.
//!
//! `cargo bench -p telemetry --bench account`

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use http::{Method, Version};
use model::evidence::{self, KeyPart, Room};
use model::{Distribution, Host, Logging, Moment, Path, Tier, Viewer};
use ports::account::{Clue, TOLD, Target, Verdict};
use ports::{Account, Channel, Said, Scheme};
use rustix::time::{ClockId, clock_gettime};
use telemetry::{Directory, Keeper, Options};

/// Requests of one round, and rounds.
const REQUESTS: usize = 2_000;
const ROUNDS: usize = 300;
/// Different URLs.
const URLS: usize = 5_000;

fn main() {
    let home = tempfile::tempdir().expect("a directory for logs");
    for (what, format) in [
        ("no access log", None),
        ("an access log like CloudFront's", Some("cloudfront")),
        ("an access log like nginx's", Some("combined")),
    ] {
        let directory = Some(Directory { path: home.path().into(), bytes_max: 1 << 30 });
        let now = || (Moment::START, Duration::from_secs(1_800_000_000));
        let (edge, sink, room) = ("edge-1".to_owned(), Box::new(Nowhere), Room::default());
        let options = Options { edge, directory, sink, history: None, room, now };
        let keeper = Keeper::start(options).expect("threads");
        let site = site(format);
        let (mut own, mut all) = (Vec::new(), Vec::new());
        for round in 0..ROUNDS {
            let accounts: Vec<_> =
                (0..REQUESTS).map(|at| account(&keeper, &site, round * 37 + at)).collect();
            let before = [ClockId::ThreadCPUTime, ClockId::ProcessCPUTime].map(used);
            accounts.into_iter().for_each(|account| keeper.record(Box::new(account)));
            own.push(used(ClockId::ThreadCPUTime) - before[0]);
            let expected = ((round + 1) * REQUESTS) as u64;
            while keeper.traffic().figures(1, Default::default()).total.requests < expected {
                std::thread::park_timeout(Duration::from_millis(25));
            }
            all.push(used(ClockId::ProcessCPUTime) - before[1]);
        }
        keeper.close();
        let [own, all] = [own, all].map(median);
        let said =
            format!("{what}: {own} ns for the thread that answers, {all} ns for all threads");
        writeln!(std::io::stdout(), "{said}").expect("an output");
    }
}

struct Nowhere;

impl telemetry::Sink for Nowhere {
    fn stream(&mut self, _: &model::RealTimeLogConfig, _: Vec<u8>) {}
}

/// The median of a round, for one request.
fn median(mut times: Vec<Duration>) -> u128 {
    times.sort_unstable();
    times[times.len() / 2].as_nanos() / REQUESTS as u128
}

fn used(clock: ClockId) -> Duration {
    let time = clock_gettime(clock);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn site(format: Option<&str>) -> Arc<Distribution> {
    let site = Distribution::of_origin("shop".parse().expect("a name"), "http://origin.example");
    let format = format.map(|format| format!("{{\"format\":\"{format}\"}}"));
    let logging = format.map(|json| serde_json::from_str::<Logging>(&json).expect("a format"));
    Arc::new(Distribution { logging, ..site.expect("a URL") })
}

fn account(keeper: &Keeper, site: &Arc<Distribution>, at: usize) -> Account {
    let path = Path::parse(&format!("/img/{}.png?v=3", at % URLS)).expect("a path");
    let host = Host::parse("shop.example").expect("a host");
    let parts = vec![(KeyPart::Query("v".to_owned()), 3)];
    let clue = Clue { stem: evidence::stem(&host, &path), parts, ..Clue::default() };
    let is_wanted = keeper.samples().want(clue.stem);
    let said = site.logging.as_ref().map(|_| {
        let fields = [
            ("user-agent", "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 Chrome/140.0"),
            ("accept", "image/avif,image/webp,*/*"),
            ("accept-encoding", "gzip, deflate, br, zstd"),
            ("referer", "https://shop.example/"),
        ];
        let fields = TOLD.each_ref().map(|told| {
            let (_, value) = fields.iter().find(|(name, _)| told == name)?;
            Some(http::HeaderValue::from_static(value))
        });
        let channel = Channel {
            port: 5_000,
            tls: Some(("TLSv1.3", "TLS_AES_128_GCM_SHA256")),
            ..Channel::default()
        };
        Box::new(Said { fields, channel, ..Said::default() })
    });
    Account {
        viewer: Some(Viewer::at([198, 51, 100, 7].into())),
        scheme: Some(Scheme::Https),
        protocol: Some(Version::HTTP_2),
        distribution: Some(site.name.clone()),
        target: Some(Target { distribution: site.clone(), place: None }),
        said,
        clue: is_wanted.then(|| Box::new(clue)),
        host: Some(host),
        path: Some(path),
        verdict: Verdict::Hit,
        sent_bytes: 5_312,
        ..Account::open(Moment::START, Tier::Edge, Method::GET)
    }
}
