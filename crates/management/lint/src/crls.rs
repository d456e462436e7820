//! The certificate revocation lists among a site's CAs for clients, and when such files expire.

use std::collections::BTreeMap;
use std::ops::Range;

use model::Distribution;
use model::distribution::Misfit;
use x509_parser::parse_x509_crl;
use x509_parser::pem::Pem;
use x509_parser::time::ASN1Time;

/// A warning for each CA whose newest CRL has expired by `date`, in seconds since 1970.
pub fn expired_crls(site: &Distribution, date: u64) -> Vec<String> {
    let warning = |(issuer, _)| {
        format!(
            "client_roots: the CRL of {issuer:?} has expired. Its revocations still hold, but \
             later ones are missing: add the CA's present CRL"
        )
    };
    crl_expiries(site).into_iter().filter(|(_, valid)| valid.end <= date).map(warning).collect()
}

/// When the newest CRL of each CA is valid, in seconds since 1970.
pub fn crl_expiries(site: &Distribution) -> BTreeMap<String, Range<u64>> {
    latest(read(site).into_iter().flatten().map(|crl| (crl.issuer, crl.valid)).collect())
}

/// The same for the newest certificate of each subject in `pem`.
pub fn certificate_expiries(pem: &str) -> BTreeMap<String, Range<u64>> {
    let expiry = |block: Pem| {
        let certificate = block.parse_x509().ok()?;
        let valid = certificate.validity();
        Some((
            certificate.subject().to_string(),
            seconds(valid.not_before)..seconds(valid.not_after),
        ))
    };
    latest(Pem::iter_from_buffer(pem.as_bytes()).map_while(Result::ok).filter_map(expiry).collect())
}

/// The organization and name of the CA that has signed `der`.
pub fn issuer_of(der: &[u8]) -> Option<String> {
    let (_, certificate) = x509_parser::parse_x509_certificate(der).ok()?;
    let names =
        certificate.issuer().iter_organization().chain(certificate.issuer().iter_common_name());
    Some(Vec::from_iter(names.filter_map(|name| name.as_str().ok())).join(" "))
}

fn seconds(time: ASN1Time) -> u64 {
    time.timestamp().max(0) as u64
}

fn latest(mut all: Vec<(String, Range<u64>)>) -> BTreeMap<String, Range<u64>> {
    all.sort_by(|one, other| (&other.0, other.1.end).cmp(&(&one.0, one.1.end)));
    all.dedup_by(|one, other| one.0 == other.0);
    all.into_iter().collect()
}

/// Refuses a CRL that edges cannot read, since they would then refuse every certificate.
pub(crate) fn check(site: &Distribution) -> Result<(), Misfit> {
    let problem =
        "has a damaged CRL: check it with `openssl crl -noout -text`, and export it again";
    read(site)
        .map(drop)
        .ok_or_else(|| Misfit { key: "client_roots".into(), problem: problem.into() })
}

struct Crl {
    issuer: String,
    valid: Range<u64>,
}

fn read(site: &Distribution) -> Option<Vec<Crl>> {
    let text = site.client_roots.as_ref().map_or("", |roots| roots.as_str());
    let crl_at = |(start, _)| {
        // Edges would not see one that begins within a line.
        (start == 0 || text[..start].ends_with(['\n', '\r'])).then_some(())?;
        let pem = Pem::iter_from_buffer(&text.as_bytes()[start..]).next()?.ok()?;
        let (_, crl) = parse_x509_crl(&pem.contents).ok()?;
        let valid = seconds(crl.last_update())..crl.next_update().map_or(u64::MAX, seconds);
        Some(Crl { issuer: crl.issuer().to_string(), valid })
    };
    text.match_indices("-----BEGIN X509 CRL-----").map(crl_at).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of version 1, as `openssl ca` writes it without `crlnumber`. It expires with the year 2020.
    const CRL: &str = "
-----BEGIN X509 CRL-----
MIGSMDkwCgYIKoZIzj0EAwIwDTELMAkGA1UEAwwCY2EXDTIwMDEwMTAwMDAwMFoX
DTIxMDEwMTAwMDAwMFowCgYIKoZIzj0EAwIDSQAwRgIhAN5h0GzYUs55UkAMPLv4
g4bYPf3caKyiV0MXmMrQPGmWAiEAzTME0P+5u24Ns4+czZ1ArDAXdESqCTFc6oB+
HypXzuE=
-----END X509 CRL-----
";

    fn site(crl: &str) -> Distribution {
        let client_roots = format!("-----BEGIN CERTIFICATE-----{crl}").try_into().ok();
        Distribution {
            client_roots,
            ..Distribution::of_origin("a".parse().unwrap(), "http://a").unwrap()
        }
    }

    #[test]
    fn damaged_crl_is_refused_and_an_expired_one_gets_a_warning() {
        assert!(check(&site(CRL)).is_ok() && check(&site(&CRL.replace('\n', "\r\n"))).is_ok());
        for damaged in [&CRL[..100], CRL.trim_start(), &CRL.replace("\nMI", "\nAA")] {
            assert!(check(&site(damaged)).is_err(), "{damaged}");
        }
        let warnings = |date| expired_crls(&site(&CRL.repeat(2)), date).len();
        assert_eq!([warnings(1_609_459_199), warnings(1_609_459_200)], [0, 1]);
    }
}
