//! Pauses of a virtual machine. Its host may stop all processors for 25 ms or so, which then is the
//! time that the slowest hundredth of all requests take, whichever server has its turn.

use anyhow::{Context, Result};

/// Hundredths of a second that the host may take from the processors in one round.
const STOLEN_MAX: u64 = 2;
/// How often a round is repeated at most.
const REPEATS_MAX: usize = 3;

/// Runs `round`, and again if the host has paused the machine meanwhile, whatever it has found.
/// Returns the last result, and how often it was repeated.
pub(crate) async fn avoid<T>(round: impl AsyncFn() -> Result<T>) -> Result<(T, usize)> {
    let mut repeats = 0;
    loop {
        let before = stolen()?;
        let found = round().await?;
        if stolen()? - before <= STOLEN_MAX || repeats == REPEATS_MAX {
            return Ok((found, repeats));
        }
        repeats += 1;
    }
}

/// The system's count of `steal` time.
fn stolen() -> Result<u64> {
    let counts = std::fs::read_to_string("/proc/stat")?;
    Ok(counts.split_whitespace().nth(8).context("/proc/stat has no steal time")?.parse()?)
}
