use std::fs;
use std::path::Path;

use http::{Method, StatusCode};
use model::{Country, Moment, Tier, Viewer};
use ports::Account;

use super::*;

const START: u64 = 20_800 * DAY as u64;

struct Swiss;

impl Countries for Swiss {
    fn of(&self, _: std::net::IpAddr) -> Option<Country> {
        Country::parse("CH").ok()
    }
}

fn open(directory: &Path) -> History {
    History::new(
        &HistoryOptions { directory: directory.into(), bytes_max: 2 << 20, is_lowered: false },
        Arc::new(Swiss),
    )
}

fn at(seconds: u64) -> Duration {
    Duration::from_secs(START + seconds)
}

fn request(site: &str, status: u16, address: [u8; 4], seconds: u64) -> (Account, Duration) {
    let account = Account {
        viewer: Some(Viewer::at(address.into())),
        distribution: site.parse().ok(),
        host: model::Host::parse("shop.example").ok(),
        path: model::Path::parse("/cart;jsessionid=SECRET?token=SECRET").ok(),
        referer: "https://me:SECRET@news.example/SECRET".parse().ok(),
        status: StatusCode::from_u16(status).unwrap(),
        sent_bytes: 10,
        ..Account::open(Moment::START, Tier::Edge, Method::GET)
    };
    (account, at(seconds))
}

fn of(site: &str) -> Selection {
    Selection { since: START, sites: site.parse().ok().map(|site| [site].into()) }
}

fn total(history: &History, site: &str, step: u32) -> u64 {
    history
        .steps(&of(site), step)
        .unwrap()
        .values()
        .flat_map(BTreeMap::values)
        .map(Totals::requests)
        .sum()
}

fn ranked(history: &History, site: &str, by: Dimension) -> Vec<(String, u64)> {
    let all = history.ranking(&of(site), by).unwrap().into_values().flatten();
    all.map(|(value, [requests, _])| (value, requests)).collect()
}

fn found(history: &History, site: &str, address: &str) -> usize {
    let address = model::Prefix::parse_or_address(address).ok();
    let query = FindRequests {
        selection: of(site),
        wanted: Default::default(),
        id: None,
        address,
        rules: [].into(),
    };
    history.find(&query).unwrap().0.len()
}

fn files_have(directory: &Path, text: &str) -> bool {
    let mut files =
        fs::read_dir(directory).unwrap().map(|it| fs::read(it.unwrap().path()).unwrap());
    files.any(|bytes| String::from_utf8_lossy(&bytes).contains(text))
}

#[test]
fn totals_outlast_a_restart_and_get_coarser() {
    let home = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let history = open(home.path());
        history.add(&Sums::of(vec![request("shop", 200, [1; 4], 70); 5_000]));
        history.add(&Sums::of([request("blog", 200, [1; 4], 70), request("", 421, [1; 4], 70)]));
        history.flush(at(80), &[]);
        assert_eq!(history.by_site()["shop"].requests(), 5_000);
    }
    let history = open(home.path());
    assert_eq!(total(&history, "", 900), 10_004);
    assert_eq!(
        ranked(&history, "", Dimension::Site),
        [("blog".into(), 2), ("shop".into(), 10_000)]
    );
    assert_eq!(ranked(&history, "blog", Dimension::Referrer), [("news.example".into(), 2)]);
    assert!(ranked(&history, "shop", Dimension::Country)[0].1.abs_diff(10_000) < 200);
    for (days, kept) in [(1, [2, 2, 2]), (3, [0, 2, 2]), (396, [0, 0, 2]), (398, [0, 0, 0])] {
        history.flush(at(days * u64::from(DAY)), &[]);
        assert_eq!([60, 3_600, DAY].map(|step| total(&history, "blog", step)), kept, "{days}");
        assert_eq!(ranked(&history, "blog", Dimension::Url).len(), usize::from(days < 398));
    }
}

#[test]
fn files_have_no_secret_and_no_address_beyond_its_time() {
    let home = tempfile::tempdir().unwrap();
    let history = open(home.path());
    history
        .add(&Sums::of([request("shop", 502, [192, 0, 2, 7], 0), request("blog", 502, [1; 4], 0)]));
    history.flush(at(1), &[]);
    assert!(files_have(home.path(), "192.0.2.7") && !files_have(home.path(), "SECRET"));
    history.flush(at(61), &[("shop".parse().unwrap(), 60)]);
    assert!(!files_have(home.path(), "192.0.2.7"));
    assert_eq!(found(&history, "", ""), 1);
    history.flush(at(3 * u64::from(DAY)), &[]);
    assert_eq!(found(&history, "", ""), 0);
}

#[test]
fn flood_evicts_only_its_own_records() {
    let home = tempfile::tempdir().unwrap();
    let history = open(home.path());
    for second in 0..20 {
        history.add(&Sums::of(vec![request("shop", 403, [6; 4], second); 2_000]));
        history.add(&Sums::of([
            request("blog", 403, [1; 4], second),
            request("shop", 502, [2; 4], second),
        ]));
        history.add(&Sums::of([request("shop", 403, [3, 0, 0, second as u8], second)]));
        history.flush(at(second), &[]);
    }
    assert_eq!(
        ["1.1.1.1", "2.2.0.0/16", "3.0.0.19", "3.0.0.0"].map(|it| found(&history, "", it)),
        [20, 20, 1, 0]
    );
    assert_eq!(found(&history, "blog", ""), 20);
    drop(history);
    assert!(fs::metadata(home.path().join("requests.sqlite")).unwrap().len() <= 256 << 10);
}

#[test]
fn full_history_keeps_the_totals_of_days() {
    let home = tempfile::tempdir().unwrap();
    let history = open(home.path());
    for day in 0..60 {
        let sites = (0..100)
            .map(|site| request(&format!("site-{site}"), 200, [1; 4], day * u64::from(DAY)));
        history.add(&Sums::of(sites));
        history.flush(at(day * u64::from(DAY)), &[]);
    }
    assert_eq!(total(&history, "site-7", DAY), 60);
    assert!(total(&history, "site-7", 3_600) < 35);
    drop(history);
    assert!(fs::metadata(home.path().join("traffic.sqlite")).unwrap().len() <= 1_792 << 10);
}

#[test]
fn lowered_default_deletes_no_totals_that_exist() {
    let home = tempfile::tempdir().unwrap();
    let sites = |seconds| {
        Vec::from_iter((0..500).map(|site| request(&format!("site-{site}"), 200, [1; 4], seconds)))
    };
    let history = open(home.path());
    history.add(&Sums::of(sites(0)));
    history.flush(at(1), &[]);
    drop(history);
    let options =
        HistoryOptions { directory: home.path().into(), bytes_max: 64 << 10, is_lowered: true };
    let history = History::new(&options, Arc::new(Swiss));
    history.flush(at(2), &[]);
    assert_eq!([60, 3_600, DAY].map(|step| total(&history, "site-7", step)), [1; 3]);
    for day in 1..20 {
        history.add(&Sums::of(sites(day * u64::from(DAY))));
        history.flush(at(day * u64::from(DAY)), &[]);
    }
    assert_eq!(total(&history, "site-7", DAY), 20);
}

#[test]
fn large_deletion_needs_little_room() {
    let home = tempfile::tempdir().unwrap();
    let mut file = Database::new(home.path().join("a.sqlite"), request_log::SCHEMA, u64::MAX);
    let fill = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 20000)
        INSERT INTO requests (at_ms, site, status, url) SELECT i, 'shop', 403, zeroblob(400) FROM n";
    file.transact(|db| db.execute(fill, [])).unwrap();
    file.in_batches(|_| Ok(vec![1]), request_log::delete).unwrap();
    let delete = |db: &rusqlite::Connection, row: &i64| {
        // SQLite spills a transaction to the WAL once it outgrows its cache of 2 MB.
        let wal = fs::metadata(format!("{}-wal", db.path().unwrap())).unwrap().len();
        assert!(wal < 3 << 20, "{wal} bytes at row {row}");
        request_log::delete(db, row)
    };
    let deleted = file.in_batches(|db| request_log::expired(db, START as i64, &[]), delete);
    assert_eq!(deleted.unwrap(), 19_999);
    assert!(fs::metadata(home.path().join("a.sqlite")).unwrap().len() < 100_000);
}

#[test]
fn totals_wait_while_the_file_is_unusable() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("traffic.sqlite");
    rusqlite::Connection::open(&file).unwrap().execute_batch("PRAGMA user_version = 2").unwrap();
    let history = open(home.path());
    history.add(&Sums::of([request("shop", 200, [1; 4], 0)]));
    history.flush(at(1), &[]);
    assert!(history.problem().unwrap().contains("later version"));
    fs::write(&file, [7; 20_000]).unwrap();
    history.flush(at(2), &[]);
    assert!(history.problem().unwrap().contains("traffic.damaged"));
    assert_eq!(total(&history, "shop", 60), 1);
    fs::remove_file(file.with_extension("damaged")).unwrap();
    history.flush(at(3), &[]);
    assert_eq!(history.problem(), None);
}

#[test]
fn copies_in_any_order_count_once() {
    let home = tempfile::tempdir().unwrap();
    let [retiring, other] = ["a", "b"].map(|name| open(&home.path().join(name)));
    let [old, new] = [(); 2].map(|()| {
        retiring.add(&Sums::of([request("shop", 200, [1; 4], 0)]));
        retiring.export(&Row::default(), 0).unwrap()
    });
    for rows in [&new, &new, &old] {
        for history in [&retiring, &other] {
            history.import(rows).unwrap();
            assert_eq!(total(history, "shop", DAY), 2);
        }
    }
    assert!(retiring.export(new.last().unwrap(), 0).unwrap().is_empty());
}
