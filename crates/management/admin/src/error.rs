//! Errors that prevent the admin port from opening. Each says what the operator can do.
//!
//! They stop the node from starting. Errors of requests are in [`Problem`](crate::Problem).

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use model::limits::{TOKEN_BYTES_MAX, TOKEN_BYTES_MIN};

/// Why the admin port could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// Without a token, anyone on the network could control the mesh.
    #[error(
        "other machines can reach the admin address {0}: \
         set admin.token_file, or listen on loopback"
    )]
    Unprotected(SocketAddr),
    /// The address is in use, or not one of this machine.
    #[error(
        "cannot listen on the admin address {address}: another node may run on this machine (`ss \
         -ltnp` shows who holds the port), or set another address with --admin-listen"
    )]
    Bind {
        /// The configured address.
        address: SocketAddr,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// The token file is missing or cannot be read.
    #[error("the admin token file {} cannot be read", file.display())]
    TokenFile {
        /// The file.
        file: PathBuf,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// Other users than the owner can read the token.
    #[error(
        "the admin token file {} has mode {mode:04o}: other users can read it, expected 0600",
        file.display()
    )]
    TokenMode {
        /// The file.
        file: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The file has no valid token.
    #[error(
        "the admin token file {} has no valid token: expected one line \
         of {TOKEN_BYTES_MIN} to {TOKEN_BYTES_MAX} printable ASCII characters without spaces",
        file.display()
    )]
    TokenText {
        /// The file.
        file: PathBuf,
    },
}
