//! `shoal tunnel run`: keeps connections to the nearest nodes, and follows the mesh as it changes.
//!
//! While it has too few, it dials all other nodes that it knows at once, and keeps those that answer
//! first. With enough, it dials each new node once, and keeps it too if it is much nearer than all
//! of them. A silent node is dialled again beside its connection, since it may have restarted. The
//! connector stores nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{bail, ensure};
use flow::nearest::is_much_faster;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use model::limits::tunnels::UPLINKS;
use model::{DefinitionName, NodeName, TokenSecret};
use node::logging::{self, LogForm, LogLevel};
use parking_lot::Mutex;
use serde_json::json;
use terminal::{output, signals};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use transport::tunnel::{Connect, TunnelError, Uplink};
use wire::tunnel::{ConnectorHello, TunnelToken, Welcome};

use super::target::Target;

/// The pause between two rounds of dialling. It doubles until the nodes change.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The longest pause without any connection.
const PAUSE_OFFLINE_MAX: Duration = Duration::from_secs(2);
/// For how long nodes may refuse the token before that is final: one may be behind the log.
const REFUSED_MAX: Duration = Duration::from_secs(3);
/// How long requests that have begun during a drain get after it.
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);
const TOKEN_FILE_BYTES_MAX: usize = 4 * 1024;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The token that `shoal tunnel create` printed, a file that has it, or - for standard input.
    #[arg(env = "SHOAL_TUNNEL_TOKEN", hide_env_values = true)]
    token: String,
    /// The origin: HOST:PORT, a folder such as ./dist, or unix:PATH. The mesh can reach nothing else
    /// from here.
    #[arg(long, value_name = "ADDRESS", value_parser = Target::parse)]
    to: Target,
    /// What the folder serves besides: a name that begins with a dot, such as .net, or a path outside
    /// to which its links may lead; may be repeated.
    #[arg(long, value_name = "NAME|PATH")]
    allow: Vec<folder::Allowance>,
    /// The UDP address of a node, beside those in the token; may be repeated.
    #[arg(long = "node", value_name = "HOST:PORT")]
    nodes: Vec<String>,
    /// Seconds for which requests in progress may go on after SIGTERM or Ctrl-C.
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    drain_seconds: u32,
}

type Dialled = (SocketAddr, Result<Uplink, TunnelError>);

struct Connector {
    token: TunnelToken,
    hello: ConnectorHello,
    named: Vec<String>,
    connect: Connect,
    log: Arc<Log>,
    /// What the last node has told.
    nodes: Vec<(NodeName, SocketAddr)>,
    /// Who has answered at each address.
    names: BTreeMap<SocketAddr, NodeName>,
    /// The RTT of the last handshake with each node.
    rtts: BTreeMap<NodeName, Duration>,
    uplinks: BTreeMap<NodeName, Arc<Uplink>>,
    /// The nodes of `uplinks` that have accepted the token, with the tunnel's name.
    welcomed: BTreeMap<NodeName, DefinitionName>,
    /// Silent ones that were replaced. They may still have requests.
    replaced: Vec<Arc<Uplink>>,
    sessions: JoinSet<(Arc<Uplink>, TunnelError)>,
    drains: JoinSet<()>,
    refused_since: Option<Instant>,
}

/// Prints what happens, but nothing twice in a row about the same thing.
struct Log {
    is_json: bool,
    last: Mutex<BTreeMap<String, String>>,
}

/// The connector's token no longer works, so a restart would not help.
#[derive(Debug, thiserror::Error)]
#[error("{}: get another one with `shoal tunnel create`", TunnelError::Revoked)]
pub(crate) struct Revoked;

/// Runs until it is told to stop, or its token is revoked.
pub(super) async fn run(
    Arguments { token, to, allow, nodes, drain_seconds }: Arguments,
    is_json: bool,
) -> anyhow::Result<()> {
    let private =
        [token.as_str(), "shoal-data"].map(PathBuf::from).into_iter().filter(|it| it.exists());
    let to = match to {
        Target::Local(local) => Target::Local(local.limited(&allow, &Vec::from_iter(private))?),
        tcp @ Target::Tcp(_) => {
            ensure!(allow.is_empty(), "--allow is only for a folder");
            tcp
        }
    };
    let token = read_token(&token)?;
    for name in &nodes {
        let has_port = model::Authority::parse(name).is_ok_and(|it| it.port.is_some());
        ensure!(has_port, "--node {name}: expected HOST:PORT");
    }
    let log = Arc::new(Log { is_json, last: Mutex::default() });
    let hello = ConnectorHello { secret: token.secret, id: rand::random::<u32>().into() };
    log.say(
        "started",
        "connector",
        format!("connector {:08x} for {to}; Ctrl-C stops it", hello.id),
    );
    // A folder logs the lines of `_redirects` and `_headers` that it leaves out.
    let form = if is_json { LogForm::Json } else { LogForm::Text };
    let _warnings = logging::start(logging::Log { form, level: LogLevel::Warn });
    if let Target::Local(local) = &to {
        local.watch();
    }
    let connect = connect(to, log.clone());
    // Says at once if nothing listens there.
    drop(connect().await);
    let mut connector = Connector {
        token,
        hello,
        named: nodes,
        connect,
        log,
        nodes: Vec::new(),
        names: BTreeMap::new(),
        rtts: BTreeMap::new(),
        uplinks: BTreeMap::new(),
        welcomed: BTreeMap::new(),
        replaced: Vec::new(),
        sessions: JoinSet::new(),
        drains: JoinSet::new(),
        refused_since: None,
    };
    let stop = signals::stop()?;
    tokio::select! {
        biased;
        () = stop => {}
        ended = connector.run() => ended?,
    }
    let stop = signals::stop()?;
    let message =
        format!("draining for at most {drain_seconds} s; a second signal stops it at once");
    connector.log.say("draining", "connector", message);
    tokio::select! {
        () = stop => {}
        () = connector.drain(Duration::from_secs(drain_seconds.into())) => {}
    }
    join_all(connector.all_uplinks().map(|uplink| uplink.close())).await;
    Ok(())
}

pub(crate) fn read_token(given: &str) -> anyhow::Result<TunnelToken> {
    if TokenSecret::resembles(given) || given.contains('@') {
        return Ok(given.parse()?);
    }
    let text = text::read_or_stdin(Path::new(given), TOKEN_FILE_BYTES_MAX)?;
    // The file may have the whole command.
    Ok(text
        .split_whitespace()
        .find(|word| TokenSecret::resembles(word))
        .unwrap_or_default()
        .parse()?)
}

fn connect(target: Target, log: Arc<Log>) -> Connect {
    let target = Arc::new(target);
    Arc::new(move || {
        let target = target.clone();
        let log = log.clone();
        Box::pin(async move {
            let connected = target.connect().await;
            match &connected {
                Ok(_) => log.say("origin-up", "origin", format!("{target} accepts connections")),
                Err(reason) => log.say("origin-down", "origin", reason.clone()),
            }
            connected
        })
    })
}

impl Connector {
    async fn run(&mut self) -> anyhow::Result<()> {
        let (sender, mut welcomes) = mpsc::channel(4 * UPLINKS);
        let mut dials: FuturesUnordered<BoxFuture<'static, Dialled>> = FuturesUnordered::new();
        let mut pause = PAUSE_MIN;
        let mut due = Instant::now();
        loop {
            while self.drains.try_join_next().is_some() {}
            if self.note_silence() {
                due = due.min(Instant::now() + PAUSE_MIN);
            }
            tokio::select! {
                biased;
                Some((node, welcome)) = welcomes.recv() => {
                    if self.note_welcome(node, welcome) {
                        pause = PAUSE_MIN;
                        due = Instant::now();
                    }
                }
                Some(ended) = self.sessions.join_next() => {
                    let (uplink, error) = ended?;
                    if self.note_end(&uplink, &error)? {
                        pause = PAUSE_MIN;
                        due = Instant::now() + pause;
                    }
                }
                Some(dialled) = dials.next() => self.note_dialled(dialled, &sender),
                () = sleep_until(due), if dials.is_empty() => {
                    let authority = self.token.authority;
                    let dial = |to| Uplink::dial(to, authority).map(move |it| (to, it)).boxed();
                    dials.extend(self.candidates().await.into_iter().map(dial));
                    pause = pause.min(if self.welcomed.is_empty() { PAUSE_OFFLINE_MAX } else { PAUSE_MAX });
                    due = Instant::now() + pause;
                    pause *= 2;
                }
                () = sleep(PAUSE_MIN) => {}
            }
        }
    }

    /// Waits for the requests in progress.
    async fn drain(&self, limit: Duration) {
        let began = Instant::now();
        drop(timeout(limit, join_all(self.all_uplinks().map(|it| it.drain()))).await);
        let rest = limit.saturating_sub(began.elapsed()).max(FINISH_TIMEOUT.min(limit));
        drop(timeout(rest, join_all(self.all_uplinks().map(|it| it.finish()))).await);
    }

    /// Says which nodes answer. Returns whether any is silent.
    fn note_silence(&self) -> bool {
        for (node, tunnel) in &self.welcomed {
            let (event, text) = match self.uplinks.get(node).is_none_or(|it| it.is_silent()) {
                true => {
                    ("disconnected", format!("not connected to {node}: {}", TunnelError::Silent))
                }
                false => ("connected", format!("tunnel {tunnel} is connected to {node}")),
            };
            self.log.say(event, node.as_str(), text);
        }
        self.uplinks.values().any(|it| it.is_silent())
    }

    fn all_uplinks(&self) -> impl Iterator<Item = &Arc<Uplink>> {
        self.uplinks.values().chain(&self.replaced)
    }

    /// The addresses to dial. Those of the token count only while no node tells of better ones.
    async fn candidates(&self) -> BTreeSet<SocketAddr> {
        let told = self.nodes.iter().filter(|(name, _)| self.wants(name));
        let mut all: BTreeSet<_> = told.map(|(_, address)| *address).collect();
        if self.welcomed.is_empty() {
            all.extend(&self.token.addresses);
        }
        for name in &self.named {
            match tokio::net::lookup_host(name).await {
                Ok(addresses) => all.extend(addresses),
                Err(error) => self.log.say("unreachable", name, format!("--node {name}: {error}")),
            }
        }
        all.retain(|address| self.names.get(address).is_none_or(|name| self.wants(name)));
        all
    }

    /// Whether a connection to `node` is missing, or may be much shorter than all present ones.
    fn wants(&self, node: &NodeName) -> bool {
        let rtt = self.rtts.get(node).copied().unwrap_or_default();
        let is_nearer = self.uplinks.values().all(|it| is_much_faster(rtt, it.lowest_rtt()));
        // One more, since a silent node may be dead.
        let needs_spare =
            self.uplinks.len() == UPLINKS && self.uplinks.values().any(|it| it.is_silent());
        match self.uplinks.get(node) {
            Some(uplink) => uplink.is_silent(),
            None => self.uplinks.len() < UPLINKS || is_nearer || needs_spare,
        }
    }

    fn note_dialled(
        &mut self,
        (address, dialled): Dialled,
        welcomes: &mpsc::Sender<(NodeName, Welcome)>,
    ) {
        let uplink = match dialled {
            Ok(uplink) => Arc::new(uplink),
            Err(error) => {
                let text = format!("cannot connect to {address}: {error}");
                return self.log.say("unreachable", &address.to_string(), text);
            }
        };
        let node = uplink.node.clone();
        self.log.last.lock().remove(&address.to_string());
        self.names.insert(address, node.clone());
        self.rtts.insert(node.clone(), uplink.lowest_rtt());
        if !self.wants(&node) {
            return;
        }
        if let Some(old) = self.uplinks.insert(node.clone(), uplink.clone()) {
            self.replaced.push(old.clone());
            self.welcomed.remove(&node);
            self.drains.spawn(async move { old.retire().await });
        }
        let hello = self.hello.clone();
        let connect = self.connect.clone();
        let welcomes = welcomes.clone();
        self.sessions.spawn(async move {
            // If too many wait, another node has told the same.
            let welcomed = |welcome| drop(welcomes.try_send((node.clone(), welcome)));
            let error = uplink.serve(&hello, connect, &welcomed).await;
            (uplink, error)
        });
    }

    /// Returns whether the nodes have changed.
    fn note_welcome(&mut self, node: NodeName, Welcome { tunnel, nodes }: Welcome) -> bool {
        self.refused_since = None;
        self.welcomed.insert(node, tunnel);
        std::mem::replace(&mut self.nodes, nodes) != self.nodes
    }

    /// Returns whether the connection had worked.
    fn note_end(&mut self, uplink: &Arc<Uplink>, error: &TunnelError) -> anyhow::Result<bool> {
        if self.replaced.extract_if(.., |it| Arc::ptr_eq(it, uplink)).next().is_some() {
            return Ok(false);
        }
        let node = &uplink.node;
        self.uplinks.remove(node);
        let had_worked = self.welcomed.remove(node).is_some();
        self.log.say("disconnected", node.as_str(), format!("not connected to {node}: {error}"));
        if *error == TunnelError::Revoked
            && self.welcomed.is_empty()
            && self.refused_since.get_or_insert_with(Instant::now).elapsed() >= REFUSED_MAX
        {
            bail!(Revoked);
        }
        Ok(had_worked)
    }
}

impl Log {
    fn say(&self, event: &str, about: &str, message: String) {
        if self.last.lock().insert(about.to_owned(), message.clone()).as_ref() == Some(&message) {
            return;
        }
        match self.is_json {
            true => output::json(json!({ "event": event, "message": message })),
            false => output::line(message),
        }
    }
}
