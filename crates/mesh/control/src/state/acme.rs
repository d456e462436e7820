//! Applies changes of the orders for certificates. Whoever has lost its claim changes nothing.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::limits::orders::ORDER_TEXT_BYTES_MAX;
use model::limits::secrets::CERTIFICATES_MAX;
use model::{Certificate, CertificateAuthority, CertificateName, Host, LogPosition, Sealed};

use crate::acme::{Account, Acme, Change, Claim, Failure, Kind, Order, Placed, Trouble};
use crate::command::{self, Command, Refusal};
use crate::invites::Digest;
use crate::owners::Writer;
use crate::state::State;
use crate::state::ordered_hosts::{certificate, is_ordered, ordered_hosts};
use crate::state::table::Source;

impl State {
    /// The authority from which the mesh orders certificates, and the orders.
    pub fn acme(&self) -> &Acme {
        &self.acme
    }

    /// Ordered certificates whose private keys somebody may know, by their digests.
    pub fn distrusted(&self) -> impl Iterator<Item = (&Digest, &Vec<u8>)> {
        self.distrusted.iter()
    }

    pub(super) fn change_acme(&mut self, at: LogPosition, change: &Change) -> Result<(), Refusal> {
        match change {
            Change::Use { .. } | Change::Stop => {
                self.write(at, &Command::Acme(change.clone()).changes())
            }
            Change::Register { directory, account, key, replaces } => {
                self.register(at, directory, (account, key), replaces)
            }
            Change::Claim { host, by, lasts_ms, replaces } => {
                let last = self.acme.order(host).and_then(|order| order.claim.as_ref());
                if last.map(|claim| claim.renewed) != *replaces {
                    return Err(Refusal::OrderClaimed(host.clone()));
                }
                let claim = Claim { by: by.clone(), since: at, renewed: at, lasts_ms: *lasts_ms };
                self.order_mut(host)?.claim = Some(claim);
                Ok(())
            }
            Change::Keep { host, claim, lasts_ms } => {
                self.check_claim(host, *claim)?;
                let claim = &mut self.order_mut(host)?.claim;
                claim.iter_mut().for_each(|held| (held.renewed, held.lasts_ms) = (at, *lasts_ms));
                Ok(())
            }
            Change::Place { host, claim, url, challenges, key } => {
                let tokens: usize = challenges.iter().map(|one| one.token.len()).sum();
                if tokens + url.len() > ORDER_TEXT_BYTES_MAX {
                    let problem = format!("longer than {ORDER_TEXT_BYTES_MAX} bytes");
                    return Err(Refusal::Misfit { key: format!("order for {host}"), problem });
                }
                self.check_claim(host, *claim)?;
                self.vault.put(at, &Order::key_name(host), key)?;
                let placed = Placed { at, url: url.clone(), challenges: challenges.clone() };
                self.order_mut(host)?.placed = Some(placed);
                Ok(())
            }
            Change::Fail { host, claim, failure } => self.fail(at, (host, *claim), failure),
            Change::Issue { host, claim, certificate, key } => {
                self.issue(at, (host, *claim), certificate, key)
            }
            Change::Plan { host, expires, renew_at } => {
                if certificate(self, host).is_none_or(|one| one.expires != *expires) {
                    return Err(Refusal::NotOrdered(host.clone()));
                }
                let order = self.order_mut(host)?;
                // What an operator asked for stands.
                if order.renew_at != Some(0) {
                    order.renew_at = Some(*renew_at);
                }
                Ok(())
            }
            Change::Renew { host } => {
                let order = self.order_mut(host)?;
                order.renew_at = Some(0);
                order.trouble.iter_mut().for_each(Trouble::hurry);
                Ok(())
            }
            Change::Revoked { certificate } => {
                self.distrusted.remove(certificate);
                Ok(())
            }
        }
    }

    pub(super) fn use_authority(
        &mut self,
        at: LogPosition,
        authority: &CertificateAuthority,
        eab_key: Option<&Sealed>,
    ) -> Result<(), Refusal> {
        if let Some(key) = eab_key {
            self.vault.put(at, &Account::eab_key_name(), key)?;
        }
        let account = |one: &CertificateAuthority| (one.directory.clone(), one.eab_key_id.clone());
        let known = self.acme.authority.replace(authority.clone());
        if known.as_ref().map(account) != Some(account(authority)) {
            self.forget_account(at);
        }
        let orders = std::mem::take(&mut self.acme.orders).into_iter();
        let hurried = orders.map(|(host, mut order)| {
            order.trouble.iter_mut().for_each(Trouble::hurry);
            (host, order)
        });
        self.acme.orders = hurried.collect();
        Ok(())
    }

    /// Forgets the account, and what the authority knows of the orders. Claims stay: whoever has
    /// one may still be at work.
    pub(super) fn forget_account(&mut self, at: LogPosition) {
        self.acme.account = None;
        let hosts: Vec<Host> = self.acme.orders.keys().cloned().collect();
        for host in &hosts {
            self.vault.remove(at, &Order::key_name(host));
            self.change_order(host, |order| (order.placed, order.trouble) = (None, None));
        }
    }

    /// The first account is the mesh's, until the authority no longer knows it.
    fn register(
        &mut self,
        at: LogPosition,
        directory: &str,
        (account, key): (&Account, &Sealed),
        replaces: &Option<String>,
    ) -> Result<(), Refusal> {
        let is_present = self.acme.authority.as_ref().is_some_and(|one| one.directory == directory);
        let known = self.acme.account.as_ref().map(|account| &account.thumbprint);
        let is_known = known != replaces.as_ref();
        if !is_present || is_known {
            return Err(Refusal::AccountKnown);
        }
        if account.thumbprint.len() > ORDER_TEXT_BYTES_MAX {
            let problem = format!("longer than {ORDER_TEXT_BYTES_MAX} bytes");
            return Err(Refusal::Misfit { key: "account".into(), problem });
        }
        self.vault.put(at, &Account::key_name(), key)?;
        self.acme.account = Some(account.clone());
        Ok(())
    }

    /// Takes the account of a backup, in place of one that the mesh has registered meanwhile.
    pub(super) fn restore_account(
        &mut self,
        at: LogPosition,
        account: &Account,
        key: &Sealed,
    ) -> Result<(), Refusal> {
        let directory = self.acme.authority.as_ref().map(|one| one.directory.clone());
        self.forget_account(at);
        self.register(at, &directory.unwrap_or_default(), (account, key), &None)
    }

    /// An order that was refused is over. Otherwise the next claimant continues it.
    fn fail(
        &mut self,
        at: LogPosition,
        (host, claim): (&Host, LogPosition),
        failure: &Failure,
    ) -> Result<(), Refusal> {
        self.check_claim(host, claim)?;
        let is_over = failure.kind != Kind::Unready;
        if is_over {
            self.vault.remove(at, &Order::key_name(host));
        }
        self.change_order(host, |order| {
            order.trouble = Some(Trouble::after(order.trouble.as_ref(), failure));
            order.placed = order.placed.take().filter(|_| !is_over);
            order.claim = None;
        });
        Ok(())
    }

    fn issue(
        &mut self,
        at: LogPosition,
        (host, claim): (&Host, LogPosition),
        certificate: &Certificate,
        key: &Sealed,
    ) -> Result<(), Refusal> {
        self.check_claim(host, claim)?;
        let name: Result<CertificateName, _> = host.as_str().parse();
        let name = name.map_err(|_| Refusal::NotOrdered(host.clone()))?;
        // It stays when its alias is removed, so it counts against the quota of the site.
        let site = self.distribution_for(host).filter(|_| self.modes.has_owners);
        let writer = site.map(|site| Writer::of(Arc::new([site.name.clone()].into())));
        let by = Source { writer: writer.as_ref(), ..Source::released(at) };
        *self = self.written(&[command::Change::put_certificate(&name, certificate, key)], by)?;
        self.vault.remove(at, &Order::key_name(host));
        self.change_order(host, |order| *order = Order::default());
        Ok(())
    }

    fn check_claim(&self, host: &Host, since: LogPosition) -> Result<(), Refusal> {
        let claim = self.acme.order(host).and_then(|order| order.claim.as_ref());
        match claim.is_some_and(|claim| claim.since == since) {
            true => Ok(()),
            false => Err(Refusal::OrderClaimed(host.clone())),
        }
    }

    /// Has all certificates ordered again, with new private keys, and the present ones revoked.
    pub(super) fn renew_ordered(&mut self) {
        let held = ordered_hosts(self).into_iter().filter(|host| certificate(self, host).is_some());
        let held: Vec<Host> = held.collect();
        for host in held {
            let leaf = certificate(self, &host).and_then(|held| held.chain.first()).cloned();
            if let Some(leaf) = leaf.filter(|_| self.distrusted.len() < CERTIFICATES_MAX) {
                self.distrusted.insert(Digest::of(&leaf), leaf);
            }
            self.acme.orders.entry(host).or_default().renew_at = Some(0);
        }
    }

    /// The order for `host`, if the mesh orders a certificate for it.
    fn order_mut(&mut self, host: &Host) -> Result<&mut Order, Refusal> {
        if !is_ordered(self, host) {
            return Err(Refusal::NotOrdered(host.clone()));
        }
        if self.acme.orders.len() >= CERTIFICATES_MAX && !self.acme.orders.contains_key(host) {
            let needed: BTreeSet<Host> = ordered_hosts(self).into_iter().collect();
            let orders = std::mem::take(&mut self.acme.orders).into_iter();
            self.acme.orders = orders.filter(|(host, _)| needed.contains(host)).collect();
        }
        if self.acme.orders.len() >= CERTIFICATES_MAX && !self.acme.orders.contains_key(host) {
            return Err(Refusal::CertificatesFull(CERTIFICATES_MAX as u64));
        }
        Ok(self.acme.orders.entry(host.clone()).or_default())
    }

    /// Changes an order that may no longer be needed, and forgets it if nothing is left of it.
    fn change_order(&mut self, host: &Host, change: impl FnOnce(&mut Order)) {
        let Some(mut order) = self.acme.orders.remove(host) else { return };
        change(&mut order);
        if order != Order::default() {
            self.acme.orders.insert(host.clone(), order);
        }
    }
}
