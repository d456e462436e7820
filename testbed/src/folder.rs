//! The folder that each node serves, for a site of its own. It hangs as if its NFS server had died,
//! while a FUSE file system that nobody answers is mounted on it.

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use model::NodeName;
use serde_json::{Value, json};
use tokio::process::Command;

use crate::tool;

const FUSE: &str = "/dev/fuse";

/// The name of the site of `node`, and its host.
pub(crate) fn site(node: &NodeName) -> String {
    format!("files-{node}")
}

/// The document of that site.
pub(crate) fn distribution(node: &NodeName) -> Value {
    let site = site(node);
    let origin = json!({ "domain_name": format!("local://{site}"), "via": [node] });
    json!({ "name": site, "aliases": [site], "origins": [origin], "default_cache_behavior": {} })
}

/// The folder of the node that has the directory `home`.
pub(crate) fn path(home: &Path) -> PathBuf {
    home.join("folder")
}

/// Why folders cannot hang here, if so.
pub(crate) fn lacks_fuse() -> Option<&'static str> {
    (!Path::new(FUSE).exists()).then_some("no /dev/fuse")
}

/// Creates the folder. As a shared mount, it shows later mounts in the node's namespace too.
pub(crate) async fn make(home: &Path) -> anyhow::Result<()> {
    let folder = path(home).display().to_string();
    std::fs::create_dir_all(&folder)?;
    if tool::is_root() {
        tool::run("mount", &["--bind", "--make-shared", &folder, &folder]).await?;
    }
    Ok(())
}

/// Lets every access to the folder wait, until the returned file is closed.
pub(crate) async fn hang(home: &Path) -> anyhow::Result<File> {
    let fuse = File::options().read(true).write(true).open(FUSE).context(FUSE)?;
    let mut mount = Command::new("mount");
    mount.args(["--internal-only", "--no-canonicalize", "--types=fuse", "dead"]).arg(path(home));
    mount.arg("--options=fd=0,rootmode=40000,user_id=0,group_id=0,allow_other");
    ensure!(mount.stdin(fuse.try_clone()?).status().await?.success(), "FUSE cannot be mounted");
    Ok(fuse)
}

/// Removes the topmost mount of the folder.
pub(crate) async fn unmount(home: &Path) {
    let folder = path(home).display().to_string();
    tool::attempt("umount", &["--lazy", "--no-canonicalize", "--internal-only", &folder]).await;
}
