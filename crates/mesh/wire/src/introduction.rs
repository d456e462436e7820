//! What a node says of itself after its hello: where it is reached, and which log it follows.
//!
//! It is appended to the body of a hello or welcome. Later versions may append more.

use std::net::SocketAddr;

use model::limits::HELLO_BYTES_MAX;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec;

/// A node's introduction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    /// The address that it advertises.
    pub address: SocketAddr,
    /// Its log; none before it has formed or joined a mesh.
    pub log: Option<LogSummary>,
    /// The address of its machine, if it advertises one that a peer has seen. It follows the other
    /// fields only if it is set.
    #[serde(skip)]
    pub private: Option<SocketAddr>,
}

/// Tells the logs of two meshes apart that were formed under one name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogSummary {
    /// The same on all nodes of one mesh.
    pub id: u64,
    /// Whether it has nothing to lose: a single node, and no distribution.
    pub is_empty: bool,
}

impl LogSummary {
    /// Whether a node with this log should drop it and join the mesh of `other`.
    pub fn yields_to(self, other: LogSummary) -> bool {
        self.id != other.id && self.is_empty && (!other.is_empty || other.id < self.id)
    }
}

impl Introduction {
    /// Encodes `greeting`, a hello or its answer, and then `introduction`.
    pub(crate) fn after(
        greeting: &impl Serialize,
        introduction: Option<Introduction>,
    ) -> bytes::Bytes {
        match introduction {
            Some(introduction @ Introduction { private: Some(private), .. }) => {
                codec::encode(&(greeting, introduction, private))
            }
            Some(introduction) => codec::encode(&(greeting, introduction)),
            None => codec::encode(greeting),
        }
    }

    /// The introduction in a `body` that begins with a `Greeting`, if the sender wrote one.
    pub fn decode_after<Greeting: DeserializeOwned>(body: &[u8]) -> Option<Introduction> {
        let all =
            codec::decode_start::<(Greeting, Introduction, SocketAddr)>(body, HELLO_BYTES_MAX);
        if let Ok((_, introduction, private)) = all {
            return Some(Introduction { private: Some(private), ..introduction });
        }
        let both = codec::decode_start::<(Greeting, Introduction)>(body, HELLO_BYTES_MAX);
        both.ok().map(|(_, introduction)| introduction)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INTRODUCTION: Introduction = Introduction {
        address: SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 7)), 258),
        log: Some(LogSummary { id: 5, is_empty: true }),
        private: None,
    };

    #[test]
    fn it_follows_a_greeting() {
        let body = Introduction::after(&9_u8, Some(INTRODUCTION));
        let bytes = [1, 9, 0, 0, 0, 0, 10, 0, 0, 7, 2, 1, 1, 5, 0, 0, 0, 0, 0, 0, 0, 1];
        assert_eq!(*body, bytes);
        assert_eq!(codec::decode_start::<u8>(&body, 99).unwrap(), 9);
        assert_eq!(Introduction::decode_after::<u8>(&body), Some(INTRODUCTION));
        let body = Introduction::after(&9_u8, None);
        assert_eq!(Introduction::decode_after::<u8>(&body), None);
    }

    #[test]
    fn private_address_comes_last() {
        let longer = Introduction { private: Some(([10, 0, 0, 9], 1).into()), ..INTRODUCTION };
        let body = Introduction::after(&9_u8, Some(longer));
        assert!(body.starts_with(&Introduction::after(&9_u8, Some(INTRODUCTION))));
        assert_eq!(Introduction::decode_after::<u8>(&body), Some(longer));
    }

    #[test]
    fn of_two_logs_only_an_empty_one_yields_and_never_both() {
        let log = |id, is_empty| LogSummary { id, is_empty };
        assert!(log(1, true).yields_to(log(2, false)));
        assert!(!log(2, false).yields_to(log(1, true)));
        assert!(!log(2, false).yields_to(log(1, false)));
        assert!(log(2, true).yields_to(log(1, true)) && !log(1, true).yields_to(log(2, true)));
        assert!(!log(1, true).yields_to(log(1, false)));
    }
}
