//! What the leader knows about one name at a provider, and what it tells operators.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use control::Command;
use control::dns::{Change, ManagedName};
use model::dns::{DnsRecord, DomainReport, DomainState, NameServerReport, RecordType};
use model::dns_provider::ProviderKind;
use model::{Host, Moment};
use parking_lot::{Mutex, MutexGuard};
use placement::routing::Hold;

use crate::account::Account;
use crate::error::{Error, SyncError};
use crate::ports::{Listing, Purpose, RecordSet};

/// The records that a name should have, or why they stay as they are.
pub(crate) type Wanted = Result<Vec<DnsRecord>, String>;

pub(crate) struct Domain {
    pub(crate) host: Host,
    pub(crate) purpose: Purpose,
    pub(crate) account: Arc<Account>,
    /// Held from reading the entry in the log until the last change of it.
    pub(crate) turn: Arc<futures_util::lock::Mutex<()>>,
    status: Mutex<Status>,
}

pub(crate) struct Status {
    pub(crate) wanted: Wanted,
    /// Why addresses are left out.
    notes: Vec<String>,
    /// What this leader has last read.
    pub(crate) listing: Option<Listing>,
    pub(crate) last_attempt: Option<Attempt>,
    /// Reads that were asked for, and how many of them an attempt has answered.
    pub(crate) reads_requested: u64,
    pub(crate) reads_answered: u64,
    /// The answers of the name servers, once they have been asked.
    pub(crate) served: Option<Vec<NameServerReport>>,
    /// When they were last asked; `None` if they are to be asked now.
    pub(crate) served_at: Option<Moment>,
    /// The id of the last write, until the provider says that it has propagated.
    pub(crate) change: Option<String>,
    /// Why the provider has not taken a CNAME. It is tried again after the next `apply`.
    pub(crate) alias_refusal: Option<String>,
    pub(crate) state: DomainState,
    pub(crate) state_since: Moment,
    /// By their values.
    pub(crate) challenges: BTreeMap<String, Progress>,
    /// Why the last challenge was not added.
    pub(crate) challenge_error: Option<String>,
}

/// One read of the provider, and the write that followed.
pub(crate) struct Attempt {
    pub(crate) ended: Moment,
    pub(crate) wanted: Option<Vec<DnsRecord>>,
    pub(crate) error: Option<SyncError>,
    /// Attempts in a row that have failed.
    pub(crate) failures: u32,
}

/// How far the value of one ACME challenge is.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    pub(crate) is_wanted: bool,
    pub(crate) added_at: Option<Moment>,
    /// The id of that change, until the provider says that it has propagated.
    pub(crate) change: Option<String>,
    /// The TTL of its record.
    pub(crate) ttl_seconds: u32,
    /// From when on the CA finds it.
    pub(crate) ready_at: Option<Moment>,
    pub(crate) error: Option<String>,
}

impl Domain {
    pub(crate) fn new(host: &Host, purpose: Purpose, account: &Arc<Account>) -> Arc<Domain> {
        let status = Status {
            wanted: Err(String::new()),
            notes: Vec::new(),
            listing: None,
            last_attempt: None,
            reads_requested: 0,
            reads_answered: 0,
            served: None,
            served_at: None,
            change: None,
            alias_refusal: None,
            state: DomainState::Waiting,
            state_since: account.now(),
            challenges: BTreeMap::new(),
            challenge_error: None,
        };
        Arc::new(Domain {
            host: host.clone(),
            purpose,
            account: account.clone(),
            turn: Arc::default(),
            status: Mutex::new(status),
        })
    }

    pub(crate) fn status(&self) -> MutexGuard<'_, Status> {
        self.status.lock()
    }

    pub(crate) fn set(&self) -> RecordSet {
        self.purpose.at(self.host.as_str())
    }

    /// The TTL with which `records` count as written.
    pub(crate) fn ttl_of(&self, records: &[DnsRecord]) -> u32 {
        records.first().map_or(self.account.settings.ttl(), |it| it.ttl_seconds)
    }

    /// Its entry in the log.
    pub(crate) fn entry(&self) -> ManagedName {
        let known = self.account.ports.mesh.state().dns_name(&self.host).cloned();
        known.unwrap_or_else(|| ManagedName::new(self.account.settings.name.clone()))
    }

    /// Logs `entry`, unless the one that it was made from has changed. Returns it as it is logged.
    pub(crate) async fn log(&self, entry: ManagedName) -> Result<ManagedName, SyncError> {
        let (host, known) = (self.host.clone(), entry.version);
        let change = Change { host, known, name: Some(entry), is_by_operator: false };
        self.account.commit(Command::Dns(change)).await?;
        Ok(self.entry())
    }

    /// Takes what it should have, and judges its state.
    pub(crate) fn want(&self, wanted: Wanted, notes: Vec<String>) {
        let entry = self.entry();
        let is_written = wanted.as_ref().is_ok_and(|it| entry.has_written(it, self.ttl_of(it)));
        let status = &mut *self.status();
        let is_agreed = |it: &Listing| entry.owns(&self.account.settings.name, &it.records());
        if matches!(status.error(), Some(SyncError::Foreign))
            && status.listing.as_ref().is_some_and(is_agreed)
        {
            status.last_attempt = None;
        }
        let is_served = status.change.is_none()
            && status
                .served
                .as_ref()
                .is_some_and(|all| all.iter().all(|it| serves(it, &entry.own)));
        let state = match status.error() {
            Some(SyncError::Foreign) => DomainState::Foreign,
            Some(_) => DomainState::Failed,
            None if entry.written_ttl.is_none() => DomainState::Waiting,
            None if wanted.is_err() => DomainState::Held,
            None if is_written && is_served => DomainState::InSync,
            None => DomainState::Propagating,
        };
        if state != status.state {
            (status.state, status.state_since) = (state, self.account.now());
        }
        status.wanted = wanted;
        status.notes = notes;
    }

    /// Has the provider read again for an operator. Returns whether the caller should wait for that.
    pub(crate) fn request_read(&self) -> bool {
        self.account.client.iter().for_each(|client| client.expire_zones());
        let mut status = self.status();
        status.reads_requested += 1;
        status.served_at = None;
        status.alias_refusal = None;
        !matches!(status.error(), Some(SyncError::Provider(Error::Unanswered(_))))
    }

    pub(crate) fn awaits_read(&self) -> bool {
        let status = self.status();
        status.reads_answered < status.reads_requested
    }

    pub(crate) fn has_been_read(&self) -> bool {
        self.status().last_attempt.is_some() || self.entry().written_ttl.is_some()
    }

    /// For how long resolvers may still have such a value from replaced records.
    pub(crate) fn cached_for(&self, counts: &dyn Fn(&str) -> bool) -> Duration {
        let cached = self.entry().cached_until.into_iter().filter(|(value, _)| counts(value));
        let until = cached.map(|(_, until)| until).max().unwrap_or_default();
        Duration::from_secs(until).saturating_sub(self.account.since_1970())
    }

    pub(crate) fn report(&self, site: &str) -> DomainReport {
        let entry = self.entry();
        let status = self.status();
        let settings = &self.account.settings;
        let records = status.listing.as_ref().map_or(entry.own, Listing::records);
        let mut notes = status.notes.clone();
        notes.extend(status.listing.iter().flat_map(|it| it.warnings.clone()));
        if settings.kind == ProviderKind::Cloudflare
            && status.state != DomainState::InSync
            && has_cname(&records)
        {
            let gap = "Cloudflare cannot replace a CNAME in one step: for some seconds, its name \
                servers may give no address";
            notes.push(gap.to_owned());
        }
        notes.extend(
            status.challenge_error.iter().map(|it| format!("its last ACME challenge: {it}")),
        );
        let lasted = self.account.now().since(status.state_since);
        DomainReport {
            domain: self.host.clone(),
            site: site.to_owned(),
            provider: settings.name.to_string(),
            ttl_seconds: settings.ttl(),
            wanted: status.wanted.iter().flatten().map(|it| it.value.clone()).collect(),
            reason: status.reason(settings.name.as_str(), &records),
            records,
            replaced: entry.replaced,
            name_servers: status.served.clone().unwrap_or_default(),
            state: status.state,
            is_problem: tolerance(status.state).is_some_and(|it| lasted >= it),
            notes,
        }
    }
}

impl Status {
    pub(crate) fn error(&self) -> Option<&SyncError> {
        self.last_attempt.as_ref()?.error.as_ref()
    }

    /// Why the name cannot become a CNAME, as far as that is known.
    pub(crate) fn alias_obstacle(&self) -> Option<String> {
        let listing = self.listing.as_ref()?;
        let others = Vec::from_iter(listing.other_types.iter().map(String::as_str)).join(", ");
        match &self.alias_refusal {
            _ if listing.zone == listing.set.name => Some("it is the apex of its zone".to_owned()),
            _ if !others.is_empty() => Some(format!("it has {others} records")),
            refusal => refusal.clone(),
        }
    }

    pub(crate) fn reason(&self, provider: &str, records: &[DnsRecord]) -> Option<String> {
        let mut differing = self.served.iter().flatten().filter(|it| !serves(it, records));
        Some(match (self.state, &self.wanted) {
            (DomainState::InSync, _) => return None,
            (DomainState::Foreign, _) => {
                "its records are not the ones that the mesh has written: `shoal apply` \
                 shows them, and asks whether to replace them"
                    .to_owned()
            }
            (DomainState::Failed, _) => match self.error()? {
                error @ (SyncError::Provider(_) | SyncError::NotApplied) => {
                    format!("the provider {provider}: {error}")
                }
                own => own.to_string(),
            },
            (_, Err(why)) => why.clone(),
            (_, Ok(_)) => match differing.next() {
                Some(NameServerReport { server, error: Some(error), .. }) => {
                    format!("the name server {server} cannot be asked: {error}")
                }
                Some(NameServerReport { server, values, .. }) => {
                    let values =
                        if values.is_empty() { "no address".into() } else { values.join(", ") };
                    format!("the name server {server} answers with {values}")
                }
                None if self.served.is_none() => "no name server has been asked yet".to_owned(),
                None => "the provider has not finished the change".to_owned(),
            },
        })
    }
}

/// The records that the mesh has written. Those that only wait to be replaced have no addresses of
/// failing edges.
pub(crate) fn written(entry: &ManagedName) -> &[DnsRecord] {
    if entry.written_ttl.is_some() { &entry.own } else { &[] }
}

pub(crate) fn describe(hold: Hold, notes: &[String]) -> String {
    match hold {
        Hold::MostEdgesDead { dead, edges } => format!(
            "{dead} of {edges} edges look dead, so no record changes: check the network, and remove \
             machines that are gone with `shoal delete node`"
        ),
        Hold::NoHealthyAddress => {
            let first = notes.first().map(|it| format!(" ({it})")).unwrap_or_default();
            format!("it has no healthy edge, so no record changes{first}")
        }
    }
}

pub(crate) fn has_cname(records: &[DnsRecord]) -> bool {
    records.iter().any(|it| it.kind == RecordType::Cname)
}

/// Whether a name server answers with exactly these records.
pub(crate) fn serves(server: &NameServerReport, records: &[DnsRecord]) -> bool {
    server.error.is_none()
        && server.values.len() == records.len()
        && records.iter().all(|it| server.values.contains(&it.value))
}

/// How long a state is no problem. Route 53 takes a minute, and a first certificate some more.
fn tolerance(state: DomainState) -> Option<Duration> {
    let seconds = match state {
        DomainState::InSync => return None,
        DomainState::Foreign => 0,
        DomainState::Failed | DomainState::Held => 30,
        DomainState::Propagating => 120,
        DomainState::Waiting => 300,
    };
    Some(Duration::from_secs(seconds))
}
