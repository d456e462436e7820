//! foyer's disk engine alone, without HTTP, on the figures that Shoal's disk store must reach.
//!
//! `cargo run --release --manifest-path benches/foyer/Cargo.toml`; it takes about a minute.

#[expect(dead_code, reason = "other benches measure more")]
#[path = "../../crates/local/src/cost.rs"]
mod cost;

use std::path::Path;
use std::process::{self, Command};
use std::time::Duration;

use anyhow::Result;
use foyer::{
    BlockEngineConfig, DeviceBuilder, FsDeviceBuilder, HybridCache, HybridCacheBuilder,
    HybridCachePolicy,
};
use tokio::time::{Instant, sleep};

/// Objects of 1 KiB, and after them those of 64 KiB.
const SMALL: u64 = 300_000;
const ALL: u64 = SMALL + 4_000;

#[tokio::main]
async fn main() -> Result<()> {
    if let Some(directory) = std::env::args().nth(1) {
        return fill_and_die(directory.as_ref()).await;
    }
    let (directory, id) = (tempfile::tempdir()?, process::id());
    Command::new(std::env::current_exe()?).arg(directory.path()).status()?;
    let _empty = open(tempfile::tempdir()?.path()).await?;
    let (before, began) = (cost::resident(id)?, Instant::now());
    let cache = open(directory.path()).await?;
    println!("ready after {} ms", began.elapsed().as_millis());
    let bytes = (cost::resident(id)? - before) * 1024.0 * 1024.0;
    let found = read(&cache, 0..SMALL).await?;
    println!("{found} of {SMALL} objects are there, in {:.0} bytes of memory each", bytes / found);
    let before = cost::worked(id)?;
    let found = read(&cache, (SMALL..ALL).cycle().take(20_000)).await?;
    println!("a read of 64 KiB takes {:.0} µs", (cost::worked(id)? - before) / found);
    Ok(())
}

async fn open(directory: &Path) -> Result<HybridCache<u64, Vec<u8>>> {
    let device = FsDeviceBuilder::new(directory).with_capacity(2 << 30).build()?;
    let cache = HybridCacheBuilder::new().with_policy(HybridCachePolicy::WriteOnInsertion);
    Ok(cache
        .memory(64)
        .storage()
        .with_engine_config(BlockEngineConfig::new(device))
        .build()
        .await?)
}

/// Writes about as fast as a node fetches, and ends without closing the cache.
async fn fill_and_die(directory: &Path) -> Result<()> {
    let cache = open(directory).await?;
    for key in 0..ALL {
        let (bytes, burst) = if key < SMALL { (1_024, 32) } else { (65_536, 8) };
        cache.insert(key, vec![key as u8; bytes]);
        if key % burst == 0 {
            sleep(Duration::from_millis(1)).await;
        }
    }
    sleep(Duration::from_secs(1)).await;
    process::exit(0)
}

/// How many of `keys` sixteen readers find.
async fn read(
    cache: &HybridCache<u64, Vec<u8>>,
    keys: impl Iterator<Item = u64> + Clone + Send + 'static,
) -> Result<f64> {
    let mut readers = tokio::task::JoinSet::new();
    for reader in 0..16 {
        let (cache, keys) = (cache.clone(), keys.clone().skip(reader).step_by(16));
        readers.spawn(async move {
            let mut found = 0.0;
            for key in keys {
                found += f64::from(cache.get(&key).await?.is_some());
            }
            Ok(found)
        });
    }
    readers.join_all().await.into_iter().sum()
}
