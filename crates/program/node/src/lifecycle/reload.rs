//! Applies changed settings to a running node.
//!
//! Everything that can fail comes first, so a mistake changes nothing.

use std::sync::Arc;

use manage::view::Reloaded;
use parking_lot::Mutex;
use pki::certificates::Supply;
use relay::LocalOrigins;
use tokio::sync::watch;

use crate::config::{Config, Effect};
use crate::lifecycle::check::Files;
use crate::serving::countries::Atlas;
use crate::serving::journal::Journal;
use crate::system::logging;

/// The keys that [`Reloader::apply`] puts into effect, besides those of folders. All others need a
/// restart.
const RELOADABLE: [&str; 10] = [
    "admin.token_file",
    "http.connections_per_viewer_max",
    "http.countries_file",
    "http.drain_seconds",
    "http.proxy_protocol",
    "http.trust_forwarded_host",
    "http.trusted_proxies",
    "https.certificate",
    "log.level",
    "tracing.sampling_rate",
];

/// The parts of a node whose settings can change.
pub(crate) struct Reloader {
    /// What the node started with.
    pub(crate) started: Arc<Config>,
    /// What it last read. The lock also keeps reloads apart.
    pub(crate) latest: Mutex<Arc<Config>>,
    pub(crate) viewers: watch::Sender<gateway::Settings>,
    pub(crate) admin_access: watch::Sender<admin::Access>,
    pub(crate) certificates: Option<Arc<tokio::sync::Mutex<Supply>>>,
    pub(crate) countries: Arc<Atlas>,
    pub(crate) journal: Arc<Journal>,
    pub(crate) certificate_files: Arc<crate::config::expiring_files::ExpiringFiles>,
    pub(crate) local_origins: Arc<LocalOrigins>,
}

impl Reloader {
    /// Reads the settings again. Blocks.
    pub(crate) fn reload(&self) -> anyhow::Result<Reloaded> {
        let mut latest = self.latest.lock();
        let config = self.started.source.load_again()?;
        let files = Files::read_all(&config)?;
        // The port stays where it is until a restart, and must not lose its token.
        let access = admin::Access::at(self.started.admin.listen, files.admin_token.clone())?;
        self.apply(&config, files, access);
        let reloaded = self.report(&latest, &config);
        *latest = Arc::new(config);
        Ok(reloaded)
    }

    fn apply(&self, config: &Config, files: Files, access: admin::Access) {
        logging::set_level(config.log.level);
        self.admin_access.send_replace(access);
        self.viewers
            .send_modify(|viewers| *viewers = config.viewer_settings(viewers.limits.connections));
        self.certificate_files.reload(config);
        self.local_origins.replace(&config.local_origins);
        self.countries.replace(&files.countries);
        if let (Some(_), Some(tracing)) = (&self.started.tracing, &config.tracing) {
            self.journal.set_traced(tracing.share);
        }
        if let (Some(supply), Some(_)) = (&self.certificates, config.https) {
            supply.blocking_lock().replace_files(files.certificates);
        }
    }

    fn report(&self, latest: &Config, config: &Config) -> Reloaded {
        let is_reloadable = |key: &str| match key.split_once('.') {
            // These do nothing until their table is switched on or off, which takes a restart.
            Some(("https", _)) if self.started.https.is_none() || config.https.is_none() => false,
            Some(("tracing", _)) if self.started.tracing.is_none() || config.tracing.is_none() => {
                false
            }
            Some(("local_origins" | "local_origins_allow", _)) => true,
            Some(_) | None => RELOADABLE.contains(&key),
        };
        // Not even its own user can read the working directory of a process with capabilities.
        let file = config.source.file().and_then(|file| std::path::absolute(file).ok());
        let mut reloaded = Reloaded {
            node: self.started.name.to_string(),
            file: file.map(|file| file.display().to_string()),
            ..Reloaded::default()
        };
        for (key, effect) in config.changes_since(&self.started) {
            match effect {
                Effect::Overridden => reloaded.overridden.push(key),
                Effect::Changed if !is_reloadable(&key) => reloaded.needs_restart.push(key),
                Effect::Changed => {}
            }
        }
        let recent = config.changes_since(latest).into_iter();
        let applied =
            recent.filter(|(key, effect)| *effect == Effect::Changed && is_reloadable(key));
        Reloaded { applied: applied.map(|(key, _)| key).collect(), ..reloaded }
    }
}
