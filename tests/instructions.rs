//! The budgets of `benches/browser`: instructions for the commonest kinds of requests, and counts
//! of copies, allocations, syncs and idle work. The benches build an optimized program, which takes
//! minutes the first time.

use crate::clients::with_all;
use crate::offload::bench;

const ROWS: [&str; 12] = [
    "hit",
    "304",
    "private",
    "post",
    "http1",
    "miss",
    "twenty-rules",
    "signed-path",
    "many",
    "new-private",
    "fill",
    "from-disk",
];

#[test]
fn requests_stay_within_their_budget() {
    let programs = ["valgrind", "h2load", "/usr/sbin/haproxy", "/usr/sbin/nginx"];
    let arguments = [["--check"].as_slice(), &ROWS].concat();
    with_all(&programs, async || bench("browser/instructions", &arguments).await);
}

#[test]
fn counts_stay_within_their_limits() {
    let programs = ["valgrind", "h2load", "/usr/sbin/nginx", "strace", "zstd", "cc", "ip"];
    with_all(&programs, async || bench("browser/counts", &[]).await);
}
