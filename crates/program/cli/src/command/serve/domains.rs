//! `--domain` of `shoal serve`: public ports, a disk cache, and a site with HTTPS.

use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use anyhow::{Context, bail, ensure};
use model::behavior::ViewerProtocolPolicy;
use model::{CertificateChoice, Distribution, Host, size};
use toml_edit::DocumentMut;

use super::node_file::{self, Key};
use crate::command::{certificate_orders, run_node};

/// The disk cache takes a quarter of the free space, but no more than this.
const DISK_GIB_MAX: u64 = 10;

/// Parses the flag.
pub(super) fn parse(given: &str) -> anyhow::Result<Host> {
    let host = Host::from_input(given)?;
    ensure!(
        !certificate_orders::orderable(std::slice::from_ref(&host)).is_empty(),
        "expected a full domain name such as shop.example: CAs certify no other"
    );
    Ok(host)
}

/// Adds what a first `--domain` implies to `flags`, wherever neither they nor the file in
/// `data_dir` have chosen otherwise.
pub(super) fn imply(flags: &mut run_node::Arguments, data_dir: &Path) -> anyhow::Result<()> {
    // A mistake in the file is reported when the flags are saved.
    let Ok(file) = node_file::read(data_dir)?.parse::<DocumentMut>() else { return Ok(()) };
    for (flag, table, initial, port) in [
        (&mut flags.http, "http", "127.0.0.1:8080", 80),
        (&mut flags.https, "https", "127.0.0.1:8443", 443),
    ] {
        let present = node_file::get(&file, Key::In(table, "listen"));
        if flag.is_none() && present.is_none_or(|it| it.as_str() == Some(initial)) {
            *flag = Some(public(port, data_dir)?);
        }
    }
    if flags.disk_gib.is_none() && file.get("cache").and_then(|it| it.get("disk")).is_none() {
        let disk = rustix::fs::statvfs(data_dir).context(data_dir.display().to_string())?;
        let share = disk.f_bavail * disk.f_frsize / 4 / size::GIB;
        flags.disk_gib = Some(share.clamp(1, DISK_GIB_MAX) as f64);
    }
    Ok(())
}

fn public(port: u16, data_dir: &Path) -> anyhow::Result<SocketAddr> {
    let address = node::families::resolve((model::listen::ANY, port).into(), data_dir);
    // systemd may have bound it for us. Other errors are the node's to report.
    let is_denied = |error: std::io::Error| error.kind() == ErrorKind::PermissionDenied;
    if std::env::var_os("LISTEN_FDS").is_none() && TcpListener::bind(address).is_err_and(is_denied)
    {
        bail!(
            "a site with a domain needs port {port}, which this user may not open. Allow it once with:\n  \
             sudo setcap cap_net_bind_service=+ep \"$(command -v shoal)\""
        );
    }
    Ok(address)
}

/// Makes `site` serve only `domains`, with HTTPS. Without any, it stays as it is.
pub(super) fn apply(domains: &[Host], site: &mut Distribution) {
    if domains.is_empty() {
        return;
    }
    site.aliases = domains.to_vec();
    site.viewer_certificate.get_or_insert_default().certificate = Some(CertificateChoice::Auto);
    for behavior in site.cache_behaviors.iter_mut().chain([&mut site.default_cache_behavior]) {
        if behavior.viewer_protocol_policy == ViewerProtocolPolicy::AllowAll {
            behavior.viewer_protocol_policy = ViewerProtocolPolicy::RedirectToHttps;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chosen_ports_and_disks_stay() {
        let directory = tempfile::tempdir().unwrap();
        let implied = |file: &str| {
            std::fs::write(node_file::path(directory.path()), file).unwrap();
            let https = Some("127.0.0.1:1".parse().unwrap());
            let mut flags = run_node::Arguments { https, ..Default::default() };
            imply(&mut flags, directory.path()).unwrap();
            assert_eq!(flags.https, https);
            (flags.http, flags.disk_gib.is_some())
        };
        assert_eq!(implied("http.listen = '0.0.0.0:81'"), (None, true));
        assert_eq!(implied("http.listen = 81\n[[cache.disk]]\nsize_gib = 1"), (None, false));
    }
}
