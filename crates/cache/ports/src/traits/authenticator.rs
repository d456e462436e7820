//! The port that checks the passwords and tokens of viewers.

use futures_util::future::BoxFuture;
use model::rule::{Jwk, JwtAlgorithm, PasswordHash};
use model::{DistributionName, SiteKey};
use policy::rules::jwt::Token;
use wire::traffic::KeyError;

/// A key that verifies a JWT.
#[derive(Clone, Copy, Debug)]
pub enum JwtKey<'a> {
    /// A public key.
    Public(&'a SiteKey),
    /// The secret of an HMAC.
    Secret(&'a str),
    /// A key of a JWKS.
    Jwk(&'a Jwk),
}

/// Checks credentials.
pub trait Authenticator: Send + Sync {
    /// Whether `password` has `hash`; `None` if too many passwords of `site` wait for that.
    fn check_password(
        &self,
        site: &DistributionName,
        hash: PasswordHash,
        password: Vec<u8>,
    ) -> BoxFuture<'static, Option<bool>>;
    /// Whether `token` is signed with `key`.
    fn is_signed(&self, token: &Token, algorithm: JwtAlgorithm, key: JwtKey<'_>) -> bool;
    /// Logs why the keys of an issuer could not be fetched.
    fn log_key_error(&self, error: &KeyError);
}
