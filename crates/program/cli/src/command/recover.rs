//! `shoal recover`: recovers a mesh that has lost most of its voters, from the data on one disk.
//!
//! It works on the data directory of a stopped node, sends nothing to others, and changes nothing
//! without `--yes`. It writes one snapshot in a new mesh epoch (`consensus::Remains`), which takes
//! precedence over everything from earlier epochs.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use adapters::{Applied, succession};
use anyhow::{Context, bail, ensure};
use consensus::{Distrust, Remains};
use control::State;
use follow::Replica;
use model::{Instance, LogPosition, Member};
use serde_json::json;

use crate::client::Globals;
use node::member_file::MemberFile;
use node::shelf::Shelf;
use node::{directory, lost_log, migration};
use terminal::output;
use terminal::table::{Fit, Table};

/// Recover a mesh that has lost most of its voters for good.
///
/// Use this only if a majority of the voters has lost its disks. If a majority can still be started
/// with its disks, the mesh continues by itself and loses nothing. First stop every node that ever
/// voted. Run this command with --plan on the regionals and shields that still have their disks,
/// choose the one with the highest log position, and run it there with --yes. The mesh then
/// continues with this node as its only voter. Commands that only the lost voters had are gone, and
/// everything that nodes have cached counts as purged. See docs/operating/recovery.md, "Forced recovery".
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Data directory of the node, which must be stopped.
    #[arg(long, env = "SHOAL_DATA_DIR", value_name = "DIR")]
    data_dir: PathBuf,
    /// Show what the disk knows and what would happen, but change nothing.
    #[arg(long = "dry-run", visible_alias = "plan", conflicts_with = "yes")]
    plan: bool,
    /// Recover the mesh.
    #[arg(long)]
    yes: bool,
    /// Instead of recovering the mesh, declare that the directory was copied while its node was
    /// stopped, and that the node has not run on the original since. Never use this for a backup.
    #[arg(long, conflicts_with_all = ["plan", "yes"])]
    moved: bool,
}

/// Runs the command.
pub(crate) async fn run(arguments: Arguments, globals: &Globals) -> anyhow::Result<()> {
    let Arguments { data_dir, plan, yes, moved } = arguments;
    let replica = Arc::new(Replica::default());
    let source = source(&data_dir)?;
    let (instance, remains) = open(&source, &replica).await?;
    if moved {
        return confirm_move(instance, remains, (&source, &data_dir), globals).await;
    }
    let recovery = Recovery::of(instance, &remains, State::clone(&replica.state()))
        .with_context(|| data_dir.display().to_string())?;
    if plan {
        globals.show(&recovery.json(), || recovery.text(&remains))?;
        remains.close().await;
        return Ok(());
    }
    if !globals.json {
        output::text(recovery.text(&remains));
    }
    ensure!(yes, "nothing was changed: add --yes to recover the mesh like this");
    let at = recovery.at;
    remains.found(instance, at.packed(), follow::encoding::encode_state(&recovery.state)).await?;
    adopt(&source, &data_dir)?;
    globals.show(&recovery.json(), || format!("recovered: the mesh continues at {at}\n"))?;
    output::note(format!(
        "next: start {} with its usual settings. On every other node that ever voted, first move \
         `raft` and `instance` out of the data directory",
        recovery.survivor.name
    ));
    Ok(())
}

/// Where the node's log is: in `lost/` if the node has given it up, and has not joined again.
fn source(data_dir: &Path) -> anyhow::Result<PathBuf> {
    let is_rejoining = MemberFile::read(data_dir)?.is_some_and(|member| member.is_rejoining);
    let lost = data_dir.join(lost_log::LOST);
    if !is_rejoining || !lost.exists() {
        return Ok(data_dir.to_owned());
    }
    let lock = std::fs::File::open(data_dir.join("raft/lock"));
    let is_running = lock.is_ok_and(|lock| lock.try_lock().is_err());
    ensure!(!is_running, "another shoal process is using {}: stop it", data_dir.display());
    Ok(lost)
}

/// Makes the log in `source` the one that the node starts with.
fn adopt(source: &Path, data_dir: &Path) -> anyhow::Result<()> {
    if source == data_dir { Ok(()) } else { lost_log::put_back(data_dir) }
}

/// Lets a node use a copy of its log under its old instance.
async fn confirm_move(
    instance: Instance,
    remains: Remains,
    (source, data_dir): (&Path, &Path),
    globals: &Globals,
) -> anyhow::Result<()> {
    if let Some(why) = remains.distrust(instance)?.filter(|why| *why != Distrust::Copied) {
        bail!("the log in {} {why}: --moved is only for an up-to-date copy", source.display());
    }
    remains.confirm(instance).await?;
    adopt(source, data_dir)?;
    let text = || format!("the node continues as instance {instance}: start it\n");
    globals.show(&json!({ "instance": instance.to_string() }), text)
}

/// Applies all log entries on the disk to `replica`, including those that may not be committed.
async fn open(data_dir: &Path, replica: &Arc<Replica>) -> anyhow::Result<(Instance, Remains)> {
    let (place, raft) = (data_dir.display(), data_dir.join("raft"));
    let instance = directory::read(data_dir)?;
    let instance = instance.filter(|_| raft.is_dir()).with_context(|| {
        format!("{place}: expected the data directory of a node, with `instance` and `raft` in it")
    })?;
    migration::ensure_done(data_dir).await?;
    let remains = Remains::open(&raft, Arc::new(Applied(replica.clone()))).await?;
    drop(Shelf::open(&raft, remains.journal(), replica).await?);
    ensure!(
        !replica.is_halted(),
        "{place}: the log has an entry that this version cannot read: use the newer one"
    );
    Ok((instance, remains))
}

/// A planned recovery.
struct Recovery {
    known: State,
    survivor: Member,
    /// The voters that are removed from the mesh, with their roster entries.
    lost: Vec<(Instance, Option<Member>)>,
    /// The position and state with which the mesh continues.
    at: LogPosition,
    state: State,
}

impl Recovery {
    fn of(instance: Instance, remains: &Remains, known: State) -> anyhow::Result<Recovery> {
        let listed = |of: Instance| known.roster().find(|member| member.instance == of).cloned();
        ensure!(known.mesh().is_some(), "this node never belonged to a mesh: nothing to recover");
        let Some(survivor) = listed(instance) else {
            bail!(
                "the log on this disk does not list this node ({instance}): recover another node"
            );
        };
        ensure!(
            survivor.tiers.may_vote(),
            "{} has the tiers {} and may not vote: recover a node with the tier regional or shield",
            survivor.name,
            survivor.tiers
        );
        let others = remains.voters().iter().filter(|voter| **voter != instance);
        let lost: Vec<_> = others.map(|voter| (*voter, listed(*voter))).collect();
        ensure!(
            !lost.is_empty()
                || remains.voters().is_empty()
                || remains.distrust(instance)?.is_some(),
            "{} is the only voter, so the mesh needs no recovery: start it",
            survivor.name
        );
        let instances: Vec<Instance> = lost.iter().map(|(instance, _)| *instance).collect();
        let next = succession::next_epoch(&known, &instances);
        let (at, state) = next.context("the mesh was recovered 65,535 times: form it anew")?;
        Ok(Recovery { known, survivor, lost, at, state })
    }

    fn json(&self) -> serde_json::Value {
        let lost = self.lost.iter().map(|(instance, member)| {
            member.as_ref().map_or_else(|| instance.to_string(), |member| member.name.to_string())
        });
        json!({
            "node": self.survivor.name.to_string(),
            "mesh": self.known.mesh(),
            "applied": self.known.applied().to_string(),
            "continues_at": self.at.to_string(),
            "lost_voters": lost.collect::<Vec<_>>(),
        })
    }

    fn text(&self, remains: &Remains) -> String {
        let Recovery { known, survivor, at, .. } = self;
        let applied = known.applied();
        let committed = LogPosition::from_packed(remains.committed());
        let doubtful = match remains.voters().is_empty() {
            true => "this node did not vote, and knows what voters sent it".to_owned(),
            false => match applied.index().saturating_sub(committed.index()) {
                0 => "all of it known to be committed".to_owned(),
                more => format!("committed at least up to {committed}; {more} later ones are kept"),
            },
        };
        let others = self.lost.iter().map(|(instance, member)| match member {
            Some(member) => member.name.to_string(),
            None => format!("instance {instance}"),
        });
        let lost = others.collect::<Vec<_>>().join(", ");
        let mesh = known.mesh().unwrap_or_default();
        let roster = known.roster().count() - self.lost.iter().filter(|(_, m)| m.is_some()).count();
        let rows = [
            ("node", format!("{} (instance {}), mesh {mesh}", survivor.name, survivor.instance)),
            ("knows the log to", format!("{applied}, term {}; {doubtful}", remains.term())),
            ("lost voters", if lost.is_empty() { "all that vote now".into() } else { lost }),
            ("continues at", format!("{at}, in mesh epoch {}, as the only voter", at.epoch())),
            ("keeps", format!("{roster} nodes, {} sites", known.distributions().count())),
            (
                "may lose",
                format!(
                    "commands after {applied}, even acknowledged ones: a node with a later \
                         position in its plan has some of them"
                ),
            ),
            ("purges", "all cached content on every node, since purges may be lost".into()),
        ];
        let mut table = Table::without_headings([Fit, Fit]);
        rows.into_iter().for_each(|(what, value)| table.row([what.into(), value]));
        table.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_directory_that_is_no_nodes_is_refused_and_left_as_it_is() {
        let home = tempfile::tempdir().unwrap();
        for place in [home.path().to_owned(), home.path().join("nowhere")] {
            let arguments =
                Arguments { data_dir: place.clone(), plan: false, yes: true, moved: false };
            let error = run(arguments, &Globals::default()).await.unwrap_err().to_string();
            assert!(error.contains("expected the data directory of a node"), "{error}");
            assert_eq!(place.exists(), place == home.path());
        }
        assert_eq!(std::fs::read_dir(home.path()).unwrap().count(), 0);
    }

    #[tokio::test]
    async fn a_node_that_never_belonged_has_nothing_to_recover() {
        let home = tempfile::tempdir().unwrap();
        directory::record(home.path(), Instance(1)).unwrap();
        std::fs::create_dir(home.path().join("raft")).unwrap();
        let arguments =
            Arguments { data_dir: home.path().to_owned(), plan: true, yes: false, moved: false };
        let error = format!("{:#}", run(arguments, &Globals::default()).await.unwrap_err());
        assert!(error.contains("never belonged to a mesh"), "{error}");
    }
}
