//! Who has access to the admin port without a token of the mesh.

use std::net::SocketAddr;

use crate::error::AdminError;
use crate::token::Token;

/// The rule for access.
#[derive(Clone, Debug)]
pub enum Access {
    /// Requests with the token.
    Bearer(Token),
    /// Requests from some accounts of this machine, except from web pages.
    Loopback,
}

impl Access {
    /// The rule for a port at `address`. A token is required if other machines can reach it.
    pub fn at(address: SocketAddr, token: Option<Token>) -> Result<Access, AdminError> {
        match token {
            Some(token) => Ok(Access::Bearer(token)),
            None if address.ip().to_canonical().is_loopback() => Ok(Access::Loopback),
            None => Err(AdminError::Unprotected(address)),
        }
    }
}
