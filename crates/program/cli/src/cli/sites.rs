//! Lets every `--site` take a domain too.
//!
//! The first parse of the command line only collects the domains. The node then says whose they
//! are, and the second parse gives the commands these names.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use clap::{Arg, Command};
use manage::view::DomainSite;
use model::{DistributionName, Host, Invalid};
use parking_lot::Mutex;

use crate::client::Admin;

const TIMEOUT: Duration = Duration::from_secs(10);

/// The domains in the command line, with their sites once these are known.
#[derive(Clone, Default)]
pub(super) struct SiteDomains(Arc<Mutex<HashMap<Host, Option<DistributionName>>>>);

impl SiteDomains {
    /// Applies it to `command` and all its subcommands.
    pub(super) fn accepted_by(&self, command: Command) -> Command {
        let flag = |flag: Arg| {
            let known = self.clone();
            match flag.get_long() {
                Some("site") => flag.value_parser(move |given: &str| known.parse(given)),
                _ => flag,
            }
        };
        command.mut_args(flag).mut_subcommands(|inner| self.accepted_by(inner))
    }

    /// Finds the sites. Returns whether there was any domain.
    pub(super) async fn resolve(&self, admin: &Admin) -> anyhow::Result<bool> {
        let domains = Vec::from_iter(self.0.lock().keys().cloned());
        for domain in &domains {
            let found = admin.get::<DomainSite>(&format!("/v1/domains/{domain}"), TIMEOUT).await;
            let site = found.context("--site: the domain cannot be looked up")?.site;
            let site = site.with_context(|| {
                format!("--site: no site has the domain {domain}: `shoal get sites` lists them")
            })?;
            self.0.lock().insert(domain.clone(), Some(site));
        }
        Ok(!domains.is_empty())
    }

    fn parse(&self, given: &str) -> Result<DistributionName, Invalid> {
        given.to_ascii_lowercase().parse().or_else(|error| {
            let domain =
                Host::from_input(given).ok().filter(|_| given.contains('.')).ok_or(error)?;
            self.0.lock().entry(domain).or_default().clone().map_or_else(|| "unknown".parse(), Ok)
        })
    }
}
