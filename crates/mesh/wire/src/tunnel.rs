//! Tunnels: their token, the messages between a connector and a node, and the request by which one
//! node has another connect to an origin.
//!
//! The format of a connector's messages goes with [`TUNNEL_ALPN`], not with the mesh's protocol.

use std::fmt;
use std::net::SocketAddr;
use std::str::FromStr;
use std::time::Duration;

use model::limits::TOKEN_ADDRESSES_MAX;
use model::limits::tunnels::TUNNEL_MESSAGE_BYTES_MAX;
use model::{DefinitionName, Invalid, NodeName, Secret, TokenSecret};
use serde::{Deserialize, Serialize};

use crate::codec::message;
use crate::enrol::Short;
use crate::query::{Limits, query};

/// The ALPN name of a connector's connections.
pub const TUNNEL_ALPN: &[u8] = b"shoal-tunnel-1";

/// What a connector needs: `shoal_SECRET-FINGERPRINT@HOST:PORT,…`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TunnelToken {
    /// The secret of the tunnel's token.
    pub secret: TokenSecret,
    /// The start of the SHA-256 of the CA's certificate.
    pub authority: Short,
    /// The addresses of some nodes.
    pub addresses: Vec<SocketAddr>,
}

impl fmt::Display for TunnelToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<String> = self.addresses.iter().map(ToString::to_string).collect();
        let authority = u128::from_be_bytes(self.authority.0);
        write!(f, "{}-{authority:032x}@{}", self.secret.expose(), addresses.join(","))
    }
}

impl FromStr for TunnelToken {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Self, Invalid> {
        let read = || {
            let (proofs, addresses) = given.trim().split_once('@')?;
            let (secret, authority) = proofs.split_once('-').filter(|(_, it)| it.len() == 32)?;
            let addresses = addresses.split(',').map(|address| address.parse().ok());
            let addresses: Vec<_> =
                addresses.take(TOKEN_ADDRESSES_MAX + 1).collect::<Option<_>>()?;
            Some(TunnelToken {
                secret: TokenSecret::parse(secret)?,
                authority: Short(u128::from_str_radix(authority, 16).ok()?.to_be_bytes()),
                addresses: Some(addresses).filter(|it| it.len() <= TOKEN_ADDRESSES_MAX)?,
            })
        };
        // The secret must not end up in a log.
        let expected = "the token that `shoal tunnel create` printed, whole: shoal_…@HOST:PORT";
        read().ok_or_else(|| Invalid::new("tunnel token", "", expected))
    }
}

/// The first message of a connector.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectorHello {
    /// The secret of its token.
    pub secret: TokenSecret,
    /// A random number that tells it from the other connectors of the tunnel.
    pub id: u64,
}

/// What a connector repeats in datagrams. An old one sends none.
/// One that sends them also confirms each connection to its origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Heartbeat {
    /// It takes new connections.
    Serving,
    /// It ends once it has none.
    Draining,
}

/// What a node tells a connector that it has accepted, and again when the nodes change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome {
    /// The name of the tunnel.
    pub tunnel: DefinitionName,
    /// The nodes that it may connect to.
    pub nodes: Vec<(NodeName, SocketAddr)>,
}

/// The first frame of a [`Kind::Dial`](crate::hello::Kind::Dial). The bytes of a connection follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dial {
    /// The `domain_name` of an origin.
    pub domain_name: String,
    /// Its port.
    pub port: u16,
}

/// The first frame of a [`Kind::Detour`](crate::hello::Kind::Detour).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DetourDial {
    /// The node that connects to the origin.
    pub node: NodeName,
    /// What that node is asked.
    pub dial: Dial,
}

message!(DetourDial, TUNNEL_MESSAGE_BYTES_MAX);
message!(ConnectorHello, TUNNEL_MESSAGE_BYTES_MAX);
message!(Heartbeat, TUNNEL_MESSAGE_BYTES_MAX);
message!(Welcome, TUNNEL_MESSAGE_BYTES_MAX);
message!(Dial, TUNNEL_MESSAGE_BYTES_MAX);

/// Stands for a tunnel in gossip: 24 bits.
pub fn mark(secret: &Secret, tunnel: &str) -> u32 {
    (secret.mark(tunnel) >> 40) as u32
}

/// Whether the responding node reaches this one.
#[derive(Serialize, Deserialize)]
pub struct ReachesNode(pub NodeName);
query!(
    "detour.reaches",
    ReachesNode => bool,
    Limits { request_bytes: 256, response_bytes: 16, timeout: Duration::from_secs(2) }
);

/// The connectors that a node holds, with their states.
#[derive(Serialize, Deserialize)]
pub struct GetConnectorStates;
query!(
    "tunnel.states",
    GetConnectorStates => Vec<(Connected, ConnectorState)>,
    Limits { request_bytes: 16, response_bytes: 256 * 1024, timeout: Duration::from_secs(2) }
);

/// What a node knows of a connector, in the order in which it prefers them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ConnectorState {
    /// It works.
    Up,
    /// It is stopping.
    Draining,
    /// It cannot connect to its origin.
    OriginDown,
    /// No packets arrive from it.
    Silent,
}

/// Has a node send no further requests on its open connections through this tunnel. It does not
/// know which of them lead through the connector that is silent or draining.
#[derive(Serialize, Deserialize)]
pub struct RetireConnections(pub DefinitionName);
query!("tunnel.retire", RetireConnections => (), Announce::LIMITS);

/// Says that a node holds a new connector, which gossip takes a second or two to tell.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Announce {
    /// The name of its tunnel.
    pub tunnel: DefinitionName,
    /// The node that holds it.
    pub node: NodeName,
}
query!(
    "tunnel.announce",
    Announce => (),
    Limits { request_bytes: 512, response_bytes: 16, timeout: Duration::from_secs(2) }
);

/// The connection of one connector to one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connected {
    /// The name of its tunnel.
    pub tunnel: DefinitionName,
    /// [`ConnectorHello::id`].
    pub id: u64,
    /// Where its packets come from.
    pub address: SocketAddr,
    /// The round-trip time.
    pub rtt: Duration,
    /// Connections to the origin that are open through it.
    pub connections: u32,
    /// When it connected, in seconds since 1970.
    pub since: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_is_read_as_it_is_printed_and_errors_do_not_quote_it() {
        let addresses = vec!["192.0.2.1:7400".parse().unwrap(), "[::1]:7400".parse().unwrap()];
        let token =
            TunnelToken { secret: TokenSecret::new([1, 2]), authority: Short([7; 16]), addresses };
        let text = token.to_string();
        assert_eq!(format!(" {text}\r\n").parse(), Ok(token));
        for cut in [0, 40, 71, 104, text.len() - 5] {
            let error = text[..cut].parse::<TunnelToken>().unwrap_err().to_string();
            assert!(!error.contains("0000"), "{error}");
        }
    }

    #[test]
    fn messages_of_connectors_keep_their_bytes() {
        let hello = ConnectorHello { secret: TokenSecret::new([1, 2]), id: 3 };
        let bytes = [&[1][..], &1_u128.to_le_bytes(), &2_u128.to_le_bytes(), &3_u64.to_le_bytes()];
        assert_eq!(hello.encode(), bytes.concat());
        let nodes = vec![("n".parse().unwrap(), "192.0.2.1:80".parse().unwrap())];
        let welcome = Welcome { tunnel: "t".parse().unwrap(), nodes };
        let one = &1_u64.to_le_bytes();
        let bytes = [&[1][..], one, b"t", one, one, b"n", &[0, 0, 0, 0, 192, 0, 2, 1, 80, 0]];
        assert_eq!(welcome.encode(), bytes.concat());
    }
}
