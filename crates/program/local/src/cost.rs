//! What a process costs its machine.

use anyhow::{Context, Result};

/// MiB of memory that a process has, with its children.
pub fn resident(id: u32) -> Result<f64> {
    Ok(mebibytes(id, "VmRSS:")? + of_children(id, resident)?)
}

/// The most MiB of memory that a process has ever had.
pub fn resident_peak(id: u32) -> Result<f64> {
    mebibytes(id, "VmHWM:")
}

fn mebibytes(id: u32, key: &'static str) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{id}/status"))?;
    let line = status.lines().find(|line| line.starts_with(key)).context(key)?;
    let kibibytes: f64 = line.split_whitespace().nth(1).context("no number")?.parse()?;
    Ok(kibibytes / 1024.0)
}

fn of_children(id: u32, cost: fn(u32) -> Result<f64>) -> Result<f64> {
    let children = std::fs::read_to_string(format!("/proc/{id}/task/{id}/children"))?;
    children.split_whitespace().map(|child| cost(child.parse()?)).sum()
}
