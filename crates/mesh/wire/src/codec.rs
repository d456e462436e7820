//! The codec of all messages: a version byte, then bincode with fixed-width integers. It limits the
//! length and refuses trailing bytes.
//!
//! Bincode stores fields by position, so a changed type needs a new version. Tests check the exact
//! bytes of the messages.

use bincode::Options;
use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The payload of a variant that is no longer sent. Bincode numbers variants by position, so it keeps
/// its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Never {}

/// The version of every message between nodes. Nodes with different versions refuse each other in
/// the hello.
pub const VERSION: u8 = 1;

/// Why bytes are not a valid message.
#[derive(Debug, thiserror::Error)]
pub enum Malformed {
    /// No bytes at all.
    #[error("an empty message")]
    Empty,
    /// Another protocol version.
    #[error("message version {0}, expected {VERSION}")]
    Version(u8),
    /// More bytes than the message may have.
    #[error("a message of {0} bytes, expected at most {1}")]
    TooLong(usize, usize),
    /// The body does not decode.
    #[error("a message that does not decode")]
    Body(#[source] bincode::Error),
    /// The body decodes to an invalid value.
    #[error("a message with an impossible {0}")]
    Value(&'static str),
}

fn options(limit: usize) -> impl Options {
    bincode::DefaultOptions::new().with_fixint_encoding().with_limit(limit as u64)
}

/// Encodes one message.
pub fn encode<T: Serialize>(message: &T) -> Bytes {
    encode_within(0, message)
}

/// The same for a frequent message that mostly has no more than `bytes`, and is not kept.
pub fn encode_within<T: Serialize>(bytes: usize, message: &T) -> Bytes {
    let mut out = Vec::with_capacity(bytes);
    out.push(VERSION);
    // `serialize_into` would first serialize the message once more, to check its size.
    message
        .serialize(&mut bincode::Serializer::new(&mut out, options(usize::MAX)))
        .expect("our messages hold no type that bincode refuses, and memory is not a file");
    out.into()
}

/// Decodes one message of at most `limit` bytes.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8], limit: usize) -> Result<T, Malformed> {
    let strict = options(limit).reject_trailing_bytes();
    strict.deserialize(body(bytes, limit)?).map_err(Malformed::Body)
}

/// The same for a message to which newer nodes may add fields at the end: these are skipped.
pub fn decode_start<T: DeserializeOwned>(bytes: &[u8], limit: usize) -> Result<T, Malformed> {
    let lenient = options(limit).allow_trailing_bytes();
    lenient.deserialize(body(bytes, limit)?).map_err(Malformed::Body)
}

/// Gives a message its `encode` and `decode`, with the bytes of the longest one.
macro_rules! message {
    ($type:ty, $limit:expr) => {
        impl $type {
            /// Encodes the message.
            pub fn encode(&self) -> ::bytes::Bytes {
                $crate::codec::encode(self)
            }

            /// Decodes a peer's message.
            pub fn decode(bytes: &[u8]) -> Result<Self, $crate::codec::Malformed> {
                $crate::codec::decode(bytes, $limit)
            }
        }
    };
}
pub(crate) use message;

fn body(bytes: &[u8], limit: usize) -> Result<&[u8], Malformed> {
    if bytes.len() > limit {
        return Err(Malformed::TooLong(bytes.len(), limit));
    }
    match bytes.split_first() {
        None => Err(Malformed::Empty),
        Some((&VERSION, body)) => Ok(body),
        Some((&version, _)) => Err(Malformed::Version(version)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_a_version_byte_and_fixed_width_little_endian() {
        assert_eq!(encode(&(1u16, "ab")).as_ref(), [1, 1, 0, 2, 0, 0, 0, 0, 0, 0, 0, b'a', b'b']);
    }

    #[test]
    fn invalid_bytes_are_refused_before_memory_is_allocated_for_a_length() {
        let huge = [VERSION, 255, 255, 255, 255, 255, 255, 255, 127];
        assert!(matches!(decode::<String>(&huge, 64), Err(Malformed::Body(_))));
        assert!(matches!(decode::<u8>(&[], 64), Err(Malformed::Empty)));
        assert!(matches!(decode::<u8>(&[9, 1], 64), Err(Malformed::Version(9))));
        assert!(matches!(decode::<u8>(&[VERSION, 1, 2], 64), Err(Malformed::Body(_))));
        assert!(matches!(decode::<u8>(&[VERSION, 1], 1), Err(Malformed::TooLong(2, 1))));
        assert_eq!(decode::<u8>(&[VERSION, 7], 2).unwrap(), 7);
        assert_eq!(decode_start::<u8>(&[VERSION, 7, 8], 3).unwrap(), 7);
        assert!(matches!(decode_start::<u8>(&[VERSION, 7, 8], 2), Err(Malformed::TooLong(3, 2))));
    }
}
