//! The protocol versions that a node supports, and which one two nodes use.
//!
//! A program supports a range of versions, so that the nodes of a mesh can be upgraded one after
//! the other: a connection uses the highest version that both ends support. The format of the first
//! message, the hello, cannot depend on that choice. It is one of two [`Form`]s, which TLS
//! negotiates and which never change; later programs must also write their range as [`Form::Range`]
//! does.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use model::limits::HELLO_BYTES_MAX;

use crate::codec::Malformed;

/// Bytes of the prefix: the magic, the protocol, and the length of the body, little-endian.
pub const PREFIX_BYTES: usize = MAGIC.len() + 2 + 2;

const MAGIC: [u8; 5] = *b"SHOAL";

/// The protocols that a node supports: all from `oldest` to `newest`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Protocols {
    oldest: u16,
    newest: u16,
}

impl Protocols {
    /// The protocols that this program supports. Since 3, hellos contain a range. Since 4,
    /// questions for objects have a mode, and all queries share one kind of stream. Since 5, a
    /// question can name the viewer's URL, resources have owners, and nodes connect to origins for
    /// each other. Since 6, voters ask for pre-votes, origins get their nearest shields, and
    /// entries move between caches. Since 7, a purge can cover a path with every query, and
    /// shields relay passes and writes. Since 8, a response to credentials is shared only after a
    /// comparison, and sites have the keys `share_if_public` and `redirect_target`.
    pub const ALL: Protocols = Protocols { oldest: 2, newest: 8 };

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
}

impl fmt::Display for Protocols {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.oldest == self.newest {
            true => write!(f, "protocol {}", self.newest),
            false => write!(f, "protocols {} to {}", self.oldest, self.newest),
        }
    }
}

/// The format of a hello and its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// The format of protocol 2: the prefix contains a single protocol.
    Single,
    /// The format since protocol 3: the prefix contains the newest protocol, and the two bytes
    /// after it the oldest.
    Range,
}

impl Form {
    /// The protocol that goes with [`Form::Single`].
    const SINGLE: Protocols = Protocols { oldest: 2, newest: 2 };

    /// The formats that a node with `protocols` can use, the best first. Every node knows the old
    /// one, at least to send a readable refusal.
    pub fn known_to(protocols: Protocols) -> &'static [Form] {
        match protocols.newest > Form::SINGLE.newest {
            true => &[Form::Range, Form::Single],
            false => &[Form::Single],
        }
    }

    /// Its ALPN name in TLS.
    pub const fn alpn(self) -> &'static [u8] {
        match self {
            Form::Single => b"shoal",
            Form::Range => b"shoal-range",
        }
    }

    /// The format with this ALPN name.
    pub fn from_alpn(name: &[u8]) -> Option<Form> {
        [Form::Single, Form::Range].into_iter().find(|form| form.alpn() == name)
    }

    /// The protocol to use with a peer that supports `theirs`, after a hello in this format.
    pub fn agree(self, ours: Protocols, theirs: Protocols) -> Option<u16> {
        let shared = ours.shared(theirs)?;
        match self {
            Form::Range => Some(shared),
            Form::Single => Form::SINGLE.shared(Protocols { oldest: shared, newest: shared }),
        }
    }

    /// Encodes a prefix and `body`, for a node that supports `protocols`.
    pub(crate) fn write(self, protocols: Protocols, body: &[u8]) -> Bytes {
        let mut content = BytesMut::with_capacity(2 + body.len());
        let protocol = match self {
            Form::Single => Form::SINGLE.newest,
            Form::Range => {
                content.put_u16_le(protocols.oldest);
                protocols.newest
            }
        };
        content.put_slice(body);
        Prefix { protocol, body_bytes: content.len() }.followed_by(&content)
    }

    /// Reads the protocols of the sender; returns them and the rest of `content`.
    pub fn read(self, prefix: Prefix, content: &[u8]) -> Result<(Protocols, &[u8]), Malformed> {
        let newest = prefix.protocol;
        let impossible = Malformed::Value("range of protocols");
        match self {
            Form::Single => Ok((Protocols { oldest: newest, newest }, content)),
            Form::Range => {
                let Some((oldest, body)) = content.split_first_chunk() else {
                    return Err(impossible);
                };
                let range = Protocols::between(u16::from_le_bytes(*oldest), newest);
                Ok((range.ok_or(impossible)?, body))
            }
        }
    }
}

/// The prefix of a hello and of its answer, the same in all protocols.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prefix {
    /// The sender's protocol, or the newest one that it supports.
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
            assert_eq!(Form::Range.agree(ours, theirs), shared);
        }
        assert_eq!(Form::Single.agree(Protocols::ALL, range(2, 2)), Some(2));
        assert_eq!(Form::Single.agree(range(3, 4), range(2, 2)), None);
        assert_eq!(
            Form::Single.agree(range(2, 4), range(3, 3)),
            None,
            "a peer of protocol 3 does not use this format"
        );
    }

    #[test]
    fn a_node_can_only_be_pinned_to_a_supported_protocol() {
        let Protocols { oldest, newest } = Protocols::ALL;
        assert_eq!(Protocols::up_to(newest), Some(Protocols::ALL));
        assert_eq!(Protocols::up_to(oldest), Some(range(oldest, oldest)));
        assert_eq!(Protocols::up_to(oldest - 1), None);
        assert_eq!(Protocols::up_to(newest + 1), None);
        assert_eq!(range(2, 2).to_string(), "protocol 2");
        assert_eq!(range(2, 3).to_string(), "protocols 2 to 3");
    }

    #[test]
    fn a_node_pinned_to_protocol_2_never_offers_a_range() {
        assert_eq!(Form::known_to(range(2, 2)), [Form::Single]);
        assert_eq!(Form::known_to(range(2, 3)), [Form::Range, Form::Single]);
        for form in [Form::Single, Form::Range] {
            assert_eq!(Form::from_alpn(form.alpn()), Some(form));
        }
        assert_eq!(Form::from_alpn(b"h3"), None);
    }

    #[test]
    fn an_invalid_range_is_refused() {
        let prefix = Prefix { protocol: 3, body_bytes: 2 };
        assert!(Form::Range.read(prefix, &[4, 0]).is_err());
        assert!(Form::Range.read(prefix, &[1]).is_err());
        let (protocols, rest) = Form::Range.read(prefix, &[2, 0, 9]).unwrap();
        assert_eq!((protocols, rest), (range(2, 3), &[9][..]));
    }
}
