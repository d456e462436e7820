//! The reasons for which a stream or a connection ends, as codes on the wire (RFC 9114 §8.1, RFC
//! 9204 §6).

use quinn::VarInt;

/// An error code of HTTP/3 or QPACK.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Code {
    /// There is no error: all is said, or the rest is not needed.
    NoError = 0x100,
    /// We failed.
    InternalError = 0x102,
    /// A stream of a kind that there must not be, or must not be twice.
    StreamCreationError = 0x103,
    /// A stream ended that the connection needs.
    ClosedCriticalStream = 0x104,
    /// A frame that its stream must not have, or not now.
    FrameUnexpected = 0x105,
    /// A frame whose content does not fit its layout.
    FrameError = 0x106,
    /// The viewer makes work for nothing.
    ExcessiveLoad = 0x107,
    /// A stream or push that does not exist.
    IdError = 0x108,
    /// Settings that must not be sent.
    SettingsError = 0x109,
    /// A control stream that does not begin with settings.
    MissingSettings = 0x10a,
    /// The request was not looked at, and may be sent again.
    RequestRejected = 0x10b,
    /// Nobody waits for the response, or for the rest of it.
    RequestCancelled = 0x10c,
    /// The stream ended before its request did.
    RequestIncomplete = 0x10d,
    /// A request that is malformed (RFC 9114 §4.1.2).
    MessageError = 0x10e,
    /// A field section that cannot be decoded.
    DecompressionFailed = 0x200,
    /// An instruction to our decoder that it did not allow.
    EncoderStreamError = 0x201,
    /// An instruction to our encoder about something that it never did.
    DecoderStreamError = 0x202,
}

impl From<Code> for VarInt {
    fn from(code: Code) -> VarInt {
        VarInt::from_u32(code as u32)
    }
}
