//! Access logs from the account of a request to the text in a file.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, Method, StatusCode, Version};
use model::evidence::Room;
use model::{Distribution, Host, Moment, Tier, Viewer};
use ports::account::{BrokenBy, TOLD, Target, Verdict};
use ports::{Account, Channel, Said, Scheme};
use serde_json::{Value, json};

use crate::shard::Shards;
use crate::{Directory, Keeper, Options, Traffic};

const ENDED: Duration = Duration::from_millis(1_766_552_400_250);

fn site(logging: &Value) -> Arc<Distribution> {
    let site = json!({
        "name": "shop",
        "origins": [{ "id": "web", "domain_name": "origin.example" }],
        "default_cache_behavior": { "target_origin_id": "web" },
        "logging": logging,
    });
    Arc::new(serde_json::from_value(site).unwrap())
}

struct Records(std::sync::mpsc::Sender<Vec<u8>>);

impl crate::Sink for Records {
    fn stream(&mut self, _: &model::RealTimeLogConfig, record: Vec<u8>) {
        self.0.send(record).unwrap();
    }
}

/// A request for a part of an image, which a viewer broke off.
fn account(logging: &Value) -> Account {
    let mut headers = HeaderMap::new();
    for (name, value) in [
        ("user-agent", "Mozilla/5.0 (X11; \"Linux\")"),
        ("referer", "https://shop.example/"),
        ("cookie", "basket=7; CloudFront-Signature=abc; theme=<b>"),
        ("authorization", "Basic c2VjcmV0"),
    ] {
        headers.insert(name, value.parse().unwrap());
    }
    let said = Said {
        fields: TOLD.each_ref().map(|name| headers.get(name).cloned()),
        headers,
        bytes: 420,
        channel: Channel {
            port: 5_000,
            tls: Some(("TLSv1.3", "TLS_AES_128_GCM_SHA256")),
            ..Channel::default()
        },
        country: None,
        stream: None,
        response: ["image/png", "100", "bytes 0-99/5000"].map(|value| value.parse().ok()),
        response_head_bytes: 200,
        encrypted_fields: Some(2),
    };
    let distribution = site(logging);
    Account {
        viewer: Some(Viewer::at([198, 51, 100, 7].into())),
        scheme: Some(Scheme::Https),
        protocol: Some(Version::HTTP_2),
        distribution: Some(distribution.name.clone()),
        target: Some(Target { distribution, place: None }),
        said: Some(Box::new(said)),
        host: Some(Host::parse("shop.example").unwrap()),
        path: Some(model::Path::parse("/a%22b?x=1&y=%3Cscript%3E").unwrap()),
        verdict: Verdict::Hit,
        status: StatusCode::PARTIAL_CONTENT,
        sent_bytes: 60,
        broken_by: Some(BrokenBy::Asker),
        time_to_head: Duration::from_millis(2),
        took: Duration::from_millis(1_250),
        ..Account::open(Moment::START, Tier::Edge, Method::GET)
    }
}

/// The files under `directory`, oldest first.
fn files(directory: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        match entry.path().is_dir() {
            true => found.extend(files(&entry.path())),
            false => found.push(entry.path()),
        }
    }
    found.sort();
    found
}

fn keeper(path: &Path) -> Keeper {
    let directory = Some(Directory { path: path.into(), bytes_max: 1 << 30 });
    let now = || (Moment::at(Duration::from_millis(1_250)), ENDED);
    let sink = Box::new(Records(std::sync::mpsc::channel().0));
    Keeper::start(Options {
        history: None,
        edge: "edge-1".to_owned(),
        directory,
        sink,
        room: Room::default(),
        now,
    })
    .unwrap()
}

/// What is in the log after that request.
fn written(logging: &Value) -> String {
    written_of(account(logging))
}

fn written_of(account: Account) -> String {
    let home = tempfile::tempdir().unwrap();
    let keeper = keeper(home.path());
    keeper.record(Box::new(account));
    keeper.close();
    let [file] = &files(home.path())[..] else { panic!("{:?}", files(home.path())) };
    fs::read_to_string(file).unwrap()
}

#[test]
fn the_standard_form_has_the_columns_of_cloudfront() {
    let text = written(&json!({}));
    let lines: Vec<_> = text.lines().collect();
    assert_eq!(lines[0], "#Version: 1.0");
    let names: Vec<_> = lines[1].strip_prefix("#Fields: ").unwrap().split(' ').collect();
    let values: Vec<_> = lines[2].split('\t').collect();
    assert_eq!((lines.len(), names.len(), values.len()), (3, 33, 33));
    for (name, expect) in [
        ("date", "2025-12-24"),
        ("time", "05:00:00"),
        ("x-edge-location", "edge-1"),
        ("sc-bytes", "260"),
        ("fle-status", "Processed"),
        ("fle-encrypted-fields", "2"),
        ("cs-uri-stem", "/a%2522b"),
        ("cs-uri-query", "x=1&y=%253Cscript%253E"),
        ("cs(User-Agent)", "Mozilla/5.0%20(X11;%20%22Linux%22)"),
        ("cs(Cookie)", "-"),
        ("x-edge-result-type", "Error"),
        ("x-edge-response-result-type", "Hit"),
        ("x-edge-detailed-result-type", "ClientCommError"),
        ("cs-protocol-version", "HTTP/2.0"),
        ("ssl-cipher", "TLS_AES_128_GCM_SHA256"),
        ("time-taken", "1.250"),
        ("time-to-first-byte", "0.002"),
        ("sc-range-end", "99"),
        ("c-port", "5000"),
    ] {
        let at = names.iter().position(|other| *other == name).unwrap();
        assert_eq!(values[at], expect, "{name}");
    }
}

#[test]
fn cookies_are_told_only_if_asked_for_and_credentials_never() {
    let text = written(&json!({ "include_cookies": true, "format": "json" }));
    let line: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(line["cs(Cookie)"], "basket=7;%20theme=%3Cb%3E");
    assert_eq!((&line["sc-status"], &line["time-taken"]), (&json!(206), &json!(1.25)));
    for hidden in ["abc", "c2VjcmV0"] {
        assert!(!text.contains(hidden), "{text}");
    }
}

#[test]
fn a_line_is_valid_json_whatever_the_origin_calls_a_number() {
    for (range, start) in [
        ("bytes */5000", Value::Null),
        ("bytes 1,\"a\":2-3/5000", Value::Null),
        ("bytes 007-9/5000", json!(7)),
    ] {
        let mut account = account(&json!({ "format": "json" }));
        account.said.as_mut().unwrap().response[2] = range.parse().ok();
        let line: Value = serde_json::from_str(&written_of(account)).unwrap();
        assert_eq!(line["sc-range-start"], start, "{range}");
    }
}

#[test]
fn the_combined_form_is_that_of_nginx() {
    let expect = "198.51.100.7 - - [24/Dec/2025:05:00:00 +0000] \
        \"GET /a%22b?x=1&y=%3Cscript%3E HTTP/2.0\" 206 60 \"https://shop.example/\" \
        \"Mozilla/5.0 (X11; \\x22Linux\\x22)\"\n";
    assert_eq!(written(&json!({ "format": "combined" })), expect);
}

#[test]
fn each_format_of_a_rollout_has_one_file() {
    let home = tempfile::tempdir().unwrap();
    let keeper = keeper(home.path());
    for (millis, format) in (1_100..).zip(["combined", "json"].repeat(5)) {
        let took = Duration::from_millis(millis);
        keeper.record(Account { took, ..account(&json!({ "format": format })) }.into());
    }
    keeper.close();
    let lines = |file| fs::read_to_string(file).unwrap().lines().count();
    assert_eq!(Vec::from_iter(files(home.path()).into_iter().map(lines)), [5, 5]);
}

#[test]
fn what_a_disk_refuses_is_counted_and_what_an_earlier_process_wrote_is_compressed() {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("file");
    fs::write(&file, "").unwrap();
    let blocked = keeper(&file);
    blocked.record(account(&json!({})).into());
    blocked.close();
    assert_eq!(blocked.lost(), [0, 1]);

    let logs = home.path().join("logs");
    let earlier = keeper(&logs);
    earlier.record(account(&json!({ "format": "combined", "prefix": "a/b-" })).into());
    earlier.close();
    let later = keeper(&logs);
    let packed = || files(&logs).into_iter().find(|path| path.extension().unwrap() == "gz");
    let packed = std::iter::repeat_with(packed).flatten().next().unwrap();
    assert!(packed.starts_with(logs.join("a")));
    let mut text = String::new();
    flate2::read::GzDecoder::new(fs::File::open(packed).unwrap())
        .read_to_string(&mut text)
        .unwrap();
    assert!(text.starts_with("198.51.100.7"), "{text}");
    later.close();
}

#[test]
fn a_record_has_the_wanted_fields_in_cloudfronts_order() {
    let log = json!({
        "name": "live",
        "sampling_rate": 100,
        "fields": ["cs-headers", "sc-status", "timestamp", "cs-host", "x-host-header", "asn",
            "cs-uri-stem", "cache-behavior-path-pattern", "sc-status"],
        "end_points": [],
    });
    let mut account = account(&json!({ "enabled": false }));
    let said = account.said.as_mut().unwrap();
    said.stream = Some(Arc::new(serde_json::from_value(log).unwrap()));
    let (sender, records) = std::sync::mpsc::channel();
    let sink = Box::new(Records(sender));
    let now = || (Moment::at(Duration::from_millis(1_250)), ENDED);
    let home = tempfile::tempdir().unwrap();
    let directory = Some(Directory { path: home.path().into(), bytes_max: 1 << 30 });
    let keeper = Keeper::start(Options {
        history: None,
        edge: "e".to_owned(),
        directory,
        sink,
        room: Room::default(),
        now,
    })
    .unwrap();
    keeper.record(Box::new(account));
    keeper.close();
    let record = String::from_utf8(records.recv().unwrap()).unwrap();
    let fields: Vec<_> = record.trim_end().split('\t').collect();
    let stem = "/a%2522b?x=1&y=%253Cscript%253E";
    let expect = ["1766552400.250", "206", "shop.example", stem, "shop", "*"];
    assert_eq!(fields[..6], expect);
    assert!(fields[6].starts_with("user-agent:Mozilla") && !record.contains("c2Vjc"), "{record}");
    assert_eq!((fields.len(), fields[7]), (8, "-"));
    assert!(records.recv().is_err() && files(home.path()).is_empty());
}

#[test]
fn totals_stay_exact_while_nothing_is_merged_and_lost_lines_are_counted() {
    let shards = Shards::new(4, "edge-1", (Moment::START, ENDED));
    let account = account(&json!({ "format": "json" }));
    let answer = || (0..15_000).for_each(|_| shards.own().add(account.clone().into(), false));
    std::thread::scope(|scope| (0..3).for_each(|_| drop(scope.spawn(answer))));
    let traffic = Traffic::default();
    let mut lines = 0;
    let mut lost = 0;
    for (sums, logged) in shards.take((Moment::START, ENDED)) {
        traffic.add(&sums);
        lines +=
            logged.logs.iter().flat_map(|it| it.text.split_inclusive(|it| *it == b'\n')).count();
        lost += logged.lost as usize;
    }
    assert_eq!((traffic.total().requests, traffic.total().bytes), (45_000, 45_000 * 60));
    assert!(lost > 0 && lines + lost == 45_000, "{lines} {lost}");
}

#[test]
fn requests_of_one_round_in_two_hours_go_to_two_files() {
    let home = tempfile::tempdir().unwrap();
    let keeper = keeper(home.path());
    for millis in [900, 1_100, 1_200] {
        let took = Duration::from_millis(millis);
        keeper.record(Account { took, ..account(&json!({ "format": "json" })) }.into());
    }
    keeper.close();
    let name = |file: PathBuf| file.file_name().unwrap().to_str().unwrap().to_owned();
    // The first file may be being packed, into one whose name begins with a dot.
    let names = files(home.path()).into_iter().map(name).filter(|it| !it.starts_with('.'));
    let mut hours = Vec::from_iter(names.map(|it| it.split('.').nth(1).unwrap().to_owned()));
    hours.dedup();
    assert_eq!(hours, ["2025-12-24-04", "2025-12-24-05"]);
}
