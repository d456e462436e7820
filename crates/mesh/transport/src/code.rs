//! The error codes that close connections and reset streams.
//!
//! They are the same in all protocol versions, and are mainly for people who read logs. Programs
//! use the text of a refusal, and whether the END frame arrived.

use quinn::{ConnectionError, TransportErrorCode, VarInt};

/// The node stops. QUIC sends the same code when a program ends.
pub(crate) const GOODBYE: VarInt = VarInt::from_u32(0);
/// One of the two nodes refused the other.
pub(crate) const UNWELCOME: VarInt = VarInt::from_u32(1);
/// The peer sent malformed data.
pub(crate) const MALFORMED: VarInt = VarInt::from_u32(2);
/// A stream was dropped before its end.
pub(crate) const ABANDONED: VarInt = VarInt::from_u32(3);
/// The token of a connector is not valid.
pub(crate) const REVOKED: VarInt = VarInt::from_u32(4);

/// If a connection ended because a certificate is not trusted: which side does not trust the other.
/// Only an operator can fix that. TLS alerts are QUIC errors from 0x100 on (RFC 9001 §4.8).
pub(crate) fn distrust(end: &ConnectionError) -> Option<&'static str> {
    let is_alert = |code: TransportErrorCode| (0x100..0x200).contains(&u64::from(code));
    match end {
        ConnectionError::TransportError(error) if is_alert(error.code) => {
            Some("its certificate was not issued by this mesh's CA")
        }
        ConnectionError::ConnectionClosed(close) if is_alert(close.error_code) => {
            Some("it does not trust this node's certificate")
        }
        _ => None,
    }
}

/// Whether the peer is gone, judging by how the connection ended.
pub(crate) fn is_loss(end: &ConnectionError) -> bool {
    match end {
        ConnectionError::LocallyClosed => false,
        ConnectionError::ApplicationClosed(close) => close.error_code == GOODBYE,
        ConnectionError::VersionMismatch
        | ConnectionError::TransportError(_)
        | ConnectionError::ConnectionClosed(_)
        | ConnectionError::Reset
        | ConnectionError::TimedOut
        | ConnectionError::CidsExhausted => true,
    }
}
