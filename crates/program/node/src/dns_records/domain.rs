//! What the leader knows about one domain, and what it tells operators.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use control::Command;
use control::dns::{Change, ManagedName};
use dns_providers::Client;
use follow::Follow;
use machine::Machine;
use model::dns::{DnsRecord, DomainReport, DomainState, NameServerReport, RecordType};
use model::dns_provider::ProviderKind;
use model::{Host, Moment};
use parking_lot::{Mutex, MutexGuard};
use pki::commit::commit;
use placement::routing::{AddressSelector, EdgeSurvey, Hold};

use super::Provider;
use super::challenges::Progress;

/// Why a task of a domain has failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum SyncError {
    #[error(transparent)]
    Provider(#[from] dns_providers::Error),
    #[error("the log takes no entry, so nothing is written: {0}")]
    Log(String),
    #[error("it has accepted the change, and still has other records: see its log")]
    NotApplied,
    #[error(
        "{0} has only the addresses of a wildcard, and any record below it would end that: first \
         give {0} records of its own, or add it to the domains of a site with `dns`"
    )]
    WouldHide(String),
    #[error("the records are not the mesh's own")]
    Foreign,
}

pub(super) struct Domain {
    pub(super) host: Host,
    pub(super) provider: Arc<Provider>,
    follow: Arc<Follow>,
    /// Held from reading the entry in the log until the last change of it.
    pub(super) turn: tokio::sync::Mutex<()>,
    status: Mutex<Status>,
}

pub(super) struct Status {
    selector: AddressSelector,
    pub(super) wanted: Result<BTreeSet<IpAddr>, Hold>,
    /// Why addresses are left out.
    notes: Vec<String>,
    /// The provider's records and warnings, once this leader has read them.
    pub(super) listed: Option<(Vec<DnsRecord>, Vec<String>)>,
    pub(super) last_attempt: Option<Attempt>,
    /// Reads that operators have asked for, and how many of them an attempt has answered.
    pub(super) reads_requested: u64,
    pub(super) reads_answered: u64,
    pub(super) served: Vec<NameServerReport>,
    /// When the name servers were last asked; `None` if they are to be asked now.
    pub(super) served_at: Option<Moment>,
    /// The id of the last write, until the provider says that it has propagated.
    pub(super) change: Option<String>,
    pub(super) state: DomainState,
    pub(super) state_since: Moment,
    /// By their values.
    pub(super) challenges: HashMap<String, Progress>,
    /// Why the last challenge was not added.
    pub(super) challenge_error: Option<String>,
}

/// One read of the provider, and the write that followed.
pub(super) struct Attempt {
    pub(super) ended: Moment,
    pub(super) wanted: Option<BTreeSet<IpAddr>>,
    pub(super) error: Option<SyncError>,
    /// Attempts in a row that have failed.
    pub(super) failures: u32,
}

impl Domain {
    pub(super) fn new(host: &Host, provider: &Arc<Provider>, follow: &Arc<Follow>) -> Domain {
        let status = Status {
            selector: AddressSelector::default(),
            wanted: Err(Hold::NoHealthyAddress),
            notes: Vec::new(),
            listed: None,
            last_attempt: None,
            reads_requested: 0,
            reads_answered: 0,
            served: Vec::new(),
            served_at: None,
            change: None,
            state: DomainState::Waiting,
            state_since: Machine.now(),
            challenges: HashMap::new(),
            challenge_error: None,
        };
        Domain {
            host: host.clone(),
            provider: provider.clone(),
            follow: follow.clone(),
            turn: tokio::sync::Mutex::default(),
            status: Mutex::new(status),
        }
    }

    pub(super) fn status(&self) -> MutexGuard<'_, Status> {
        self.status.lock()
    }

    pub(super) fn client(&self) -> Result<&Client, SyncError> {
        Ok(self.provider.client.as_ref().map_err(Clone::clone)?)
    }

    /// The domain `*.NAME`, if a site gives it to the same provider.
    pub(super) fn wildcard_below(&self) -> Option<Domain> {
        let host = Host::parse(&format!("*.{}", self.host)).ok()?;
        let state = self.follow.replica.state();
        let is_given = state.dns_provider_of(&host) == Some(&self.provider.settings.name);
        is_given.then(|| Domain::new(&host, &self.provider, &self.follow))
    }

    /// Whether the mesh has records for another `name` at this domain's provider.
    pub(super) fn is_written(&self, name: &str) -> bool {
        let state = self.follow.replica.state();
        let entry = Host::parse(name).ok().and_then(|host| state.dns_name(&host));
        entry.is_some_and(|it| it.provider == self.provider.settings.name && !it.own.is_empty())
    }

    /// Its entry in the log.
    pub(super) fn entry(&self) -> ManagedName {
        let known = self.follow.replica.state().dns_name(&self.host).cloned();
        known.unwrap_or_else(|| ManagedName::new(self.provider.settings.name.clone()))
    }

    /// Logs `entry`, unless the one that it was made from has changed. Returns it as it is logged.
    pub(super) async fn log(&self, entry: ManagedName) -> Result<ManagedName, SyncError> {
        // Any node can submit a command, also one that has just lost its leadership.
        if !self.follow.group.role().leads {
            return Err(SyncError::Log("this node no longer leads".to_owned()));
        }
        let (host, known) = (self.host.clone(), entry.version);
        let change = Change { host, known, name: Some(entry), is_by_operator: false };
        commit(&self.follow, Command::Dns(change)).await.map_err(|it| SyncError::Log(it.0))?;
        Ok(self.entry())
    }

    /// Chooses the wanted addresses, and judges the state.
    pub(super) fn select(&self, (survey, notes): (EdgeSurvey, Vec<String>)) {
        let (now, entry) = (Machine.now(), self.entry());
        // Records that only wait to be replaced are no addresses of failing edges.
        let own = if entry.written_ttl.is_some() { &entry.own[..] } else { &[] };
        let status = &mut *self.status();
        status.wanted = status.selector.select(now, &DnsRecord::addresses(own), &survey);
        status.notes = notes;
        let state = status.judge(&entry, self.provider.settings.ttl());
        if state != status.state {
            (status.state, status.state_since) = (state, now);
        }
    }

    /// Has the provider read again, unless `even_in_sync` is off and nothing seems wrong. Returns
    /// whether the caller should wait for that.
    pub(super) fn request_read(&self, even_in_sync: bool) -> bool {
        let mut status = self.status();
        if !even_in_sync && status.state == DomainState::InSync {
            return false;
        }
        status.reads_requested += 1;
        status.served_at = None;
        self.provider.client.iter().for_each(|client| client.expire_zone(&self.host));
        let error = status.last_attempt.as_ref().and_then(|it| it.error.as_ref());
        !matches!(error, Some(SyncError::Provider(dns_providers::Error::Unanswered(_))))
    }

    pub(super) fn awaits_read(&self) -> bool {
        let status = self.status();
        status.reads_answered < status.reads_requested
    }

    pub(super) fn has_been_read(&self) -> bool {
        self.status().last_attempt.is_some() || self.entry().written_ttl.is_some()
    }

    /// For how long resolvers may still have one of `addresses` from replaced records.
    pub(super) fn cached_for(&self, addresses: &[IpAddr]) -> Duration {
        let is_among = |value: &str| value.parse().is_ok_and(|it| addresses.contains(&it));
        let cached = self.entry().cached_until.into_iter().filter(|(value, _)| is_among(value));
        let until = cached.map(|(_, until)| until).max().unwrap_or_default();
        Duration::from_secs(until).saturating_sub(Machine.since_1970())
    }

    pub(super) fn report(&self, site: &str) -> DomainReport {
        let (entry, status) = (self.entry(), self.status());
        let (records, mut warnings) = status.listed.clone().unwrap_or((entry.own, Vec::new()));
        if self.provider.settings.kind == ProviderKind::Cloudflare
            && records.iter().any(|it| it.kind == RecordType::Cname)
        {
            let gap = "Cloudflare cannot replace a CNAME in one step: for some seconds, its name \
                servers may give no address";
            warnings.push(gap.to_owned());
        }
        warnings.extend(
            status.challenge_error.iter().map(|it| format!("its last ACME challenge: {it}")),
        );
        let lasted = Machine.now().since(status.state_since);
        DomainReport {
            domain: self.host.clone(),
            site: site.to_owned(),
            provider: self.provider.settings.name.to_string(),
            ttl_seconds: self.provider.settings.ttl(),
            wanted: status.wanted.iter().flatten().map(IpAddr::to_string).collect(),
            reason: status.reason(self.provider.settings.name.as_str(), &records),
            records,
            replaced: entry.replaced,
            name_servers: status.served.clone(),
            state: status.state,
            is_problem: tolerance(status.state).is_some_and(|it| lasted >= it),
            notes: [&status.notes[..], &warnings].concat(),
        }
    }
}

impl Status {
    fn judge(&self, entry: &ManagedName, ttl: u32) -> DomainState {
        match (self.last_attempt.as_ref().and_then(|it| it.error.as_ref()), &self.wanted) {
            (Some(SyncError::Foreign), _) => DomainState::Foreign,
            (Some(_), _) => DomainState::Failed,
            _ if entry.written_ttl.is_none() => DomainState::Waiting,
            (None, Err(_)) => DomainState::Held,
            (None, Ok(wanted)) => {
                let is_served = !self.served.is_empty()
                    && self.change.is_none()
                    && self.served.iter().all(|it| serves(it, &entry.own));
                match is_served && entry.has_written(&DnsRecord::of_addresses(wanted, ttl), ttl) {
                    true => DomainState::InSync,
                    false => DomainState::Propagating,
                }
            }
        }
    }

    fn reason(&self, provider: &str, records: &[DnsRecord]) -> Option<String> {
        let error = self.last_attempt.as_ref().and_then(|it| it.error.as_ref());
        let mut differing = self.served.iter().filter(|it| !serves(it, records));
        Some(match (self.state, &self.wanted) {
            (DomainState::InSync, _) => return None,
            (DomainState::Foreign, _) => {
                "its records are not the ones that the mesh has written: `shoal apply` \
                 shows them, and asks whether to replace them"
                    .to_owned()
            }
            (DomainState::Failed, _) => match error? {
                own @ (SyncError::Log(_) | SyncError::WouldHide(_)) => own.to_string(),
                error => format!("the provider {provider}: {error}"),
            },
            (_, Err(Hold::MostEdgesDead { dead, edges })) => format!(
                "{dead} of {edges} edges look dead, so no record changes: check the network, \
                 and remove machines that are gone with `shoal delete node`"
            ),
            (_, Err(Hold::NoHealthyAddress)) => {
                let first = self.notes.first().map(|it| format!(" ({it})")).unwrap_or_default();
                format!("it has no healthy edge, so no record changes{first}")
            }
            (_, Ok(_)) => match differing.next() {
                Some(NameServerReport { server, error: Some(error), .. }) => {
                    format!("the name server {server} cannot be asked: {error}")
                }
                Some(NameServerReport { server, values, .. }) => {
                    let values =
                        if values.is_empty() { "no address".into() } else { values.join(", ") };
                    format!("the name server {server} answers with {values}")
                }
                None if self.served.is_empty() => "no name server has been asked yet".to_owned(),
                None => "the provider has not finished the change".to_owned(),
            },
        })
    }
}

/// Whether a name server answers with exactly these records.
pub(super) fn serves(server: &NameServerReport, records: &[DnsRecord]) -> bool {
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
