//! A large object through real processes: pieces fetched in parallel at every door make one file,
//! and each slice of it leaves the origin once.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use local::client::{self, Call};
use local::{Origin, Spec};

use crate::cluster::stage::{
    DEADLINE, HOST, Stage, eventually, field, get, long_timeouts, name, seven,
};

const MEBIBYTE: usize = 1024 * 1024;
const FILM: usize = 96 * MEBIBYTE + 77;
/// No multiple of a slice, so that every piece shares slices with its neighbours.
const PIECE: usize = 5 * MEBIBYTE + 13;
const AT_ONCE: usize = 4;
/// The slices of a run.
const RUN: u64 = 4;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_file_fetched_in_pieces_at_every_door_is_the_same_file() -> Result<()> {
    let stage = Stage::set_alone(&long_timeouts(seven()), 3).await?;
    stage.publish().await?;
    let (doors, target) = (stage.doors(), format!("/film?bytes={FILM}&ranges=served"));
    let expected = Origin::body("/film", 0, FILM);
    let first: Vec<usize> = (0..FILM).step_by(PIECE).collect();
    for (batch, pieces) in first.chunks(AT_ONCE).enumerate() {
        let fetched = pieces.iter().enumerate().map(|(at, first)| {
            let (door, last) = (doors[(batch + at) % doors.len()], first + PIECE - 1);
            let target = &target;
            async move {
                let range = format!("bytes={first}-{last}");
                let headers = &[("range", range.as_str())];
                let call = Call { headers, ..Call::get(HOST, target) };
                client::send(door, call, DEADLINE).await
            }
        });
        for (first, answer) in pieces.iter().zip(try_join_all(fetched).await?) {
            ensure!(answer.status == 206, "{} at {first}", answer.status);
            let last = (first + PIECE).min(FILM);
            ensure!(answer.body == expected[*first..last], "other bytes at {first}");
        }
    }
    let mut ranges: BTreeMap<usize, usize> = BTreeMap::new();
    for asked in stage.origin.asked("/film") {
        let range = asked.range.context("no range")?;
        let (first, last) =
            range.trim_start_matches("bytes=").split_once('-').context("no dash")?;
        let last = last.parse::<usize>()?.min(FILM - 1);
        for slice in first.parse::<usize>()? / MEBIBYTE..=last / MEBIBYTE {
            *ranges.entry(slice).or_default() += 1;
        }
    }
    let twice: Vec<_> = ranges.iter().filter(|(_, times)| **times > 1).collect();
    ensure!(twice.is_empty(), "slices that left the origin more than once: {twice:?}");
    ensure!(ranges.len() == FILM.div_ceil(MEBIBYTE), "{} slices", ranges.len());

    let whole = get(doors[0], &target).await?;
    ensure!(whole.status == 200 && whole.body == expected, "another file");
    ensure!(field(&whole, "content-length") == FILM.to_string());
    stage.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_title_is_spread_over_regionals_and_shields_and_leaves_the_origin_once() -> Result<()> {
    let stage = Stage::serving(&long_timeouts(seven()), 3).await?;
    let ranges = stream_title(&stage, "/movie").await?;
    ensure!(ranges == [Some("bytes=0-".into())], "the origin sent bytes twice: {ranges:?}");
    eventually("several nodes of each tier have served a run", async || {
        let nodes = stage.status(stage.anyone()?).await?.nodes;
        let regionals: Vec<_> = nodes.iter().map(|it| it.served.regional.requests).collect();
        let shields: Vec<_> = nodes.iter().map(|it| it.served.shield.requests).collect();
        let busy = |requests: &[u64]| requests.iter().filter(|it| **it >= RUN).count();
        // Without runs, these would be one regional in each region, and one shield.
        ensure!(busy(&regionals) > 2 && busy(&shields) > 1, "{regionals:?}, {shields:?}");
        Ok(())
    })
    .await?;
    stage.end().await
}

/// Streams a title at three edges, and returns the ranges that the origin was asked for.
async fn stream_title(stage: &Stage, path: &str) -> Result<Vec<Option<String>>> {
    const TITLE: usize = 28 * MEBIBYTE + 77;
    let target = format!("{path}?bytes={TITLE}&ranges=served");
    let expected = Origin::body(path, 0, TITLE);
    for edge in ["edge-eu-1", "edge-eu-2", "edge-us-1"] {
        let call = Call { headers: &[("range", "bytes=0-")], ..Call::get(HOST, &target) };
        let answer = client::send(stage.mesh.node(&name(edge)).http, call, DEADLINE).await?;
        ensure!(answer.status == 206 && answer.body == expected, "another file at {edge}");
    }
    Ok(stage.origin.asked(path).into_iter().map(|it| it.range).collect())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn popular_files_are_sent_from_mirrors_until_they_are_purged() -> Result<()> {
    let stage =
        Stage::serving(&long_timeouts([Spec::new("all-eu-1", "eu", "edge,regional,shield")]), 1)
            .await?;
    let node = stage.anyone()?;
    // The system counts what a process sends from files as read, and not what it receives.
    let counters = format!("/proc/{}/io", node.id().context("no process")?);
    let read = || -> Result<usize> {
        let counters = std::fs::read_to_string(&counters)?;
        Ok(counters.split_whitespace().nth(1).context("no counter")?.parse()?)
    };
    // Mirrors may take 8 MiB of this node: all of the first file, and most slices of the second.
    for (path, mebibytes, ranges) in [("/whole", 3, ""), ("/sliced", 8, "&ranges=served")] {
        let bytes = mebibytes * MEBIBYTE + 77;
        let target = format!("{path}?bytes={bytes}{ranges}");
        let expected = Origin::body(path, 0, bytes);
        let is_mirrored = async || {
            let before = read()?;
            assert!(get(node.http, &target).await?.body == expected, "other bytes");
            ensure!(read()? - before > bytes / 2, "it was copied");
            Ok(())
        };
        eventually("the file is sent from mirrors", is_mirrored).await?;
        let call =
            Call { headers: &[("range", "bytes=70000-3000000")], ..Call::get(HOST, &target) };
        ensure!(
            client::send(node.http, call, DEADLINE).await?.body == expected[70_000..=3_000_000]
        );
        let version = stage.origin.raise(path);
        stage.purge(node, "/*", &path[1..]).await?;
        ensure!(get(node.http, &target).await?.body == Origin::body(path, version, bytes), "old");
    }
    stage.end().await
}
