//! Tests of metrics in the text that a scraper reads: names, labels and values.
//!
//! All values are recorded by the same calls as in the program.

use std::time::Duration;

use control::{CommandId, Refusal};
use flow::{Fault, Light};
use follow::Progressed;
use http::{Method, StatusCode};
use model::{LogPosition, Moment};
use ports::account;
use serve::Sight;

use super::*;

fn account(tier: Tier, verdict: account::Verdict, source: Source) -> Account {
    Account {
        verdict,
        source,
        sent_bytes: 1000,
        time_to_head: Duration::from_millis(3),
        took: Duration::from_millis(9),
        ..Account::open(Moment::START, tier, Method::GET)
    }
}

/// The value of `series`, whose labels may be in any order.
#[track_caller]
fn value(page: &str, series: &str) -> f64 {
    let (name, wanted) = series.split_once('{').unwrap_or((series, ""));
    let wanted: Vec<&str> = wanted.trim_end_matches('}').split(',').collect();
    let line = page.lines().find(|line| {
        let labels = line.strip_prefix(name).filter(|rest| rest.starts_with(['{', ' ']));
        labels.is_some_and(|labels| wanted.iter().all(|label| labels.contains(label)))
    });
    let line = line.unwrap_or_else(|| panic!("{series} is not in\n{page}"));
    line.rsplit_once(' ').unwrap().1.parse().unwrap()
}

#[test]
fn a_request_is_counted_once_under_its_tier_and_verdict() {
    use account::{Fault, Verdict};
    let metrics = Metrics::new();
    let (why, method) = (caching::Why::Missing, caching::Why::Method);
    for (verdict, source, fault, word) in [
        (Verdict::Hit, Source::Here, None, "hit"),
        (Verdict::Stale, Source::Here, None, "stale"),
        (Verdict::Revalidated(why), Source::Origin, None, "revalidated"),
        (Verdict::Forwarded(why), Source::Origin, None, "miss"),
        (Verdict::Forwarded(method), Source::Origin, None, "pass"),
        (Verdict::None, Source::Here, None, "local"),
        (Verdict::None, Source::Here, Some(Fault::Request), "refused"),
        (Verdict::Forwarded(why), Source::Here, Some(Fault::Ours), "failed"),
    ] {
        let account = Account { fault, ..account(Tier::Regional, verdict, source) };
        metrics.record(&account);
        let page = metrics.encode();
        let labels = format!("{{tier=\"regional\",verdict=\"{word}\"}}");
        assert_eq!(value(&page, &format!("shoal_requests_total{labels}")), 1.0);
        assert_eq!(value(&page, &format!("shoal_response_body_bytes_total{labels}")), 1000.0);
        assert_eq!(value(&page, &format!("shoal_time_to_head_seconds_count{labels}")), 1.0);
        assert_eq!(value(&page, &format!("shoal_time_to_head_seconds_sum{labels}")), 0.003);
        assert_eq!(value(&page, "shoal_requests_total{tier=\"edge\",verdict=\"hit\"}"), 0.0);
    }
    let fetches = value(&metrics.encode(), "shoal_origin_fetches_total{tier=\"regional\"}");
    assert_eq!(fetches, 3.0);
}

#[test]
fn those_who_waited_for_a_fetch_made_none() {
    let metrics = Metrics::new();
    let mut follower =
        account(Tier::Shield, account::Verdict::Forwarded(caching::Why::Missing), Source::Origin);
    follower.collapsed = true;
    follower.sent_bytes = 0;
    metrics.record(&follower);
    let page = metrics.encode();
    assert_eq!(value(&page, "shoal_origin_fetches_total{tier=\"shield\"}"), 0.0);
    assert_eq!(value(&page, "shoal_requests_total{tier=\"shield\",verdict=\"miss\"}"), 1.0);
}

#[test]
fn buckets_are_cumulative_up_to_infinity() {
    let metrics = Metrics::new();
    for took in [0, 1, 3, 100_000] {
        let mut account = account(Tier::Edge, account::Verdict::Hit, Source::Here);
        account.time_to_head = Duration::from_millis(took);
        metrics.record(&account);
    }
    let page = metrics.encode();
    for (bound, count) in
        [("0.0001", 1.0), ("0.001", 2.0), ("0.005", 3.0), ("30.0", 3.0), ("+Inf", 4.0)]
    {
        let labels = format!("{{le=\"{bound}\",tier=\"edge\",verdict=\"hit\"}}");
        assert_eq!(value(&page, &format!("shoal_time_to_head_seconds_bucket{labels}")), count);
    }
}

#[test]
fn a_purge_is_counted_by_what_was_wanted_and_what_came_of_it() {
    let metrics = Metrics::new();
    let id = CommandId(1);
    let reached = |level| {
        let progressed = Progressed {
            position: LogPosition::new(0, 1),
            level,
            committed_ms: 0,
            fenced_ms: (level == Level::Fenced).then_some(9),
            applied: Vec::new(),
            pending: Vec::new(),
            silent: Vec::new(),
            expired: Vec::new(),
            cut: 0,
        };
        Ok(Receipt { id, progressed })
    };
    for (wanted, answer, word) in [
        (Level::Applied, reached(Level::Applied), "reached"),
        (Level::Applied, reached(Level::Committed), "short"),
        (Level::Committed, reached(Level::Committed), "reached"),
        (Level::Fenced, reached(Level::Fenced), "reached"),
        (Level::Fenced, reached(Level::Applied), "short"),
        (Level::Applied, Err(SubmitError::Refused(Refusal::NotFormed)), "refused"),
        (Level::Committed, Err(SubmitError::Unacceptable("too big".into())), "refused"),
        (Level::Applied, Err(SubmitError::Unknown { id, reason: "silence".into() }), "unknown"),
    ] {
        metrics.purged(wanted, &answer);
        let series = format!("shoal_purges_total{{level=\"{wanted}\",outcome=\"{word}\"}}");
        assert_eq!(value(&metrics.encode(), &series), 1.0, "{series}");
    }
    metrics.purged(Level::Applied, &reached(Level::Fenced));
    let page = metrics.encode();
    assert_eq!(value(&page, "shoal_purge_time_to_fenced_seconds_count"), 1.0, "only if waited for");
    assert_eq!(value(&page, "shoal_purge_time_to_fenced_seconds_sum"), 0.009);
}

fn readings() -> Readings {
    Readings {
        store_bytes: 4096,
        store_objects: 2,
        occupancy: wire::caches::Occupancy::default(),
        disk_entries: 11,
        disk_reads: 12,
        disk_written_bytes: 13,
        disk_dropped: 14,
        disks_failing: 15,
        log_failing: 1,
        fills_running: 1,
        websockets: 7,
        applied: LogPosition::new(1, 7),
        head: LogPosition::new(1, 9),
        invalidation_entries: 40,
        invalidations_widened: [3, 2, 1],
        purge_flushes: [0, 4, 0],
        lease_age: Some(Duration::from_millis(1500)),
        fenced: false,
        responses_cut: 6,
        canary_samples: 100,
        canary_violations: 1,
        log_lines_dropped: 5,
        panics: 16,
        access_log_lost: [8, 9, 10],
        dns_queries: [20, 21, 22, 23],
        peers_alive: 4,
        leads: true,
        term: 3,
        certificate_expires: 1_800_000_000,
        certificates_late: 2,
    }
}

#[test]
fn readings_replace_what_was_read_before() {
    let (metrics, readings) = (Metrics::new(), readings());
    metrics.observe(&Readings { leads: false, lease_age: None, fenced: true, ..readings });
    let page = metrics.encode();
    assert!(value(&page, "shoal_lease_age_seconds").is_nan());
    assert_eq!(value(&page, "shoal_fenced"), 1.0);
    metrics.observe(&readings);
    let page = metrics.encode();
    for (name, expect) in [
        ("shoal_store_bytes", 4096.0),
        ("shoal_store_objects", 2.0),
        ("shoal_disk_objects", 11.0),
        ("shoal_disk_reads_total", 12.0),
        ("shoal_disk_written_bytes_total", 13.0),
        ("shoal_disk_objects_dropped_total", 14.0),
        ("shoal_disks_failing", 15.0),
        ("shoal_raft_log_failing", 1.0),
        ("shoal_fills_running", 1.0),
        ("shoal_websockets", 7.0),
        ("shoal_log_epoch", 1.0),
        ("shoal_log_applied_index", 7.0),
        ("shoal_log_head_index", 9.0),
        ("shoal_invalidation_entries", 40.0),
        (r#"shoal_invalidations_widened_total{to="path"}"#, 3.0),
        (r#"shoal_invalidations_widened_total{to="directory"}"#, 2.0),
        (r#"shoal_invalidations_widened_total{to="site"}"#, 1.0),
        (r#"shoal_purge_flushes_total{reason="quota"}"#, 4.0),
        ("shoal_lease_age_seconds", 1.5),
        ("shoal_fenced", 0.0),
        ("shoal_responses_cut_total", 6.0),
        ("shoal_canary_samples_total", 100.0),
        ("shoal_canary_violations_total", 1.0),
        ("shoal_log_lines_dropped_total", 5.0),
        ("shoal_panics_total", 16.0),
        (r#"shoal_access_log_lost_total{reason="behind"}"#, 8.0),
        (r#"shoal_access_log_lost_total{reason="disk"}"#, 9.0),
        (r#"shoal_access_log_lost_total{reason="stream"}"#, 10.0),
        (r#"shoal_dns_queries_total{reason="answered"}"#, 20.0),
        (r#"shoal_dns_queries_total{reason="malformed"}"#, 23.0),
        ("shoal_peers_alive", 4.0),
        ("shoal_raft_is_leader", 1.0),
        ("shoal_raft_term", 3.0),
        ("shoal_certificate_expiry_timestamp_seconds", 1_800_000_000.0),
        ("shoal_certificates_late", 2.0),
    ] {
        assert_eq!(value(&page, name), expect, "{name}");
    }
}

#[test]
fn responses_are_counted_by_the_class_of_their_status() {
    let metrics = Metrics::new();
    for (status, class) in [(206, "2xx"), (304, "3xx"), (421, "4xx"), (502, "5xx"), (999, "5xx")] {
        let mut account = account(Tier::Edge, account::Verdict::Hit, Source::Here);
        account.status = StatusCode::from_u16(status).unwrap();
        let series = format!("shoal_responses_total{{tier=\"edge\",class=\"{class}\"}}");
        let before = value(&metrics.encode(), &series);
        metrics.record(&account);
        assert_eq!(value(&metrics.encode(), &series), before + 1.0, "{status}");
    }
}

/// The metrics of a node with one origin, which fails.
fn with_an_origin() -> Metrics {
    let mut answers = Answers::default();
    answers.count(Some(StatusCode::OK));
    answers.count(Some(StatusCode::BAD_GATEWAY));
    answers.count(None);
    answers.count(None);
    assert_eq!((answers.all(), answers.failed()), (4, 3));
    let (distribution, origin) = ("shop".to_owned(), "web \"1\"".to_owned());
    let metrics = Metrics::new();
    metrics.observe_origins(vec![OriginReading {
        distribution,
        origin,
        asked: [9, 2, 0],
        answers,
        is_failing: true,
        sight: Sight { light: Light::Open(Fault::Status), refused: 3, ..Sight::default() },
    }]);
    metrics.observe_function("rewrite", 9, 2);
    metrics
}

#[test]
fn an_origin_has_a_series_for_each_class_until_it_is_gone() {
    let metrics = with_an_origin();
    let page = metrics.encode();
    let labels = r#"distribution="shop",origin="web \"1\"""#;
    for (class, count) in [("2xx", 1.0), ("3xx", 0.0), ("4xx", 0.0), ("5xx", 1.0), ("failed", 2.0)]
    {
        let series = format!("shoal_origin_requests_total{{{labels},class=\"{class}\"}}");
        assert_eq!(value(&page, &series), count, "{series}");
    }
    assert_eq!(value(&page, &format!("shoal_origin_failing{{{labels}}}")), 1.0);
    let series = |name: &str, more: &str| format!("shoal_origin_{name}{{{labels}{more}}}");
    assert_eq!(value(&page, &series("content_requests_total", ",tier=\"edge\"")), 9.0);
    assert_eq!(value(&page, &series("avoided", ",reason=\"status\"")), 1.0);
    assert_eq!(value(&page, &series("requests_refused_total", "")), 3.0);
    let calls = "shoal_function_calls_total{function=\"rewrite\",outcome=\"ok\"}";
    assert_eq!(value(&page, calls), 7.0);
    metrics.observe_origins(Vec::new());
    assert!(!metrics.encode().contains("shop"));
}

/// The names in a text that look like those of our metrics.
fn names(text: &str) -> impl Iterator<Item = &str> {
    let is_part = |c: char| c.is_ascii_alphanumeric() || c == '_';
    text.split(move |c| !is_part(c)).filter(|word| word.starts_with("shoal_"))
}

#[test]
fn alerts_board_and_documents_only_name_metrics_that_exist() {
    let metrics = with_an_origin();
    let expiry = wire::incidents::Expiry {
        at: 1,
        kind: wire::incidents::ExpiryKind::Token,
        name: "ci".into(),
    };
    metrics.observe_sites(
        [("shop".into(), wire::history::Totals::default())].into(),
        vec![expiry],
        [("quorum".into(), None)].into(),
    );
    let page = metrics.encode();
    let series = || page.lines().filter(|line| !line.starts_with('#')).flat_map(names);
    for (file, text) in [
        ("alerts.yml", include_str!("../../../../../cluster/prometheus/alerts.yml")),
        ("alerts.test.yml", include_str!("../../../../../cluster/prometheus/alerts.test.yml")),
        ("shoal.json", include_str!("../../../../../cluster/grafana/shoal.json")),
    ] {
        assert!(names(text).count() > 5, "{file} names no metrics");
        for name in names(text) {
            assert!(series().any(|known| known == name), "{file}: /metrics has no {name}");
        }
    }
    // Documents may call a histogram by its name alone.
    for (file, text) in [
        ("observing.md", include_str!("../../../../../docs/operating/monitoring.md")),
        ("purge.md", include_str!("../../../../../docs/guides/purging.md")),
    ] {
        for name in names(text) {
            let known = series().any(|known| known.trim_end_matches("_bucket") == name);
            assert!(known, "{file}: /metrics has no {name}");
        }
    }
}

#[test]
fn every_name_is_ours_and_every_page_ends() {
    let page = Metrics::new().encode();
    let series = page.lines().filter(|line| !line.starts_with('#'));
    assert!(series.clone().count() > 100);
    for line in series {
        assert!(line.starts_with("shoal_"), "{line}");
    }
    assert!(page.ends_with("# EOF\n"));
}
