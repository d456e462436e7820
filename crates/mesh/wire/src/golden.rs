//! The bytes of enums and flags in protocol 7. Bincode numbers variants by position, so a variant
//! that is deleted shifts the later ones, and release 0.6 would misread them.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use model::rollout::RolloutId;
use model::{Attributes, Host, Level, LogPosition, Party, Path, Region, Tier};
use serde::Serialize;

use crate::codec;
use crate::exchange::{
    AcceptStale, Answer, AnswerHead, Failure, Finding, Hint, Mode, Privacy, Question,
};
use crate::hello::Kind;
use crate::log::{Ask, Progressed, Told as Response};
use crate::query::QueryError;
use crate::regions::{Location, RegionsDigest};

/// Each line is a name and its bytes.
const GOLDEN: &str = include_str!("../golden/variants-7.txt");
const POSITION: LogPosition = LogPosition::new(0, 7);

fn check(name: &str, bytes: &[u8]) {
    let line = format!("{name} {}", hex::encode(bytes));
    assert!(GOLDEN.lines().any(|it| it == line), "protocol 7 has other bytes than {line}");
}

fn check_variants<T: Debug + Serialize>(enum_name: &str, variants: &[T]) {
    for variant in variants {
        let text = format!("{variant:?}");
        let name = text.split(['(', ' ']).next().unwrap();
        check(&format!("{enum_name}::{name}"), &codec::encode(variant));
    }
}

#[test]
fn questions_keep_their_bytes() {
    use Mode::{Alone, Cached, Collapse, Delta, PassGet, PassHead, Run};
    let attributes = Arc::new(Attributes {
        distribution: "shop".parse().unwrap(),
        host: Host::parse("a.example").unwrap(),
        path: Path::parse("/b").unwrap(),
    });
    for mode in [Collapse, Alone, PassGet, PassHead, Run, Cached, Delta] {
        let question = Question {
            tier: Tier::Shield,
            attributes: attributes.clone(),
            rewritten_from: Vec::new(),
            headers: HeaderMap::new().into(),
            version: RolloutId::default(),
            selection: None,
            delta: None,
            applied: POSITION,
            since: POSITION,
            party: Party::NOBODY,
            slice: None,
            mode,
            hedge_id: Some(1),
            accept_stale: AcceptStale::AlsoOnError,
        };
        check(&format!("Mode::{mode:?}"), &question.encode());
    }
}

#[test]
fn answers_keep_their_bytes() {
    use Privacy::{Private, Shared, Stale, Unshared};
    for privacy in [Shared, Unshared, Private, Stale] {
        let head = AnswerHead {
            status: StatusCode::OK,
            headers: HeaderMap::new(),
            as_of: POSITION,
            age: Duration::from_millis(1),
            proof_age: Duration::from_millis(2),
            body_bytes: Some(3),
            trail: "a".into(),
            privacy,
        };
        check(&format!("Privacy::{privacy:?}"), &Answer::Response(head).encode());
    }
    check("Answer::Behind", &Answer::Behind(POSITION).encode());
    check("Answer::Failed", &Answer::Failed(Failure::Redirect).encode());
    check("Hint", &Hint { status: StatusCode::EARLY_HINTS, headers: HeaderMap::new() }.encode());
}

#[test]
fn messages_about_the_log_keep_their_bytes() {
    let command = || Bytes::from_static(b"a");
    let requests = [
        Ask::Confirm { hops: 1 },
        Ask::Reach { position: POSITION, level: Level::Fenced, patience_ms: 1, hops: 2 },
        Ask::Tentative(command()),
        Ask::Sample(command()),
    ];
    check_variants("Ask", &requests);
    let progress = Progressed {
        position: POSITION,
        level: Level::Applied,
        committed_ms: 1,
        fenced_ms: Some(2),
        applied: vec![("a".parse().unwrap(), 3)],
        pending: Vec::new(),
        silent: Vec::new(),
        expired: Vec::new(),
        cut: 4,
    };
    let responses = [
        Response::Confirmed(POSITION),
        Response::Reached(progress),
        Response::Sampled(Finding::Differs),
        Response::Heard,
        Response::NoLeader,
    ];
    check_variants("Told", &responses);
}

#[test]
fn responses_that_can_be_unsupported_keep_their_bytes() {
    let errors = [
        QueryError::Unsupported,
        QueryError::Malformed,
        QueryError::Busy,
        QueryError::Refused("a".into()),
        QueryError::Unreachable("a".into()),
        QueryError::Timeout,
        QueryError::Down,
    ];
    check_variants("QueryError", &errors);
    let region = || "eu".parse::<Region>().unwrap();
    let locations = [
        Location::Listed(region()),
        Location::Measure(Vec::new(), RegionsDigest::of([&region()])),
        Location::New(region()),
        Location::Wait,
    ];
    check_variants("Location", &locations);
}

#[test]
fn kinds_of_streams_keep_their_bytes() {
    // Later protocols add kinds after these.
    for kind in Kind::ALL.into_iter().filter(|it| it.byte() <= Kind::Detour.byte()) {
        check(&format!("Kind::{kind:?}"), &[kind.byte()]);
    }
}
