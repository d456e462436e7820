//! Joins a mesh through a seed, or forms a new one. In both cases a command in the log adds this
//! node to the roster.

use std::sync::Arc;
use std::time::Duration;

use adapters::{RaftGroup, succession};
use anyhow::{Context, bail, ensure};
use consensus::Group;
use control::{Command, CommandId, Refusal, Times};
use follow::{Follow, SubmitError};
use machine::Machine;
use model::{Level, Member, Secret};
use wire::hello::Mesh;

use crate::cluster::belonging;
use crate::cluster::foundation::Foundation;
use crate::cluster::seeds::Seeds;
use crate::config::Config;
use crate::data::member_file;

const PATIENCE: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_millis(500);
/// How long a node with `--bootstrap` waits for its seeds.
const SEED_TIMEOUT: Duration = Duration::from_secs(2);
/// How long it waits for members of a mesh that it may have been in. They dial it every second.
const LISTEN: Duration = Duration::from_secs(4);
/// It does not wait if its certificate is younger than this: then it is most likely new.
const NEW_CERTIFICATE: Duration = Duration::from_secs(600);
/// How long a former member waits for the mesh to notice that its last process is gone.
const PREDECESSOR: Duration = Duration::from_secs(30);

/// How this node enters a mesh.
pub(crate) struct Entrance {
    /// Whether it forms a new mesh.
    pub(crate) bootstrap: bool,
    /// The mesh that the certificate names.
    pub(crate) mesh: Mesh,
    /// Its roster entry.
    pub(crate) me: Member,
    /// The nodes through which it joins.
    pub(crate) seeds: Seeds,
    /// Whether it was a member before, so that whoever has its name is most likely itself.
    pub(crate) was_member: bool,
    /// Its Raft group.
    pub(crate) raft: Arc<RaftGroup>,
    /// The lease and recheck times, if it forms the mesh.
    pub(crate) times: Times,
}

impl Entrance {
    /// Decides whether this node forms a mesh or joins one, or says why it can do neither.
    pub(crate) async fn of(config: &Config, foundation: &Foundation) -> anyhow::Result<Entrance> {
        let Foundation { me, mesh, raft, links, replica, member, .. } = foundation;
        let remembered = member.iter().flat_map(|member| &member.peers).copied().collect();
        let mut seeds =
            Seeds { configured: config.seeds.clone(), remembered, links: links.clone() };
        let has_log = replica.state().mesh().is_some();
        let bootstrap = config.bootstrap
            && !has_log
            && member.is_none()
            && is_first(&mut seeds, foundation).await?;
        if config.bootstrap && !bootstrap {
            tracing::info!("this node already belongs to a mesh: --bootstrap has no effect");
        }
        if !has_log && !bootstrap && seeds.is_empty() {
            ensure!(
                member.is_none(),
                "this node was in a mesh, but has lost its log and knows no other member: join \
                 with --seed HOST:PORT. To form a new, empty mesh instead, delete {}",
                config.data_dir.join(member_file::FILE).display()
            );
            bail!(
                "this node is not in a mesh yet: \
                 join one with --seed HOST:PORT, or form a new one with --bootstrap"
            );
        }
        ensure!(
            !bootstrap || me.tiers.may_vote(),
            "{} is only an edge, and edges cannot vote: use --bootstrap on a node with the tier \
             regional or shield, and start this one with --seed",
            me.name
        );
        let (mesh, me, raft) = (mesh.clone(), me.clone(), raft.clone());
        let was_member = member.is_some() || !seeds.remembered.is_empty();
        Ok(Entrance { bootstrap, mesh, me, seeds, was_member, raft, times: config.times })
    }
}

/// Whether a node with `--bootstrap` and an empty data directory finds no mesh. Members that
/// connect to it have it in their roster: they become its seeds.
async fn is_first(seeds: &mut Seeds, foundation: &Foundation) -> anyhow::Result<bool> {
    let Foundation { directory, papers, me, .. } = foundation;
    let age = Machine.wall().duration_since(papers.credentials().validity().from);
    let listen = if age.is_ok_and(|age| age > NEW_CERTIFICATE) { LISTEN } else { Duration::ZERO };
    if let Ok(member) = tokio::time::timeout(listen, directory.mesh_found()).await {
        seeds.remembered.push(member);
        return Ok(false);
    }
    for (seed, answer) in seeds.identify(SEED_TIMEOUT).await {
        let Some(peer) = answer.ok().filter(|peer| peer.name != me.name) else { continue };
        ensure!(
            peer.introduction.is_some_and(|introduction| introduction.log.is_none()),
            "this mesh already runs, with {} at {seed}: start without --bootstrap to join it",
            peer.name
        );
    }
    Ok(true)
}

/// Adds this node to the roster, or updates its entry. Returns when it is removed from the roster.
pub(crate) async fn enter(entrance: Entrance, follow: Arc<Follow>) -> anyhow::Result<()> {
    let Entrance { bootstrap, mesh, me, seeds, was_member, raft, times } = entrance;
    if bootstrap {
        raft.found().await?;
        form(&mesh, &me, &follow, times).await?;
        belonging::notice_removal(&follow.replica, &me).await;
        return Ok(());
    }
    catch_up(&me, &raft.group, &follow).await;
    let greeting = seeds.greet(&follow, was_member);
    let joining = join(&me, was_member, &raft.group, &follow);
    tokio::select! {
        biased;
        joined = joining => joined?,
        unwelcome = greeting => return Err(unwelcome),
    }
    belonging::notice_removal(&follow.replica, &me).await;
    Ok(())
}

async fn form(mesh: &Mesh, me: &Member, follow: &Follow, times: Times) -> anyhow::Result<()> {
    let secret = Secret::new(follow.host.dice());
    let (name, founder) = (mesh.to_string(), me.clone());
    let command = Command::Form { mesh: name, founder, times, secret };
    let id = CommandId(follow.host.dice());
    match follow::submit(follow, id, command, Level::Committed, PATIENCE).await {
        Ok(_) | Err(SubmitError::Refused(Refusal::AlreadyFormed)) => {
            tracing::info!(%mesh, "formed a new mesh");
            Ok(())
        }
        Err(error) => Err(error).context("the mesh could not be formed"),
    }
}

/// Waits until this node has caught up with the log, since the roster on its disk may be out of
/// date.
async fn catch_up(me: &Member, group: &Group, follow: &Follow) {
    let is_listed = || follow.replica.state().member(&me.name) == Some(me);
    if !is_listed() {
        return;
    }
    while !follow.is_caught_up() {
        tokio::time::sleep(RETRY).await;
    }
    if !is_listed() && !succession::has_ended(group, &follow.replica) {
        tracing::info!("this node was removed from the mesh while it was away: joining again");
    }
}

async fn join(me: &Member, was_member: bool, group: &Group, follow: &Follow) -> anyhow::Result<()> {
    let mut taken_since = None;
    loop {
        let is_listed = follow.replica.state().member(&me.name) == Some(me);
        // A former voter from an ended epoch must not vote again, so it does not join; `succession`
        // tells the operator.
        if is_listed || succession::has_ended(group, &follow.replica) {
            return Ok(());
        }
        let command = Command::Join { member: me.clone(), replaces: None };
        let id = CommandId(follow.host.dice());
        match follow::submit(follow, id, command, Level::Committed, PATIENCE).await {
            Ok(receipt) => {
                tracing::info!(position = %receipt.progressed.position, "joined the mesh");
                return Ok(());
            }
            Err(SubmitError::Refused(Refusal::NameTaken { .. }))
                if was_member
                    && Machine.now().since(*taken_since.get_or_insert(Machine.now()))
                        < PREDECESSOR =>
            {
                tracing::info!("the mesh still counts this node's last process as alive");
            }
            Err(SubmitError::Refused(refusal)) => return Err(refusal.into()),
            Err(SubmitError::Unacceptable(reason)) => {
                tracing::warn!(reason, "could not join the mesh yet");
            }
            Err(SubmitError::Unknown { reason, .. }) => {
                tracing::info!(reason, "could not join the mesh yet");
            }
        }
        tokio::time::sleep(RETRY).await;
    }
}
