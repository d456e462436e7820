//! Asks another node's name server for its zone, as a resolver would.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use hickory_proto::op::{Message, Query};
use hickory_proto::rr::{Name, RecordType};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};

/// The port that resolvers ask.
pub const PORT: u16 = 53;

/// Succeeds if `server` is an authority for `zone` over UDP and TCP. The caller sets the timeout.
pub async fn probe(server: SocketAddr, zone: &str) -> io::Result<()> {
    let name = Name::from_ascii(format!("{zone}.")).map_err(io::Error::other)?;
    let mut query = Message::query();
    query.add_query(Query::query(name, RecordType::SOA));
    let query = query.to_vec().map_err(io::Error::other)?;
    let udp = async {
        let socket = socket_toward(server).await?;
        socket.send(&query).await?;
        let mut response = vec![0; 512];
        let length = socket.recv(&mut response).await?;
        check(&response[..length])
    };
    let tcp = async {
        let mut stream = TcpStream::connect(server).await?;
        stream.write_all(&[&(query.len() as u16).to_be_bytes(), &query[..]].concat()).await?;
        let mut response = vec![0; stream.read_u16().await?.into()];
        stream.read_exact(&mut response).await?;
        check(&response)
    };
    tokio::try_join!(udp, tcp).map(drop)
}

/// A socket that is connected to `peer`, which sends nothing. It has the local address of that route.
pub async fn socket_toward(peer: SocketAddr) -> io::Result<UdpSocket> {
    let any: IpAddr =
        if peer.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(peer).await?;
    Ok(socket)
}

/// A resolver on that machine answers too, but not as an authority.
fn check(response: &[u8]) -> io::Result<()> {
    let Message { metadata, answers, .. } =
        Message::from_vec(response).map_err(io::Error::other)?;
    match metadata.authoritative && (metadata.truncation || !answers.is_empty()) {
        true => Ok(()),
        false => Err(io::Error::other("it is no authority for the zone")),
    }
}
