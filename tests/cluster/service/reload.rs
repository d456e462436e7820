//! `shoal reload`, SIGHUP and `shoal node --check`.

use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use super::*;
use crate::cluster::stage::{HOST, certify};

impl Lone {
    /// The keys that are applied, need a restart, and are overridden.
    async fn reload(&self) -> Result<Value> {
        let told: Value = serde_json::from_str(&self.ask(&["reload", "--json"]).await?.well()?)?;
        Ok(json!([told["applied"], told["needs_restart"], told["overridden"]]))
    }

    async fn check(&self) -> Result<Said> {
        shoal(&["node", "--check", "--config", &self.path("node.toml").display().to_string()]).await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reload_applies_what_it_can_and_names_the_rest() -> Result<()> {
    let lone = Lone::serving(&["--capacity=7"]).await?;
    let probes = Probes::start(lone.http);
    let changes = "log.level = 'requests'\ncache.memory_mib = 65\ncapacity = 9";
    lone.configure(changes)?;
    assert_eq!(lone.reload().await?, json!([["log.level"], ["cache.memory_mib"], ["capacity"]]));
    get(lone.http, "/logged").await?;
    lone.logs("/logged").await?;
    assert_eq!(lone.reload().await?, json!([[], ["cache.memory_mib"], ["capacity"]]));

    lone.configure(&format!("{changes}\nhttp.trusted_proxies = ['127.0.0.0/8']"))?;
    lone.signal(Signal::HUP)?;
    lone.logs("http.trusted_proxies").await?;
    let headers = [("x-forwarded-for", "203.0.113.9")];
    let call = local::client::Call { headers: &headers, ..local::client::Call::get(HOST, "/a") };
    local::client::send(lone.http, call, DEADLINE).await?;
    lone.logs("203.0.113.9").await?;

    lone.configure("")?;
    assert_eq!(lone.reload().await?, json!([["http.trusted_proxies", "log.level"], [], []]));
    probes.none_failed().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_with_a_mistake_fails_the_check_and_changes_nothing() -> Result<()> {
    let lone = Lone::serving(&[]).await?;
    ensure!(lone.check().await?.well()?.contains("valid"));
    for (mistake, words) in [
        ("http.drain_second = 3", "drain_second"),
        ("capacity = 0", "capacity"),
        ("http.countries_file = '/nowhere.csv'", "/nowhere.csv"),
        ("admin.token_file = '/nowhere.token'", "/nowhere.token"),
        ("https.certificate = [{ chain = '/nowhere.pem', key = '/k' }]", "/nowhere.pem"),
        ("origins.credentials_file = '/nowhere.ini'", "/nowhere.ini"),
        ("region = 'us'", "the certificate says eu"),
    ] {
        lone.configure(&format!("log.level = 'requests'\n{mistake}"))?;
        lone.check().await?.refuses(&[words])?;
        lone.ask(&["reload"]).await?.refuses(&[words])?;
    }
    fs::write(lone.path("node.toml"), "name = unquoted")?;
    lone.signal(Signal::HUP)?;
    lone.logs("line 1: string values must be quoted").await?;
    get(lone.http, "/not-logged").await?;

    lone.configure("log.level = 'requests'")?;
    assert_eq!(lone.reload().await?, json!([["log.level"], [], []]));
    get(lone.http, "/logged").await?;
    lone.logs("/logged").await?;
    ensure!(!lone.log().contains("/not-logged"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reload_replaces_countries_certificates_and_the_admin_token() -> Result<()> {
    let lone = Lone::serving(&[]).await?;
    let mut site = lone.origin.distribution("demo");
    site["geo_restriction"] = json!({ "type": "whitelist", "locations": ["CH"] });
    ensure!(command(lone.admin, Method::PUT, "/v1/distributions/demo", &site).await?.status == 200);
    assert_eq!(get(lone.http, "/page").await?.status, 403);

    let [countries, token, chain, key] =
        ["countries.csv", "token", "demo.pem", "demo.key"].map(|name| lone.path(name));
    fs::write(&countries, "127.0.0.0/8,CH\n")?;
    fs::write(&token, "0123456789abcdef0123")?;
    fs::set_permissions(&token, fs::Permissions::from_mode(0o600))?;
    certify(lone.directory.path(), "demo", &[HOST])?;
    let handshake = async || {
        let tcp = tokio::net::TcpStream::connect(lone.https).await?;
        let (host, trusted) = (format!("{HOST}:443"), fs::read_to_string(&chain)?);
        anyhow::Ok(origins::secure_operator(tcp, &host, HOST, Some(trusted)).await.is_ok())
    };
    assert!(!handshake().await?);
    lone.configure(&format!(
        "http.countries_file = {countries:?}\nadmin.token_file = {token:?}\n\
         https.certificate = [{{ chain = {chain:?}, key = {key:?} }}]"
    ))?;
    let applied = ["admin.token_file", "http.countries_file", "https.certificate"];
    assert_eq!(lone.reload().await?, json!([applied, [], []]));
    lone.serves().await?;
    assert!(handshake().await?);
    assert_eq!(lone.admin_get("/v1/status").await?.status, 401);
    lone.ask(&["status", "--admin-token-file", &token.display().to_string()]).await?.well()?;
    Ok(())
}
