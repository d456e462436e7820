//! Client certificates. The handshake asks for one, and only checks that the viewer has its key.
//! Whether it is valid is decided for each request that needs it, with the CAs that the site has
//! then. So neither an open connection nor a resumed session outlasts a CA or a revocation.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use http_core::tls::provider;
use model::ClientRoots;
use model::limits::rules::CLIENT_CERTIFICATE_RECHECK;
use parking_lot::Mutex;
use ports::{CertificateError, ViewerChain};
use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    DigitallySignedStruct, DistinguishedName, RootCertStore, ServerConnection, SignatureScheme,
};
use x509_parser::objects::{oid_registry, oid2abbrev};
use x509_parser::x509::AttributeTypeAndValue;

/// Asks for a certificate of these CAs, and takes any.
#[derive(Debug)]
pub(super) struct Optional {
    names: Vec<DistinguishedName>,
    algorithms: WebPkiSupportedAlgorithms,
}

#[derive(Debug)]
struct Chain {
    /// The viewer's own comes first.
    certificates: Vec<CertificateDer<'static>>,
    last: Mutex<Option<Verified>>,
}

#[derive(Debug)]
struct Verified {
    roots: ClientRoots,
    at: u64,
    result: Result<HeaderValue, CertificateError>,
}

/// What the viewer of `connection` has sent, in this handshake or in the one that it resumes.
pub(crate) fn chain(connection: &ServerConnection) -> Option<Box<dyn ViewerChain>> {
    let certificates = connection.peer_certificates().filter(|all| !all.is_empty())?.to_vec();
    Some(Box::new(Chain { certificates, last: Mutex::default() }))
}

impl Optional {
    pub(super) fn new(roots: &ClientRoots) -> Optional {
        let algorithms = provider().signature_verification_algorithms;
        Optional { names: store(roots).subjects(), algorithms }
    }
}

impl ClientCertVerifier for Optional {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.names
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ViewerChain for Chain {
    fn verify(&self, roots: &ClientRoots, now: u64) -> Result<HeaderValue, CertificateError> {
        let mut last = self.last.lock();
        last.take_if(|it| {
            it.roots != *roots || now.abs_diff(it.at) >= CLIENT_CERTIFICATE_RECHECK.as_secs()
        });
        let verify = || Verified {
            roots: roots.clone(),
            at: now,
            result: verify(&self.certificates, roots, now),
        };
        last.get_or_insert_with(verify).result.clone()
    }
}

fn verify(
    chain: &[CertificateDer<'_>],
    roots: &ClientRoots,
    now: u64,
) -> Result<HeaderValue, CertificateError> {
    use rustls::CertificateError::{
        BadSignature, Expired, ExpiredContext, NotValidYet, NotValidYetContext, UnknownIssuer,
    };

    let (own, intermediates) = chain.split_first().ok_or(CertificateError::Missing)?;
    let builder =
        WebPkiClientVerifier::builder_with_provider(Arc::new(store(roots)), Arc::new(provider()));
    let verifier = builder.build();
    let now = UnixTime::since_unix_epoch(Duration::from_secs(now));
    match verifier.map_err(|_| CertificateError::Roots)?.verify_client_cert(own, intermediates, now)
    {
        Ok(_) => {
            super::revocation::check(chain, roots)?;
            subject(own).ok_or(CertificateError::Invalid)
        }
        Err(rustls::Error::InvalidCertificate(error)) => Err(match error {
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. } => {
                CertificateError::Expired
            }
            UnknownIssuer | BadSignature => CertificateError::UnknownIssuer,
            _ => CertificateError::Invalid,
        }),
        Err(_) => Err(CertificateError::Invalid),
    }
}

fn store(roots: &ClientRoots) -> RootCertStore {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(
        CertificateDer::pem_slice_iter(roots.as_str().as_bytes()).flatten(),
    );
    store
}

/// The subject as in RFC 4514, and in nginx's `$ssl_client_s_dn`.
fn subject(certificate: &[u8]) -> Option<HeaderValue> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let parts = certificate
        .subject()
        .iter()
        .map(|part| Vec::from_iter(part.iter().map(attribute)).join("+"));
    let mut parts = Vec::from_iter(parts);
    parts.reverse();
    HeaderValue::try_from(parts.join(",").into_bytes()).ok()
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let id = attribute.attr_type().to_id_string();
    let name = match id.as_str() {
        "1.2.840.113549.1.9.1" => "emailAddress",
        "2.5.4.5" => "serialNumber",
        "0.9.2342.19200300.100.1.1" => "UID",
        _ => oid2abbrev(attribute.attr_type(), oid_registry()).unwrap_or(&id),
    };
    let value = attribute.attr_value().data;
    let mut text = format!("{name}=");
    for (at, &byte) in value.iter().enumerate() {
        let is_at_edge = at == 0 && b"# ".contains(&byte) || at + 1 == value.len() && byte == b' ';
        let _ = match byte {
            _ if is_at_edge && byte == b' ' || !(b' '..=b'~').contains(&byte) => {
                write!(text, "\\{byte:02X}")
            }
            _ if is_at_edge || b",+\"\\<>;".contains(&byte) => {
                write!(text, "\\{}", char::from(byte))
            }
            _ => text.write_char(byte.into()),
        };
    }
    text
}
