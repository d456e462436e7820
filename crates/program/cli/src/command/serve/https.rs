//! HTTPS for `shoal serve`: a certificate for `localhost`, so that people can try it before they
//! have a domain.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use http::Method;
use machine::Machine;
use manage::view::{CertificateRequest, Certificates};
use transport::Localhost;

use super::record::Record;
use crate::client::Admin;
use node::directory;

const NAME: &str = "localhost";
/// The file with the authority's certificate, in the data directory.
const FILE: &str = "localhost.pem";
const DEADLINE: Duration = Duration::from_secs(15);

/// The port for HTTPS, and the directory for the authority that clients must trust.
pub(super) struct Https {
    pub(super) listen: SocketAddr,
    pub(super) data_dir: PathBuf,
}

impl Https {
    /// Imports the certificate, unless the mesh has one or had one: it may have been deleted.
    pub(super) async fn certify(&self, admin: &Admin) -> anyhow::Result<()> {
        if !Record::read(&self.data_dir)?.is_certified {
            self.import(admin).await?;
        }
        Record::update(&self.data_dir, |record| record.is_certified = true)
    }

    /// Certifies before a site without a domain is written, because that site makes the node ready.
    /// An error is left to the [`certify`](Self::certify) that follows the site.
    pub(super) async fn certify_before_site(&self, admin: &Admin) {
        let record = Record::read(&self.data_dir);
        if record.is_ok_and(|it| it.is_origin_pending && it.application.domains.is_empty()) {
            drop(self.certify(admin).await);
        }
    }

    async fn import(&self, admin: &Admin) -> anyhow::Result<()> {
        let Certificates { certificates } = admin.get("/v1/certificates", DEADLINE).await?;
        if certificates.iter().any(|one| one.name == NAME) {
            return Ok(());
        }
        let made = Localhost::draw(Machine.wall())?;
        directory::write(&self.data_dir, FILE, &made.authority)?;
        let request = CertificateRequest { chain: made.certificate, key: made.key };
        let (target, body) = (format!("/v1/certificates/{NAME}"), serde_json::to_vec(&request)?);
        admin.expect(Method::PUT, &target, body.into(), DEADLINE).await.map(drop)
    }

    /// The flag with which `curl` trusts it; none on nodes that joined the mesh later.
    pub(super) fn trust(&self) -> Option<String> {
        let file = self.data_dir.join(FILE);
        file.exists().then(|| format!("--cacert {}", super::other_nodes::shell_word(&file)))
    }
}
