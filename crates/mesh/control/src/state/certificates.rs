//! The certificates that the mesh issues itself: by invitation to new nodes, and again to members
//! before they expire.
//!
//! The log decides the date of each certificate. So a revocation covers every certificate that was
//! issued before it in the log, whatever the clocks of the nodes say.

use model::limits::{INVITES_MAX, ISSUED_MAX, REVOCATIONS_MAX};
use model::{Instance, LogPosition, NodeName};

use crate::command::Refusal;
use crate::invites::{Digest, Invitation, Invited};
use crate::state::State;

impl State {
    /// The invitation with this secret.
    pub fn invited(&self, secret: &Digest) -> Option<&Invited> {
        self.invites.get(secret)
    }

    /// The date of the last certificate that the mesh issued for this name, in seconds since 1970.
    pub fn issued(&self, name: &NodeName) -> Option<u64> {
        self.issued.get(name).copied()
    }

    /// Whether a certificate for this name is revoked that was issued at `issued`, in seconds since
    /// 1970.
    pub fn is_revoked(&self, name: &NodeName, issued: u64) -> bool {
        self.revoked.get(name).is_some_and(|before| issued < *before)
    }

    pub(super) fn invite(&mut self, asked: &Invitation) -> Result<(), Refusal> {
        self.keep_invites(|invited| asked.made < invited.expires);
        if self.invites.len() >= INVITES_MAX {
            return Err(Refusal::InvitesFull(INVITES_MAX as u64));
        }
        let Invitation { secret, name, region, tiers, expires, made: _ } = asked.clone();
        let name = name.unwrap_or_else(|| self.free_name(|_| false));
        self.invites.insert(secret, Invited { name, region, tiers, expires, used_by: None });
        Ok(())
    }

    fn keep_invites(&mut self, is_kept: impl Fn(&Invited) -> bool) {
        let invites = std::mem::take(&mut self.invites).into_iter();
        self.invites = invites.filter(|(_, invited)| is_kept(invited)).collect();
    }

    /// The name that an invitation without one needs, since the next free name is in a site's `via`.
    /// `apply` cannot skip it, as earlier releases would choose another name.
    pub fn name_outside_via(&self) -> Option<NodeName> {
        let is_in_via = |name: &NodeName| {
            let mut origins = self.served_distributions().flat_map(|site| &site.origins);
            origins.any(|origin| origin.via.contains(name))
        };
        is_in_via(&self.free_name(|_| false)).then(|| self.free_name(is_in_via))
    }

    /// The first name that nobody has, had or is invited to. A former node may still have a valid
    /// certificate.
    fn free_name(&self, is_reserved: impl Fn(&NodeName) -> bool) -> NodeName {
        let is_taken = |name: &NodeName| {
            is_reserved(name)
                || self.roster.contains_key(name)
                || self.issued.contains_key(name)
                || self.revoked.contains_key(name)
                || self.invites.values().any(|invited| invited.name == *name)
        };
        let names = (1_u64..).map(|number| format!("node-{number}").parse());
        let mut names = names.map(|name| name.expect("letters, a hyphen and digits are a name"));
        names.find(|name| !is_taken(name)).expect("fewer names are taken than there are numbers")
    }

    /// Lets the holder of `key` use an invitation, at `now` in seconds since 1970.
    pub(super) fn enrol(&mut self, secret: &Digest, key: Digest, now: u64) -> Result<(), Refusal> {
        let invited = self.invites.get(secret).filter(|invited| now < invited.expires);
        let mut invited = invited.cloned().ok_or(Refusal::NoSuchInvite)?;
        match invited.used_by {
            Some(used_by) if used_by == key => return Ok(()),
            Some(_) => return Err(Refusal::InviteUsed),
            None => invited.used_by = Some(key),
        }
        self.date(&invited.name, now);
        self.invites.insert(*secret, invited);
        Ok(())
    }

    /// Lets a member have another certificate, dated `now` in seconds since 1970.
    pub(super) fn renew(
        &mut self,
        name: &NodeName,
        instance: Instance,
        now: u64,
    ) -> Result<(), Refusal> {
        self.check_member(name, instance)?;
        self.date(name, now);
        Ok(())
    }

    /// Dates the next certificate of `name`: never before the last revocation.
    fn date(&mut self, name: &NodeName, now: u64) {
        if !self.issued.contains_key(name) && self.issued.len() >= ISSUED_MAX {
            let former = self.issued.iter().filter(|(name, _)| !self.roster.contains_key(*name));
            if let Some(oldest) =
                former.min_by_key(|(_, date)| **date).map(|(name, _)| name.clone())
            {
                self.issued.remove(&oldest);
            }
        }
        let revoked = self.revoked.get(name).copied().unwrap_or_default();
        self.issued.insert(name.clone(), now.max(revoked));
    }

    /// Revokes every certificate of `name` that was issued before the given time, or by the mesh
    /// itself until now. A later revocation replaces an earlier one, so that a wrong time can be
    /// corrected.
    pub(super) fn revoke(
        &mut self,
        at: LogPosition,
        name: &NodeName,
        issued_before: u64,
    ) -> Result<(), Refusal> {
        if !self.revoked.contains_key(name) && self.revoked.len() >= REVOCATIONS_MAX {
            return Err(Refusal::RevocationsFull(REVOCATIONS_MAX as u64));
        }
        // Somebody may have read the private keys; a node that has left may have been an edge.
        if self.vault.key_for(name).is_some() || !self.roster.contains_key(name) {
            self.renew_ordered();
        }
        let after_last = self.issued(name).map_or(0, |issued| issued.saturating_add(1));
        self.revoked.insert(name.clone(), issued_before.max(after_last));
        self.keep_invites(|invited| invited.name != *name);
        self.remove(at, name);
        Ok(())
    }
}
