//! Lets an edge with HTTPS order certificates, with the vault of this node.

use std::path::PathBuf;
use std::sync::Arc;

use acme::{Client, Safe, renewal, replacement, revocation};
use follow::Follow;
use follow::nodes::Nodes;
use futures_util::future::join4;
use gateway::Pair;
use machine::Machine;
use model::{Certificate, CertificateOrigin, Sealed, SecretName};

use crate::vault::Vault;

/// What this node offers to the client of the certificate authority.
struct Desk(Arc<Vault>);

impl Safe for Desk {
    fn date(&self) -> u64 {
        Machine.since_1970().as_secs()
    }

    fn seal(&self, name: &SecretName, secret: &[u8]) -> Result<Sealed, String> {
        self.0.seal(name, secret).map_err(|error| error.to_string())
    }

    fn open(&self, name: &SecretName) -> Result<Vec<u8>, String> {
        self.0.open(name).map_err(|error| error.to_string())
    }

    fn read(&self, chain: &str, key: &str) -> Result<(Certificate, Vec<u8>), String> {
        let (chain, key) = (chain.as_bytes(), key.as_bytes());
        let pair = Pair::read(CertificateOrigin::Ordered, chain, key, Machine.wall());
        pair.map(|pair| (pair.certificate, pair.key)).map_err(|error| error.to_string())
    }
}

/// Orders, renews and revokes certificates, for as long as the node runs.
pub async fn keep(
    follow: Arc<Follow>,
    nodes: Arc<dyn Nodes>,
    vault: Arc<Vault>,
    dns_hook: Option<PathBuf>,
    data_dir: PathBuf,
) {
    let client = Client::new(follow.clone(), nodes, Arc::new(Desk(vault)), dns_hook);
    let orders = follow::order_certificates(&follow, &client);
    join4(
        orders,
        renewal::keep_asking(&client),
        replacement::follow_directory(&client, &data_dir.join("acme-directory")),
        revocation::keep_revoking(&client),
    )
    .await;
}
