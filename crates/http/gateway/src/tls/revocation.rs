//! Whether any CRL of a site revokes a client certificate or one of its issuers.
//!
//! webpki uses only the first CRL of an issuer, and none for a CA that is in the file itself. The
//! CRLs come from the same file as the CAs, so their signatures would prove nothing more.

use model::ClientRoots;
use ports::CertificateError;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use x509_parser::prelude::{
    CertificateRevocationList, FromDer, ParsedExtension, X509Certificate, X509Error, X509Extension,
};

/// Certificates that a viewer may send: each pair of them may cost a signature check.
const CHAIN_MAX: usize = 10;

/// Checks a `chain` that is otherwise valid. The viewer's own certificate comes first.
pub(super) fn check(
    chain: &[CertificateDer<'_>],
    roots: &ClientRoots,
) -> Result<(), CertificateError> {
    let pem = roots.as_str().as_bytes();
    let crls: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(pem).collect();
    let crls = crls.map_err(|_| CertificateError::Roots)?;
    if crls.is_empty() {
        return Ok(());
    }
    let crls: Option<Vec<CertificateRevocationList<'_>>> =
        crls.iter().map(|it| parse(it)).collect();
    let crls = crls.ok_or(CertificateError::Roots)?;
    let trusted: Vec<_> = CertificateDer::pem_slice_iter(pem).flatten().collect();
    let sent: Option<Vec<X509Certificate<'_>>> = chain.iter().map(|it| parse(it)).collect();
    let sent = sent.filter(|it| (1..=CHAIN_MAX).contains(&it.len()));
    let mut unchecked = sent.ok_or(CertificateError::Invalid)?;
    let mut others = unchecked.split_off(1);
    others.extend(trusted.iter().filter_map(|it| parse::<X509Certificate<'_>>(it)));
    while let Some(certificate) = unchecked.pop() {
        if crls.iter().any(|crl| revokes(crl, &certificate)) {
            return Err(CertificateError::Revoked);
        }
        unchecked.extend(others.extract_if(.., |other| may_have_issued(other, &certificate)));
    }
    Ok(())
}

fn parse<'a, T: FromDer<'a, X509Error>>(der: &'a [u8]) -> Option<T> {
    T::from_der(der).ok().map(|(_, parsed)| parsed)
}

/// A CA that has got a new key keeps its name, and may begin its serial numbers again.
fn revokes(crl: &CertificateRevocationList<'_>, certificate: &X509Certificate<'_>) -> bool {
    let keys = issuer_key(crl.extensions()).zip(issuer_key(certificate.extensions()));
    crl.issuer().to_string() == certificate.issuer().to_string()
        && keys.is_none_or(|(one, other)| one == other)
        && crl.iter_revoked_certificates().any(|it| *it.serial() == certificate.serial)
}

fn issuer_key<'a>(extensions: &[X509Extension<'a>]) -> Option<&'a [u8]> {
    extensions.iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(it) => Some(it.key_identifier.as_ref()?.0),
        _ => None,
    })
}

/// With an algorithm that cannot be checked here, the name decides.
fn may_have_issued(issuer: &X509Certificate<'_>, certificate: &X509Certificate<'_>) -> bool {
    issuer.subject().as_raw() == certificate.issuer().as_raw()
        && certificate.verify_signature(Some(issuer.public_key()))
            != Err(X509Error::SignatureVerificationError)
}
