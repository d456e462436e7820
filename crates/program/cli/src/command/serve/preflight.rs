//! Finds what would keep a node from starting, before its join token is used up.

use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;

use super::node_file::{self, Key};
use crate::command::run_node;
use node::config::Config;
use node::countries::Atlas;
use node::directory;

/// The configuration that the node will have. A new one has no name yet, and a `node.toml` only if
/// that was prepared for it.
pub(super) fn config(mut flags: run_node::Arguments, data_dir: &Path) -> anyhow::Result<Config> {
    if flags.config.take_if(|file| !file.exists()).is_some() || directory::read(data_dir)?.is_none()
    {
        let prepared = node_file::prepared(data_dir)?;
        let lacks = |key| node_file::get(&prepared, key).is_none();
        if lacks(Key::Top("name")) {
            flags.name = Some("new".parse()?);
        }
        for (table, flag, port) in
            [("http", &mut flags.http, 8080), ("https", &mut flags.https, 8443)]
        {
            if lacks(Key::In(table, "listen")) {
                flag.get_or_insert((Ipv4Addr::LOCALHOST, port).into());
            }
        }
    }
    Config::load(flags)
}

/// Checks the files, names and ports in `config`.
pub(super) async fn check(config: &Config) -> anyhow::Result<()> {
    directory::create(&config.tls_dir)?;
    for disk in &config.cache.disks {
        directory::create(&disk.directory)?;
    }
    Atlas::read(config.countries_file.as_deref())?;
    if let Some(advertise) = &config.advertise {
        advertise.resolve(config.listen).await?;
    }
    let token = config.admin.token_file.as_deref().map(admin::Token::read).transpose()?;
    let access = admin::Access::at(config.admin.listen, token)?;
    // All are held at once, since two flags may name one port.
    let _mesh = UdpSocket::bind(config.listen).map_err(unavailable(config.listen, "--listen"))?;
    // systemd has bound the other ports already.
    if std::env::var_os("LISTEN_FDS").is_some() {
        return Ok(());
    }
    let _admin = admin::Door::open(config.admin.listen, None, access).await?;
    let _http = TcpListener::bind(config.http).map_err(unavailable(config.http, "--http"))?;
    if let Some(https) = config.https {
        TcpListener::bind(https).map_err(unavailable(https, "--https"))?;
        UdpSocket::bind(https).map_err(unavailable(https, "--https"))?;
    }
    Ok(())
}

fn unavailable(address: SocketAddr, flag: &str) -> impl FnOnce(io::Error) -> anyhow::Error {
    move |error| {
        let remedy = match error.kind() {
            ErrorKind::PermissionDenied => {
                "allow the port with `sudo setcap cap_net_bind_service=+ep \"$(command -v shoal)\"`"
            }
            ErrorKind::AddrNotAvailable => "wait until this machine has that address",
            _ => "free the port",
        };
        let text =
            format!("cannot listen on {address}: {remedy}, or choose another one with {flag}");
        anyhow::Error::new(error).context(text)
    }
}
