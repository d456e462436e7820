//! The client for the admin API, which commands use, and the flags that all commands share. Any
//! node can answer.

mod refused;
mod unfinished;
mod writer;

use std::fmt::{self, Display};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use futures_util::TryFutureExt;
use http::Method;
use http_client::{Answer, Call, connect, send_over};
use model::Url;
use serde::Serialize;
use serde::de::DeserializeOwned;
use terminal::output;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::lookup_host;

pub(crate) use refused::{Refused, fact};
pub(crate) use unfinished::{Stage, Unfinished};
pub(crate) use writer::{Change, Identity, LARGE_TIMEOUT, Retry, Writer, Written};

/// The port of the admin API, if an address has none.
const PORT: u16 = 7480;
/// It has no flag, since other users can read a command line.
const TOKEN_VARIABLE: &str = "SHOAL_ADMIN_TOKEN";

/// The flags that may stand anywhere, before or after the command.
#[derive(clap::Args, Default)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Globals {
    /// The node that the command asks.
    #[command(flatten)]
    pub(crate) admin: Admin,
    /// Print JSON: one value, also for an error.
    #[arg(long, global = true)]
    pub(crate) json: bool,
}

impl Globals {
    /// Prints the result: `value` as JSON, or `text`, which has its newlines.
    pub(crate) fn show<T: Display>(
        &self,
        value: &impl Serialize,
        text: impl FnOnce() -> T,
    ) -> anyhow::Result<()> {
        match self.json {
            true => output::json(serde_json::to_string(value)?),
            false => output::text(text()),
        }
        Ok(())
    }

    /// The same where `content` is a file or a value that programs read.
    pub(crate) fn show_content(
        &self,
        value: &impl Serialize,
        content: impl Display,
    ) -> anyhow::Result<()> {
        match self.json {
            true => output::json(serde_json::to_string(value)?),
            false => output::content(content),
        }
        Ok(())
    }
}

/// Which node a command talks to, and how it proves that it may.
#[derive(clap::Args, Default)]
pub(crate) struct Admin {
    /// Admin address of any node.
    #[arg(
        id = "admin",
        long = "admin",
        env = "SHOAL_ADMIN",
        hide_env_values = true,
        value_name = "URL",
        default_value = "http://127.0.0.1:7480",
        global = true
    )]
    url: Address,
    /// File with a token of the mesh, or with the node's admin token. Without it, the variable
    /// SHOAL_ADMIN_TOKEN may have the token itself.
    // `shoal node` has a flag with the same id, which takes its place there.
    #[arg(
        id = "admin_token_file",
        long = "admin-token-file",
        env = "SHOAL_ADMIN_TOKEN_FILE",
        hide_env_values = true,
        value_name = "FILE",
        global = true
    )]
    token_file: Option<PathBuf>,
    /// CA certificate for an https:// address, usually the mesh's ca.pem.
    #[arg(
        id = "admin_ca",
        long = "admin-ca",
        env = "SHOAL_ADMIN_CA",
        hide_env_values = true,
        value_name = "FILE",
        global = true
    )]
    ca_file: Option<PathBuf>,
}

impl Admin {
    /// The node that runs with `config`. Beyond loopback, its admin port needs TLS.
    pub(crate) fn of(config: &node::config::Config) -> Admin {
        let address = config.admin.listen;
        let here = match address.ip().is_unspecified() {
            true => SocketAddr::from((Ipv4Addr::LOCALHOST, address.port())),
            false => address,
        };
        let is_secure = !here.ip().is_loopback() && !config.admin.allows_http;
        let url = Address { host: here.to_string(), is_secure };
        let ca_file = is_secure.then(|| config.tls_dir.join("ca.pem"));
        Admin { url, token_file: config.admin.token_file.clone(), ca_file }
    }

    /// The mesh with this `status`, as a command on this machine sees it.
    pub(crate) fn mesh(&self, status: &manage::view::Status) -> sitefile::Mesh {
        let is_own = |address: SocketAddr| {
            address.ip().is_loopback() || std::net::UdpSocket::bind((address.ip(), 0)).is_ok()
        };
        let host = self.url.host.replace("localhost", "127.0.0.1");
        let is_asked_here = host.parse().is_ok_and(is_own);
        sitefile::Mesh::of(status, &|node| match is_asked_here {
            true => node.name == status.node,
            false => !node.address.ip().is_loopback() && is_own(node.address),
        })
    }

    /// The file with the token, if one was given.
    pub(crate) fn token_file(&self) -> Option<&Path> {
        self.token_file.as_deref()
    }

    /// The node's address.
    pub(crate) fn url(&self) -> String {
        self.url.to_string()
    }

    /// Sends a request to the node's API, and returns its answer, whatever that is. The error is a
    /// [`NoAnswer`] if the node may have got the request.
    pub(crate) async fn call(
        &self,
        method: Method,
        target: &str,
        body: Bytes,
        deadline: Duration,
    ) -> anyhow::Result<Answer> {
        let host = self.url.host.as_str();
        let token = self.bearer()?;
        let mut headers = vec![("content-type", "application/json")];
        headers.extend(token.as_deref().map(|token| ("authorization", token)));
        let unknown = || format!("--admin {}: no address is known for this host", self.url);
        let is_connected = AtomicBool::new(false);
        let connected = || is_connected.store(true, Ordering::Relaxed);
        // A name such as localhost may have several addresses, and a node listens on one of them.
        let addresses: Vec<_> = lookup_host(host).await.with_context(unknown)?.collect();
        let call = Call { method, host, target, headers: &headers, body };
        let reached = match self.url.is_secure {
            false => {
                let stream = connect(&addresses[..]).err_into();
                send_over(stream.inspect_ok(|_| connected()), call, deadline).await
            }
            true => {
                send_over(self.secure(&addresses).inspect_ok(|_| connected()), call, deadline).await
            }
        };
        match reached {
            Err(error) if error.is::<Untrusted>() => Err(error),
            Err(error) if is_connected.into_inner() => {
                Err(error.context(NoAnswer(self.url.to_string())))
            }
            reached => reached.with_context(|| {
                format!("no node answers at {} (choose one with --admin or SHOAL_ADMIN)", self.url)
            }),
        }
    }

    /// Where the token comes from, if there is one.
    fn token_source(&self) -> Option<String> {
        let file = self.token_file.as_ref().map(|file| file.display().to_string());
        file.or_else(|| token_variable().map(|_| TOKEN_VARIABLE.to_owned()))
    }

    /// The value of `Authorization`, if there is a token.
    fn bearer(&self) -> anyhow::Result<Option<String>> {
        let (content, source) = match (&self.token_file, token_variable()) {
            (Some(file), _) => {
                let content = text::read(file, text::SECRET_BYTES_MAX)
                    .map_err(|error| anyhow::anyhow!("--admin-token-file {error}"))?;
                (content, format!("--admin-token-file {}", file.display()))
            }
            (None, Some(content)) => (content, TOKEN_VARIABLE.to_owned()),
            (None, None) => return Ok(None),
        };
        let token = content.trim();
        anyhow::ensure!(!token.is_empty(), "{source}: it is empty, expected a token");
        anyhow::ensure!(
            token.bytes().all(|byte| byte.is_ascii_graphic()),
            "{source}: expected only the token, as one word of ASCII characters"
        );
        // A node without a token file would take it for no token, and give the rights of loopback.
        let has_token_inside = token
            .split_once("shoal_")
            .is_some_and(|(before, _)| before.ends_with(['"', '\'', '`', '=', ':']));
        anyhow::ensure!(
            !has_token_inside,
            "{source}: expected only the token, without quotes or a variable's name before it"
        );
        Ok(Some(format!("Bearer {token}")))
    }

    /// Connects with TLS.
    async fn secure(
        &self,
        addresses: &[SocketAddr],
    ) -> anyhow::Result<impl AsyncRead + AsyncWrite + Unpin + Send + 'static> {
        let authorities =
            self.ca_file.as_ref().map(text::pem::read).transpose().context("--admin-ca")?;
        let tcp = connect(addresses).await?;
        let host = &self.url.host;
        let secured = origins::secure_operator(tcp, host, transport::COMMON_NAME, authorities);
        secured.await.map_err(|why| {
            // What follows is advice about origins.
            let fact = why.split(": ").next().unwrap_or_default();
            let advice = "name that CA's certificate with --admin-ca. Without other settings \
                it is the mesh's ca.pem";
            Untrusted(format!("--admin {}: {fact}: {advice}", self.url)).into()
        })
    }

    /// Like `call`, but turns every answer except success into an error.
    pub(crate) async fn expect(
        &self,
        method: Method,
        target: &str,
        body: Bytes,
        deadline: Duration,
    ) -> anyhow::Result<Answer> {
        let answer = self.call(method, target, body, deadline).await?;
        match answer.status.is_success() {
            true => Ok(answer),
            false => Err(self.refused(&answer).into()),
        }
    }

    /// Reads the JSON at `target`.
    pub(crate) async fn get<T: DeserializeOwned>(
        &self,
        target: &str,
        deadline: Duration,
    ) -> anyhow::Result<T> {
        Ok(self.read(&self.expect(Method::GET, target, Bytes::new(), deadline).await?)?)
    }

    /// The same for JSON that contains documents, with [`control::from_json`].
    pub(crate) async fn get_documents<T: DeserializeOwned>(
        &self,
        target: &str,
        deadline: Duration,
    ) -> anyhow::Result<T> {
        let answer = self.expect(Method::GET, target, Bytes::new(), deadline).await?;
        Ok(control::from_json(self.read(&answer)?).map_err(|_| self.refused(&answer))?)
    }

    /// Posts `request` as JSON, and reads the JSON of the answer. Changes go through a [`Writer`].
    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        target: &str,
        request: &impl Serialize,
        deadline: Duration,
    ) -> anyhow::Result<T> {
        let body = serde_json::to_vec(request)?.into();
        Ok(self.read(&self.expect(Method::POST, target, body, deadline).await?)?)
    }

    /// Reads the JSON in an answer.
    pub(crate) fn read<T: DeserializeOwned>(&self, answer: &Answer) -> Result<T, Refused> {
        serde_json::from_slice(&answer.body).map_err(|_| self.refused(answer))
    }

    /// The error for an answer that is no success.
    pub(crate) fn refused(&self, answer: &Answer) -> Refused {
        Refused::read(self, answer)
    }
}

/// A request was sent, but its answer did not arrive.
#[derive(Debug, thiserror::Error)]
#[error("the node at {0} did not answer")]
pub(crate) struct NoAnswer(String);

/// A node's certificate is not accepted.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Untrusted(String);

/// Where an admin API is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Address {
    /// Host and port.
    host: String,
    is_secure: bool,
}

impl FromStr for Address {
    type Err = String;

    fn from_str(given: &str) -> Result<Address, String> {
        let expected = "expected https://HOST:PORT or http://HOST:PORT";
        let url = Url::parse(given).map_err(|_| expected.to_owned())?;
        let port = url.authority.port.unwrap_or(match url.is_https {
            Some(true) => 443,
            Some(false) => 80,
            None => PORT,
        });
        let host = format!("{}:{port}", url.authority.host);
        Ok(Address { host, is_secure: url.is_https == Some(true) })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.is_secure { "https" } else { "http" };
        write!(f, "{scheme}://{}", self.host)
    }
}

fn token_variable() -> Option<String> {
    let value = std::env::var_os(TOKEN_VARIABLE).filter(|value| !value.is_empty());
    value.map(|value| value.to_string_lossy().into_owned())
}

/// As `serde_json::from_value`, which would compile a second parser for each type of a response.
pub(crate) fn from_value<T: DeserializeOwned>(value: &serde_json::Value) -> serde_json::Result<T> {
    serde_json::from_slice(value.to_string().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_url_or_a_host() {
        for (given, url) in [
            ("http://127.0.0.1:7480", "http://127.0.0.1:7480"),
            ("http://node-1:7480/", "http://node-1:7480"),
            ("http://node-1", "http://node-1:80"),
            ("https://node-1", "https://node-1:443"),
            ("HTTPS://Node-1:7480/#status", "https://node-1:7480"),
            ("node-1:9000", "http://node-1:9000"),
            ("node-1", "http://node-1:7480"),
            ("[::1]:7480", "http://[::1]:7480"),
        ] {
            assert_eq!(given.parse::<Address>().unwrap().to_string(), url, "{given}");
        }
        for (given, expected) in [
            ("ftp://node-1", "http://HOST:PORT"),
            ("/run/shoal.sock", "http://HOST:PORT"),
            ("", "http://HOST:PORT"),
        ] {
            let refused = given.parse::<Address>().unwrap_err();
            assert!(refused.contains(expected), "{given}: {refused}");
        }
    }
}
