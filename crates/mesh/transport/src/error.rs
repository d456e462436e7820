//! Errors: [`TransportError`] when a node starts, [`LinkError`] when it communicates.
//!
//! The first is for the operator, and names files and addresses. The second is for the caller, who
//! retries, asks another peer, or gives up. A link error is cloned for every caller that waited.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use model::{Invalid, NodeName};
use wire::hello::{Mesh, Reason};

/// Why a node cannot start.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    /// A file could not be read.
    #[error("cannot read {}", file.display())]
    Read {
        /// The file.
        file: PathBuf,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// A file could not be written.
    #[error("cannot write {}", file.display())]
    Write {
        /// The file.
        file: PathBuf,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// The file exists, and would be overwritten.
    #[error(
        "{} exists and is never overwritten: move it away, or choose another place",
        file.display()
    )]
    Exists {
        /// The file.
        file: PathBuf,
    },
    /// The file has other content than expected.
    #[error("{} does not hold {expected}", file.display())]
    Content {
        /// The file.
        file: PathBuf,
        /// The expected content.
        expected: &'static str,
    },
    /// The certificate is not a node's.
    #[error("the certificate in {} does not say which node it is for", file.display())]
    Identity {
        /// The file.
        file: PathBuf,
        /// What is wrong with it.
        #[source]
        source: Invalid,
    },
    /// The certificate is not valid now.
    #[error(
        "the certificate in {} is valid from {from} until {until}, which is not now: issue another \
         one, or set the clock",
        file.display()
    )]
    Expired {
        /// The file.
        file: PathBuf,
        /// The start of its validity.
        from: String,
        /// The end of its validity.
        until: String,
    },
    /// The key belongs to another certificate.
    #[error(
        "the key in {} does not belong to the certificate in {}",
        key.display(),
        certificate.display()
    )]
    KeyMismatch {
        /// The key's file.
        key: PathBuf,
        /// The certificate's file.
        certificate: PathBuf,
    },
    /// The certificate was issued by another authority.
    #[error(
        "the certificate in {} was not issued by the CA in {}",
        certificate.display(),
        authority.display()
    )]
    Issuer {
        /// The certificate's file.
        certificate: PathBuf,
        /// The authority's file.
        authority: PathBuf,
        /// The error of the verification.
        #[source]
        source: rustls::Error,
    },
    /// The certificate is for a node of another mesh.
    #[error(
        "the certificate in {} is for a node of mesh {theirs}, but this CA is that of mesh \
         {ours}",
        file.display()
    )]
    OtherMesh {
        /// The certificate's file.
        file: PathBuf,
        /// The mesh of the node.
        theirs: Mesh,
        /// The mesh of the authority.
        ours: Mesh,
    },
    /// A certificate could not be made.
    #[error("cannot make a certificate")]
    Issue(#[from] rcgen::Error),
    /// TLS does not accept the credentials.
    #[error("cannot set up tls")]
    Tls(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// The port is taken, or the address is not ours.
    #[error(
        "cannot listen on udp {address}: {}, or set another listen address",
        match source.kind() {
            io::ErrorKind::AddrNotAvailable => "wait until this machine has that address",
            _ => "see what holds the port with `ss -ulpn`",
        }
    )]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The system's error.
        #[source]
        source: io::Error,
    },
}

/// Why communication with a peer failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LinkError {
    /// The directory does not know the node.
    #[error("no address is known for {0}")]
    Unknown(NodeName),
    /// The address cannot be dialled.
    #[error("cannot dial {0}")]
    Address(SocketAddr, #[source] quinn::ConnectError),
    /// No node answered at the address, or none with a certificate of our authority.
    #[error("cannot reach {0}")]
    Unreachable(SocketAddr, #[source] quinn::ConnectionError),
    /// One of the two nodes refuses the other.
    #[error("connection with {address} refused: {text}")]
    Unwelcome {
        /// The peer's address.
        address: SocketAddr,
        /// Why.
        reason: Reason,
        /// The reason as text that names both nodes.
        text: String,
    },
    /// Another node than the expected one answered at the address.
    #[error("{address} is {found}, not {expected}")]
    Elsewhere {
        /// The expected node's address in the directory.
        address: SocketAddr,
        /// The expected node.
        expected: NodeName,
        /// The node that answered.
        found: NodeName,
    },
    /// The node answers, but as another instance than the expected one.
    #[error("{0} runs on another data directory now")]
    Replaced(NodeName),
    /// The connection was lost.
    #[error("the connection was lost")]
    Lost(#[source] quinn::ConnectionError),
    /// The stream ended without an END frame: the content is incomplete.
    #[error("the stream ended early")]
    Broken,
    /// The stream ended without an END frame, and its sender says that the rest is unavailable from
    /// other peers too.
    #[error("the peer cannot get the rest of the stream")]
    GivenUp,
    /// The peer did not admit the stream in time, or sends nothing at all: it is dead, stuck or
    /// disconnected.
    #[error("the peer has been silent for {} ms", .0.as_millis())]
    Silent(Duration),
    /// The peer stopped reading.
    #[error("the peer stopped reading")]
    Stopped,
    /// The peer sent a malformed message.
    #[error("the peer sent a malformed message")]
    Malformed,
    /// The message is longer than allowed.
    #[error("a message of {0} bytes, at most {1} may be sent")]
    TooLong(usize, usize),
    /// The peer refuses, for the reason it gives.
    #[error("the peer refused: {0}")]
    Refused(String),
    /// The peer answered without proof that it knows the join secret.
    #[error("{0} does not know the join secret")]
    Unauthenticated(SocketAddr),
    /// No answer in time.
    #[error("timed out")]
    Deadline,
    /// More peers than a mesh may have.
    #[error("too many peers are being dialled")]
    Crowded,
}

impl From<quinn::ReadError> for LinkError {
    fn from(error: quinn::ReadError) -> Self {
        match error {
            quinn::ReadError::ConnectionLost(source) => LinkError::Lost(source),
            quinn::ReadError::Reset(_)
            | quinn::ReadError::ClosedStream
            | quinn::ReadError::IllegalOrderedRead
            | quinn::ReadError::ZeroRttRejected => LinkError::Broken,
        }
    }
}

impl From<quinn::ReadExactError> for LinkError {
    fn from(error: quinn::ReadExactError) -> Self {
        match error {
            quinn::ReadExactError::ReadError(error) => error.into(),
            quinn::ReadExactError::FinishedEarly(_) => LinkError::Broken,
        }
    }
}

impl From<quinn::WriteError> for LinkError {
    fn from(error: quinn::WriteError) -> Self {
        match error {
            quinn::WriteError::ConnectionLost(source) => LinkError::Lost(source),
            quinn::WriteError::Stopped(_) => LinkError::Stopped,
            quinn::WriteError::ClosedStream | quinn::WriteError::ZeroRttRejected => {
                LinkError::Broken
            }
        }
    }
}

/// A refusal, with a reason that is sent to the peer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Refused(pub String);
