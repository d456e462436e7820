//! The order of a chain: the leaf first, then each certificate's issuer (RFC 8446 §4.4.2).
//!
//! Files have them in any order, and some CAs deliver the root first. Names decide who issued what;
//! signatures are for the client to check.

use rustls::pki_types::CertificateDer;
use rustls::sign::SigningKey;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::tls::error::CertificateError;

/// The certificates of a file, parsed.
pub(crate) struct Chain<'a> {
    der: &'a [CertificateDer<'static>],
    /// In the order of the file, to which errors refer.
    pub(crate) parsed: Vec<X509Certificate<'a>>,
    leaf: usize,
}

impl<'a> Chain<'a> {
    /// The leaf is the first certificate for `key`.
    pub(crate) fn parse(
        der: &'a [CertificateDer<'static>],
        key: &dyn SigningKey,
    ) -> Result<Chain<'a>, CertificateError> {
        let parse = |(der, place): (&'a CertificateDer<'static>, usize)| {
            Ok(X509Certificate::from_der(der).map_err(|_| CertificateError::Malformed(place))?.1)
        };
        let parsed: Vec<_> = der.iter().zip(1..).map(parse).collect::<Result<_, _>>()?;
        if parsed.is_empty() {
            return Err(CertificateError::NoCertificate);
        }
        let public = key.public_key().ok_or(CertificateError::UnknownKey)?;
        let leaf = parsed.iter().position(|one| one.public_key().raw == public.as_ref());
        Ok(Chain { der, leaf: leaf.ok_or(CertificateError::OtherKey)?, parsed })
    }

    pub(crate) fn leaf(&self) -> &X509Certificate<'a> {
        &self.parsed[self.leaf]
    }

    /// The name of the leaf's issuer, if its certificate is not in the chain.
    pub(crate) fn missing_issuer(&self) -> Option<String> {
        let is_missing = !(0..self.der.len()).any(|one| self.is_issuer(one, self.leaf));
        is_missing.then(|| self.leaf().issuer().to_string())
    }

    /// Each certificate once, in the order for a handshake. Those that are not on the leaf's path
    /// come last: they may be cross-signatures.
    pub(crate) fn ordered(&self) -> Vec<CertificateDer<'static>> {
        let mut order = vec![self.leaf];
        loop {
            let is_new = |one: &usize| order.iter().all(|old| self.der[*old] != self.der[*one]);
            let mut rest = (0..self.der.len()).filter(is_new);
            let issuer = rest.clone().find(|one| self.is_issuer(*one, order[order.len() - 1]));
            match issuer.or_else(|| rest.next()) {
                Some(next) => order.push(next),
                None => return order.into_iter().map(|one| self.der[one].clone()).collect(),
            }
        }
    }

    fn is_issuer(&self, issuer: usize, of: usize) -> bool {
        self.parsed[issuer].subject().as_raw() == self.parsed[of].issuer().as_raw()
    }
}
