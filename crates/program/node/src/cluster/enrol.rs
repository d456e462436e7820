//! Before a node with a join secret starts: gets it a certificate from its seeds, or creates the
//! CA of a new mesh.
//!
//! A node with `--bootstrap` and an empty data directory may be the first of a new mesh, or a
//! member that lost its disk. It only forms a mesh when every seed has said that it is new, too. A
//! seed that is silent may hold the mesh, so the node waits for it.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use follow::join_all;
use machine::Machine;
use model::{NodeName, Region, Tiers};
use pki::certify::enrolment::SecretEnrolment;
use pki::certify::keyring::Keyring;
use pki::region_search::RegionSearch;
use pki::renewal;
use rand::seq::SliceRandom;
use transport::{
    Applicant, Authority, Credentials, JoinListener, JoinRequest, JoinResponse, JoinSecret,
    LinkError, NewKey, TransportError, Validity,
};
use wire::regions::Locate;

use crate::config::Config;
use crate::data::directory;
use crate::data::member_file::MemberFile;

/// The name of a mesh that created its own CA.
const MESH: &str = "shoal";
/// The region of a node that is given none, and finds none.
pub const DEFAULT_REGION: &str = "home";
/// The private key until it has a certificate, in the data directory.
pub const KEY_FILE: &str = "new.key";
/// Addresses that a joining node probes in one round: a seed's name may have hundreds.
const PROBES_MAX: usize = 8;
/// How often the same reason for waiting is logged.
const LOG_AGAIN: Duration = Duration::from_secs(60);

/// What one address, or a seed without any, has answered to a probe.
#[derive(Debug)]
enum Seed {
    Member(SocketAddr),
    New,
    Unknown(String),
}

/// Returns when the node has a certificate, and knows whether it may form a mesh.
pub(crate) async fn run(config: &Config) -> anyhow::Result<()> {
    let Some(secret_file) = &config.join_secret_file else { return Ok(()) };
    JoinSecret::read(secret_file)?;
    let Config { data_dir, tls_dir, name, .. } = config;
    directory::create_marked(data_dir)?;
    let is_new = MemberFile::read(data_dir)?.is_none() && directory::read(data_dir)?.is_none();
    let may_form = config.bootstrap && is_new;
    let has_certificate = has_certificate(config)?;
    if has_certificate && !may_form {
        return Ok(());
    }
    ensure!(
        may_form || !config.seeds.is_empty(),
        "{name} has no valid certificate, and no seed to ask for one: give --seed HOST:PORT, or \
         --bootstrap for the first node of a new mesh"
    );
    ensure!(
        !may_form || config.tiers.is_none_or(Tiers::may_vote),
        "edges cannot vote: use --bootstrap on a node with the tier regional or shield"
    );
    if !has_certificate {
        directory::create(tls_dir).with_context(|| {
            format!("{} has no valid certificate for {name}, and cannot get one", tls_dir.display())
        })?;
    }
    let response = response_without_log(config, is_new);
    let listener = JoinListener::bind(config.listen, Machine.wall())?;
    let region = config.region.clone().or_else(|| Credentials::stored_region(tls_dir, name));
    let search = RegionSearch::new(config.listen, region);
    let mut enrolment = Enrolment { config, secret_file, may_form, has_certificate, search };
    listener.serve_during(secret_file, &response, enrolment.retry()).await
}

/// Creates the CA of a new mesh in `data_dir`, and the certificate of its first node.
pub fn create_mesh(
    [data_dir, tls_dir]: [&Path; 2],
    name: &NodeName,
    region: &Region,
    tiers: Tiers,
) -> anyhow::Result<()> {
    let (now, place) = (Machine.wall(), Keyring::place(data_dir));
    let authority = match place.exists() {
        true => Authority::load(&place)?,
        false => {
            let authority = Authority::create(&MESH.parse()?, Validity::of_authority(now))?;
            authority.save(&place)?;
            authority
        }
    };
    if !tls_dir.join(format!("{name}.pem")).exists() {
        authority.issue(name, region, tiers, Validity::of_node(now))?.save(tls_dir)?;
    }
    Ok(())
}

/// How this node answers machines with the join secret, if it has one. `is_new` says that the node has never been in a mesh.
pub(crate) fn secret_enrolment(config: &Config, is_new: bool) -> Option<SecretEnrolment> {
    let without_log = response_without_log(config, is_new);
    Some(SecretEnrolment { secret_file: config.join_secret_file.clone()?, without_log })
}

/// The response of a node that has no log, to any request.
fn response_without_log(config: &Config, is_new: bool) -> JoinResponse {
    match is_new {
        true => JoinResponse::NoMesh { founder: config.bootstrap.then(|| config.name.clone()) },
        false => JoinResponse::Refused("it belongs to a mesh, and is still joining".into()),
    }
}

/// The pause before a new machine asks again; random, so that those who collided do not again.
pub fn retry_delay() -> Duration {
    Duration::from_millis(rand::random_range(250..1_250))
}

pub(crate) fn has_certificate(config: &Config) -> Result<bool, TransportError> {
    if !config.tls_dir.join(format!("{}.pem", config.name)).exists() {
        return Ok(false);
    }
    match renewal::load(&config.data_dir, &config.tls_dir, &config.name) {
        Ok(_) => Ok(true),
        Err(TransportError::Expired { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}

struct Enrolment<'a> {
    config: &'a Config,
    secret_file: &'a Path,
    may_form: bool,
    has_certificate: bool,
    search: RegionSearch,
}

impl Enrolment<'_> {
    async fn retry(&mut self) -> anyhow::Result<()> {
        let (mut logged, mut since) = (BTreeSet::new(), Machine.now());
        loop {
            let reasons = self.attempt().await?;
            if reasons.is_empty() {
                return Ok(());
            }
            if Machine.now().since(since) > LOG_AGAIN {
                (logged, since) = (BTreeSet::new(), Machine.now());
            }
            for reason in reasons.difference(&logged) {
                tracing::warn!("waiting to join: {reason}");
            }
            logged.extend(reasons);
            tokio::time::sleep(retry_delay()).await;
        }
    }

    /// Returns the reasons to try again; none if the node can start.
    async fn attempt(&mut self) -> anyhow::Result<BTreeSet<String>> {
        let secret = JoinSecret::read(self.secret_file)?;
        let may_form = self.may_form && MemberFile::read(&self.config.data_dir)?.is_none();
        let mut reasons = BTreeSet::new();
        for seed in self.probe_all(&secret).await {
            match seed {
                Seed::Member(address) => match self.join(&secret, address).await? {
                    None => return Ok(BTreeSet::new()),
                    Some(reason) => reasons.insert(format!("{address}: {reason}")),
                },
                Seed::Unknown(reason) => reasons.insert(reason),
                Seed::New if may_form => continue,
                Seed::New => reasons.insert("a seed is in no mesh yet".to_owned()),
            };
        }
        if reasons.is_empty() && !self.has_certificate {
            ensure!(may_form, "no seed has an address");
            let Config { data_dir, tls_dir, name, .. } = self.config;
            let (region, tiers) = self.role(self.config.region.clone())?;
            create_mesh([data_dir, tls_dir], name, &region, tiers)?;
            tracing::info!("no seed is in a mesh: created the CA of a new one");
        }
        Ok(reasons)
    }

    async fn probe_all(&self, secret: &JoinSecret) -> Vec<Seed> {
        let (mut seeds, mut addresses) = (Vec::new(), BTreeSet::new());
        for name in &self.config.seeds {
            match tokio::net::lookup_host(name).await {
                Ok(found) => addresses.extend(found),
                Err(error) => seeds.push(Seed::Unknown(format!("{name}: {error}"))),
            }
        }
        let mut addresses = Vec::from_iter(addresses);
        addresses.shuffle(&mut rand::rng());
        if !self.may_form {
            addresses.truncate(PROBES_MAX);
        }
        seeds.extend(join_all(addresses.iter().map(|one| self.probe(secret, *one))).await);
        seeds
    }

    async fn probe(&self, secret: &JoinSecret, address: SocketAddr) -> Seed {
        let reason = match secret.ask(address, JoinRequest::Probe).await {
            Ok(JoinResponse::Member { .. }) => return Seed::Member(address),
            Ok(JoinResponse::NoMesh { founder: Some(other) })
                if self.may_form && other != self.config.name =>
            {
                format!("{other} has --bootstrap too: remove it from one of the two nodes")
            }
            Ok(JoinResponse::NoMesh { .. }) => return Seed::New,
            other => failure(other),
        };
        Seed::Unknown(format!("{address}: {reason}"))
    }

    /// Prepares the node to join through the member at `address`, or returns why that refuses.
    async fn join(
        &mut self,
        secret: &JoinSecret,
        address: SocketAddr,
    ) -> anyhow::Result<Option<String>> {
        let Config { data_dir, tls_dir, name, .. } = self.config;
        // First: with this file, the node never forms a mesh, wherever it is interrupted.
        if MemberFile::read(data_dir)?.is_none() {
            MemberFile { peers: vec![address], ..MemberFile::default() }.write(data_dir)?;
        }
        if self.has_certificate {
            return Ok(None);
        }
        let locate = async |far_from| {
            let request = JoinRequest::Locate(Locate { name: name.clone(), far_from });
            match secret.ask(address, request).await? {
                JoinResponse::Location(location) => Ok(location),
                other => Err(LinkError::Refused(failure(Ok(other)))),
            }
        };
        let (region, tiers) = match self.search.run(locate).await {
            Ok(region) => self.role(region)?,
            Err(error) => return Ok(Some(failure(Err(error)))),
        };
        let place = self.search.describe(&region);
        let key_file = data_dir.join(KEY_FILE);
        let key = NewKey::at(&key_file)?;
        let applicant = Applicant { name: name.clone(), region, tiers, key: key.public().into() };
        let issued = match secret.ask(address, JoinRequest::Enrol(applicant)).await {
            Ok(JoinResponse::Issued(issued)) => issued,
            other => return Ok(Some(failure(other))),
        };
        Credentials::install(tls_dir, &key, &issued, Machine.wall())?;
        std::fs::remove_file(&key_file).with_context(|| key_file.display().to_string())?;
        tracing::info!(seed = %address, "got a certificate from the mesh, {place}");
        Ok(None)
    }

    fn role(&self, region: Option<Region>) -> anyhow::Result<(Region, Tiers)> {
        let region = region.map_or_else(|| DEFAULT_REGION.parse(), Ok)?;
        Ok((region, self.config.tiers.unwrap_or(Tiers::ALL)))
    }
}

/// Why `response` is not the one that was wanted.
pub fn failure(response: Result<JoinResponse, LinkError>) -> String {
    match response {
        Ok(JoinResponse::Refused(reason)) => reason,
        Ok(JoinResponse::NoMesh { .. }) => "it is in no mesh yet".into(),
        Ok(JoinResponse::Member { .. } | JoinResponse::Issued(_) | JoinResponse::Location(_)) => {
            "unexpected response".into()
        }
        Err(error) => format!("{:#}", anyhow!(error)),
    }
}
