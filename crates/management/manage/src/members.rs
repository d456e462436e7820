//! Removes, revokes and drains nodes.

use control::Command;
use model::{CertificateOrigin, NodeName};

use crate::error::Error;
use crate::options::WriteOptions;
use crate::regions::sites_losing_via;
use crate::session::Session;
use crate::view::{Receipt, WaitQuery};

impl Session {
    /// Removes a node that seems dead, or any node by `force`. The command names its instance, so
    /// that it cannot remove another node that has meanwhile joined under the same name.
    pub async fn remove_node(
        &self,
        name: NodeName,
        force: bool,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let options = WriteOptions::of(query)?;
        let instance = self.state().member(&name).map(|member| member.instance);
        let instance = instance.ok_or_else(|| Error::NoSuchNode(name.clone()))?;
        if !force && self.members.peers().iter().any(|peer| peer.name == name && peer.alive) {
            return Err(Error::NodeAlive(name));
        }
        let stranded_sites = self.stranded_without(&name);
        let receipt = self.submit(Command::Leave { name, instance }, &options).await?;
        Ok(Receipt { stranded_sites, ..receipt })
    }

    /// Revokes all certificates that `name` has had. The receipt lists the private keys that the
    /// node could read; if it has left already, that may be all.
    pub async fn revoke_node(&self, name: NodeName, query: WaitQuery) -> Result<Receipt, Error> {
        let state = self.state();
        let could_read = state.vault().key_for(&name).is_some() || state.member(&name).is_none();
        let exposed = |origin| {
            let held = state.certificates().filter(|(_, held)| held.certificate.origin == origin);
            held.filter(|_| could_read).map(|(name, _)| name.to_string()).collect()
        };
        let exposed_certificates = exposed(CertificateOrigin::Imported);
        let reissued_certificates = exposed(CertificateOrigin::Ordered);
        let after_last = self.keys.last_issued(&name).map_or(0, |issued| issued + 1);
        let issued_before = self.process.date().as_secs().max(after_last);
        let stranded_sites = self.stranded_without(&name);
        let command = Command::Revoke { name, issued_before };
        let receipt = self.submit(command, &WriteOptions::of(query)?).await?;
        Ok(Receipt { exposed_certificates, reissued_certificates, stranded_sites, ..receipt })
    }

    fn stranded_without(&self, name: &NodeName) -> Vec<String> {
        let state = self.state();
        let sites = state.member(name).map(|member| sites_losing_via(&state, member, None));
        sites.iter().flatten().map(ToString::to_string).collect()
    }

    /// Sends no new viewers to a node, and gives its keys to others.
    pub async fn drain(&self, name: NodeName, query: WaitQuery) -> Result<Receipt, Error> {
        self.submit(Command::Drain(name), &WriteOptions::of(query)?).await
    }

    /// Sends viewers to a node again.
    pub async fn undrain(&self, name: NodeName, query: WaitQuery) -> Result<Receipt, Error> {
        let options = WriteOptions::of(query)?;
        if self.state().member(&name).is_none() {
            return Err(Error::NoSuchNode(name));
        }
        self.submit(Command::Undrain(name), &options).await
    }
}
