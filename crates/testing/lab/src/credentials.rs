//! Stand-ins for the checks of passwords, tokens and client certificates.

use std::future::ready;

use futures_util::future::BoxFuture;
use http::HeaderValue;
use model::rule::{JwtAlgorithm, PasswordHash};
use model::{ClientRoots, DistributionName};
use policy::rules::jwt::Token;
use ports::{Authenticator, CertificateError, JwtKey, ViewerChain};
use wire::traffic::KeyError;

/// The password `good` is right, and so is a token whose signature is written `good`.
pub(crate) struct GoodCredentials;

impl Authenticator for GoodCredentials {
    fn check_password(
        &self,
        _: &DistributionName,
        _: PasswordHash,
        password: Vec<u8>,
    ) -> BoxFuture<'static, Option<bool>> {
        Box::pin(ready(Some(password == b"good")))
    }

    fn is_signed(&self, token: &Token, _: JwtAlgorithm, _: JwtKey<'_>) -> bool {
        token.signature == "good"
    }

    fn log_key_error(&self, _: &KeyError) {}
}

/// A certificate that every CA vouches for.
#[derive(Debug)]
pub(crate) struct GoodCertificate;

impl ViewerChain for GoodCertificate {
    fn verify(&self, _: &ClientRoots, _: u64) -> Result<HeaderValue, CertificateError> {
        Ok(HeaderValue::from_static("CN=ann"))
    }
}
