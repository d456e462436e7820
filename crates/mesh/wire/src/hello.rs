//! The hello that opens every connection, and the byte that opens every stream.
//!
//! A prefix that never changes (magic, protocol, length) precedes the body, so that nodes with
//! different protocols can still tell each other so; only the body is a message of the codec.
//! Later versions may add fields at the end of the body, which older ones skip. Nothing here decides
//! which peers to accept: `transport` compares the hello with the certificate.

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use model::limits::HELLO_BYTES_MAX;
use model::{Instance, Invalid, NodeName, Region};
use serde::{Deserialize, Serialize};

use crate::codec::{self, Malformed};
use crate::introduction::Introduction;
use crate::protocol::Protocols;

/// The name of a mesh: one DNS label, like every name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Mesh(Region);

impl FromStr for Mesh {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<Self, Invalid> {
        given.parse().map(Mesh).map_err(|invalid| Invalid { what: "mesh name", ..invalid })
    }
}

impl fmt::Display for Mesh {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for Mesh {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// One of the connections that a node has to a peer, so that bodies never delay control
/// messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Lane {
    /// Small messages that must not wait.
    Control,
    /// Bodies.
    Bulk,
    /// Relayed requests. It outlasts a silence, since a write cannot be repeated.
    Relay,
}

impl fmt::Display for Lane {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Lane::Control => "control",
            Lane::Bulk => "bulk",
            Lane::Relay => "relay",
        })
    }
}

/// How a stream of some kind is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// One message, no answer, on a stream in one direction.
    Cast,
    /// One request, one answer.
    Call,
    /// Frames in both directions until both have ended.
    Channel,
}

/// The kind of a stream, given by its first byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// One gossip message.
    Gossip,
    /// One message of the Raft group.
    Raft,
    /// A command for the leader.
    Submit,
    /// The entries of the log, as they are added.
    Follow,
    /// One request for an object.
    Exchange,
    /// One small question about the log or the cache.
    Ask,
    /// One question about certificates.
    Certify,
    /// One question for the keys of session tickets.
    Tickets,
    /// Any [`Query`](crate::query::Query).
    Query,
    /// A connection to an origin for another node.
    Dial,
    /// One request about an entry of a cache.
    Transfer,
    /// One [`Observe`](crate::observation::Observe).
    Observe,
    /// One [request for an origin](crate::relay).
    Relay,
    /// A [`Kind::Dial`] at a node that the sender does not reach.
    Detour,
}

impl Kind {
    /// All kinds, in the order of their bytes.
    pub const ALL: [Kind; 14] = [
        Kind::Gossip,
        Kind::Raft,
        Kind::Submit,
        Kind::Follow,
        Kind::Exchange,
        Kind::Ask,
        Kind::Certify,
        Kind::Tickets,
        Kind::Query,
        Kind::Dial,
        Kind::Transfer,
        Kind::Observe,
        Kind::Relay,
        Kind::Detour,
    ];

    /// The byte that opens a stream of this kind. 8 and 10 to 13 were in use once.
    pub const fn byte(self) -> u8 {
        match self {
            Kind::Gossip => 1,
            Kind::Raft => 2,
            Kind::Submit => 3,
            Kind::Follow => 4,
            Kind::Exchange => 5,
            Kind::Ask => 6,
            Kind::Certify => 7,
            Kind::Tickets => 9,
            Kind::Query => 14,
            Kind::Dial => 15,
            Kind::Transfer => 16,
            Kind::Observe => 17,
            Kind::Relay => 18,
            Kind::Detour => 19,
        }
    }

    /// The kind that `byte` opens.
    pub fn from_byte(byte: u8) -> Result<Kind, Malformed> {
        let named = |kind: &Kind| kind.byte() == byte;
        Kind::ALL.into_iter().find(named).ok_or(Malformed::Value("stream kind"))
    }

    /// The lane for streams of this kind.
    pub const fn lane(self) -> Lane {
        match self {
            Kind::Gossip
            | Kind::Raft
            | Kind::Submit
            | Kind::Follow
            | Kind::Ask
            | Kind::Certify
            | Kind::Tickets
            | Kind::Observe
            | Kind::Query => Lane::Control,
            Kind::Exchange | Kind::Dial | Kind::Transfer | Kind::Detour => Lane::Bulk,
            Kind::Relay => Lane::Relay,
        }
    }

    /// How a stream of this kind is used.
    pub const fn shape(self) -> Shape {
        match self {
            Kind::Gossip => Shape::Cast,
            Kind::Raft
            | Kind::Submit
            | Kind::Ask
            | Kind::Certify
            | Kind::Tickets
            | Kind::Observe
            | Kind::Query => Shape::Call,
            Kind::Follow
            | Kind::Exchange
            | Kind::Dial
            | Kind::Transfer
            | Kind::Relay
            | Kind::Detour => Shape::Channel,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Kind::Gossip => "gossip",
            Kind::Raft => "raft",
            Kind::Submit => "submit",
            Kind::Follow => "follow",
            Kind::Exchange => "exchange",
            Kind::Ask => "ask",
            Kind::Certify => "certify",
            Kind::Tickets => "tickets",
            Kind::Query => "query",
            Kind::Dial => "dial",
            Kind::Transfer => "transfer",
            Kind::Observe => "observe",
            Kind::Relay => "relay",
            Kind::Detour => "detour",
        })
    }
}

/// The hello: the first message of a connection, and the positive answer to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    /// Which of the connections this is.
    pub lane: Lane,
    /// The sender's mesh.
    pub mesh: Mesh,
    /// The sender's name, which must match its certificate.
    pub name: NodeName,
    /// The identity of the sender's data directory.
    pub instance: Instance,
    /// The sender's wall clock, to detect clocks that differ.
    pub wall_unix_ms: u64,
}

impl Hello {
    /// Encodes prefix and body, for a node that supports `protocols`.
    pub fn encode(&self, protocols: Protocols, more: Option<Introduction>) -> Bytes {
        protocols.write(&Introduction::after(self, more))
    }

    /// Decodes a body.
    pub fn decode(body: &[u8]) -> Result<Hello, Malformed> {
        codec::decode_start(body, HELLO_BYTES_MAX)
    }
}

/// Why one node refuses another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// They have no protocol in common.
    Protocol,
    /// They belong to different meshes.
    Mesh,
    /// The name of one does not match its certificate.
    Name,
    /// They have the same name.
    Twin,
    /// The certificate of one was revoked.
    Revoked,
}

/// The answer to a hello.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// The peer is accepted; streams may follow.
    Welcome(Hello),
    /// The peer is refused; the connection ends.
    Refused {
        /// The reason.
        reason: Reason,
        /// The reason in words that name both nodes.
        text: String,
    },
}

impl Answer {
    /// Encodes prefix and body, for a node that supports `protocols`.
    pub fn encode(&self, protocols: Protocols, more: Option<Introduction>) -> Bytes {
        protocols.write(&Introduction::after(self, more))
    }

    /// Decodes a body.
    pub fn decode(body: &[u8]) -> Result<Answer, Malformed> {
        codec::decode_start(body, HELLO_BYTES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::Prefix;

    fn hello() -> Hello {
        Hello {
            lane: Lane::Bulk,
            mesh: "m".parse().unwrap(),
            name: "ab".parse().unwrap(),
            instance: Instance(7),
            wall_unix_ms: 258,
        }
    }

    fn split(bytes: &[u8]) -> (Prefix, &[u8]) {
        let (prefix, body) = bytes.split_first_chunk().unwrap();
        (Prefix::decode(prefix).unwrap(), body)
    }

    fn body_of(bytes: &[u8]) -> &[u8] {
        let (prefix, content) = split(bytes);
        assert_eq!(prefix.body_bytes, content.len());
        let (protocols, body) = Protocols::read(prefix, content).unwrap();
        assert_eq!(protocols, Protocols::ALL);
        body
    }

    #[test]
    fn hello_and_refusal_are_these_bytes() {
        let protocols = Protocols::between(2, 3).unwrap();
        let golden = [
            b"SHOAL".as_slice(),
            &[3, 0, 42, 0, 2, 0],
            &[1, 1, 0, 0, 0],
            &[1, 0, 0, 0, 0, 0, 0, 0, b'm'],
            &[2, 0, 0, 0, 0, 0, 0, 0, b'a', b'b'],
            &[7, 0, 0, 0, 0, 0, 0, 0],
            &[2, 1, 0, 0, 0, 0, 0, 0],
        ];
        assert_eq!(hello().encode(protocols, None), golden.concat());
        let refused = Answer::Refused { reason: Reason::Name, text: "no".into() };
        let golden = [
            b"SHOAL".as_slice(),
            &[3, 0, 21, 0, 2, 0],
            &[1, 1, 0, 0, 0, 2, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, b'n', b'o'],
        ];
        assert_eq!(refused.encode(protocols, None), golden.concat());
    }

    #[test]
    fn newer_nodes_may_add_fields_to_a_hello_and_its_answer() {
        let answer = Answer::Welcome(hello());
        for more in [b"".as_slice(), b"more"] {
            let grown = [body_of(&hello().encode(Protocols::ALL, None)), more].concat();
            assert_eq!(Hello::decode(&grown).unwrap(), hello());
            let grown = [body_of(&answer.encode(Protocols::ALL, None)), more].concat();
            assert_eq!(Answer::decode(&grown).unwrap(), answer);
        }
    }

    #[test]
    fn another_protocol_can_be_named_whatever_its_body() {
        let prefix = Prefix::decode(b"SHOAL\x09\x01\x04\x00").unwrap();
        assert_eq!(prefix, Prefix { protocol: 0x0109, body_bytes: 4 });
    }

    #[test]
    fn foreign_bytes_are_refused() {
        assert!(Prefix::decode(b"SHOLE\x01\x00\x00\x00").is_err());
        let (limit, beyond) = (b"SHOAL\x01\x00\x00\x04", b"SHOAL\x01\x00\x01\x04");
        assert_eq!(Prefix::decode(limit).unwrap().body_bytes, HELLO_BYTES_MAX);
        assert!(matches!(Prefix::decode(beyond), Err(Malformed::TooLong(1025, 1024))));
        let bytes = hello().encode(Protocols::ALL, None);
        let body = body_of(&bytes);
        for end in 0..body.len() {
            assert!(Hello::decode(&body[..end]).is_err(), "{end}");
        }
    }

    #[test]
    fn every_kind_has_its_own_byte() {
        for kind in Kind::ALL {
            assert_eq!(Kind::from_byte(kind.byte()).unwrap(), kind);
        }
        assert!(Kind::from_byte(0).is_err() && Kind::from_byte(8).is_err());
    }

    #[test]
    fn only_bodies_travel_in_bulk() {
        for kind in Kind::ALL {
            assert_eq!(
                kind.lane() == Lane::Bulk,
                matches!(kind, Kind::Exchange | Kind::Dial | Kind::Transfer | Kind::Detour),
                "{kind}"
            );
        }
    }
}
