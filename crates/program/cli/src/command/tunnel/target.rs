//! The one address that a connector connects to.

use std::fmt;
use std::io;
use std::time::Duration;

use anyhow::ensure;
use folder::LocalOrigin;
use model::Origin;
use tokio::net::TcpStream;
use transport::pipe::Duplex;

/// Less than an origin's `connection_timeout_seconds`, so that the node learns the reason.
const TIMEOUT: Duration = Duration::from_secs(8);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// Host and port.
    Tcp(String),
    Local(LocalOrigin),
}

impl Target {
    pub(crate) fn parse(given: &str) -> anyhow::Result<Target> {
        ensure!(given != "unix:", "expected a path, such as unix:/run/app.sock");
        if let Some(local) = LocalOrigin::parse(given) {
            ensure!(!given.starts_with('.') || !local.is_missing(), "there is no folder {local}");
            return Ok(Target::Local(local));
        }
        let origin = Origin::from_input(given)?;
        ensure!(
            !given.starts_with("https://") && origin.origin_path.is_none() && !origin.is_relayed(),
            "expected HOST:PORT or unix:PATH: TLS and a path are keys of the site's origin, \
             protocol_policy = \"https-only\" and origin_path"
        );
        Ok(Target::Tcp(origin.server()))
    }

    pub(super) async fn connect(&self) -> Result<Box<dyn Duplex>, String> {
        let connected = tokio::time::timeout(TIMEOUT, self.open()).await;
        connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map_err(|error| {
            let error = error.to_string();
            let reason = error.split(" (os error").next().unwrap_or_default();
            format!("the connector cannot reach {self}: {reason}")
        })
    }

    async fn open(&self) -> io::Result<Box<dyn Duplex>> {
        match self {
            Target::Local(local) => Ok(Box::new(local.connect().await?)),
            Target::Tcp(address) => {
                let tcp = TcpStream::connect(address).await?;
                tcp.set_nodelay(true)?;
                Ok(Box::new(tcp))
            }
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Tcp(address) => f.write_str(address),
            Target::Local(local) => local.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_is_a_port_an_address_or_a_socket() {
        for (given, expected) in [
            ("3000", "127.0.0.1:3000"),
            ("http://app", "app:80"),
            ("app:443", "app:443"),
            ("[::1]:80", "[::1]:80"),
            ("/srv/docs", "/srv/docs"),
            ("unix:/run/a.sock", "unix:/run/a.sock"),
        ] {
            assert_eq!(Target::parse(given).unwrap().to_string(), expected);
        }
        for given in ["", "unix:", "./absent", "https://app", "app:80/blog", "tunnel://home"] {
            assert!(Target::parse(given).is_err(), "{given}");
        }
    }
}
