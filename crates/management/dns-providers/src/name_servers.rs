//! Messages to authoritative name servers, many at once over one TCP connection (RFC 7766 §6.2.1).

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use dns_records::{Error, Purpose, RecordSet};
use follow::join_all;
use futures_util::future::select_ok;
use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{self, Name, RData};
use model::dns::{DnsRecord, NameServerReport, RecordType};
use model::limits::routing::NAME_SERVERS_MAX;
use model::url::Authority;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{Instant, timeout};

use crate::{Zone, canonical};

const PORT: u16 = 53;
const TIMEOUT: Duration = Duration::from_secs(5);
/// Messages that are sent before their responses are read.
const PIPELINE_MAX: usize = 200;
/// For how long a connection is used again. Knot closes one after ten seconds.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// Clones share the connection.
#[derive(Clone, Debug)]
pub(crate) struct NameServer {
    /// `HOST` or `HOST:PORT`.
    name: String,
    /// Its addresses, if the zone itself has given them.
    glue: Vec<IpAddr>,
    idle: Arc<Mutex<Option<(TcpStream, Instant)>>>,
}

impl NameServer {
    pub(crate) fn new(name: &str) -> NameServer {
        NameServer::with_glue(name, Vec::new())
    }

    pub(crate) fn with_glue(name: &str, glue: Vec<IpAddr>) -> NameServer {
        NameServer {
            name: name.trim_end_matches('.').to_ascii_lowercase(),
            glue,
            idle: Arc::default(),
        }
    }

    /// Sends `messages`, whose ids differ, and returns the responses in their order.
    pub(crate) async fn exchange(&self, messages: &[Vec<u8>]) -> Result<Vec<Vec<u8>>, Error> {
        let mut responses = vec![Vec::new(); messages.len()];
        for (messages, responses) in
            messages.chunks(PIPELINE_MAX).zip(responses.chunks_mut(PIPELINE_MAX))
        {
            let ended = self.exchange_all(messages, responses).await;
            ended.map_err(|it| Error::Unanswered(format!("{} over TCP: {it}", self.name)))?;
        }
        Ok(responses)
    }

    /// A server may close a connection after any response. Updates are conditional, so one that is
    /// sent twice has one effect.
    async fn exchange_all(
        &self,
        messages: &[Vec<u8>],
        responses: &mut [Vec<u8>],
    ) -> io::Result<()> {
        let open = |responses: &[Vec<u8>]| responses.iter().filter(|it| it.is_empty()).count();
        loop {
            let kept = self.idle.lock().take().filter(|(_, since)| since.elapsed() < IDLE_MAX);
            let before = kept.is_none().then(|| open(responses));
            let exchange = async {
                let mut stream = match kept {
                    Some((stream, _)) => stream,
                    None => self.connect().await?,
                };
                pipeline(&mut stream, messages, responses).await?;
                *self.idle.lock() = Some((stream, Instant::now()));
                Ok(())
            };
            match timeout(TIMEOUT, exchange)
                .await
                .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            {
                Err(_) if before != Some(open(responses)) => {}
                ended => return ended,
            }
        }
    }

    /// Tries all its addresses at once, since this machine may lack one family.
    async fn connect(&self) -> io::Result<TcpStream> {
        let addresses: Vec<SocketAddr> = match (self.name.parse::<IpAddr>(), &self.glue[..]) {
            (Ok(address), _) => vec![(address, PORT).into()],
            (Err(_), []) => {
                let Authority { host, port } =
                    Authority::parse(&self.name).map_err(io::Error::other)?;
                lookup_host(format!("{host}:{}", port.unwrap_or(PORT))).await?.collect()
            }
            (Err(_), glue) => glue.iter().map(|it| (*it, PORT).into()).collect(),
        };
        if addresses.is_empty() {
            return Err(io::Error::other("it has no address"));
        }
        Ok(select_ok(addresses.into_iter().map(|it| Box::pin(TcpStream::connect(it)))).await?.0)
    }

    async fn query(&self, questions: &[(&str, rr::RecordType)]) -> Result<Vec<Message>, Error> {
        let messages =
            questions_of(questions)?.iter().map(encode).collect::<Result<Vec<_>, _>>()?;
        self.exchange(&messages).await?.iter().map(|it| decode(it)).collect()
    }

    async fn reports(&self, sets: &[&RecordSet]) -> Vec<NameServerReport> {
        let questions =
            sets.iter().flat_map(|set| served_types(set).iter().map(|it| (&*set.name, *it)));
        let responses = self.query(&Vec::from_iter(questions)).await;
        let mut next = 0;
        let report = |set: &&RecordSet| {
            let own = next..next + served_types(set).len();
            next = own.end;
            let values = responses.as_ref().map_err(Clone::clone).and_then(|responses| {
                let mut values = Vec::new();
                for response in &responses[own] {
                    values.extend(
                        records(response, set)?
                            .into_iter()
                            .filter_map(record_of)
                            .map(|it| it.value),
                    );
                }
                Ok(model::sort::distinct(values))
            });
            NameServerReport {
                server: self.name.clone(),
                error: values.as_ref().err().map(ToString::to_string),
                values: values.unwrap_or_default(),
            }
        };
        sets.iter().map(report).collect()
    }
}

/// Sends those of `messages` that have no response yet, and reads these.
async fn pipeline(
    stream: &mut TcpStream,
    messages: &[Vec<u8>],
    responses: &mut [Vec<u8>],
) -> io::Result<()> {
    let mut open = Vec::from_iter((0..messages.len()).filter(|at| responses[*at].is_empty()));
    let mut output = Vec::new();
    for message in open.iter().map(|at| &messages[*at]) {
        output.extend(u16::try_from(message.len()).map_err(io::Error::other)?.to_be_bytes());
        output.extend(message);
    }
    stream.write_all(&output).await?;
    while !open.is_empty() {
        let mut response = vec![0; stream.read_u16().await?.into()];
        stream.read_exact(&mut response).await?;
        let place = open.iter().position(|at| messages[*at].get(..2) == response.get(..2));
        let place = place.ok_or_else(|| io::Error::other("a response has an unknown id"))?;
        responses[open.remove(place)] = response;
    }
    Ok(())
}

/// A CNAME comes with the answer for any type.
pub(crate) fn served_types(set: &RecordSet) -> &'static [rr::RecordType] {
    match set.purpose {
        Purpose::Addresses | Purpose::Alias => &[rr::RecordType::A, rr::RecordType::AAAA],
        Purpose::Challenges => &[rr::RecordType::TXT],
        Purpose::Delegation => &[rr::RecordType::NS],
    }
}

/// For each set, what each name server of `zone` answers.
pub(crate) async fn ask(zone: &Zone, sets: &[&RecordSet]) -> Vec<Vec<NameServerReport>> {
    let by_server =
        join_all(zone.name_servers.iter().take(NAME_SERVERS_MAX).map(|it| it.reports(sets))).await;
    (0..sets.len()).map(|at| by_server.iter().map(|it| it[at].clone()).collect()).collect()
}

/// Whether the first name server of `zone` has a key of DNSSEC for it.
pub(crate) async fn is_signed(zone: &Zone) -> bool {
    let Some(server) = zone.name_servers.first() else { return false };
    let responses = server.query(&[(&zone.name, rr::RecordType::DNSKEY)]).await;
    responses
        .iter()
        .flatten()
        .flat_map(|it| &it.answers)
        .any(|it| it.record_type() == rr::RecordType::DNSKEY)
}

/// Queries with different ids.
pub(crate) fn questions_of(all: &[(&str, rr::RecordType)]) -> Result<Vec<Message>, Error> {
    let first_id = Message::query().metadata.id;
    let numbered = |(number, (name, kind)): (usize, &(&str, _))| {
        let mut message = question(name, *kind)?;
        message.metadata.id = first_id.wrapping_add(number as u16);
        Ok(message)
    };
    all.iter().enumerate().map(numbered).collect()
}

/// The records of `set` in a response. A parent gives those of a delegation as a referral.
pub(crate) fn records<'a>(
    response: &'a Message,
    set: &'a RecordSet,
) -> Result<Vec<&'a rr::Record>, Error> {
    let is_own = |it: &&rr::Record| {
        it.record_type() == rr::RecordType::NS && canonical(&it.name.to_ascii()) == set.name
    };
    let referral = Vec::from_iter(response.authorities.iter().filter(is_own));
    match set.purpose == Purpose::Delegation && !referral.is_empty() {
        true => Ok(referral),
        false => Ok(answers(response, &set.name)?.collect()),
    }
}

pub(crate) fn question(name: &str, kind: rr::RecordType) -> Result<Message, Error> {
    let mut message = Message::query();
    message.add_query(Query::query(wire_name(name)?, kind));
    Ok(message)
}

/// The records of `name` itself in a response, which must be authoritative.
pub(crate) fn answers<'a>(
    response: &'a Message,
    name: &'a str,
) -> Result<impl Iterator<Item = &'a rr::Record>, Error> {
    match response.metadata.response_code {
        ResponseCode::NoError | ResponseCode::NXDomain if response.metadata.authoritative => {
            Ok(response.answers.iter().filter(move |it| canonical(&it.name.to_ascii()) == name))
        }
        ResponseCode::NoError | ResponseCode::NXDomain => {
            Err(Error::Refused(format!("it is not authoritative for {name}")))
        }
        code => Err(Error::Refused(format!("{code} for {name}"))),
    }
}

pub(crate) fn record_of(record: &rr::Record) -> Option<DnsRecord> {
    let (kind, value) = match &record.data {
        RData::A(address) => (RecordType::A, address.to_string()),
        RData::AAAA(address) => (RecordType::Aaaa, address.to_string()),
        RData::CNAME(target) => (RecordType::Cname, target.0.to_ascii()),
        RData::NS(server) => (RecordType::Ns, server.0.to_ascii()),
        RData::TXT(text) => (RecordType::Txt, format!("\"{text}\"")),
        _ => return None,
    };
    Some(DnsRecord::new(kind, &value, record.ttl))
}

pub(crate) fn wire_type(kind: RecordType) -> rr::RecordType {
    match kind {
        RecordType::A => rr::RecordType::A,
        RecordType::Aaaa => rr::RecordType::AAAA,
        RecordType::Cname => rr::RecordType::CNAME,
        RecordType::Txt => rr::RecordType::TXT,
        RecordType::Ns => rr::RecordType::NS,
    }
}

pub(crate) fn wire_name(name: &str) -> Result<Name, Error> {
    Name::from_ascii(format!("{}.", name.trim_end_matches('.')))
        .map_err(|_| Error::Refused(format!("{name} is no DNS name")))
}

pub(crate) fn encode(message: &Message) -> Result<Vec<u8>, Error> {
    message.to_vec().map_err(|error| Error::Refused(error.to_string()))
}

pub(crate) fn decode(response: &[u8]) -> Result<Message, Error> {
    Message::from_vec(response).map_err(|_| Error::Malformed("it is no DNS message"))
}
