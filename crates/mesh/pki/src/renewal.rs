//! Renews this node's certificate before it expires, and uses the new one without a restart.
//!
//! The mesh issues it after two thirds of the old one's life. If the authority is offline, an
//! operator puts another certificate into the file, and the node notices.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use arc_swap::ArcSwap;
use machine::Machine;
use model::{NodeName, Region};
use transport::{Credentials, Links, Refused, TransportError, Validity};
use wire::enrol::Short;

use crate::certify::Certifier;
use crate::certify::keyring::Keyring;

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The longest pause between two attempts.
const RETRY_MAX: Duration = Duration::from_secs(60 * 60);

/// The certificate that this node uses.
pub struct OwnCertificate {
    data_dir: PathBuf,
    pub directory: PathBuf,
    /// The region in the settings; the node would not start with a certificate for another.
    pub(crate) configured_region: Option<Region>,
    name: NodeName,
    current: ArcSwap<Credentials>,
}

impl OwnCertificate {
    /// The files in `tls_dir`, which hold `credentials`.
    pub fn new(
        [data_dir, tls_dir]: [&Path; 2],
        configured_region: Option<Region>,
        credentials: Arc<Credentials>,
    ) -> OwnCertificate {
        OwnCertificate {
            data_dir: data_dir.to_owned(),
            directory: tls_dir.to_owned(),
            configured_region,
            name: credentials.identity().name.clone(),
            current: ArcSwap::new(credentials),
        }
    }

    /// The certificate, its key and the authorities that this node trusts.
    pub fn credentials(&self) -> Arc<Credentials> {
        self.current.load_full()
    }

    /// When the certificate expires, in seconds since 1970.
    pub fn expires(&self) -> u64 {
        let until = end(self.credentials().validity()).duration_since(UNIX_EPOCH);
        until.unwrap_or_default().as_secs()
    }

    /// The fingerprint of the authority that issued it, for join tokens.
    pub fn authority(&self) -> Short {
        self.credentials().fingerprint()
    }
}

/// Reads the certificate of the node `name`. If that is not valid now and the node has the CA's key,
/// it signs a new one: it could not reach the log with the old one.
pub fn load(
    data_dir: &Path,
    tls_dir: &Path,
    name: &NodeName,
) -> Result<Credentials, TransportError> {
    let now = Machine.wall();
    let loaded = Credentials::of_node(tls_dir, name, now);
    let own = tls_dir.join(format!("{name}.pem"));
    let is_own = matches!(&loaded, Err(TransportError::Expired { file, .. }) if *file == own);
    // If the CA is not valid now either, it is the clock that is wrong.
    let authority = is_own.then(|| Keyring::open(data_dir).ok()?.authority()).flatten();
    let Some(authority) = authority.filter(|it| it.is_valid_at(now)) else { return loaded };
    authority.renew(&own, Validity::of_node(now))?;
    tracing::warn!(
        "this node's certificate was not valid at this time, so it has issued a new one"
    );
    Credentials::of_node(tls_dir, name, now)
}

fn end(Validity { from, lasts }: Validity) -> SystemTime {
    from + lasts
}

/// When a certificate should be renewed.
fn due(Validity { from, lasts }: Validity) -> SystemTime {
    from + lasts * 2 / 3
}

/// How long to wait after a failed attempt: there is time for thirty more.
fn pause(validity: Validity) -> Duration {
    (validity.lasts / 100).min(RETRY_MAX)
}

/// Keeps the certificate valid, for as long as the node runs.
pub async fn keep(papers: Arc<OwnCertificate>, links: Links, certifier: Arc<Certifier>) {
    let (mut used, mut told) = (String::new(), None);
    let mut retry_at = UNIX_EPOCH;
    loop {
        let now = Machine.wall();
        match load(&papers.data_dir, &papers.directory, &papers.name) {
            Ok(credentials) => {
                let credentials = Arc::new(credentials);
                told = None;
                if used != credentials.to_compare() {
                    if !used.is_empty() {
                        adopt(&papers, &links, &credentials);
                    }
                    used = credentials.to_compare();
                }
                if now >= due(credentials.validity()).max(retry_at) {
                    retry_at = now + pause(credentials.validity());
                    renew(&papers, &certifier, &credentials).await;
                    continue;
                }
            }
            Err(error) => {
                let text = format!("{:#}", anyhow::Error::new(error));
                if told.as_ref() != Some(&text) {
                    tracing::warn!("still using the old certificate: {text}");
                    told = Some(text);
                }
            }
        }
        Machine.tick(LOOK_EVERY).await;
    }
}

fn adopt(papers: &OwnCertificate, links: &Links, credentials: &Arc<Credentials>) {
    match links.renew(credentials) {
        Ok(()) => {
            papers.current.store(credentials.clone());
            tracing::info!(days = days_left(credentials), "using another certificate");
        }
        Err(error) => tracing::warn!(%error, "cannot use the new certificate"),
    }
}

async fn renew(papers: &OwnCertificate, certifier: &Certifier, old: &Credentials) {
    let key = old.key();
    let issued = certifier.renew(old).await;
    let installed = issued.and_then(|issued| {
        let new = Credentials::install(&papers.directory, &key, &issued, Machine.wall());
        new.map_err(|error| Refused(error.to_string()))
    });
    if let Err(Refused(reason)) = installed {
        tracing::warn!(
            "this node's certificate expires in {} days and was not renewed: {reason}. If the \
             CA is offline, run `shoal ca renew` there, and copy the new \
             certificate to {}",
            days_left(old),
            papers.directory.display()
        );
    }
}

fn days_left(credentials: &Credentials) -> u64 {
    let left = end(credentials.validity()).duration_since(Machine.wall()).unwrap_or_default();
    left.as_secs() / (24 * 60 * 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_renewed_after_two_thirds_of_its_life_with_time_for_more_attempts() {
        let day = Duration::from_secs(24 * 60 * 60);
        let year = Validity { from: UNIX_EPOCH + day, lasts: 360 * day };
        assert_eq!(due(year), UNIX_EPOCH + 241 * day);
        assert_eq!(pause(year), RETRY_MAX);
        let short = Validity { lasts: Duration::from_secs(30), ..year };
        assert_eq!(pause(short), Duration::from_millis(300));
    }
}
