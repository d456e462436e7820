//! Which certificates of origins are accepted, and what is wrong with the others, in a sentence.
//!
//! A certificate must come from an authority that the system or the origin's own settings trust, or
//! be one that these settings contain. As with CloudFront, it must name the `Host` that the origin
//! gets, or its `domain_name`. One in the settings needs no names: appliances often have none.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use http_core::tls::names;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::{
    WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature,
    verify_tls13_signature_with_raw_key,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError, SignatureScheme};
use x509_parser::prelude::{ASN1Time, FromDer, X509Certificate, X509Version};

/// The certificates that one origin may show.
#[derive(Debug)]
pub(super) struct Trust {
    /// The origin's `domain_name`.
    pub(super) name: ServerName<'static>,
    /// The authorities in the origin's own settings, and those of the system.
    pub(super) authorities: Vec<Arc<WebPkiServerVerifier>>,
    /// The certificates in the origin's own settings. The origin's own may be among them.
    pub(super) known: Vec<CertificateDer<'static>>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

/// Why a certificate is not accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Distrust {
    Expired(Option<UnixTime>),
    Early(Option<UnixTime>),
    /// It names others, and not the one that was asked for.
    OtherName {
        asked: String,
        named: Vec<String>,
    },
    /// Nobody but itself vouches for it.
    SelfSigned,
    /// It comes from this authority, which nobody here trusts.
    UnknownIssuer(String),
}

impl fmt::Display for Distrust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Distrust::Expired(at) => {
                write!(f, "its certificate expired{}: renew it there", date(" on ", *at))
            }
            Distrust::Early(from) => write!(
                f,
                "its certificate is not valid yet{}: check the clock of this node",
                date(", but from ", *from)
            ),
            Distrust::OtherName { asked, named } if named.is_empty() => {
                write!(f, "its certificate names no host, expected {asked}")
            }
            Distrust::OtherName { asked, named } => {
                let named = named.join(", ");
                write!(
                    f,
                    "its certificate is for {named}, not for {asked}: set `host` to one of "
                )?;
                f.write_str("its names, or get one for this name")
            }
            Distrust::SelfSigned => f.write_str(
                "its certificate is self-signed: to trust it, name a file with it as ca_file",
            ),
            Distrust::UnknownIssuer(issuer) => write!(
                f,
                "its certificate comes from a CA that is not trusted here ({issuer}): \
                 name that CA's certificate with ca_file, or have the origin send all \
                 certificates in between"
            ),
        }
    }
}

impl std::error::Error for Distrust {}

fn date(before: &str, at: Option<UnixTime>) -> String {
    let at = at.map(|at| SystemTime::UNIX_EPOCH + Duration::from_secs(at.as_secs()));
    at.map_or_else(String::new, |at| format!("{before}{}", httpdate::fmt_http_date(at)))
}

impl Trust {
    /// Whether `leaf` is one of the certificates in the origin's settings, and valid now. An
    /// authority's certificate cannot be a server's (RFC 5280 §4.2.1.9), but self-signed ones often
    /// claim to be both.
    fn knows(&self, leaf: &CertificateDer<'_>, now: UnixTime) -> bool {
        let now =
            i64::try_from(now.as_secs()).ok().and_then(|now| ASN1Time::from_timestamp(now).ok());
        let is_valid = |(_, leaf): (_, X509Certificate<'_>)| {
            now.is_some_and(|now| leaf.validity().is_valid_at(now))
        };
        self.known.iter().any(|known| known == leaf)
            && X509Certificate::from_der(leaf).is_ok_and(is_valid)
    }

    /// Whether an authority vouches for `leaf` under the name `asked`.
    fn vouch(
        &self,
        leaf: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        asked: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        let mut refusal = CertificateError::UnknownIssuer;
        for authority in &self.authorities {
            match authority.verify_server_cert(leaf, between, asked, &[], now) {
                Ok(_) => return Ok(()),
                Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {}
                Err(Error::InvalidCertificate(error)) => refusal = error,
                Err(error) => refusal = CertificateError::Other(OtherError(Arc::new(error))),
            }
        }
        Err(refusal)
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        between: &[CertificateDer<'_>],
        asked: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let vouched = match self.knows(leaf, now) {
            true if has_no_names(leaf) => Ok(()),
            true => verify_name(leaf, asked),
            false => self.vouch(leaf, between, asked, now),
        };
        let refusal = match vouched {
            Ok(()) => return Ok(ServerCertVerified::assertion()),
            Err(refusal) => refusal,
        };
        // Names are checked last, so that everything else about it is in order.
        let is_about_name = matches!(
            refusal,
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
        );
        if is_about_name && verify_name(leaf, &self.name).is_ok() {
            return Ok(ServerCertVerified::assertion());
        }
        let explained = explain(refusal, leaf, asked);
        Err(Error::InvalidCertificate(explained))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(old) = version_1(leaf) else {
            return verify_tls12_signature(message, leaf, signed, &self.algorithms);
        };
        let key = &old.public_key().subject_public_key.data;
        let named = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = named.flat_map(|(_, all)| *all);
        match algorithms.any(|it| it.verify_signature(key, message, signed.signature()).is_ok()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let Some(old) = version_1(leaf) else {
            return verify_tls13_signature(message, leaf, signed, &self.algorithms);
        };
        let key = old.public_key().raw.into();
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn has_no_names(leaf: &[u8]) -> bool {
    X509Certificate::from_der(leaf)
        .is_ok_and(|(_, it)| matches!(it.subject_alternative_name(), Ok(None)))
}

/// `leaf`, if it has the format that `openssl x509 -req -signkey` writes, and webpki does not read.
/// It is only ever accepted as one in the settings.
fn version_1(leaf: &[u8]) -> Option<X509Certificate<'_>> {
    let (_, leaf) = X509Certificate::from_der(leaf).ok()?;
    (leaf.version() == X509Version::V1).then_some(leaf)
}

fn verify_name(leaf: &CertificateDer<'_>, name: &ServerName<'_>) -> Result<(), CertificateError> {
    let verified =
        ParsedCertificate::try_from(leaf).and_then(|leaf| verify_server_name(&leaf, name));
    match verified {
        Ok(()) => Ok(()),
        Err(Error::InvalidCertificate(error)) => Err(error),
        Err(error) => Err(CertificateError::Other(OtherError(Arc::new(error)))),
    }
}

/// What is said of a certificate whose issuer is not known.
const UNKNOWN: [CertificateError; 2] =
    [CertificateError::UnknownIssuer, CertificateError::BadSignature];

/// The same refusal as a [`Distrust`], if it has a sentence.
fn explain(
    refusal: CertificateError,
    leaf: &CertificateDer<'_>,
    asked: &ServerName<'_>,
) -> CertificateError {
    let asked = || asked.to_str().into_owned();
    let distrust = match refusal {
        CertificateError::Expired => Distrust::Expired(None),
        CertificateError::ExpiredContext { not_after, .. } => Distrust::Expired(Some(not_after)),
        CertificateError::NotValidYet => Distrust::Early(None),
        CertificateError::NotValidYetContext { not_before, .. } => {
            Distrust::Early(Some(not_before))
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            let named = X509Certificate::from_der(leaf).map(|(_, leaf)| names(&leaf));
            Distrust::OtherName { asked: asked(), named: named.unwrap_or_default() }
        }
        other => match X509Certificate::from_der(leaf) {
            // An authority's certificate as a server's is refused for that, before its issuer.
            Ok((_, leaf)) if leaf.subject() == leaf.issuer() => Distrust::SelfSigned,
            // A bad signature is that of another authority with the same name.
            Ok((_, leaf)) if UNKNOWN.contains(&other) => {
                Distrust::UnknownIssuer(leaf.issuer().to_string())
            }
            Ok(_) | Err(_) => return other,
        },
    };
    CertificateError::Other(OtherError(Arc::new(distrust)))
}
