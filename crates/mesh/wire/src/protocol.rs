//! The protocol versions that a node supports, and which one two nodes use.
//!
//! A program supports a range of versions, so that the nodes of a mesh can be upgraded one after
//! the other: a connection uses the highest version that both ends support. The format of the first
//! message, the hello, cannot depend on that choice, and never changes: a [`Prefix`] with the newest
//! protocol, two bytes with the oldest, and the body.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use model::limits::HELLO_BYTES_MAX;
use model::protocol::{NEWEST, OLDEST};

use crate::codec::Malformed;

/// Bytes of the prefix: the magic, the protocol, and the length of the body, little-endian.
pub const PREFIX_BYTES: usize = MAGIC.len() + 2 + 2;

const MAGIC: [u8; 5] = *b"SHOAL";

/// The ALPN name of connections between nodes.
pub const MESH_ALPN: &[u8] = b"shoal-range";

/// The protocols that a node supports: all from `oldest` to `newest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protocols {
    oldest: u16,
    newest: u16,
}

impl Protocols {
    /// The protocols that this program supports.
    pub const ALL: Protocols = Protocols { oldest: OLDEST, newest: NEWEST };

    /// The range from `oldest` to `newest`; none if it is empty.
    pub const fn between(oldest: u16, newest: u16) -> Option<Protocols> {
        if oldest <= newest { Some(Protocols { oldest, newest }) } else { None }
    }

    /// This program's protocols up to `newest`; none if it does not support that one.
    pub const fn up_to(newest: u16) -> Option<Protocols> {
        let Protocols { oldest, newest: own } = Protocols::ALL;
        if newest <= own { Protocols::between(oldest, newest) } else { None }
    }

    /// The oldest one.
    pub const fn oldest(self) -> u16 {
        self.oldest
    }

    /// The newest one.
    pub const fn newest(self) -> u16 {
        self.newest
    }

    /// The protocol that two nodes use: the highest one that both support.
    pub fn shared(self, other: Protocols) -> Option<u16> {
        let newest = self.newest.min(other.newest);
        (newest >= self.oldest.max(other.oldest)).then_some(newest)
    }

    /// Encodes the prefix of a node that supports these, and `body`.
    pub(crate) fn write(self, body: &[u8]) -> Bytes {
        let content = [&self.oldest.to_le_bytes(), body].concat();
        Prefix { protocol: self.newest, body_bytes: content.len() }.followed_by(&content)
    }

    /// Reads the protocols of the sender; returns them and the rest of `content`.
    pub fn read(prefix: Prefix, content: &[u8]) -> Result<(Protocols, &[u8]), Malformed> {
        let read = content.split_first_chunk().and_then(|(oldest, body)| {
            Some((Protocols::between(u16::from_le_bytes(*oldest), prefix.protocol)?, body))
        });
        read.ok_or(Malformed::Value("range of protocols"))
    }
}

/// Why two nodes cannot connect, and the remedy. Each has its name and its protocols.
pub fn incompatible((old, spoken): (&str, Protocols), (new, needed): (&str, Protocols)) -> String {
    let release = model::protocol::release_of(needed.oldest);
    format!(
        "{old} speaks {spoken}, and {new} needs {} or later: upgrade {old} to {release}, or remove \
         its `mesh.protocol`",
        needed.oldest
    )
}

impl fmt::Display for Protocols {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.oldest == self.newest {
            true => write!(f, "protocol {}", self.newest),
            false => write!(f, "protocols {} to {}", self.oldest, self.newest),
        }
    }
}

/// The prefix of a hello and of its answer, the same in all protocols.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prefix {
    /// The newest protocol that the sender supports.
    pub protocol: u16,
    /// Length of the body.
    pub body_bytes: usize,
}

impl Prefix {
    /// Decodes a prefix; the caller must check the protocol.
    pub fn decode(bytes: &[u8; PREFIX_BYTES]) -> Result<Prefix, Malformed> {
        let [magic @ .., p0, p1, b0, b1] = *bytes;
        if magic != MAGIC {
            return Err(Malformed::Value("magic"));
        }
        let body_bytes = usize::from(u16::from_le_bytes([b0, b1]));
        if body_bytes > HELLO_BYTES_MAX {
            return Err(Malformed::TooLong(body_bytes, HELLO_BYTES_MAX));
        }
        Ok(Prefix { protocol: u16::from_le_bytes([p0, p1]), body_bytes })
    }

    /// The prefix, and `content` after it.
    fn followed_by(self, content: &[u8]) -> Bytes {
        assert!(content.len() <= HELLO_BYTES_MAX, "names and reasons are short");
        let mut out = BytesMut::with_capacity(PREFIX_BYTES + content.len());
        out.put_slice(&MAGIC);
        out.put_u16_le(self.protocol);
        out.put_u16_le(content.len() as u16);
        out.put_slice(content);
        out.freeze()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(oldest: u16, newest: u16) -> Protocols {
        Protocols::between(oldest, newest).unwrap()
    }

    #[test]
    fn two_nodes_use_the_highest_protocol_that_both_support() {
        for (ours, theirs, shared) in [
            ((2, 3), (2, 3), Some(3)),
            ((2, 3), (2, 2), Some(2)),
            ((2, 3), (3, 7), Some(3)),
            ((2, 5), (3, 4), Some(4)),
            ((2, 3), (4, 7), None),
            ((5, 5), (2, 4), None),
        ] {
            let [ours, theirs] = [ours, theirs].map(|(oldest, newest)| range(oldest, newest));
            assert_eq!(ours.shared(theirs), shared, "{ours} and {theirs}");
            assert_eq!(theirs.shared(ours), shared, "{theirs} and {ours}");
        }
    }

    #[test]
    fn a_node_can_only_be_pinned_to_a_supported_protocol() {
        let Protocols { oldest, newest } = Protocols::ALL;
        assert_eq!(Protocols::up_to(newest), Some(Protocols::ALL));
        assert_eq!(Protocols::up_to(oldest), Some(range(oldest, oldest)));
        assert_eq!(Protocols::up_to(oldest - 1), None);
        assert_eq!(Protocols::up_to(newest + 1), None);
        assert_eq!(range(7, 7).to_string(), "protocol 7");
        assert_eq!(range(7, 8).to_string(), "protocols 7 to 8");
    }

    #[test]
    fn an_invalid_range_is_refused() {
        let prefix = Prefix { protocol: 3, body_bytes: 2 };
        assert!(Protocols::read(prefix, &[4, 0]).is_err());
        assert!(Protocols::read(prefix, &[1]).is_err());
        let (protocols, rest) = Protocols::read(prefix, &[2, 0, 9]).unwrap();
        assert_eq!((protocols, rest), (range(2, 3), &[9][..]));
    }
}
