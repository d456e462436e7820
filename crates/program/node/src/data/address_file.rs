//! `addresses.toml` in the data directory: what a node has learned of addresses behind a NAT.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use model::NodeName;
use serde::{Deserialize, Serialize};

use crate::data::{THREADS, directory};
use crate::system::own_address::OwnAddress;

const FILE: &str = "addresses.toml";

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AddressFile {
    /// Where peers have last reached this node.
    pub(crate) own: Option<OwnAddress>,
    /// The private addresses of peers. Nodes behind one NAT may not reach their public ones.
    pub(crate) private: BTreeMap<NodeName, SocketAddr>,
}

impl AddressFile {
    /// Reads the file. Without a good one, the node learns all of it again.
    pub(crate) fn read(data_dir: &Path) -> AddressFile {
        let bytes = std::fs::read(data_dir.join(FILE)).unwrap_or_default();
        toml::from_slice(&bytes).unwrap_or_default()
    }

    /// Replaces the file, and returns whether it is on the disk.
    pub(crate) async fn store(self, data_dir: &Path) -> bool {
        let data_dir = data_dir.to_owned();
        let written = THREADS.call(move || self.write(&data_dir)).await;
        if let Ok(Err(error)) = &written {
            tracing::warn!("cannot store the addresses that this node has learned: {error:#}");
        }
        matches!(written, Ok(Ok(())))
    }

    fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        let header = "# Written by the node. To set its address, use --advertise.";
        directory::write(data_dir, FILE, &format!("{header}\n{}", toml::to_string(self)?))
    }
}
