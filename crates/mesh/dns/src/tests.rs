use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use hickory_proto::op::{Edns, Message, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::opt::{ClientSubnet, EdnsCode, EdnsOption};
use hickory_proto::rr::{Name, RecordType};
use proptest::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};

use super::*;
use crate::answer::{Fate, respond};

const FROM: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 51, 100, 9));

/// One site, whose address ends like that of the viewer's network.
struct Shop;

impl Sites for Shop {
    fn find(&self, name: &str, wanted: Wanted, viewer: IpAddr) -> Option<Told> {
        let IpAddr::V4(viewer) = viewer else { return None };
        let addresses = match wanted {
            Wanted::Ipv4 => vec![[192, 0, 2, viewer.octets()[2]].into()],
            Wanted::Ipv6 | Wanted::Protocols | Wanted::Nothing => Vec::new(),
        };
        let protocols = vec!["h3", "h2"];
        let told = Told { addresses, scope: 24, protocols, port: None };
        match name {
            "shop.cdn.example" | "apex.example" => Some(told),
            "port.cdn.example" => Some(Told { port: Some(8443), ..told }),
            _ => None,
        }
    }

    fn name_server(&self, number: usize) -> Vec<IpAddr> {
        vec![[203, 0, 113, number as u8].into(), "2001:db8::53".parse().unwrap()]
    }
}

fn zone() -> Zone {
    let servers = ["ns1.cdn.example", "ns.other.example"].map(str::to_owned);
    Zone::new("cdn.example", &servers, 20).unwrap()
}

fn query(name: &str, kind: RecordType) -> Message {
    let mut query = Message::query();
    query.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    query
}

fn answer(query: &Message, transport: Transport) -> (Message, Fate) {
    let bytes = query.to_vec().unwrap();
    let (response, fate) = respond(&zone(), &Shop, &bytes, (FROM, transport)).unwrap();
    let response = Message::from_vec(&response).unwrap();
    assert_eq!(response.id, query.id);
    (response, fate)
}

/// The response in one line: its code, its answers, and what stands beside them.
fn said(name: &str, kind: RecordType) -> String {
    let (response, _) = answer(&query(name, kind), Transport::Udp);
    let records = |records: &[hickory_proto::rr::Record]| {
        let one = |record: &hickory_proto::rr::Record| {
            format!("{} {}", record.record_type(), record.data)
        };
        records.iter().map(one).collect::<Vec<_>>().join(", ")
    };
    let authorities = response.authorities.iter().map(|one| one.record_type().to_string());
    let authorities = authorities.collect::<String>();
    format!("{:?}: {} {authorities}", response.response_code, records(&response.answers))
}

#[test]
fn names_in_the_zone_are_answered_and_no_others() {
    use RecordType::{A, AAAA, ANY, HTTPS, NS, SOA, TXT};
    for (name, kind, expect) in [
        ("shop.cdn.example.", A, "NoError: A 192.0.2.100 "),
        ("SHOP.cdn.Example.", A, "NoError: A 192.0.2.100 "),
        ("shop.cdn.example.", AAAA, "NoError:  SOA"),
        ("shop.cdn.example.", TXT, "NoError:  SOA"),
        ("shop.cdn.example.", HTTPS, "NoError: HTTPS 1 . alpn=h3,h2, "),
        ("shop.cdn.example.", ANY, "NoError: HINFO RFC8482  "),
        ("port.cdn.example.", HTTPS, "NoError: HTTPS 1 . alpn=h3,h2, port=8443 "),
        ("blog.cdn.example.", A, "NXDomain:  SOA"),
        ("ns1.cdn.example.", A, "NoError: A 203.0.113.0 "),
        ("cdn.example.", NS, "NoError: NS ns1.cdn.example., NS ns.other.example. "),
        ("cdn.example.", A, "NoError:  SOA"),
        ("www.other.example.", A, "Refused:  "),
        (".", NS, "Refused:  "),
    ] {
        assert_eq!(said(name, kind), expect, "{name} {kind}");
    }
    assert!(said("cdn.example.", SOA).contains("ns1.cdn.example. hostmaster.cdn.example. 1"));
}

#[test]
fn names_above_a_name_server_exist_and_the_zone_itself_may_be_a_site() {
    let zone = Zone::new("apex.example", &["a.ns.apex.example".to_owned()], 20).unwrap();
    for (name, code, answers) in [
        ("apex.example.", ResponseCode::NoError, 1),
        ("NS.apex.example.", ResponseCode::NoError, 0),
        ("b.ns.apex.example.", ResponseCode::NXDomain, 0),
        ("x.a.ns.apex.example.", ResponseCode::NXDomain, 0),
    ] {
        let bytes = query(name, RecordType::A).to_vec().unwrap();
        let (response, _) = respond(&zone, &Shop, &bytes, (FROM, Transport::Udp)).unwrap();
        let response = Message::from_vec(&response).unwrap();
        assert_eq!((response.response_code, response.answers.len()), (code, answers), "{name}");
        assert_eq!(response.authorities.len(), 1 - answers, "{name}");
    }
}

#[test]
fn the_clients_subnet_counts_instead_of_the_resolver_and_the_scope_is_said() {
    for (source, address, scope) in [(24, "192.0.2.7", 24), (0, "192.0.2.100", 0)] {
        let mut query = query("shop.cdn.example.", RecordType::A);
        let subnet =
            ClientSubnet::new([10, 0, if source == 0 { 0 } else { 7 }, 0].into(), source, 0);
        let mut edns = Edns::new();
        edns.options_mut().insert(EdnsOption::Subnet(subnet));
        query.set_edns(edns);
        let (response, _) = answer(&query, Transport::Udp);
        assert_eq!(response.answers[0].data.to_string(), address);
        let edns = response.edns.unwrap();
        let Some(EdnsOption::Subnet(told)) = edns.option(EdnsCode::Subnet) else { panic!() };
        assert_eq!((told.source_prefix(), told.scope_prefix()), (source, scope));
    }
}

#[test]
fn what_is_no_ordinary_question_gets_an_error_or_silence() {
    let code = |query: &Message| answer(query, Transport::Tcp).0.response_code;
    let mut two = query("shop.cdn.example.", RecordType::A);
    two.add_query(two.queries[0].clone());
    assert_eq!(code(&two), ResponseCode::FormErr);
    let mut notify = query("shop.cdn.example.", RecordType::A);
    notify.metadata.op_code = OpCode::Notify;
    assert_eq!(code(&notify), ResponseCode::NotImp);
    let mut later = query("shop.cdn.example.", RecordType::A);
    later.set_edns(Edns::new().set_version(1).clone());
    assert_eq!(u16::from(code(&later)), u16::from(ResponseCode::BADVERS));
    let response = Message::response(7, OpCode::Query).to_vec().unwrap();
    assert_eq!(respond(&zone(), &Shop, &response, (FROM, Transport::Udp)), None);
    assert_eq!(respond(&zone(), &Shop, &[0; 11], (FROM, Transport::Udp)), None);
    let (flawed, fate) = respond(&zone(), &Shop, &[9; 40][..], (FROM, Transport::Udp)).unwrap();
    let flawed = Message::from_vec(&flawed).unwrap();
    assert_eq!(
        (flawed.id, flawed.response_code, fate),
        (0x0909, ResponseCode::FormErr, Fate::Malformed)
    );
}

#[test]
fn a_crowded_network_is_told_to_use_tcp() {
    let query = query("shop.cdn.example.", RecordType::A);
    let (response, fate) = answer(&query, Transport::Crowded);
    assert!(response.truncation && response.answers.is_empty() && fate == Fate::Truncated);
    assert!(response.to_vec().unwrap().len() <= query.to_vec().unwrap().len());
}

#[tokio::test]
async fn queries_are_answered_over_udp_and_tcp() {
    let server = Server::open(([127, 0, 0, 1], 0).into(), None, None).await.unwrap();
    let (address, counts) = (server.address(), Arc::new(Counts::default()));
    let serving = tokio::spawn(server.serve(zone(), Arc::new(Shop), counts.clone()));
    let bytes = query("shop.cdn.example.", RecordType::A).to_vec().unwrap();
    let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    client.connect(address).await.unwrap();
    let mut buffer = [0; 1_500];
    for _ in 0..3 {
        client.send(&bytes).await.unwrap();
        let length = client.recv(&mut buffer).await.unwrap();
        assert_eq!(Message::from_vec(&buffer[..length]).unwrap().answers.len(), 1);
    }
    let mut stream = TcpStream::connect(address).await.unwrap();
    for _ in 0..2 {
        stream.write_u16(bytes.len() as u16).await.unwrap();
        stream.write_all(&bytes).await.unwrap();
        let length = usize::from(stream.read_u16().await.unwrap());
        stream.read_exact(&mut buffer[..length]).await.unwrap();
        assert_eq!(Message::from_vec(&buffer[..length]).unwrap().answers.len(), 1);
    }
    assert_eq!(counts.read(), [5, 0, 0, 0]);
    serving.abort();
}

proptest! {
    #[test]
    fn whatever_comes_gets_an_error_or_silence(
        mut message in proptest::collection::vec(any::<u8>(), 0..80),
        changed in 0..60_usize,
        byte in any::<u8>(),
        is_ours in any::<bool>(),
    ) {
        if is_ours {
            message = query("shop.cdn.example.", RecordType::A).to_vec().unwrap();
            let changed = changed % message.len();
            message[changed] = byte;
        }
        if let Some((response, _)) = respond(&zone(), &Shop, &message, (FROM, Transport::Udp)) {
            prop_assert!(response.len() <= 1_232);
            prop_assert_eq!(&response[..2], &message[..2]);
            prop_assert!(response[2] & 0x80 != 0);
        }
    }
}
