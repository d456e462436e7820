//! The programs that Shoal is compared with, and their settings.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};

use crate::esi;
use crate::servers::Stage;

/// Unpacks them, unless that is done.
pub(crate) fn unpack() -> Result<()> {
    let unpacked = script("unpack").status()?;
    ensure!(unpacked.success(), "the other servers cannot be unpacked");
    Ok(())
}

/// One of the scripts beside this file.
pub(crate) fn script(name: &str) -> Command {
    Command::new(top().join("benches/peers").join(name))
}

/// The directory of the project.
pub(crate) fn top() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Where the packages are unpacked, and results are written.
pub(crate) fn peers() -> PathBuf {
    top().join("target/peers")
}

/// An unpacked program, which finds its libraries.
pub(crate) fn unpacked(name: &str) -> Command {
    let root = peers().join("root");
    let libraries = ["lib", "usr/lib"].map(|at| root.join(at).join("x86_64-linux-gnu"));
    let others = [root.join("usr/lib/varnish")];
    let varnish = root.join("usr/lib/x86_64-linux-gnu/varnish");
    let all = libraries.iter().chain(&others).chain([&varnish]);
    let all: Vec<OsString> = all.map(|path| path.clone().into_os_string()).collect();
    let places = ["usr/sbin", "usr/bin"].map(|at| root.join(at).join(name));
    let program = places.into_iter().find(|path| path.exists()).unwrap_or_default();
    let mut command = Command::new(program);
    command.env("LD_LIBRARY_PATH", all.join(&OsString::from(":")));
    command
}

/// nginx with a cache on disk, which the system keeps in memory as well.
pub(crate) fn nginx(stage: &Stage, home: &Path, port: u16, sendfile: &str) -> Result<Command> {
    let (at, origin) = (home.display(), stage.origin.address);
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let temporary = temporary.map(|name| format!("{name}_temp_path {at}/{name};\n")).concat();
    let config = format!(
        "daemon off;\nuser root;\nworker_processes 2;\npid {at}/pid;\n\
         events {{ worker_connections 4096; }}\n\
         http {{\naccess_log off;\nsendfile {sendfile};\n{temporary}\
         open_file_cache max=10000;\nkeepalive_requests 1000000000;\nproxy_cache_lock on;\n\
         proxy_cache_path {at}/cache levels=1:2 keys_zone=all:64m max_size=2g use_temp_path=off;\n\
         upstream origin {{ server {origin}; keepalive 64; }}\n\
         server {{\nlisten 127.0.0.1:{port} reuseport;\nlocation / {{\nproxy_pass http://origin;\n\
         proxy_http_version 1.1;\nproxy_set_header Connection \"\";\nproxy_cache all;\n}}\n}}\n}}\n"
    );
    std::fs::write(home.join("nginx.conf"), config)?;
    let mut command = unpacked("nginx");
    command.arg("-e").arg(home.join("log")).arg("-c").arg(home.join("nginx.conf"));
    Ok(command)
}

pub(crate) fn varnish(stage: &Stage, home: &Path, port: u16) -> Result<Command> {
    let (host, origin_port) = (stage.origin.address.ip(), stage.origin.address.port());
    let backend = format!(".host = \"{host}\"; .port = \"{origin_port}\";");
    let config = home.join("all.vcl");
    std::fs::write(&config, format!("vcl 4.1;\nbackend default {{ {backend} }}\n{}", esi::VCL))?;
    let mut command = unpacked("varnishd");
    command.arg("-F").args(["-j", "none", "-s", "malloc,512m"]).arg("-f").arg(config);
    command.arg("-n").arg(home.join("work")).arg("-a").arg(format!("127.0.0.1:{port}"));
    Ok(command)
}
