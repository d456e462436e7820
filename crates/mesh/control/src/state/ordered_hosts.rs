//! The hosts for which the mesh orders certificates, and the certificates that they have.

use std::collections::BTreeSet;

use model::{Certificate, CertificateName, CertificateOrigin, Host, SecretName};

use crate::state::State;

/// The hosts for which the mesh orders certificates: those of distributions with
/// `certificate = "auto"` that no imported certificate covers. What viewers ask for plays no part.
pub fn ordered_hosts(state: &State) -> Vec<Host> {
    let certificates = state.certificates().map(|(_, held)| &held.certificate);
    let imported = certificates.filter(|one| one.origin == CertificateOrigin::Imported);
    let covered: BTreeSet<&str> =
        imported.flat_map(|one| one.hosts.iter().map(Host::as_str)).collect();
    let is_covered = |host: &Host| {
        model::certificate_names(host.as_str()).any(|name| covered.contains(name.as_str()))
    };
    let automatic = state.distributions().filter(|distribution| distribution.orders_certificates());
    let hosts = automatic.flat_map(|distribution| {
        let in_zone = state.zone().and_then(|zone| zone.host_of(&distribution.name));
        distribution.aliases.iter().cloned().chain(in_zone)
    });
    hosts.filter(|host| is_orderable(host) && !is_covered(host)).collect()
}

/// Whether `host` is one of them.
pub(crate) fn is_ordered(state: &State, host: &Host) -> bool {
    let found = state.alias_for(host).filter(|(alias, _)| *alias == host);
    let is_imported = |one: &Certificate| one.origin == CertificateOrigin::Imported;
    is_orderable(host)
        && found.is_some_and(|(_, distribution)| distribution.orders_certificates())
        && !state
            .certificates()
            .any(|(_, held)| is_imported(&held.certificate) && held.certificate.covers(host))
}

/// Whether an authority can issue a certificate for this alias: it is a full name, maybe with a
/// wildcard for its first label, and no address.
fn is_orderable(host: &Host) -> bool {
    let name = host.as_str().strip_prefix("*.").unwrap_or(host.as_str());
    let last = name.rsplit_once('.').map(|(_, last)| last);
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"-.".contains(&byte);
    last.is_some_and(|last| last.bytes().any(|byte| byte.is_ascii_alphabetic()))
        && name.len() <= 253
        && !model::cloudfront::is_local_name(host)
        && name.bytes().all(is_letter)
}

/// The present certificate that was ordered for `host`, if edges have its private key.
pub fn certificate<'a>(state: &'a State, host: &Host) -> Option<&'a Certificate> {
    let name: CertificateName = host.as_str().parse().ok()?;
    let held = state.certificate(&name)?;
    state.vault().secret(&SecretName::of_certificate(&name))?;
    Some(&*held.certificate).filter(|certificate| certificate.covers(host))
}

/// Whether `host` is the name in the zone of a distribution that viewers know by its aliases.
pub(crate) fn is_cname_target(state: &State, host: &Host) -> bool {
    state.alias_for(host).is_some_and(|(_, distribution)| {
        !distribution.aliases.contains(host) && distribution.aliases.iter().any(is_orderable)
    })
}
