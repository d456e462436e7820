//! When the certificates in a node's files expire.

use std::path::PathBuf;

use arc_swap::ArcSwap;
use manage::Lifetime;
use wire::incidents::ExpiryKind;

use crate::config::Config;

const FILE_BYTES_MAX: usize = 1 << 20;

/// The files, each with the name that problems give it.
pub(crate) struct ExpiringFiles(ArcSwap<Vec<(PathBuf, String)>>);

impl ExpiringFiles {
    pub(crate) fn of(config: &Config) -> ExpiringFiles {
        ExpiringFiles(ArcSwap::from_pointee(files(config)))
    }

    pub(crate) fn reload(&self, config: &Config) {
        self.0.store(files(config).into());
    }

    /// Reads them. A chain ends with its first certificate that expires.
    pub(crate) fn lifetimes(&self) -> Vec<Lifetime> {
        let lifetime = |(path, name): &(PathBuf, String)| {
            let chain = lint::certificate_expiries(&text::read(path, FILE_BYTES_MAX).ok()?);
            let valid = chain.into_values().min_by_key(|it| it.end)?;
            Some(Lifetime::new(ExpiryKind::Certificate, name.clone(), valid))
        };
        self.0.load().iter().filter_map(lifetime).collect()
    }
}

fn files(config: &Config) -> Vec<(PathBuf, String)> {
    let node = &config.name;
    let given = config
        .certificates
        .iter()
        .chain(&config.admin.certificate)
        .chain(&config.origins.client_certificate);
    let of_mesh = [
        (config.tls_dir.join("ca.pem"), "of the mesh's CA".to_owned()),
        (config.tls_dir.join(format!("{node}.pem")), format!("of node {node}")),
    ];
    given
        .map(|it| (it.chain.clone(), format!("{} on {node}", it.chain.display())))
        .chain(of_mesh)
        .collect()
}
