//! One node process: it can be started, killed without warning, and started again with the same
//! data directory.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::Context;
use rustix::process::Signal;
use tokio::process::Command;

use crate::{CheckedChild, PanicCheck, Spec, Wires, ports};

/// The number of checks, one millisecond apart, until a stopped process must have stopped.
const STOP_LOOKS_MAX: usize = 2_000;

/// A node's process, running or not.
pub struct Process {
    /// Its name, region and tiers.
    pub spec: Spec,
    /// The address for peers: that of its relay, if it has one.
    pub mesh_address: SocketAddr,
    /// The address for viewers.
    pub http: SocketAddr,
    /// The address for operators.
    pub admin: SocketAddr,
    program: PathBuf,
    arguments: Vec<String>,
    log: PathBuf,
    child: Option<CheckedChild>,
}

impl Process {
    /// Chooses the ports, but does not start the process. Without a seed, the node forms the mesh.
    pub(super) fn new(
        directory: &Path,
        program: &Path,
        spec: Spec,
        seed: Option<SocketAddr>,
        wires: Option<&Wires>,
        flags: &[&str],
    ) -> anyhow::Result<Process> {
        let free = || ports::free().map(|port| SocketAddr::from((spec.address, port)));
        let (listen, http, admin) = (free()?, free()?, free()?);
        let mesh_address = match wires {
            None => listen,
            Some(wires) => {
                let relay = free()?;
                wires.front(&spec.name, listen, relay)?;
                relay
            }
        };
        let data_dir = directory.join(spec.name.as_str());
        let origin_of_mesh = match seed {
            Some(seed) => format!("--seed={seed}"),
            None => "--bootstrap".into(),
        };
        let mut arguments = vec![
            "node".into(),
            format!("--name={}", spec.name),
            format!("--tls-dir={}", directory.join("tls").display()),
            format!("--data-dir={}", data_dir.display()),
            format!("--listen={listen}"),
            format!("--advertise={mesh_address}"),
            format!("--http={http}"),
            format!("--admin-listen={admin}"),
            origin_of_mesh,
        ];
        arguments.extend(flags.iter().map(|flag| (*flag).to_owned()));
        arguments.extend(spec.flags.iter().cloned());
        let log = directory.join(format!("{}.log", spec.name));
        let program = program.to_owned();
        Ok(Process { spec, mesh_address, http, admin, program, arguments, log, child: None })
    }

    /// Starts the process; its log is appended to a file. If it panics, so does the caller, once
    /// the process is killed, waited for or dropped.
    pub fn start(&mut self) -> anyhow::Result<()> {
        let log = File::options().create(true).append(true).open(&self.log)?;
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).stdin(Stdio::null()).kill_on_drop(true);
        command.stdout(log.try_clone()?).stderr(log);
        for (variable, _) in std::env::vars().filter(|(name, _)| name.starts_with("SHOAL_")) {
            command.env_remove(variable);
        }
        command.envs(self.spec.environment.iter().cloned());
        command.envs(self.spec.workers.map(|count| ("TOKIO_WORKER_THREADS", count.to_string())));
        let child = command.spawn().with_context(|| self.program.display().to_string())?;
        self.child = Some(CheckedChild::new(child, &self.log)?);
        Ok(())
    }

    /// Uses another version of the program from the next start on.
    pub fn upgrade(&mut self, program: &Path) {
        self.program = program.to_owned();
    }

    /// Sets or replaces the flag `--name` from the next start on.
    pub fn set_flag(&mut self, name: &str, value: impl std::fmt::Display) {
        let start = format!("--{name}=");
        self.arguments.retain(|argument| !argument.starts_with(&start));
        self.arguments.push(format!("{start}{value}"));
    }

    /// Gives it another address for peers from the next start on.
    pub fn relocate(&mut self) -> anyhow::Result<()> {
        self.mesh_address = SocketAddr::from((self.spec.address, ports::free()?));
        self.set_flag("listen", self.mesh_address);
        self.set_flag("advertise", self.mesh_address);
        Ok(())
    }

    /// Everything that it has logged.
    pub fn log(&self) -> anyhow::Result<String> {
        std::fs::read_to_string(&self.log).with_context(|| self.log.display().to_string())
    }

    /// A check for a test that shares the process with others, and so never drops it.
    pub fn panic_check(&self) -> anyhow::Result<PanicCheck> {
        PanicCheck::of(&self.log).with_context(|| self.log.display().to_string())
    }

    /// Where it serves viewers with TLS, as it has logged.
    pub fn https(&self) -> anyhow::Result<SocketAddr> {
        let log = self.log()?;
        let (_, last) = log.rsplit_once("https=").with_context(|| format!("no HTTPS: {log}"))?;
        Ok(last.split_whitespace().next().unwrap_or_default().parse()?)
    }

    /// Whether it was started and not killed.
    pub fn is_running(&self) -> bool {
        self.child.is_some()
    }

    /// Its process id.
    pub fn id(&self) -> Option<u32> {
        self.child.as_ref()?.id()
    }

    /// Sends SIGKILL: the process cannot say goodbye or flush anything.
    pub async fn kill(&mut self) -> anyhow::Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill().await?;
        }
        Ok(())
    }

    /// Sends SIGKILL, and immediately starts a new process with the same data directory and ports.
    /// Does not wait until it is ready.
    pub async fn restart(&mut self) -> anyhow::Result<()> {
        self.kill().await?;
        self.start()
    }

    /// Sends SIGSTOP, and returns when all threads have stopped. The kernel still accepts
    /// connections and datagrams for the process, and its clocks continue.
    pub async fn pause(&self) -> anyhow::Result<()> {
        self.signal(Signal::STOP)?;
        let id = self.id().context("it does not run")?;
        for _ in 0..STOP_LOOKS_MAX {
            if is_stopped(id) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        anyhow::bail!("{} does not stop", self.spec.name)
    }

    /// Sends SIGCONT: the process continues where it was stopped.
    pub fn resume(&self) -> anyhow::Result<()> {
        self.signal(Signal::CONT)
    }

    /// Waits for the process to end by itself, and returns whether it succeeded.
    pub async fn ended(&mut self) -> anyhow::Result<bool> {
        match self.child.take() {
            Some(mut child) => Ok(child.wait().await?.success()),
            None => Ok(true),
        }
    }

    /// Sends it a signal.
    pub fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let id = self.id().context("it does not run")?;
        let id = rustix::process::Pid::from_raw(i32::try_from(id)?).context("no process")?;
        rustix::process::kill_process(id, signal)?;
        Ok(())
    }

    /// The end of its log, for error messages.
    pub fn last_log_lines(&self) -> String {
        let text = std::fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(12)..].join("\n")
    }
}

/// Whether every thread of a process is stopped. In `stat`, the state follows the name, which is in
/// parentheses.
fn is_stopped(id: u32) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{id}/task")) else { return false };
    threads.flatten().all(|thread| {
        let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        stat.rsplit_once(") ").is_none_or(|(_, rest)| rest.starts_with('T'))
    })
}
