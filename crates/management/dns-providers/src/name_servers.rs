//! Messages to authoritative name servers, over TCP.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::future::{join_all, select_ok};
use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{self, Name, RData};
use model::dns::{DnsRecord, NameServerReport, RecordType};
use model::limits::routing::NAME_SERVERS_MAX;
use model::url::Authority;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;

use crate::{Error, Zone, canonical};

const PORT: u16 = 53;
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub(crate) struct NameServer {
    /// `HOST` or `HOST:PORT`.
    name: String,
    /// Its addresses, if the zone itself has given them.
    glue: Vec<IpAddr>,
}

impl NameServer {
    pub(crate) fn new(name: &str) -> NameServer {
        NameServer::with_glue(name, Vec::new())
    }

    pub(crate) fn with_glue(name: &str, glue: Vec<IpAddr>) -> NameServer {
        NameServer { name: canonical(name), glue }
    }

    /// Sends one message, and returns the response.
    pub(crate) async fn exchange(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let exchange = async {
            let mut stream = self.connect().await?;
            let length = u16::try_from(message.len()).map_err(io::Error::other)?;
            stream.write_all(&[&length.to_be_bytes(), message].concat()).await?;
            let mut response = vec![0; stream.read_u16().await?.into()];
            stream.read_exact(&mut response).await?;
            Ok(response)
        };
        let ended = timeout(TIMEOUT, exchange).await;
        let response = ended.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        response.map_err(|it: io::Error| Error::Unanswered(format!("{} over TCP: {it}", self.name)))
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

    async fn values(&self, name: &str, types: &[RecordType]) -> Result<Vec<String>, Error> {
        let mut values = Vec::new();
        for kind in types {
            let query = question(name, wire_type(*kind))?;
            let response = decode(&self.exchange(&encode(&query)?).await?)?;
            values.extend(answers(&response, name)?.filter_map(record_of).map(|it| it.value));
        }
        Ok(model::sort::distinct(values))
    }
}

/// What each name server of `zone` answers for `name`.
pub(crate) async fn ask(zone: &Zone, name: &str, types: &[RecordType]) -> Vec<NameServerReport> {
    let asked = zone.name_servers.iter().take(NAME_SERVERS_MAX).map(|server| async move {
        let values = server.values(name, types).await;
        NameServerReport {
            server: server.name.clone(),
            error: values.as_ref().err().map(ToString::to_string),
            values: values.unwrap_or_default(),
        }
    });
    join_all(asked).await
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
