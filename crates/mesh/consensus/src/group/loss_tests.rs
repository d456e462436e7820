//! Logs that are lost, copied or rolled back, disks that are full, and logs that grow.

use std::sync::Arc;

use tempfile::TempDir;
use wire::gossip::LogFault;

use super::*;
use crate::error::Distrust;
use crate::mesh::{self, Links, PATIENCE, Tape};

async fn refusal(home: &TempDir, number: u64) -> Option<Distrust> {
    let options = mesh::options(home, Instance(number), mesh::quick());
    let options = Options { claim: Claim::Used, ..options };
    match Group::open(options, Arc::new(Tape::default()), Links::default().end(number)).await {
        Err(ConsensusError::Distrusted { why, .. }) => Some(why),
        other => other.map(|_| None).unwrap(),
    }
}

/// Copies the log in `from` to `to`. Files that are there already are overwritten in place, as by
/// a snapshot of the block device.
fn copy(from: &TempDir, to: &TempDir) {
    tests::copy(&mesh::data(from), &mesh::data(to));
}

#[tokio::test]
async fn a_missing_log_and_a_copy_are_refused_under_the_old_id() {
    let links = Links::default();
    let node = links.node(1).await;
    node.group.bootstrap().await.unwrap();
    let home = links.stop(node).await;
    let (empty, backup) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    copy(&home, &backup);
    assert_eq!(refusal(&empty, 1).await, Some(Distrust::Missing));
    assert_eq!(refusal(&backup, 1).await, Some(Distrust::Copied));
    assert_eq!(refusal(&home, 1).await, None);
}

#[tokio::test]
async fn a_leader_tells_a_follower_that_its_log_was_rolled_back() {
    let links = Links::default();
    let [first, _second, third] = mesh::three(&links).await;
    let (home, backup) = (links.stop(third).await, TempDir::new().unwrap());
    copy(&home, &backup);
    let third = links.open(3, home, mesh::quick()).await;
    third.group.stand_aside();
    let index = first.say("acknowledged").await;
    while first.group.matched(third.me) < Some(index) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let home = links.stop(third).await;
    copy(&backup, &home);

    let third = links.open(3, home, mesh::quick()).await;
    third.group.stand_aside();
    timeout(PATIENCE, third.group.supervise()).await.unwrap();
    assert_eq!(third.group.fault(), Some(LogFault::Lost));
    third.group.lost().await;
    first.say("the others go on").await;
    let home = links.stop(third).await;
    assert_eq!(refusal(&home, 3).await, Some(Distrust::RolledBack));
}

#[tokio::test]
async fn a_restarted_leader_does_not_lead_in_its_old_term() {
    let links = Links::default();
    let [first, second, third] = mesh::three(&links).await;
    [second.me, third.me].into_iter().for_each(|other| links.cut(other));
    let first = links.open(1, links.stop(first).await, mesh::quick()).await;
    assert!(!first.group.role().leads);
}

#[tokio::test]
async fn a_log_is_reopened_after_the_disk_was_full() {
    let links = Links::default();
    let node = links.node(1).await;
    node.group.bootstrap().await.unwrap();
    node.say("before").await;
    node.group.session().disk.upgrade().unwrap().break_now();
    assert!(node.group.propose("during".into(), PATIENCE).await.is_err());
    assert_eq!(node.group.fault(), Some(LogFault::Full));
    assert!(node.group.role().stopped);
    let group = node.group.clone();
    let _supervisor = tokio::spawn(async move { group.supervise().await });
    node.until("leading again", |role| role.leads && role.term > 1).await;
    node.say("after").await;
    assert_eq!(node.group.fault(), None);
    node.group.journal().flush().await.unwrap();
}

#[tokio::test]
async fn large_entries_are_compacted_long_before_their_number_asks_for_it() {
    let links = Links::default();
    let node = links.node(1).await;
    node.group.bootstrap().await.unwrap();
    for _ in 0..12 {
        node.say(vec![7; 512 * 1024]).await;
    }
    let mut metrics = node.group.raft().metrics();
    let purged = metrics.wait_until(|now| now.purged.index() >= Some(6));
    timeout(PATIENCE, purged).await.unwrap().unwrap();
}
