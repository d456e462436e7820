//! `member.toml` in the data directory: what a node must know of its mesh after its log is lost.
//!
//! That the file exists says that the node was a member, so that it never forms a second mesh.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use consensus::Group;
use control::State;
use follow::Replica;
use model::{Instance, Member};
use serde::{Deserialize, Serialize};

use crate::data::{THREADS, directory};

/// The name of the file.
pub(crate) const FILE: &str = "member.toml";
/// Addresses in the file: every voter, and some more.
const PEERS_MAX: usize = 16;
/// The pause before a failed write is repeated.
const RETRY: Duration = Duration::from_secs(5);

/// The content of the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberFile {
    /// Addresses of other members, voters first.
    pub(crate) peers: Vec<SocketAddr>,
    /// Whether this node is the only voter, so that no other can admit it again.
    pub(crate) is_only_voter: bool,
    /// Whether it has given up its log, and is not in the roster with a new one yet.
    pub is_rejoining: bool,
}

impl MemberFile {
    /// Reads the file, if there is one. A damaged one still says that the node was a member.
    pub fn read(data_dir: &Path) -> anyhow::Result<Option<MemberFile>> {
        let file = data_dir.join(FILE);
        match std::fs::read(&file) {
            Ok(bytes) => Ok(Some(toml::from_slice(&bytes).unwrap_or_default())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| file.display().to_string()),
        }
    }

    /// Replaces the file; it is durable on return.
    pub(crate) fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        let header = "# Written by the node: how it finds its mesh again if its log is lost.";
        directory::write(data_dir, FILE, &format!("{header}\n{}", toml::to_string(self)?))
    }

    /// The content for `me`; none while the roster does not list it.
    fn of(state: &State, me: &Member, voters: &[Instance]) -> Option<MemberFile> {
        state.member(&me.name).filter(|listed| listed.instance == me.instance)?;
        let mut others: Vec<_> = state.roster().filter(|other| other.name != me.name).collect();
        others.sort_by_key(|other| (!voters.contains(&other.instance), !other.tiers.may_vote()));
        let peers = others.iter().take(PEERS_MAX).map(|other| other.address).collect();
        Some(MemberFile { peers, is_only_voter: voters == [me.instance], is_rejoining: false })
    }
}

/// Rewrites the file whenever the roster or the voters change it.
pub(crate) async fn keep(data_dir: PathBuf, me: Member, group: Group, replica: Arc<Replica>) {
    let (mut roles, mut written) = (group.changes(), None);
    loop {
        let seen = replica.state().roster_version();
        let voters = roles.borrow_and_update().voters.clone();
        let wanted = MemberFile::of(&replica.state(), &me, &voters);
        if let Some(wanted) = wanted.filter(|wanted| written.as_ref() != Some(wanted)) {
            let (file, data_dir) = (wanted.clone(), data_dir.clone());
            if let Ok(Err(error)) = THREADS.call(move || file.write(&data_dir)).await {
                tracing::warn!("{FILE} is out of date: {error:#}");
                tokio::time::sleep(RETRY).await;
                continue;
            }
            written = Some(wanted);
        }
        let has_changed = || (replica.state().roster_version() != seen).then_some(());
        tokio::select! {
            biased;
            () = replica.changed().until(has_changed) => {}
            _ = roles.changed() => {}
        }
    }
}
