//! Messages between nodes, and those of machines that have no certificate yet.

use std::fmt::Debug;

use bytes::Bytes;
use model::limits::COMMAND_BYTES_MAX;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::codec::{self, Malformed};
use wire::enrol::{Certified, Certify, Enrolled, Enrolment, JoinToken};
use wire::exchange::{Opening, Question, Sample};
use wire::gossip::Facts;
use wire::hello::{self, Hello};
use wire::introduction::Introduction;
use wire::protocol::{PREFIX_BYTES, Prefix, Protocols};
use wire::query::{Query, QueryError, Request};
use wire::{caches, log, origins, routing, tickets, traffic, tunnel};

/// Reads `input` as every kind of message.
pub fn check(input: &[u8]) {
    let input = &Bytes::copy_from_slice(input);
    check_enrolment(input);
    check_tunnel(input);
    check_hello(input);
    check_exchange(input);
    check_log(input);
    check_queries(input);
    check_gossip(input);
    round_trip(input, |bytes| tickets::decode(bytes), tickets::encode);
}

fn check_enrolment(input: &Bytes) {
    derived::<transport::EnrolmentRequest>(input);
    derived::<transport::JoinResponse>(input);
    derived::<Enrolment>(input);
    derived::<Enrolled>(input);
    derived::<Certify>(input);
    derived::<Certified>(input);
    if let Ok(Ok(token)) = str::from_utf8(input).map(str::parse::<JoinToken>) {
        assert_eq!(token.to_string().parse(), Ok(token));
    }
}

fn check_tunnel(input: &Bytes) {
    derived::<tunnel::ConnectorHello>(input);
    derived::<tunnel::Welcome>(input);
    derived::<tunnel::Dial>(input);
    derived::<Vec<tunnel::Connected>>(input);
    if let Ok(Ok(token)) = str::from_utf8(input).map(str::parse::<tunnel::TunnelToken>) {
        assert_eq!(token.to_string().parse(), Ok(token));
    }
}

fn check_hello(input: &[u8]) {
    let Some((prefix, content)) = input.split_first_chunk() else { return };
    let Ok(prefix) = Prefix::decode(prefix) else { return };
    let Ok((protocols, body)) = Protocols::read(prefix, content) else { return };
    let _ = hello::Answer::decode(body);
    let Ok(hello) = Hello::decode(body) else { return };
    let introduction = Introduction::decode_after::<Hello>(body);
    let encoded = hello.encode(protocols, introduction);
    let (_, body) = Protocols::read(prefix, &encoded[PREFIX_BYTES..]).expect("it was read");
    assert_equal(Hello::decode(body), &hello);
    assert_eq!(Introduction::decode_after::<Hello>(body), introduction);
}

fn check_exchange(input: &Bytes) {
    if let Ok(question) = Question::decode(input) {
        // A legacy question has no room for the id.
        let question = Question { hedge_id: None, ..question };
        assert_equal(Question::decode(&question.encode()), &question);
    }
    round_trip(input, Opening::decode, |opening| match opening {
        Opening::Hint(hint) => hint.encode(),
        Opening::Answer(answer) => answer.encode(),
    });
    round_trip(input, |bytes| Sample::decode(bytes), Sample::encode);
}

fn check_log(input: &Bytes) {
    round_trip(input, |bytes| log::Entry::decode(bytes), log::Entry::encode);
    derived::<log::Submission>(input);
    derived::<log::Fate>(input);
    derived::<log::Subscribe>(input);
    derived::<log::Down>(input);
    derived::<log::Up>(input);
    derived::<log::Ask>(input);
    derived::<log::Told>(input);
    derived::<control::Envelope>(input);
}

fn check_queries(input: &Bytes) {
    fn query<Q: Query>(input: &Bytes) {
        derived::<Q>(input);
        derived::<Q::Response>(input);
    }
    let _ = Request::decode(input);
    derived::<Result<Bytes, QueryError>>(input);
    if let Ok(query) = codec::decode::<wire::report::GetReport>(input, COMMAND_BYTES_MAX) {
        query.sections();
    }
    drop(codec::decode::<wire::report::Json<wire::report::NodeReport>>(input, COMMAND_BYTES_MAX));
    query::<caches::Find>(input);
    query::<caches::Explain>(input);
    query::<caches::Erase>(input);
    query::<caches::PlanPurge>(input);
    query::<caches::CountPurge>(input);
    query::<origins::TimeOrigin>(input);
    query::<origins::ProbeOrigin>(input);
    query::<origins::GetOriginRtt>(input);
    query::<origins::GetFallbacks>(input);
    query::<origins::ReportLoad>(input);
    query::<origins::Warm>(input);
    query::<wire::tunnel::ReachesNode>(input);
    derived::<wire::tunnel::DetourDial>(input);
    drop(wire::relay::RelayRequest::decode(&Bytes::copy_from_slice(input)));
    drop(wire::relay::RelayFrame::decode(&Bytes::copy_from_slice(input)));
    query::<routing::GetDistances>(input);
    query::<routing::GetRoute>(input);
    query::<traffic::GetFigures>(input);
    query::<traffic::GetEndedOfSites>(input);
    query::<traffic::GetEndedOfSites>(input);
    query::<traffic::GetEvidence>(input);
}

fn check_gossip(input: &[u8]) {
    membership::datagrams::is_readable(input);
    let Ok(text) = str::from_utf8(input) else { return };
    let rewrite = |facts: Facts| {
        let pairs = facts.pairs();
        Facts::read(pairs.iter().map(|(key, value)| (*key, value.as_str())))
    };
    if text.contains('=') {
        // Writing rounds the age of the lease.
        let facts = rewrite(Facts::read(text.lines().filter_map(|line| line.split_once('='))));
        assert_eq!(rewrite(facts.clone()), facts);
    }
}

/// A [`round_trip`] of a message that the codec reads without further checks.
fn derived<T: Serialize + DeserializeOwned>(input: &Bytes) {
    round_trip(input, |bytes| codec::decode::<T>(bytes, COMMAND_BYTES_MAX), codec::encode);
}

/// A node that has decoded a message can pass it on, and the next node gets the same.
fn round_trip<T>(
    input: &Bytes,
    decode: impl Fn(&Bytes) -> Result<T, Malformed>,
    encode: impl Fn(&T) -> Bytes,
) {
    let Ok(message) = decode(input) else { return };
    let (name, encoded) = (std::any::type_name::<T>(), encode(&message));
    let again = decode(&encoded).unwrap_or_else(|error| panic!("{name}: {error:?}"));
    assert_eq!(encode(&again), encoded, "{name}");
}

fn assert_equal<T: Debug + PartialEq>(decoded: Result<T, Malformed>, expected: &T) {
    assert_eq!(&decoded.expect("what was encoded decodes"), expected);
}
