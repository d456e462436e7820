//! The size of a traffic history with 1,000 sites and 13 months, and the time of queries.
//!
//! Every site has traffic in every step that is kept, and full rankings on every day.

#![expect(clippy::print_stdout, clippy::disallowed_methods, reason = "it measures and reports")]

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::{Country, Host, Moment, Path, Tier};
use ports::{Account, Countries};
use telemetry::{History, HistoryOptions, Sums};
use wire::history::{DAY, Dimension, RETENTION, Row, Selection};

const SITES: usize = 1_000;
const NOW: u64 = 20_800 * DAY as u64;
const BYTES_MAX: u64 = 3 << 30;

struct ByAddress;

impl Countries for ByAddress {
    fn of(&self, address: IpAddr) -> Option<Country> {
        let IpAddr::V4(address) = address else { return None };
        Country::parse(&format!("A{}", char::from(b'A' + address.octets()[3] % 26))).ok()
    }
}

fn main() -> anyhow::Result<()> {
    let home = tempfile::tempdir()?;
    let [one, all] = ["one", "all"].map(|name| {
        History::new(
            &HistoryOptions {
                directory: home.path().join(name),
                bytes_max: BYTES_MAX,
                is_lowered: false,
            },
            Arc::new(ByAddress),
        )
    });
    // The rows of one busy site, two days later, are the pattern for all.
    for (account, ended) in (0..50_000).map(request) {
        let mut sums = Sums::default();
        sums.add(account, ended, false);
        one.add(&sums);
    }
    for days in [0, 2] {
        one.flush(Duration::from_secs(NOW + days * u64::from(DAY)), &[]);
    }
    let [.., daily] = RETENTION;
    for row in one.export(&Row::default(), 0)?.into_iter().filter(|row| row.site == "shop") {
        let (seconds, days) = RETENTION.into_iter().find(|it| it.0 == row.kind).unwrap_or(daily);
        for began in (NOW - u64::from(days * DAY)..NOW).step_by(seconds as usize) {
            let of_site = |site| Row {
                began: began as i64,
                site: format!("customer-{site:04}"),
                ..row.clone()
            };
            all.import(&Vec::from_iter((0..SITES).map(of_site)))?;
        }
    }
    let bytes = home.path().join("all/traffic.sqlite").metadata()?.len();
    println!("{} MiB of {}", bytes >> 20, (BYTES_MAX / 8 * 7) >> 20);
    anyhow::ensure!(bytes < BYTES_MAX / 10 * 8, "the default limit is nearly reached");
    let month = Selection {
        since: NOW - 30 * u64::from(DAY),
        sites: Some(["customer-0500".parse()?].into()),
    };
    let began = Instant::now();
    let hours = all.steps(&month, 3_600)?.into_values().flatten().count();
    let urls = all.ranking(&month, Dimension::Url)?.into_values().flatten().count();
    println!("one site's month, with {hours} hours and {urls} URLs: {:.0?}", began.elapsed());
    let began = Instant::now();
    let sites = all
        .ranking(&Selection { sites: None, ..month }, Dimension::Site)?
        .into_values()
        .flatten()
        .count();
    println!("the month's totals of {sites} sites: {:.0?}", began.elapsed());
    Ok(())
}

fn request(number: u32) -> (Box<Account>, Duration) {
    let value = number % 97;
    let account = Account {
        viewer: Some(model::Viewer::at(number.to_be_bytes().into())),
        distribution: "shop".parse().ok(),
        host: Host::parse("www.shop.example").ok(),
        path: Path::parse(&format!("/products/blue-cotton-shirt-{value}")).ok(),
        referer: format!("https://news-{value}.example/").parse().ok(),
        user_agent: format!("Program{value}/1.0").parse().ok(),
        time_to_head: Duration::from_millis(1 << (number % 10)),
        sent_bytes: 50_000,
        ..Account::open(Moment::START, Tier::Edge, http::Method::GET)
    };
    (Box::new(account), Duration::from_secs(NOW))
}
