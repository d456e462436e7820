//! A service with its unit, its user and its program.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use machine::Machine;

use super::changes::{Changes, remove};

/// The first line of our units. The package looks for it, and replaces such a unit by its own.
const MARKER: &str = "# Written by shoal service install.\n";
const UNITS: &str = "/etc/systemd/system";
const PROGRAM: &str = "/usr/local/bin/shoal";
const PACKAGED_PROGRAM: &str = "/usr/bin/shoal";
const PACKAGED_UNITS: [&str; 2] = ["/usr/lib/systemd/system", "/lib/systemd/system"];
/// How long a service must run to count as started. Nodes refuse a connector's token within 3 s.
const SETTLING: Duration = Duration::from_secs(4);

pub(super) const NODE: Service =
    Service { name: "shoal", home: crate::command::serve::SERVICE_DATA_DIR };
pub(super) const CONNECTOR: Service = Service { name: "shoal-tunnel", home: "/nonexistent" };

/// A service. Its user has the same name.
#[derive(Clone, Copy)]
pub(super) struct Service {
    pub(super) name: &'static str,
    home: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Owner {
    pub(super) user: u32,
    pub(super) group: u32,
}

/// `systemctl` may exist where systemd does not run (`sd_booted(3)`).
pub(super) fn ensure_running() -> anyhow::Result<()> {
    ensure!(
        Path::new("/run/systemd/system").is_dir(),
        "this machine does not run systemd: have its own supervisor run `shoal serve --data-dir DIR`"
    );
    Ok(())
}

/// The output of a program that must succeed.
pub(super) fn run(program: &str, arguments: &[&str]) -> anyhow::Result<String> {
    // `su` without a login leaves the directories of root's programs out.
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
    let ended =
        Command::new(program).args(arguments).env("PATH", path).stdin(Stdio::null()).output();
    let ended = ended.with_context(|| format!("cannot run {program}"))?;
    let reason = String::from_utf8_lossy(&ended.stderr);
    ensure!(ended.status.success(), "{program} {}: {}", arguments.join(" "), reason.trim());
    Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned())
}

/// Gives files that were moved or copied the SELinux labels of their new place, where there are any.
pub(super) fn relabel(path: &str) {
    drop(run("restorecon", &["-R", path]));
}

/// Returns the path at which services find the program.
pub(super) fn install_program(changes: &mut Changes) -> anyhow::Result<&'static str> {
    if NODE.packaged_unit().is_some() && Path::new(PACKAGED_PROGRAM).exists() {
        if std::env::current_exe()? != Path::new(PACKAGED_PROGRAM) {
            changes.say(format!(
                "the service runs the package's {PACKAGED_PROGRAM}, not this program"
            ));
        }
        return Ok(PACKAGED_PROGRAM);
    }
    // A copy has neither the capabilities of `setcap`, nor the label of a home.
    if changes.write(Path::new(PROGRAM), &fs::read("/proc/self/exe")?, 0o755)? {
        relabel(PROGRAM);
        changes.say(format!("copied the program to {PROGRAM}"));
    }
    Ok(PROGRAM)
}

impl Service {
    fn unit(self) -> PathBuf {
        format!("{UNITS}/{}.service", self.name).into()
    }

    /// The settings that depend on this machine's files. They stay if the package takes over.
    pub(super) fn paths_file(self) -> PathBuf {
        format!("{UNITS}/{}.service.d/paths.conf", self.name).into()
    }

    fn packaged_unit(self) -> Option<PathBuf> {
        let mut all =
            PACKAGED_UNITS.iter().map(|it| PathBuf::from(format!("{it}/{}.service", self.name)));
        all.find(|it| it.exists())
    }

    /// Its unit, if this command has written that.
    pub(super) fn own_unit(self) -> Option<String> {
        fs::read_to_string(self.unit()).ok().filter(|it| it.starts_with(MARKER))
    }

    pub(super) fn is_installed(self) -> bool {
        self.unit().exists() || self.packaged_unit().is_some()
    }

    pub(super) fn user(self) -> Option<Owner> {
        let entry = run("getent", &["passwd", self.name]).ok()?;
        let mut ids = entry.split(':').skip(2).map(str::parse);
        Some(Owner { user: ids.next()?.ok()?, group: ids.next()?.ok()? })
    }

    /// Creates the user unless it exists. It is never removed, since files may have its id.
    pub(super) fn create_user(self, changes: &mut Changes) -> anyhow::Result<Owner> {
        let name = self.name;
        if self.user().is_none() {
            let home = ["--home-dir", self.home, "--no-create-home"];
            // The group may be there already, for the accounts that manage a node.
            run("groupadd", &["--force", "--system", name])?;
            let account = ["--system", "--gid", name, "--shell", "/usr/sbin/nologin", name];
            run("useradd", &[&home[..], &account].concat())?;
            changes.say(format!("created the user {name}"));
        }
        self.user().with_context(|| format!("there is no user {name}"))
    }

    /// Writes the unit, unless the package or the operator has one. Returns whether it has.
    pub(super) fn write_unit(self, unit: &str, changes: &mut Changes) -> anyhow::Result<bool> {
        if self.is_installed() && self.own_unit().is_none() {
            return Ok(false);
        }
        if changes.write(&self.unit(), format!("{MARKER}{unit}").as_bytes(), 0o644)? {
            changes.say(format!("wrote {}", self.unit().display()));
        }
        Ok(true)
    }

    /// Makes the last step of an undo put the service into its present state. Call it first.
    pub(super) fn remember_state(self, changes: &mut Changes) {
        let was_active = self.control("is-active").is_ok();
        let is_new = !self.is_installed();
        changes.on_undo(move || {
            let settings = self.paths_file().with_file_name("");
            let created = ["/var/cache", "/var/log"].map(|it| Path::new(it).join(self.name));
            // Only empty directories go.
            created
                .into_iter()
                .filter(|_| is_new)
                .chain([settings])
                .for_each(|it| drop(fs::remove_dir(it)));
            run("systemctl", &["daemon-reload"])?;
            drop(self.control("reset-failed"));
            if was_active { self.control("start").map(drop) } else { Ok(()) }
        });
    }

    /// Starts or restarts it, now and at every boot.
    pub(super) async fn start(self, changes: &mut Changes) -> anyhow::Result<()> {
        run("systemctl", &["daemon-reload"])?;
        let was_enabled = self.control("is-enabled").is_ok();
        self.control("enable")?;
        changes.on_undo(move || {
            self.control("stop")?;
            if was_enabled { Ok(()) } else { self.control("disable").map(drop) }
        });
        drop(self.control("reset-failed"));
        let since = format!("--since=@{}", Machine.since_1970().as_secs());
        let process = || run("systemctl", &["show", "--value", "--property=MainPID", self.name]);
        if self.control("restart").is_ok() {
            let first = process()?;
            terminal::output::progress(format!("checking that {} keeps running", self.name));
            tokio::time::sleep(SETTLING).await;
            if first != "0" && process()? == first {
                changes
                    .say(format!("started the service {}, which also starts at boot", self.name));
                return Ok(());
            }
        }
        drop(self.control("stop"));
        drop(run("journalctl", &["--sync"]));
        let log = run("journalctl", &["--unit", self.name, &since, "--output=cat", "--lines=12"]);
        bail!("the service {} does not start:\n{}", self.name, log.unwrap_or_default())
    }

    /// Stops it, and removes what [`Service::write_unit`] and [`install_program`] have written.
    pub(super) fn remove(self, changes: &mut Changes) -> anyhow::Result<()> {
        if self.is_installed() {
            run("systemctl", &["disable", "--now", self.name])?;
            changes
                .say(format!("stopped the service {}, which no longer starts at boot", self.name));
        }
        let unit = self.own_unit();
        let other = if self.name == NODE.name { CONNECTOR } else { NODE };
        // The program that runs this may be the only one on the machine.
        let is_program_unused = unit.as_ref().is_some_and(|it| it.contains(PROGRAM))
            && !other.is_installed()
            && std::env::current_exe()? != Path::new(PROGRAM);
        let files = [
            unit.map(|_| self.unit()),
            Some(self.paths_file()),
            is_program_unused.then(|| PROGRAM.into()),
        ];
        for file in files.into_iter().flatten() {
            if remove(&file)? {
                changes.say(format!("removed {}", file.display()));
            }
        }
        // It stays if the operator has settings there.
        self.paths_file().parent().map(fs::remove_dir);
        if self.packaged_unit().is_some() {
            changes.say("the package stays: `sudo apt purge shoal` removes it".to_owned());
        }
        run("systemctl", &["daemon-reload"]).map(drop)
    }

    fn control(self, verb: &str) -> anyhow::Result<String> {
        run("systemctl", &[verb, self.name])
    }
}
