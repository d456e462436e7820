//! Belonging: who was taken out of the roster joins again or does nothing, and who was revoked is
//! not talked with.

use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use control::Command;
use model::Instance;
use transport::{Authority, LinkError, Links, Target};
use wire::hello::Reason;

use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, cast, eventually, get, name};
use crate::cluster::strangers::{answer, certify, instance, links, load, submission, tls};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_node_that_starts_again_on_its_old_disk_joins_anew() -> Result<()> {
    let mut stage = Stage::serving(&cast(&["mid-eu-1", "edge-eu-1"]), 1).await?;
    let edge = name("edge-eu-1");
    stage.kill(&edge).await?;
    let at = stage.anyone()?.admin;
    shoal_at(at, &["delete", "node", "edge-eu-1", "--force"]).await?.well()?;
    stage.settled(1).await?;
    stage.revive(&edge).await?;
    stage.settled(1).await?;
    let page = get(stage.mesh.node(&edge).http, "/page").await?;
    ensure!(page.body == "/page version 0\n", "{} {:?}", page.status, page.body);
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_stole_a_certificate_can_do_little_and_nothing_once_it_is_revoked() -> Result<()> {
    let mut stage = Stage::serving(&cast(&["mid-eu-1", "mid-us-1", "edge-eu-1"]), 1).await?;
    let edge = name("edge-eu-1");
    stage.kill(&edge).await?;
    let thief = links(load(&stage, "edge-eu-1")?, instance(&stage, "edge-eu-1")?)?;
    let delete = || Command::delete(&"demo".parse::<model::DistributionName>().expect("a name"));
    let takes_out = || Command::Revoke { name: name("mid-us-1"), issued_before: u64::MAX };
    is_refused(&stage, &thief, takes_out, "is an edge").await?;

    let at = stage.anyone()?.admin;
    shoal_at(at, &["delete", "node", "edge-eu-1", "--force"]).await?.well()?;
    is_refused(&stage, &thief, delete, "not in the roster").await?;
    is_refused(&stage, &thief, takes_out, "not in the roster").await?;

    // A certificate of this very second counts too, or of a clock that is ahead.
    let authority = Authority::load(&tls(&stage))?;
    let fresh = links(certify(&authority, "edge-eu-1", "edge")?, Instance(8))?;
    fresh.identify(&Target::Seed(stage.anyone()?.mesh_address)).await?;
    shoal_at(at, &["delete", "node", "edge-eu-1", "--revoke"]).await?.well()?;
    let again = links(load(&stage, "edge-eu-1")?, Instance(9))?;
    for door in doors(&stage) {
        for links in [&thief, &fresh, &again] {
            eventually("the thief is not talked with", async || {
                match links.identify(&Target::Seed(door)).await {
                    Err(LinkError::Unwelcome { reason: Reason::Revoked, .. }) => Ok(()),
                    other => bail!("{door}: {other:?}"),
                }
            })
            .await?;
        }
    }
    ensure!(stage.status(stage.anyone()?).await?.distributions == 1);

    // Another certificate of that name is as good as any.
    eventually("the name is used again", async || {
        let heir = links(certify(&authority, "edge-eu-1", "edge")?, Instance(10))?;
        let first = *doors(&stage).first().context("nobody runs")?;
        heir.identify(&Target::Seed(first)).await?;
        Ok(())
    })
    .await?;
    stage.end().await
}

fn doors(stage: &Stage) -> Vec<SocketAddr> {
    stage.running().map(|node| node.mesh_address).collect()
}

/// Every node that runs says no to that command, in these words.
async fn is_refused(
    stage: &Stage,
    who: &Links,
    command: impl Fn() -> Command,
    words: &str,
) -> Result<()> {
    for door in doors(stage) {
        let heard = answer(who, &Target::Seed(door), submission(command())).await?;
        let Err(refusal) = heard else { bail!("{door} took it: {heard:?}") };
        ensure!(refusal.contains(words), "{door}: {refusal}");
    }
    Ok(())
}
