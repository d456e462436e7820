//! What operators ask of a running process, by signal or through the admin API: reload, restart
//! and stop.

use std::sync::Arc;

use machine::Machine;
use manage::NodeSetup;
use manage::view::{Process, Reloaded};
use offload::spawn_blocking;
use parking_lot::{Mutex, MutexGuard};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::lifecycle::reload::Reloader;
use crate::lifecycle::restart;
use crate::listeners::sockets::{self, Binding, Sockets};
use crate::system::systemd;

/// Why a process stops serving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// The ports close.
    Close,
    /// The service manager keeps the ports open, and starts the next process.
    HandOver,
    /// This process executes the installed program.
    Exec,
}

/// Handlers for the signals of a node, which would end it otherwise.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    reload: Signal,
    restart: Signal,
}

impl Signals {
    pub(crate) fn install() -> std::io::Result<Signals> {
        // A file size limit must fail a write, like a full disk, and not kill the process. Hooks
        // written for nginx send SIGUSR1 to reopen logs, which a node rotates by itself.
        drop(signal(SignalKind::from_raw(rustix::process::Signal::XFSZ.as_raw()))?);
        drop(signal(SignalKind::user_defined1())?);
        Ok(Signals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            reload: signal(SignalKind::hangup())?,
            restart: signal(SignalKind::user_defined2())?,
        })
    }

    /// Handles signals and requests until one of them stops the process.
    pub(crate) async fn next_stop(&mut self, control: &Arc<Control>) -> Stop {
        let Signals { terminate, interrupt, reload, restart } = self;
        let requests = async {
            loop {
                // Both log their outcome.
                tokio::select! {
                    biased;
                    _ = reload.recv() => drop(control.clone().reload().await),
                    _ = restart.recv() => drop(control.clone().restart().await),
                }
            }
        };
        tokio::select! {
            biased;
            _ = terminate.recv() => control.stop(false),
            // The service's RestartKillSignal; every release stops gracefully on it.
            _ = interrupt.recv() => control.stop(systemd::is_listening()),
            () = control.restart.cancelled() => Stop::Exec,
            () = requests => Stop::Close,
        }
    }

    /// Waits for SIGTERM or SIGINT.
    pub(crate) async fn stop(&mut self) {
        tokio::select! {
            biased;
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// Reloads and restarts this process.
pub(crate) struct Control {
    reloader: Reloader,
    sockets: Arc<Mutex<Sockets>>,
    started_at_ms: u64,
    restart: CancellationToken,
}

impl Control {
    pub(crate) fn new(reloader: Reloader, sockets: Arc<Mutex<Sockets>>) -> Arc<Control> {
        let started_at_ms = u64::try_from(Machine.since_1970().as_millis()).unwrap_or(u64::MAX);
        Arc::new(Control { reloader, sockets, started_at_ms, restart: CancellationToken::new() })
    }

    pub(crate) fn process(&self) -> Process {
        Process {
            node: self.reloader.started.name.to_string(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            pid: std::process::id(),
            started_at_ms: self.started_at_ms,
            drain_seconds: self.reloader.viewers.borrow().limits.drain.as_secs(),
        }
    }

    pub(crate) fn setup(&self) -> NodeSetup {
        let config = &self.reloader.started;
        let disk_bytes = config.cache.disks.iter().map(|disk| disk.bytes).max().unwrap_or(0);
        NodeSetup { http: Some(config.http), https: config.https, disk_bytes }
    }

    /// Reads the settings again, and logs the outcome.
    pub(crate) async fn reload(self: Arc<Control>) -> Result<Reloaded, String> {
        let outcome = spawn_blocking(move || self.reloader.reload()).await;
        let reloaded = outcome.unwrap_or_else(|panic| Err(panic.into()));
        let reloaded = reloaded.map_err(|error| failed("not reloaded", &error))?;
        let [applied, needs_restart, overridden] =
            [&reloaded.applied, &reloaded.needs_restart, &reloaded.overridden]
                .map(|keys| (!keys.is_empty()).then(|| keys.join(", ")));
        tracing::info!(applied, "settings reloaded");
        if let Some(keys) = &needs_restart {
            tracing::warn!(keys, "these settings change only with a restart: run `shoal restart`");
        }
        if let Some(keys) = overridden {
            tracing::warn!(keys, "these settings have no effect: a flag or variable sets them");
        }
        systemd::status(
            &needs_restart.map(|keys| format!("needs a restart: {keys}")).unwrap_or_default(),
        );
        Ok(reloaded)
    }

    /// Begins a restart, if the installed program accepts the settings.
    pub(crate) async fn restart(self: Arc<Control>) -> Result<(), String> {
        self.check_restart().await.map_err(|error| failed("not restarted", &error))?;
        self.restart.cancel();
        Ok(())
    }

    async fn check_restart(&self) -> anyhow::Result<()> {
        let started = &self.reloader.started;
        restart::check_installed(&started.source).await?;
        // Fails if the file has keys that only the installed program knows.
        let Ok(config) = started.source.load_again() else { return Ok(()) };
        if config.listen.port() != started.listen.port() {
            sockets::check_free(Binding::Udp(config.listen))?;
        }
        self.sockets().check_for(&config)
    }

    fn stop(&self, is_restart: bool) -> Stop {
        match is_restart || self.sockets().has_activated() {
            true => Stop::HandOver,
            false => Stop::Close,
        }
    }

    /// Closes the duplicates of the sockets, so that new viewers are refused and go elsewhere.
    pub(crate) fn close_sockets(&self) {
        let sockets = std::mem::take(&mut *self.sockets());
        sockets.own().for_each(|(name, _)| systemd::release(name));
    }

    fn sockets(&self) -> MutexGuard<'_, Sockets> {
        self.sockets.lock()
    }
}

/// Logs `error`, and returns it as text.
fn failed(what: &str, error: &anyhow::Error) -> String {
    let error = format!("{error:#}");
    tracing::error!(error, "{what}: the node goes on as before");
    systemd::status(&format!("{what}: {error}"));
    error
}
