//! From a query to its response.

use std::net::IpAddr;

use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::op::{MessageType, OpCode};
use hickory_proto::rr::rdata::opt::{ClientSubnet, EdnsCode, EdnsOption};
use hickory_proto::rr::rdata::svcb::{Alpn, SvcParamKey, SvcParamValue};
use hickory_proto::rr::rdata::{A, AAAA, HINFO, HTTPS, SVCB};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};

use crate::sites::{Sites, Told, Wanted};
use crate::zone::Zone;

/// Bytes of a response that reach everybody in one datagram.
const DATAGRAM_BYTES_MAX: u16 = 1_232;
/// The same for clients that do not say what they can take (RFC 1035 §4.2.1).
const PLAIN_BYTES_MAX: u16 = 512;
/// Bytes of the header of a message.
const HEADER_BYTES: usize = 12;

/// How a query came.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// In a datagram.
    Udp,
    /// In a datagram, one of too many from its network.
    Crowded,
    /// Over a connection.
    Tcp,
}

/// What became of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Answered,
    Refused,
    Truncated,
    Malformed,
}

/// Answers a message that came from `from`. None if silence is the answer.
pub(crate) fn respond(
    zone: &Zone,
    sites: &dyn Sites,
    message: &[u8],
    (from, transport): (IpAddr, Transport),
) -> Option<(Vec<u8>, Fate)> {
    let header: &[u8; HEADER_BYTES] = message.first_chunk()?;
    let is_response = header[2] & 0x80 != 0;
    if is_response {
        return None;
    }
    let Ok(query) = Message::from_vec(message) else {
        let id = u16::from_be_bytes([header[0], header[1]]);
        let flawed = Message::error_msg(id, OpCode::Query, ResponseCode::FormErr);
        return Some((flawed.to_vec().ok()?, Fate::Malformed));
    };
    let mut response = Message::response(query.id, query.op_code);
    response.metadata.recursion_desired = query.recursion_desired;
    let asked = match question(&query) {
        Ok(asked) => asked,
        Err(code) => {
            response.metadata.response_code = code;
            echo(&query, &mut response, None);
            return Some((response.to_vec().ok()?, Fate::Malformed));
        }
    };
    response.add_query(asked.clone());
    let is_ours = zone.name.zone_of(&asked.name) && asked.query_class == DNSClass::IN;
    if !is_ours {
        response.metadata.response_code = ResponseCode::Refused;
        echo(&query, &mut response, None);
        return Some((response.to_vec().ok()?, Fate::Refused));
    }
    response.metadata.authoritative = true;
    if transport == Transport::Crowded {
        return truncated(&query, response);
    }
    let subnet = subnet(&query);
    let viewer = subnet.filter(|subnet| subnet.source_prefix() > 0);
    let viewer = viewer.map_or(from, ClientSubnet::addr).to_canonical();
    let scope = fill(zone, sites, asked, viewer, &mut response);
    echo(&query, &mut response, subnet.map(|subnet| (subnet, scope)));
    let bytes = response.to_vec().ok()?;
    let room = match &query.edns {
        Some(edns) => edns.max_payload().clamp(PLAIN_BYTES_MAX, DATAGRAM_BYTES_MAX),
        None => PLAIN_BYTES_MAX,
    };
    match transport == Transport::Udp && bytes.len() > room.into() {
        true => truncated(&query, response),
        false => Some((bytes, Fate::Answered)),
    }
}

/// The question, or why there is no answer.
fn question(query: &Message) -> Result<&Query, ResponseCode> {
    if query.op_code != OpCode::Query {
        return Err(ResponseCode::NotImp);
    }
    if query.edns.as_ref().is_some_and(|edns| edns.version() > 0) {
        return Err(ResponseCode::BADVERS);
    }
    match (query.metadata.message_type, &query.queries[..]) {
        (MessageType::Query, [asked]) => Ok(asked),
        _ => Err(ResponseCode::FormErr),
    }
}

/// Asks the client to come back over TCP.
fn truncated(query: &Message, response: Message) -> Option<(Vec<u8>, Fate)> {
    let mut short = Message::response(response.id, response.op_code);
    short.metadata = response.metadata;
    short.metadata.truncation = true;
    short.metadata.response_code = ResponseCode::NoError;
    short.queries = response.queries;
    echo(query, &mut short, None);
    Some((short.to_vec().ok()?, Fate::Truncated))
}

fn subnet(query: &Message) -> Option<&ClientSubnet> {
    match query.edns.as_ref()?.option(EdnsCode::Subnet)? {
        EdnsOption::Subnet(subnet) => Some(subnet),
        _ => None,
    }
}

/// Adds what belongs to a response if the query has it (RFC 6891), and for which addresses the
/// answer holds (RFC 7871).
fn echo(query: &Message, response: &mut Message, subnet: Option<(&ClientSubnet, u8)>) {
    let Some(asked) = &query.edns else { return };
    let mut edns = Edns::new();
    edns.set_max_payload(DATAGRAM_BYTES_MAX);
    edns.set_dnssec_ok(asked.flags().dnssec_ok);
    if let Some((subnet, scope)) = subnet {
        let (address, source) = (subnet.addr(), subnet.source_prefix());
        let scope = if source == 0 { 0 } else { scope };
        edns.options_mut().insert(EdnsOption::Subnet(ClientSubnet::new(address, source, scope)));
    }
    response.set_edns(edns);
}

/// Adds the records, and returns on how much of the viewer's address they depend.
fn fill(
    zone: &Zone,
    sites: &dyn Sites,
    asked: &Query,
    viewer: IpAddr,
    response: &mut Message,
) -> u8 {
    let (name, kind) = (&asked.name, asked.query_type);
    if kind == RecordType::ANY {
        // RFC 8482 §4.2: nobody needs more, but those who flood others.
        let minimal = RData::HINFO(HINFO::new("RFC8482".into(), String::new()));
        response.add_answer(Record::from_rdata(name.clone(), zone.ttl, minimal));
        return 0;
    }
    if *name == zone.name && kind == RecordType::SOA {
        response.add_answer(zone.soa_record());
        return 0;
    }
    if *name == zone.name && kind == RecordType::NS {
        response.add_answers(zone.ns_records());
        let glue = zone.name_servers.iter().enumerate();
        let glue = glue.filter(|(_, server)| zone.name.zone_of(server));
        let glue = glue.flat_map(|(number, server)| {
            let addresses = sites.name_server(number).into_iter();
            addresses.map(|address| address_record(server, zone.ttl, address))
        });
        response.add_additionals(glue);
        return 0;
    }
    let wanted = match kind {
        RecordType::A => Wanted::Ipv4,
        RecordType::AAAA => Wanted::Ipv6,
        RecordType::HTTPS => Wanted::Protocols,
        _ => Wanted::Nothing,
    };
    let found = match zone.name_server(name) {
        Some(number) => {
            let mut addresses = sites.name_server(number);
            addresses.retain(|address| address.is_ipv4() == (wanted == Wanted::Ipv4));
            Some(Told { addresses, ..Told::default() })
        }
        None => sites.find(&host(name), wanted, viewer),
    };
    if found.is_none() && !zone.has(name) {
        response.metadata.response_code = ResponseCode::NXDomain;
    }
    let Told { addresses, scope, protocols, port } = found.unwrap_or_default();
    if matches!(wanted, Wanted::Ipv4 | Wanted::Ipv6) {
        let records = addresses.into_iter().map(|one| address_record(name, zone.ttl, one));
        response.add_answers(records);
    }
    if wanted == Wanted::Protocols && !protocols.is_empty() {
        response.add_answer(https_record(name, zone.ttl, &protocols, port));
    }
    if response.answers.is_empty() {
        response.add_authority(zone.soa_record());
    }
    scope
}

/// The name as hosts are written: without the dot at its end.
fn host(name: &Name) -> String {
    let mut host = name.to_ascii().to_ascii_lowercase();
    if host.ends_with('.') {
        host.pop();
    }
    host
}

fn address_record(name: &Name, ttl: u32, address: IpAddr) -> Record {
    let data = match address {
        IpAddr::V4(address) => RData::A(A(address)),
        IpAddr::V6(address) => RData::AAAA(AAAA(address)),
    };
    Record::from_rdata(name.clone(), ttl, data)
}

/// Says that browsers can begin with HTTPS, and with which versions of HTTP (RFC 9460 §9).
fn https_record(name: &Name, ttl: u32, protocols: &[&str], port: Option<u16>) -> Record {
    let protocols = protocols.iter().map(ToString::to_string).collect();
    let mut parameters = vec![(SvcParamKey::Alpn, SvcParamValue::Alpn(Alpn(protocols)))];
    parameters.extend(port.map(|port| (SvcParamKey::Port, SvcParamValue::Port(port))));
    let data = HTTPS(SVCB::new(1, Name::root(), parameters));
    Record::from_rdata(name.clone(), ttl, RData::HTTPS(data))
}
