//! Progress of a purge while the command waits for it: one line on the terminal that is
//! overwritten.
//!
//! It is read by separate requests. Whatever happens to these, the receipt comes from the request
//! that waits.

use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use manage::view::Receipt;
use tokio::time::{Instant, sleep};

use crate::client::Admin;
use model::percent;
use terminal::output;

/// Purges that are faster than this show no progress.
const FIRST: Duration = Duration::from_millis(300);
/// The pause between two updates.
const LOOK: Duration = Duration::from_millis(200);
/// How long the node may take to find the leader.
const PATIENCE_MS: u32 = 1_000;
/// How long to wait for its answer.
const DEADLINE: Duration = Duration::from_secs(2);

/// Runs `waiting` to its end. If there is a terminal, shows meanwhile how far the purge with `key`
/// has come.
pub(crate) async fn shown_during<T>(
    admin: &Admin,
    key: &str,
    waiting: impl Future<Output = T>,
) -> T {
    if !output::has_audience() {
        return waiting.await;
    }
    let ended = tokio::select! {
        biased;
        ended = waiting => ended,
        never = show(admin, key) => match never {},
    };
    output::clear_progress();
    ended
}

async fn show(admin: &Admin, key: &str) -> Infallible {
    let began = Instant::now();
    let target = format!("/v1/invalidations/{}?timeout_ms={PATIENCE_MS}", percent::component(key));
    sleep(FIRST).await;
    loop {
        let answer = admin.call(Method::GET, &target, Bytes::new(), DEADLINE).await;
        let read = answer.ok().filter(|answer| answer.status.is_success());
        let receipt = read.and_then(|answer| serde_json::from_slice(&answer.body).ok());
        output::progress(line(receipt.as_ref(), began.elapsed()));
        sleep(LOOK).await;
    }
}

/// The text of the line.
fn line(receipt: Option<&Receipt>, waited: Duration) -> String {
    let waited = format!("{:.1} s", waited.as_secs_f64());
    let Some(receipt) = receipt else { return format!("waiting for the commit  {waited}") };
    let (applied, pending) = (receipt.applied.len(), receipt.pending.len());
    let all = applied + pending;
    match pending {
        0 => format!("applied by all {applied} live nodes, not fenced yet  {waited}"),
        _ => format!("applied by {applied} of {all} live nodes  {waited}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::receipt::tests::receipt;

    #[test]
    fn progress_counts_live_nodes() {
        let waited = Duration::from_millis(3140);
        assert_eq!(line(None, waited), "waiting for the commit  3.1 s");
        let mut receipt = receipt();
        let all = line(Some(&receipt), waited);
        assert_eq!(all, "applied by all 2 live nodes, not fenced yet  3.1 s");
        receipt.pending = vec!["edge-3".into()];
        assert_eq!(line(Some(&receipt), waited), "applied by 2 of 3 live nodes  3.1 s");
    }
}
