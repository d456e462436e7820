//! A disk cache on volumes of 6 GiB with real file systems. Mounting them needs root.

use std::process::Command;

use anyhow::{Result, ensure};
use tempfile::TempDir;

use crate::clients::with_all;
use crate::cluster::full_disks::{caches, node};
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{HOST, Stage, eventually, long_timeouts, name};

struct Volume(TempDir);

#[test]
fn cache_is_reserved_at_every_start_and_takes_nothing_if_it_does_not_fit() {
    if !rustix::process::geteuid().is_root() {
        return crate::skip::missing("root");
    }
    for mkfs in ["/sbin/mkfs.ext4", "/sbin/mkfs.xfs", "/sbin/mkfs.btrfs"] {
        with_all(&[mkfs], async || resize_on(mkfs).await);
    }
}

async fn resize_on(mkfs: &str) -> Result<()> {
    let volume = Volume(tempfile::tempdir()?);
    volume.run(&format!(
        "truncate -s 6G image; {mkfs} -q image; mkdir disk; mount -o loop image disk"
    ))?;
    let path = volume.0.path().join("disk");
    let mut stage = Stage::serving(&long_timeouts([node("a")]), 1).await?;
    for (size_gib, free_gib) in [(7, 5), (4, 1), (4, 1), (7, 1), (5, 0), (3, 2)] {
        let config = format!("[[cache.disk]]\npath = {path:?}\nsize_gib = {size_gib}");
        std::fs::write(stage.directory().join("node.toml"), config)?;
        stage.kill(&name("a")).await?;
        stage.revive(&name("a")).await?;
        stage.settled(1).await?;
        eventually(&format!("{mkfs}: {size_gib} GiB"), async || {
            let disk = caches(stage.anyone()?.admin).await?.remove(0).disks.remove(0);
            if size_gib == 7 {
                ensure!(
                    disk.problem.as_ref().is_some_and(|it| it.ends_with("size_gib to 5")),
                    "{disk:?}"
                );
            } else {
                ensure!(disk.problem.is_none() && !disk.loading, "{disk:?}");
                stage.is_served("/page", 0).await?;
                ensure!(disk.entries == 1, "{disk:?}");
            }
            volume.run("sync -f disk")?;
            let space = rustix::fs::statvfs(&path)?;
            ensure!((space.f_bavail * space.f_frsize) >> 30 == free_gib, "{} free", space.f_bavail);
            Ok(())
        })
        .await?;
    }
    ensure!(stage.origin.requests("/page") == 1, "{mkfs}: it was fetched again");
    let erase = ["cache", "erase", &format!("{HOST}/page")];
    let said = shoal_at(stage.anyone()?.admin, &erase).await?.well()?;
    ensure!(said.contains("1 record overwritten"), "{mkfs}: {said}");
    // `tar` skips the holes of the image.
    volume.run("test \"$(tar -cS image | grep -ac 'page version 0')\" = 0")?;
    stage.end().await
}

impl Volume {
    fn run(&self, script: &str) -> Result<()> {
        let output = Command::new("sh").args(["-ec", script]).current_dir(&self.0).output()?;
        ensure!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }
}

impl Drop for Volume {
    fn drop(&mut self) {
        drop(self.run("umount --lazy disk"));
    }
}
