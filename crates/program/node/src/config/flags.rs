//! The flags and variables of `shoal node`, which override its file.

use std::net::SocketAddr;
use std::path::PathBuf;

use model::duration::seconds;
use model::{NodeName, Region, Tiers};

use crate::config::Distance;
use crate::system::advertise::Advertise;
use crate::system::logging::{LogForm, LogLevel};

/// Run a node.
///
/// Start the first node of a mesh with --bootstrap, and every other one with --seed and the address
/// of any running node. After SIGTERM or Ctrl-C the node finishes running responses and exits.
/// SIGHUP reloads its settings, and SIGUSR2 restarts it without closing its ports.
#[derive(Clone, Default, clap::Args)]
pub struct Flags {
    /// TOML file with settings (see cluster/node.toml); variables and flags override it.
    #[arg(long, env = "SHOAL_CONFIG", value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Check the settings and the files that they name, and exit; a running node is not affected.
    #[arg(long)]
    pub check: bool,
    /// Whether these are the arguments of the process, and not put together by another command.
    #[arg(skip = true)]
    pub is_command_line: bool,
    /// Name of the node; its certificate is NAME.pem.
    #[arg(long, env = "SHOAL_NAME")]
    pub name: Option<NodeName>,
    /// Region of the node; must agree with its certificate.
    #[arg(long, env = "SHOAL_REGION")]
    pub region: Option<Region>,
    /// Tiers of the node: edge, regional, shield; must agree with its certificate.
    #[arg(long, env = "SHOAL_TIERS")]
    pub tiers: Option<Tiers>,
    /// Address of a running node through which this one joins; can be repeated.
    #[arg(long = "seed", env = "SHOAL_SEEDS", value_name = "HOST:PORT", value_delimiter = ',')]
    pub seeds: Vec<String>,
    /// Directory for the log and the node's identity [default: shoal-data/NAME].
    #[arg(long, env = "SHOAL_DATA_DIR", value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Directory with NAME.pem, NAME.key and ca.pem [default: DATA_DIR/tls].
    #[arg(long, env = "SHOAL_TLS_DIR", value_name = "DIR")]
    pub tls_dir: Option<PathBuf>,
    /// Form a new mesh; only for its first node.
    #[arg(long, env = "SHOAL_BOOTSTRAP")]
    pub bootstrap: bool,
    /// File with a secret that all nodes share; with it, they get their certificates from a seed.
    #[arg(long, env = "SHOAL_JOIN_SECRET_FILE", value_name = "FILE")]
    pub join_secret_file: Option<PathBuf>,
    /// How many seconds a node may serve from its cache after it has lost contact with the mesh;
    /// cannot be changed later [default: 10].
    #[arg(long, env = "SHOAL_LEASE", value_name = "SECONDS", requires = "bootstrap")]
    #[arg(value_parser = seconds)]
    pub lease: Option<u64>,
    /// How many seconds a node without a lease reuses a revalidation; purges wait a little longer
    /// than that for a dead node; cannot be changed later [default: 1].
    #[arg(long, env = "SHOAL_RECHECK", value_name = "SECONDS", requires = "bootstrap")]
    #[arg(value_parser = seconds)]
    pub recheck: Option<u64>,
    /// Newest protocol to use with other nodes, for upgrades in two steps [default: the newest].
    #[arg(long, env = "SHOAL_PROTOCOL", value_name = "NUMBER")]
    pub protocol: Option<u16>,
    /// Share of objects that the node owns, where an average node has 100 [default: by cache size].
    #[arg(long, env = "SHOAL_CAPACITY")]
    pub capacity: Option<u32>,
    /// The site and the path of `shoal serve --origin`, if that is a folder or socket.
    #[arg(skip)]
    pub local_origin: Option<(String, String)>,
    /// The site and the values of `shoal serve --allow`.
    #[arg(skip)]
    pub local_origin_allow: Option<(String, Vec<String>)>,
    /// UDP address for peers [default: 7400].
    #[arg(long, env = "SHOAL_LISTEN", value_name = "ADDR")]
    pub listen: Option<SocketAddr>,
    /// Address or DNS name under which peers reach the node, if it is not that of --listen.
    #[arg(long, env = "SHOAL_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<Advertise>,
    /// TCP address for viewers [default: 8080].
    #[arg(long, env = "SHOAL_HTTP", value_name = "ADDR")]
    pub http: Option<SocketAddr>,
    /// TCP and UDP address for viewers who use TLS [default: none].
    #[arg(long, env = "SHOAL_HTTPS", value_name = "ADDR")]
    pub https: Option<SocketAddr>,
    /// TCP address of the admin API [default: 127.0.0.1:7480].
    #[arg(long, env = "SHOAL_ADMIN_LISTEN", value_name = "ADDR")]
    pub admin_listen: Option<SocketAddr>,
    /// File with the token for the admin port; required unless that is on loopback.
    #[arg(long, env = "SHOAL_ADMIN_TOKEN_FILE", value_name = "FILE")]
    pub admin_token_file: Option<PathBuf>,
    /// Memory for the cache, in MiB [default: 256, or half of a container's limit if that is less].
    #[arg(long, visible_alias = "memory", env = "SHOAL_MEMORY_MIB", value_name = "MIB")]
    pub memory_mib: Option<u64>,
    /// Disk space for the cache, in GiB, in DATA_DIR/cache [default: none].
    #[arg(long, visible_alias = "disk", env = "SHOAL_DISK_GIB", value_name = "GIB")]
    pub disk_gib: Option<f64>,
    /// Program for DNS providers of the kind `program` [default: none].
    #[arg(long, env = "SHOAL_DNS_PROGRAM", value_name = "FILE")]
    pub dns_program: Option<PathBuf>,
    /// Distance between voters [default: wan].
    #[arg(long, env = "SHOAL_RAFT_DISTANCE", value_enum)]
    pub raft_distance: Option<Distance>,
    /// Format of the log [default: text].
    ///
    /// The variable SHOAL_LOG works, too.
    #[arg(long, env = "SHOAL_LOG_FORM", value_enum, hide_default_value = true)]
    #[arg(default_value = LogForm::of_earlier_variable())]
    pub log_form: Option<LogForm>,
    /// What is logged; each level includes those before it [default: info].
    ///
    /// For developers, RUST_LOG replaces it, except for the lines about requests.
    #[arg(long, env = "SHOAL_LOG_LEVEL", value_enum)]
    pub log_level: Option<LogLevel>,
}
