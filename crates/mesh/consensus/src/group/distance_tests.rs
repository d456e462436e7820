//! Groups with the default timings, an RTT of 400 ms and syncs of 50 ms, in virtual time.

use tokio::time::{Instant, sleep};

use super::*;
use crate::mesh::{self, Links, Node, PATIENCE};

const RTT: Duration = Duration::from_millis(400);

fn disks<const N: usize>() -> [MemoryDisk; N] {
    std::array::from_fn(|_| {
        let disk = MemoryDisk::default();
        disk.set_sync_time(Duration::from_millis(50));
        disk
    })
}

async fn three(links: &Links, disks: &[MemoryDisk; 3]) -> [Node; 3] {
    let open = async |at: usize| links.in_memory(at as u64 + 1, &disks[at]).await;
    mesh::form([open(0).await, open(1).await, open(2).await]).await
}

async fn kill(links: &Links, node: Node, disk: &MemoryDisk) {
    disk.crash(0);
    links.stop(node).await;
}

async fn leader(nodes: [&Node; 2]) -> &Node {
    let leads = |role: &Role| role.quorum_acked_recently;
    tokio::select! {
        _ = nodes[0].until("lead", leads) => nodes[0],
        _ = nodes[1].until("lead", leads) => nodes[1],
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_returns_does_not_unseat_the_leader() {
    let links = Links::with_rtt(RTT);
    let [first, _second, third] = three(&links, &disks()).await;
    let term = first.group.role().term;
    for seconds in [1, 3, 20] {
        links.cut(third.me);
        sleep(Duration::from_secs(seconds)).await;
        links.heal(third.me);
        sleep(PATIENCE).await;
    }
    first.say("one").await;
    third.hears(1).await;
    assert_eq!([&first, &third].map(|node| node.group.role().term), [term; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_killed_leader_keeps_what_it_applied_and_follows_its_successor() {
    let links = Links::with_rtt(RTT);
    let disks = disks();
    let [first, second, third] = three(&links, &disks).await;
    first.say("password").await;
    kill(&links, first, &disks[0]).await;
    sleep(PATIENCE).await;
    let successor = leader([&second, &third]).await;
    let term = successor.group.role().term;
    links.cut(Instance(1));
    let first = links.in_memory(1, &disks[0]).await;
    assert_eq!(first.tape.commands(), ["password"]);
    links.heal(first.me);
    sleep(PATIENCE).await;
    let role = first.group.role();
    assert_eq!((role.leader, role.term), (Some(successor.me), term));
}

#[tokio::test(start_paused = true)]
async fn a_slow_proposal_does_not_fail_while_a_quorum_answers() {
    let links = Links::with_rtt(RTT);
    let [first, _second, _third] = three(&links, &disks()).await;
    first.group.propose("one".into(), RTT / 4).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn leadership_is_transferred_before_any_timeout() {
    let links = Links::with_rtt(RTT);
    let [first, second, third] = three(&links, &disks()).await;
    links.cut(third.me);
    sleep(PATIENCE).await;
    let began = Instant::now();
    let moved = first.group.transfer_leadership(&[second.me, third.me], PATIENCE).await;
    assert_eq!(moved.unwrap(), second.me);
    assert!(began.elapsed() < Timings::wan().election_max);
}

#[tokio::test(start_paused = true)]
async fn two_nodes_have_a_leader_wherever_a_hand_over_is_interrupted() {
    let mut outcomes = BTreeSet::new();
    for millis in (0..3_200).step_by(40) {
        let links = Links::with_rtt(RTT);
        let disks = disks::<2>();
        let first = links.in_memory(1, &disks[0]).await;
        let second = links.in_memory(2, &disks[1]).await;
        first.group.bootstrap().await.unwrap();
        first.say("one").await;
        let hand_over = first.group.hand_over(second.me, PATIENCE);
        drop(timeout(Duration::from_millis(millis), hand_over).await);
        disks[1].crash(0);
        kill(&links, first, &disks[0]).await;
        links.stop(second).await;

        let first = links.in_memory(1, &disks[0]).await;
        let second = links.in_memory(2, &disks[1]).await;
        outcomes.insert([&first, &second].map(|node| node.group.role().voters.len()));
        sleep(PATIENCE).await;
        let leader = leader([&first, &second]).await;
        leader.say("two").await;
        assert_eq!(leader.tape.commands(), ["one", "two"], "after {millis} ms");
        links.stop(first).await;
        links.stop(second).await;
    }
    assert!(outcomes.contains(&[1, 2]), "the successor never lacked just the last entry");
}
