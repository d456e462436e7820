//! nginx as an origin with HTTPS, whose authority only the site's file names, and what a node says
//! about certificates that are not in order.

use std::fmt::Write as _;
use std::net::SocketAddr;

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, date_time_ymd};
use tokio::process::Child;

pub(super) mod s3;

use super::*;
use crate::cluster::program::shoal_at;
use crate::cluster::stage::{Stage, eventually};
use local::Spec;
use local::client::{self, Call};

/// The certificates that nginx shows: the host that is asked for, the one that the certificate is
/// for, its last year, and what the node's log says.
const CASES: [(&str, &str, i32, &str); 5] = [
    ("good", "good.example", 2090, ""),
    ("expired", "expired.example", 2021, "its certificate expired on Fri, 01 Jan 2021"),
    ("other", "another.example", 2090, "its certificate is for another.example, not for other.exa"),
    ("selfsigned", "selfsigned.example", 2090, "its certificate is self-signed"),
    ("foreign", "foreign.example", 2090, "a CA that is not trusted here"),
];

/// Writes `ca.pem`, and a certificate with its key for each case.
fn write_certificates(directory: &Path) -> Result<()> {
    let authority = |name: &str| -> Result<_> {
        let mut params = CertificateParams::new(Vec::new())?;
        params.distinguished_name.push(rcgen::DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate()?;
        let pem = params.self_signed(&key)?.pem();
        Ok((Issuer::new(params, key), pem))
    };
    let (ours, pem) = authority("ours")?;
    let (foreign, _) = authority("theirs")?;
    fs::write(directory.join("ca.pem"), pem)?;
    for (name, host, year, _) in CASES {
        let mut params = CertificateParams::new([host.to_owned()])?;
        (params.not_before, params.not_after) =
            (date_time_ymd(2020, 1, 1), date_time_ymd(year, 1, 1));
        let key = KeyPair::generate()?;
        let certificate = match name {
            "selfsigned" => params.self_signed(&key)?,
            "foreign" => params.signed_by(&key, &foreign)?,
            _ => params.signed_by(&key, &ours)?,
        };
        fs::write(directory.join(format!("{name}.pem")), certificate.pem())?;
        fs::write(directory.join(format!("{name}.key")), key.serialize_pem())?;
    }
    Ok(())
}

/// Starts nginx with a port for each case, and writes a site's file that names them.
fn start(directory: &Path) -> Result<Child> {
    let (mut servers, mut sites) = (String::new(), String::new());
    for (name, ..) in CASES {
        let port = local::free_port()?;
        let at = directory.join(name).display().to_string();
        writeln!(
            servers,
            "server {{ listen 127.0.0.1:{port} ssl; ssl_protocols TLSv1.2; \
             ssl_certificate {at}.pem; ssl_certificate_key {at}.key; \
             location / {{ return 200 \"$ssl_protocol $ssl_server_name $http_host\"; }} }}"
        )?;
        writeln!(
            sites,
            "[[distribution]]\nname = \"{name}\"\naliases = [\"{name}.example\"]\n\
             [[distribution.origins]]\ndomain_name = \"127.0.0.1\"\n\
             protocol_policy = \"https-only\"\nhttps_port = {port}\nca_file = \"ca.pem\"\n"
        )?;
    }
    fs::write(directory.join("site.toml"), sites)?;
    let outside = format!(
        "daemon off;\nmaster_process off;\nuser root;\npid {};\nevents {{}}\n",
        directory.join("nginx.pid").display()
    );
    let file = directory.join("nginx.conf");
    fs::write(&file, format!("{outside}http {{\naccess_log off;\n{servers}}}\n"))?;
    let mut nginx = Command::new("nginx");
    nginx.args(["-e", "stderr", "-c"]).arg(&file).stdin(Stdio::null()).kill_on_drop(true);
    nginx.stderr(fs::File::create(directory.join("nginx.log"))?);
    Ok(nginx.spawn()?)
}

#[test]
fn nginx_is_an_origin_with_https_and_each_bad_certificate_is_explained() {
    with("nginx", async || {
        let alone = [Spec::new("all-eu-1", "eu", "edge,regional,shield")];
        let stage = Stage::set(&alone, 1).await?;
        let directory = stage.directory().to_owned();
        write_certificates(&directory)?;
        let _nginx = start(&directory)?;
        let node = stage.anyone()?;
        let site = directory.join("site.toml").display().to_string();
        shoal_at(node.admin, &["apply", "-f", &site]).await?.well()?;
        let door: SocketAddr = node.http;
        for (name, _, _, problem) in CASES {
            let host = format!("{name}.example");
            eventually(&host, async || {
                let answer = client::send(door, Call::get(&host, "/"), stage::PATIENCE).await?;
                let text = String::from_utf8_lossy(&answer.body).into_owned();
                if problem.is_empty() {
                    ensure!(text == format!("TLSv1.2 {host} {host}"), "{text}");
                    return Ok(());
                }
                ensure!(answer.status == 502, "{} {text}", answer.status);
                let log = node.log()?;
                ensure!(log.contains(problem), "{log}");
                Ok(())
            })
            .await?;
        }
        stage.end().await
    });
}
