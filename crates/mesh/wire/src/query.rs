//! Typed queries between nodes. Streams of [`Kind::Query`](crate::hello::Kind::Query) carry all of
//! them, as a name and a body.
//!
//! The encoding of a released query and of its response never changes: a new form takes a new name,
//! which older nodes answer with [`QueryError::Unsupported`]. A fact for operators needs no
//! query of its own: it is a field of [the report](crate::report).

use std::time::Duration;

use bytes::Bytes;
use model::limits::FRAME_BYTES_MAX;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Malformed};

/// A request that every member of the mesh may send to any other. Implemented with `query!`.
pub trait Query: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Selects the handler.
    const NAME: &'static str;
    /// The limits between two nodes.
    const LIMITS: Limits;
    /// What the handler returns.
    type Response: Serialize + DeserializeOwned + Send + 'static;

    /// The limits of this one.
    fn limits(&self) -> Limits {
        Self::LIMITS
    }
}

macro_rules! query {
    ($name:literal, $query:ty => $response:ty, $limits:expr) => {
        impl $crate::query::Query for $query {
            const NAME: &'static str = $name;
            const LIMITS: $crate::query::Limits = $limits;
            type Response = $response;
        }
    };
}
pub(crate) use query;

/// The limits of one type of query.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Bytes of the longest encoded query.
    pub request_bytes: usize,
    /// Bytes of the longest encoded response.
    pub response_bytes: usize,
    /// How long a peer may take, including the time to connect.
    pub timeout: Duration,
}

impl Limits {
    pub(crate) const fn with_timeout(self, timeout: Duration) -> Limits {
        Limits { timeout, ..self }
    }
}

/// Why a node gave no response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum QueryError {
    /// It does not know the query.
    #[error("the node's version does not support the query")]
    Unsupported,
    /// The query or the response is too long, or does not decode.
    #[error("the query or its response is malformed")]
    Malformed,
    /// It has reached a limit of its own.
    #[error("the node is busy")]
    Busy,
    /// It is starting, or does not accept the sender.
    #[error("the node refused the query: {0}")]
    Refused(String),
    /// The connection failed.
    #[error("the node is unreachable: {0}")]
    Unreachable(String),
    /// See [`Limits::timeout`].
    #[error("the request to the node timed out")]
    Timeout,
    /// The failure detector says so; the query was not sent.
    #[error("the node is down")]
    Down,
}

impl From<Malformed> for QueryError {
    fn from(_: Malformed) -> QueryError {
        QueryError::Malformed
    }
}

/// An encoded query of any type.
#[derive(Clone, Debug)]
pub struct Request {
    /// [`Query::NAME`].
    pub name: &'static str,
    /// [`Query::limits`].
    pub limits: Limits,
    /// The query as a message of the codec.
    pub body: Bytes,
}

impl Request {
    /// Encodes the body.
    pub fn of<Q: Query>(query: &Q) -> Request {
        Request { name: Q::NAME, limits: query.limits(), body: codec::encode(query) }
    }

    /// The frame for a peer, which responds with an encoded `Result<Bytes, QueryError>`.
    pub fn encode(&self) -> Bytes {
        codec::encode(&(self.name, &self.body))
    }

    /// The name and the body in a peer's frame.
    pub fn decode(frame: &[u8]) -> Result<(&str, &[u8]), Malformed> {
        codec::decode(frame, FRAME_BYTES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Serialize, Deserialize)]
    struct Double(u8);
    const LIMITS: Limits = Limits { request_bytes: 2, response_bytes: 3, timeout: Duration::ZERO };
    query!("x2", Double => u16, LIMITS);

    #[test]
    fn a_request_is_a_name_and_a_body() {
        let frame = Request::of(&Double(7)).encode();
        assert_eq!(*frame, *b"\x01\x02\0\0\0\0\0\0\0x2\x02\0\0\0\0\0\0\0\x01\x07");
        assert_eq!(Request::decode(&frame).unwrap(), ("x2", &[1, 7][..]));
        for end in 0..frame.len() {
            assert!(Request::decode(&frame[..end]).is_err(), "{end}");
        }
    }

    #[test]
    fn a_response_is_a_body_or_an_error() {
        let encode = codec::encode::<Result<Bytes, QueryError>>;
        let body = Ok(codec::encode(&14_u16));
        assert_eq!(*encode(&body), [1, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 1, 14, 0]);
        assert_eq!(*encode(&Err(QueryError::Unsupported)), [1, 1, 0, 0, 0, 0, 0, 0, 0]);
        assert_eq!(*encode(&Err(QueryError::Busy)), [1, 1, 0, 0, 0, 2, 0, 0, 0]);
    }
}
