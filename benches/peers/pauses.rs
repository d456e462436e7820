//! Pauses of a virtual machine. Its host may stop all processors for 25 ms or so, which then is the
//! time that the slowest hundredth of all requests take, whichever server has its turn.

use anyhow::{Context, Result};

/// Hundredths of a second that the host may take from the processors in one round.
const STOLEN_MAX: u64 = 2;
/// How often a round is repeated at most.
const REPEATS_MAX: usize = 3;

/// The rounds in which the host has paused the machine.
#[derive(Default)]
pub(crate) struct Pauses {
    pub(crate) repeated: usize,
    /// Those that count all the same, since they were the last try.
    pub(crate) counted: usize,
}

impl Pauses {
    /// Runs `round`, and again if the machine was paused meanwhile, whatever it has found.
    pub(crate) async fn avoid<T>(&mut self, round: impl AsyncFn() -> Result<T>) -> Result<T> {
        let repeated_max = self.repeated + REPEATS_MAX;
        loop {
            let before = stolen()?;
            let found = round().await?;
            let is_paused = stolen()? - before > STOLEN_MAX;
            if !is_paused || self.repeated == repeated_max {
                self.counted += usize::from(is_paused);
                return Ok(found);
            }
            self.repeated += 1;
        }
    }
}

/// The system's count of `steal` time.
fn stolen() -> Result<u64> {
    let counts = std::fs::read_to_string("/proc/stat")?;
    Ok(counts.split_whitespace().nth(8).context("/proc/stat has no steal time")?.parse()?)
}
