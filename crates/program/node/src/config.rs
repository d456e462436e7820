//! A node's configuration: from a TOML file, overridden by `SHOAL_*` variables, then by flags. It
//! is validated as a whole, at the start and at each reload.

mod access_logs;
mod admin;
mod cache;
pub mod families;
pub(crate) mod expiring_files;
mod file;
mod first_site;
mod flags;
mod local_origins;
mod memory_limit;
mod origins;
mod purges;
mod raft;
mod routing;
mod source;
mod tcp;
mod tracing;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use control::{PurgeQuota, Times};
use gateway::CertificateFile;
use model::bounded::AtLeast;
use model::limits::{LEASE, RECHECK, VIEWER_FETCHES_MAX, VIEWER_STREAMS_OPEN_MAX};
use model::listen::ANY;
use model::{Bounded, NodeName, Prefix, Region, Tiers};
use wire::protocol::Protocols;

use crate::system::advertise::Advertise;
use crate::system::logging::Log;
pub use admin::AdminSettings;
pub use cache::CacheSettings;
pub use file::schemas;
use file::{CertificateTable, File, HttpTable, LeaseSeconds, RecheckSeconds};
pub use first_site::FirstSite;
pub use flags::Flags;
pub(crate) use origins::OriginSettings;
pub use raft::Distance;
use routing::DnsTable;
pub(crate) use routing::{DnsSettings, RoutingSettings};
pub(crate) use source::Effect;
pub use source::{Source, parse_table};

/// Bytes of a node's file: enough for thousands of certificates.
pub const FILE_BYTES_MAX: usize = 4 << 20;

/// A node's configuration.
#[derive(Debug)]
pub struct Config {
    /// Its name.
    pub name: NodeName,
    /// Its region, if configured; the certificate has it, too.
    pub region: Option<Region>,
    /// Its tiers, if configured; the certificate has them, too.
    pub(crate) tiers: Option<Tiers>,
    /// Nodes to join through, `HOST:PORT`.
    pub(crate) seeds: Vec<String>,
    /// The data directory, for the log and the node's identity.
    pub data_dir: PathBuf,
    /// The directory of `NAME.pem`, `NAME.key` and `ca.pem`.
    pub tls_dir: PathBuf,
    /// Whether it forms a new mesh.
    pub(crate) bootstrap: bool,
    /// The file with the secret by which nodes get their first certificate.
    pub(crate) join_secret_file: Option<PathBuf>,
    /// The lease and recheck times of the mesh that it forms.
    pub(crate) times: Times,
    /// What it enforces while it leads.
    pub(crate) purge_quota: PurgeQuota,
    /// Its share of keys, relative to other nodes, unless that follows the size of its cache.
    pub(crate) capacity: Option<u32>,
    /// The protocol versions that it may use with peers.
    pub(crate) protocols: Protocols,
    /// UDP address for peers.
    pub listen: SocketAddr,
    /// The address that peers connect to, if not `listen`.
    pub advertise: Option<Advertise>,
    /// TCP address for viewers.
    pub http: SocketAddr,
    /// TCP address for viewers who use TLS, if any.
    pub https: Option<SocketAddr>,
    /// The port at which they reach it, if not that one.
    pub(crate) https_public_port: Option<u16>,
    /// The program that changes the DNS, for certificates that need it.
    pub(crate) dns_hook: Option<PathBuf>,
    /// The program for DNS providers of the kind `program`.
    pub(crate) dns_program: Option<PathBuf>,
    /// The files of the certificates for these viewers.
    pub(crate) certificates: Vec<CertificateFile>,
    /// File with the countries of viewers' addresses.
    pub countries_file: Option<PathBuf>,
    /// Proxies that are trusted to name the viewer's address.
    pub(crate) trusted_proxies: Vec<Prefix>,
    /// Whether they name the viewer's host too.
    pub(crate) trusts_forwarded_host: bool,
    /// Whether these proxies begin each connection with a header of the PROXY protocol.
    pub(crate) proxy_protocol: bool,
    /// Limits for viewers' connections.
    pub(crate) limits: gateway::Limits,
    /// The number of fetches that viewers with one address may cause at the same time.
    pub(crate) fetches_per_viewer_max: usize,
    /// The number of event streams, long polls and long downloads that they may have besides.
    pub(crate) streams_per_viewer_max: usize,
    /// How it reaches origins.
    pub(crate) origins: OriginSettings,
    /// Folders and Unix sockets, by the name of their site.
    pub local_origins: BTreeMap<String, folder::LocalOrigin>,
    /// The congestion control of its connections to viewers and origins.
    pub(crate) tcp_congestion: http_core::TcpCongestion,
    /// How operators reach it.
    pub admin: AdminSettings,
    /// Its cache.
    pub cache: CacheSettings,
    /// Raft timings.
    pub(crate) distance: Distance,
    /// How long a voter must be gone before it is replaced.
    pub(crate) gone_after: Duration,
    /// The number of log entries between two snapshots.
    pub(crate) snapshot_every_entries: u64,
    /// What is logged, and how.
    pub log: Log,
    /// Whether `shoal serve` has yet to write the site.
    pub first_site: FirstSite,
    /// The directory for access logs. Without it, they go to the standard output.
    pub(crate) access_logs: Option<telemetry::Directory>,
    /// The traffic history.
    pub(crate) history: telemetry::HistoryOptions,
    /// How requests are traced, if they are.
    pub(crate) tracing: Option<telemetry::TracingSettings>,
    /// How viewers find it.
    pub(crate) routing: RoutingSettings,
    /// How it answers DNS queries, if it does.
    pub(crate) dns: Option<DnsSettings>,
    /// The addresses that `shoal announce` keeps for it.
    pub announced: Vec<(IpAddr, u8)>,
    /// Where all this comes from.
    pub source: Source,
}

impl Config {
    /// The address of the machine, if the node would advertise that, and it is private.
    pub fn private_address(&self) -> Option<SocketAddr> {
        let local = crate::system::own_address::local(self.listen);
        let is_private = !flow::is_public(local.ip()) && !local.ip().is_loopback();
        (self.advertise.is_none() && is_private).then_some(local)
    }

    /// How viewers are treated, if there are open files for so many `connections`.
    pub(crate) fn viewer_settings(&self, connections: usize) -> gateway::Settings {
        gateway::Settings {
            limits: gateway::Limits { connections, ..self.limits },
            trusted_proxies: self.trusted_proxies.as_slice().into(),
            trusts_forwarded_host: self.trusts_forwarded_host,
            proxy_protocol: self.proxy_protocol,
        }
    }

    fn combine(file: File, flags: Flags) -> anyhow::Result<Config> {
        let admin = file.admin.settings(&flags)?;
        let name = flags.name.or(file.name).context(
            "the node has no name: give --name, SHOAL_NAME, or name = \"...\" in the file",
        )?;
        let data_dir = flags.data_dir.or(file.data_dir);
        let data_dir = data_dir.unwrap_or_else(|| Path::new("shoal-data").join(name.as_str()));
        let capacity = flags.capacity.map(|it| Bounded::from(u64::from(it))).or(file.capacity);
        let capacity = capacity.map(|it| it.checked("capacity")).transpose()?;
        let seeds = if flags.seeds.is_empty() { file.seeds } else { flags.seeds };
        for seed in &seeds {
            if seed.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err()) {
                bail!("seed {seed:?}: expected HOST:PORT");
            }
        }
        let public = |address| families::resolve(address, &data_dir);
        let dns = file.dns.map(DnsTable::settings).transpose()?;
        let lease = flags.lease.map(Bounded::from).or(file.mesh.lease_seconds);
        let times = times(lease, flags.recheck.map(Bounded::from).or(file.mesh.recheck_seconds))?;
        let cache = file.cache.settings(flags.memory_mib, flags.disk_gib, &data_dir)?;
        let (history, access_logs) = file.logs.settings(&data_dir, &cache.disks)?;
        let config = Config {
            times,
            purge_quota: purges::quota(file.mesh.purge_records)?,
            protocols: protocols(flags.protocol.or(file.mesh.protocol))?,
            tls_dir: flags.tls_dir.or(file.tls_dir).unwrap_or_else(|| data_dir.join("tls")),
            name,
            region: flags.region.or(file.region),
            tiers: flags.tiers.or(file.tiers),
            seeds,
            bootstrap: flags.bootstrap || file.bootstrap.unwrap_or(false),
            join_secret_file: flags.join_secret_file.or(file.join_secret_file),
            capacity,
            listen: public(flags.listen.or(file.mesh.listen).unwrap_or((ANY, 7400).into())),
            advertise: flags
                .advertise
                .or(file.mesh.advertise)
                .map(|it| it.preferring_ipv4(families::is_dual_stack(&data_dir))),
            http: public(flags.http.or(file.http.listen).unwrap_or((ANY, 8080).into())),
            https: flags.https.or(file.https.listen).map(public),
            https_public_port: file
                .https
                .public_port
                .map(|it| it.checked("https.public_port"))
                .transpose()?,
            dns_hook: file.https.dns_hook,
            dns_program: flags.dns_program.or(file.routing.dns_program.clone()),
            certificates: certificates(file.https.certificate),
            limits: limits(&file.http)?,
            proxy_protocol: proxy_protocol(&file.http)?,
            countries_file: file.http.countries_file,
            trusted_proxies: file.http.trusted_proxies,
            trusts_forwarded_host: file.http.trust_forwarded_host,
            fetches_per_viewer_max: (file.http.fetches_per_viewer_max)
                .map_or(Ok(VIEWER_FETCHES_MAX), |it| it.checked("http.fetches_per_viewer_max"))?,
            streams_per_viewer_max: (file.http.streams_per_viewer_max)
                .map_or(Ok(VIEWER_STREAMS_OPEN_MAX), |it| {
                    it.checked("http.streams_per_viewer_max")
                })?,
            origins: file.origins.settings()?,
            tcp_congestion: file.tcp.congestion()?,
            admin,
            cache,
            distance: flags.raft_distance.or(file.raft.distance).unwrap_or_default(),
            gone_after: file.raft.gone_after()?,
            snapshot_every_entries: file.raft.entries_between_snapshots()?,
            log: Log {
                form: flags.log_form.or(file.log.form).unwrap_or_default(),
                level: flags.log_level.or(file.log.level).unwrap_or_default(),
            },
            access_logs,
            history,
            tracing: file.tracing.settings()?,
            routing: file.routing.settings(file.http.advertise)?,
            dns: dns.map(|it| DnsSettings { listen: public(it.listen), ..it }),
            announced: file.anycast.addresses()?,
            first_site: FirstSite::default(),
            source: Source::default(),
            local_origins: BTreeMap::new(),
            data_dir,
        };
        let given = file.local_origins.into_iter().chain(flags.local_origin).collect();
        let allowed =
            file.local_origins_allow.into_iter().chain(flags.local_origin_allow).collect();
        let local_origins = local_origins::read(given, &allowed, &config, flags.config)?;
        Ok(Config { local_origins, ..config })
    }
}

fn certificates(given: Vec<CertificateTable>) -> Vec<CertificateFile> {
    given
        .into_iter()
        .map(|CertificateTable { chain, key }| CertificateFile { chain, key })
        .collect()
}

/// The two files of a certificate, whose keys in `table` are `names`: both or neither.
fn pair(
    table: &str,
    [chain_name, key_name]: [&str; 2],
    chain: Option<PathBuf>,
    key: Option<PathBuf>,
) -> anyhow::Result<Option<CertificateFile>> {
    match (chain, key) {
        (Some(chain), Some(key)) => Ok(Some(CertificateFile { chain, key })),
        (None, None) => Ok(None),
        (Some(_), None) => bail!("{table}.{key_name} is missing: {chain_name} needs it"),
        (None, Some(_)) => bail!("{table}.{chain_name} is missing: {key_name} needs it"),
    }
}

fn limits(given: &HttpTable) -> anyhow::Result<gateway::Limits> {
    let standard = gateway::Limits::default();
    let drain = given.drain_seconds.map(|it| it.checked("http.drain_seconds")).transpose()?;
    let count = |given: Option<AtLeast<1>>, key| given.map(|it| it.checked(key)).transpose();
    Ok(gateway::Limits {
        connections: count(given.connections_max, "http.connections_max")?
            .unwrap_or(standard.connections),
        connections_per_viewer: count(
            given.connections_per_viewer_max,
            "http.connections_per_viewer_max",
        )?,
        drain: drain.map_or(standard.drain, Duration::from_secs),
        ..standard
    })
}

/// Whether trusted proxies send headers of the PROXY protocol; then there must be some.
fn proxy_protocol(given: &HttpTable) -> anyhow::Result<bool> {
    if given.proxy_protocol && given.trusted_proxies.is_empty() {
        bail!("http.proxy_protocol: no http.trusted_proxies, expected those that send the header");
    }
    Ok(given.proxy_protocol)
}

/// The times of a new mesh, from its lease and recheck in seconds.
fn times(lease: Option<LeaseSeconds>, recheck: Option<RecheckSeconds>) -> anyhow::Result<Times> {
    let lease: u32 = lease.unwrap_or(LEASE.as_secs().into()).checked("lease")?;
    let recheck: u32 = recheck.unwrap_or(RECHECK.as_secs().into()).checked("recheck")?;
    if recheck > lease {
        bail!(
            "recheck: {recheck} seconds given, expected 1 to {lease}, and no more than the lease"
        );
    }
    Ok(Times { lease_ms: lease * 1_000, recheck_ms: recheck * 1_000 })
}

/// All protocol versions up to `pin`, or all if there is none.
fn protocols(pin: Option<u16>) -> anyhow::Result<Protocols> {
    let Some(pin) = pin else { return Ok(Protocols::ALL) };
    anyhow::ensure!(
        pin >= Protocols::ALL.oldest(),
        "mesh.protocol: {pin} is no longer spoken: remove the key"
    );
    Protocols::up_to(pin).with_context(|| {
        format!("mesh.protocol: {pin} given, this program speaks {}", Protocols::ALL)
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Flags,
    }

    fn load(file: &str, flags: &[&str]) -> Result<Config, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("node.toml");
        std::fs::write(&path, file).unwrap();
        let line = ["shoal", "--config", path.to_str().unwrap()].into_iter();
        let line = Line::try_parse_from(line.chain(flags.iter().copied())).unwrap();
        Config::load(line.arguments).map_err(|error| format!("{error:#}"))
    }

    #[test]
    fn disk_size_may_have_a_unit_or_a_fraction() {
        for (given, mib) in [("2", 2048), ("'2'", 2048), ("0.5", 512), ("'900GiB'", 921_600)] {
            let config =
                load(&format!("name = 'a'\n[[cache.disk]]\nsize_gib = {given}"), &[]).unwrap();
            assert_eq!(config.cache.disks[0].bytes, mib << 20, "{given}");
        }
    }

    #[test]
    fn a_name_is_enough_and_flags_win_over_the_file() {
        let config = load("name = \"a\"\ntiers = [\"edge\"]\n", &["--tiers", "shield"]).unwrap();
        assert_eq!(config.tiers.unwrap().to_string(), "shield");
        assert_eq!(config.admin.listen.to_string(), "127.0.0.1:7480");
        assert_eq!(config.tls_dir, Path::new("shoal-data/a/tls"));
    }

    #[test]
    fn number_outside_its_bounds_is_an_error() {
        for (table, key) in [
            ("http", "connections_max"),
            ("http", "connections_per_viewer_max"),
            ("https", "public_port"),
        ] {
            let error = load(&format!("name = 'a'\n[{table}]\n{key} = 0"), &[]).err().unwrap();
            assert!(
                format!("{error:#}").contains(&format!("{table}.{key}: 0 given, expected 1")),
                "{error:#}"
            );
        }
    }

    #[test]
    fn a_file_is_the_same_as_windows_saves_it() {
        let config = load("\u{feff}name = \"a\"\r\n\r\n\u{feff}capacity = 7\r\n", &[]).unwrap();
        assert_eq!((config.name.as_str(), config.capacity), ("a", Some(7)));
    }

    #[test]
    fn the_example_that_we_ship_is_read() {
        let config = load(include_str!("../../../../cluster/node.toml"), &[]).unwrap();
        assert_eq!(config.seeds, ["10.0.0.1:7400"]);
    }

    #[test]
    fn mistakes_name_the_file_the_key_and_what_was_expected() {
        for (file, names) in [
            ("", "no name"),
            ("\nname =\u{a0}\"a\"", "node.toml: line 2: a no-break"),
            ("name = \"A\"", "expected 1 to 63 characters"),
            ("name = \"a\"\nnmae = 1", "unknown field `nmae`"),
            ("name = \"a\"\n[http]\nlisten = true", "line 3"),
            (
                "name = \"a\"\n[http]\ntrusted_proxies = [\"10.0.0.1\"]",
                "a prefix like 192.0.2.0/24",
            ),
            ("name = \"a\"\ncapacity = 0", "expected 1 to"),
            ("name = \"a\"\nseeds = [\"b\"]", "expected HOST:PORT"),
            ("name = \"a\"\n[cache]\nmemory_mib = 0", "cache.memory_mib"),
            (
                "name = \"a\"\n[[cache.disk]]\npath = \"/a\"\nsize_gib = 0",
                "size_gib = 0 given, expected 0.1 to 16384",
            ),
            ("name = \"a\"\n[http]\nfetches_per_viewer_max = 0", "expected 1 or more"),
            ("name = \"a\"\n[http]\nproxy_protocol = true", "expected those that send"),
            ("name = \"a\"\n[https]\ncertificate = [{ chain = \"a\" }]", "\"key\" is missing"),
            ("name = \"a\"\n[mesh]\nlease_seconds = 61", "expected 1 to 60"),
            ("name = \"a\"\n[mesh]\nlease_seconds = 2\nrecheck_seconds = 3", "expected 1 to 2"),
            ("name = \"a\"\n[mesh]\npurge_records = 2999", "expected 3000 to 3000000"),
            ("name = \"a\"\n[mesh]\nprotocol = 6", "6 is no longer spoken: remove the key"),
            ("name = \"a\"\n[mesh]\nprotocol = 9", "mesh.protocol: 9 given"),
            ("name = \"a\"\n[logs]\nsize_mib = 1", "expected 100 to 1048576"),
            ("name = \"a\"\n[tracing]\nsampling_rate = 101", "expected 0 to 100 percent"),
            ("name = \"a\"\n[tracing]\nendpoint = \"here\"", "a URL such as"),
            ("name = \"a\"\n[raft]\nsnapshot_every_entries = 1", "expected 100 to 1000000"),
            ("name = \"a\"\n[http]\nadvertise = [\"0.0.0.0\"]", "that viewers can reach"),
            ("name = \"a\"\n[routing]\nlocation = [91.0, 0.0]", "routing.location"),
            ("name = \"a\"\n[routing]\nprice_class = 300", "100, 200 or \"all\""),
            (
                "name = \"a\"\n[routing]\nweights = {as_path=0,latency=0,capacity=0,health=0}",
                "above 0",
            ),
            (
                "name = \"a\"\n[routing]\nweights = {as_path=1,latency=-1,capacity=0,health=0}",
                "0 or more",
            ),
            (
                "name = \"a\"\n[dns]\nlisten = \"0.0.0.0:53\"\nzone = \"cdn.test\"",
                "0 name servers given",
            ),
            ("name = \"a\"\n[anycast]\nannounce = [\"198.51.100.1\"]", "198.51.100.1/24"),
        ] {
            let error = load(file, &[]).unwrap_err();
            assert!(error.contains(names), "{file}: {error}");
        }
    }
}
