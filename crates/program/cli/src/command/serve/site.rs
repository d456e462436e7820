//! The site of `shoal serve`: writes it through the node's API once the node is ready, and says
//! what to try next.
//!
//! Each new `--origin` is written once. After that the site belongs to the operator, who may change
//! or delete it while a service still passes the flag.

use std::mem;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use http::{Method, StatusCode};
use http_client::problem;
use manage::view::{Capabilities, Distributions};
use model::origin::EARLIER_RESPONSE_TIMEOUTS_SECONDS;
use model::{Distribution, Host, NodeName, Origin};
use terminal::output::{self, BOLD, DIM, paint};
use terminal::table::{Fit, Table};

use super::domains;
use super::from_backup::FromBackup;
use super::hints::{self, Ports, reached_at};
use super::https::Https;
use super::other_nodes::shell_word;
use super::record::Record;
use super::setup::Setup;
use crate::client::Admin;
use crate::command::certificate_orders::{self, AUTHORITY_PATH, DefaultAuthority};
use node::config::{Config, FirstSite};

pub(super) const NAME: &str = "site";
const LOCAL: &str = "local://site";
const TARGET: &str = "/v1/distributions/site";
pub(super) const DEADLINE: Duration = Duration::from_secs(15);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// When a node that is not ready says why.
const PATIENCE: Duration = Duration::from_secs(5);

/// The site with the origin at `url`.
pub(super) fn read(url: &str) -> anyhow::Result<Distribution> {
    let url = folder::LocalOrigin::parse(url).map_or(url, |_| LOCAL);
    Ok(sitefile::with_defaults(Distribution::of_origin(NAME.parse()?, url)?, None)?)
}

/// Records `--origin`, to be written to the mesh if it is not the last one again.
pub(super) fn record(origin: Option<&str>, data_dir: &Path) -> anyhow::Result<()> {
    // Earlier releases wrote it at every start.
    let was_written = Record::is_missing(data_dir)?;
    Record::update(data_dir, |record| {
        let site = |url: Option<&str>| read(url?).ok();
        if origin.is_some() && site(origin) != site(record.origin.as_deref()) {
            record.origin = origin.map(str::to_owned);
            record.is_origin_pending = !was_written;
        }
    })
}

/// Writes the site and greets the operator.
pub(super) struct Guide {
    http: SocketAddr,
    https: Option<Https>,
    admin: SocketAddr,
    pub(super) client: Admin,
    node: NodeName,
    data_dir: PathBuf,
    setup: Setup,
    /// The `--origin` of this start.
    origin: Option<String>,
    /// The folder or socket of the site.
    local: Option<String>,
    authority: DefaultAuthority,
    first_site: FirstSite,
    /// The address of a first node that knows only a private one.
    private_address: Option<SocketAddr>,
}

impl Guide {
    /// The guide for the node that runs with `config`.
    pub(super) fn of(
        config: &Config,
        setup: Setup,
        origin: Option<String>,
        authority: DefaultAuthority,
    ) -> Guide {
        let data_dir = config.data_dir.clone();
        let https = config.https.map(|listen| Https { listen, data_dir: data_dir.clone() });
        let admin = config.admin.listen;
        let client = Admin::of(config);
        let node = config.name.clone();
        let local = config.local_origins.get(NAME).map(ToString::to_string);
        let first_site = config.first_site.clone();
        first_site.set_pending(Record::read(&data_dir).is_ok_and(|it| it.is_origin_pending));
        let private_address = config.private_address().filter(|_| matches!(setup, Setup::Formed));
        Guide {
            private_address,
            first_site,
            http: config.http,
            local,
            https,
            admin,
            client,
            node,
            data_dir,
            setup,
            origin,
            authority,
        }
    }

    /// Returns when the node takes commands.
    pub(super) async fn wait_until_ready(&self) {
        wait_until_ready(&self.client).await;
    }

    /// Runs beside the node. It only fails if `backup` is not restored.
    pub(super) async fn run(&self, backup: Option<FromBackup>) -> anyhow::Result<()> {
        if let Some(backup) = backup {
            // First, so that the backup's certificate for `localhost` is left out: nobody has its CA.
            if let Some(https) = &self.https {
                https.certify(&self.client).await?;
            }
            backup.write(&self.client, &self.data_dir).await?;
        }
        if let Some(https) = &self.https {
            https.certify_before_site(&self.client).await;
        }
        let site = self.write().await.unwrap_or_else(|error| {
            output::error(&error.context("the site is not written; the next start tries again"));
            None
        });
        self.first_site.set_pending(false);
        let ordering = site.as_ref().filter(|site| site.orders_certificates());
        let domains = ordering.map(|site| certificate_orders::orderable(&site.aliases));
        let domains = domains.unwrap_or_default();
        let certified = match &self.https {
            Some(_) if !domains.is_empty() => {
                certificate_orders::wait(&domains, &self.client, false).await
            }
            Some(https) => https.certify(&self.client).await,
            None => Ok(()),
        };
        let has_https = certified.is_ok();
        if let Err(error) = certified {
            output::error(&error.context("no HTTPS yet"));
        }
        self.greet(site.as_ref(), domains.first().filter(|_| has_https)).await;
        if !has_https && !domains.is_empty() {
            self.announce_certificates(&domains).await;
        }
        Ok(())
    }

    /// Says when a later order has succeeded.
    async fn announce_certificates(&self, domains: &[Host]) {
        while certificate_orders::wait(domains, &self.client, true).await.is_err() {
            tokio::time::sleep(PATIENCE).await;
        }
        output::line(format!("the certificates are ready: {}", self.https_url(&domains[0])));
    }

    fn https_url(&self, domain: &Host) -> String {
        let port = self.https.as_ref().map(|it| it.listen.port()).filter(|port| *port != 443);
        let port = port.map(|port| format!(":{port}")).unwrap_or_default();
        format!("https://{}{port}/", hints::example(domain))
    }

    /// Writes what new flags say. Returns the site if it has the last `--origin`.
    async fn write(&self) -> anyhow::Result<Option<Distribution>> {
        let mut record = Record::read(&self.data_dir)?;
        let Some(url) = record.origin.clone() else {
            let is_unused = record.application.is_unused();
            ensure!(is_unused, "--domain, --preset and --purge-from need the site's --origin");
            return Ok(None);
        };
        if record.application.is_domain_pending
            && let Some(request) = self.authority.request(&self.client).await?
        {
            let body = serde_json::to_vec(&request)?.into();
            self.client.expect(Method::PUT, AUTHORITY_PATH, body, DEADLINE).await?;
        }
        let (wanted, present) = (read(&url)?, self.present().await?);
        let is_origin_new = record.is_origin_pending;
        let mut site = updated(present.clone(), &wanted, &mut record)?;
        if let Some(origin) = site.as_mut().and_then(|site| site.origins.first_mut())
            && asked_at(origin) == asked_at(&wanted.origins[0])
        {
            let known = present.as_ref().and_then(|site| site.origins.first());
            origin.via = match known.filter(|known| asked_at(known) == asked_at(origin)) {
                Some(known) => known.via.clone(),
                None if is_origin_new && origin.is_loopback() => {
                    vec![self.node.clone()]
                }
                None => Vec::new(),
            };
        }
        if let Some(site) = site.as_mut().filter(|it| present.as_ref() != Some(it)) {
            let mesh = self.client.mesh(&self.client.get("/v1/status", DEADLINE).await?);
            mesh.postpone_new_defaults(site, present.as_ref());
            let body = serde_json::to_vec(&site)?.into();
            self.client.expect(Method::PUT, TARGET, body, DEADLINE).await?;
        }
        Record::update(&self.data_dir, |stored| *stored = record)?;
        let origin = |site: &Distribution| site.origins.first().map(asked_at);
        let reason = match site {
            Some(site) if origin(&site) == origin(&wanted) => return Ok(Some(site)),
            Some(_) => "was changed, so set its origin with `shoal apply`",
            None => "was deleted, and `shoal apply` can create it again",
        };
        if self.origin.is_some() {
            output::note(format!("--origin {url} has no effect: the site `{NAME}` {reason}"));
        }
        Ok(None)
    }

    async fn present(&self) -> anyhow::Result<Option<Distribution>> {
        let answer = self.client.call(Method::GET, TARGET, Bytes::new(), DEADLINE).await?;
        if answer.status == StatusCode::NOT_FOUND {
            return Ok(None);
        }
        ensure!(answer.status.is_success(), "{}", problem(&answer));
        serde_json::from_slice(&answer.body)
            .and_then(control::from_json)
            .context("the node's answer")
    }

    /// `certified` is a domain of the site with a certificate.
    async fn greet(&self, site: Option<&Distribution>, certified: Option<&Host>) {
        let local = || format!("http://{}/", reached_at(self.http));
        let url = certified.map_or_else(local, |domain| self.https_url(domain));
        let origin = |site: &Distribution| {
            site.origins[0]
                .local()
                .and(self.local.clone())
                .unwrap_or_else(|| asked_at(&site.origins[0]))
        };
        let what = match (self.setup, site) {
            (_, Some(site)) if site.orders_certificates() && certified.is_none() => {
                format!("viewers reach {} once there is a certificate", origin(site))
            }
            (_, Some(site)) => {
                format!("caching {} at {}", origin(site), paint(BOLD, &url))
            }
            (Setup::Joined, None) => format!("joined: serving the mesh's sites at {url}"),
            (Setup::Formed | Setup::Known, None) => format!("serving at {url}"),
        };
        let console = paint(BOLD, format!("http://{}/", reached_at(self.admin)));
        output::line(format!("\n{what}\nconsole at {console}\n"));
        let is_service = std::env::var_os("NOTIFY_SOCKET").is_some();
        let sites = match site {
            Some(site) => vec![site.clone().into()],
            None => self.sites().await,
        };
        let first = sites.iter().find(|it| hints::is_for_localhost(it)).or(sites.first());
        let ports = Ports { http: self.http, https: self.https.as_ref().map(|it| it.listen) };
        let curl = match site.filter(|it| it.orders_certificates()) {
            Some(_) => certified.map(|_| format!("curl -I {url}")),
            None => first.map(|it| hints::curl(it, ports)),
        };
        self.suggest(curl, first.map(AsRef::as_ref));
        if let Some(https) =
            self.https.as_ref().filter(|_| first.is_some_and(|it| hints::is_for_localhost(it)))
            && let Some(trust) = https.trust()
        {
            let at = reached_at(https.listen);
            // Only root can read the CA's certificate in the directory of a service.
            let sudo = if is_service { "sudo " } else { "" };
            output::line(format!("\nWith HTTPS: {sudo}curl -I {trust} https://{at}/"));
        }
        if let Some(address) = self.private_address {
            output::line(format!("\n{}", crate::command::invite::private_advice(address)));
        }
        if self.setup == Setup::Joined
            && let Ok(has) = self.client.get::<Capabilities>("/v1/capabilities", DEADLINE).await
        {
            has.countries_warning().into_iter().for_each(|it| output::line(format!("\n{it}")));
        }
        let place = self.data_dir.canonicalize().unwrap_or_else(|_| self.data_dir.clone());
        output::line(format!("\nIts state is in {}", place.display()));
        if !is_service {
            let flag = match self.data_dir == Path::new(super::DEFAULT_DATA_DIR) {
                true => String::new(),
                false => format!(" --data-dir {}", shell_word(&place)),
            };
            output::line(format!(
                "Ctrl-C stops the node; the same command in this directory starts it again.\n\
                 `shoal service install{flag}` makes it a service that starts at boot."
            ));
        }
    }

    /// The enabled sites of the mesh. Only hints are missing if this fails.
    async fn sites(&self) -> Vec<Arc<Distribution>> {
        let all = self.client.get_documents::<Distributions>("/v1/distributions", DEADLINE).await;
        all.into_iter().flat_map(|it| it.distributions).filter(|it| it.enabled).collect()
    }

    fn suggest(&self, curl: Option<String>, site: Option<&Distribution>) {
        let mut flags = match reached_at(self.admin).as_str() {
            "localhost:7480" => String::new(),
            address => format!(" --admin http://{address}"),
        };
        flags.extend(
            self.client.token_file().map(|it| format!(" --admin-token-file {}", shell_word(it))),
        );
        let curl = curl.map(|it| (it, "Cache-Status says what the cache did"));
        let purge = site.map(|it| format!("shoal purge --all --site {}{flags}", it.name));
        let of_site =
            curl.into_iter().chain(purge.map(|it| (it, "removes the site from all caches")));
        let of_mesh = [
            (format!("shoal status{flags}"), "shows the nodes"),
            (format!("shoal invite{flags}"), "adds another machine"),
        ];
        let mut table = Table::without_headings([Fit, Fit]).with_gap(3);
        for (command, meaning) in of_site.chain(of_mesh) {
            table.row([format!("  {command}"), paint(DIM, meaning)]);
        }
        output::text(table);
    }
}

/// `site` after the flags that are pending in `record`. `plain` is what `--origin` alone gives.
fn updated(
    mut site: Option<Distribution>,
    plain: &Distribution,
    record: &mut Record,
) -> anyhow::Result<Option<Distribution>> {
    let application = &mut record.application;
    let is_origin_new = mem::take(&mut record.is_origin_pending);
    let preset = application.preset.filter(|_| mem::take(&mut application.is_preset_pending));
    match (&mut site, mem::take(&mut application.is_domain_pending)) {
        (Some(site), true) => {
            for dropped in site
                .aliases
                .iter()
                .filter(|it| it.as_str() != "*" && !application.domains.contains(it))
            {
                output::note(format!(
                    "warning: {dropped} is no longer served: to keep it, add --domain {dropped}"
                ));
            }
            domains::apply(&application.domains, site);
        }
        (None, true) if !is_origin_new => {
            output::note(format!("--domain has no effect: there is no site `{NAME}`"));
        }
        _ => {}
    }
    let is_ours = match &site {
        Some(site) => is_untouched(site, &application.written(plain.clone())),
        None => is_origin_new,
    };
    if is_ours && (is_origin_new || preset.is_some()) {
        if let Some(preset) = preset {
            application.expanded = Some(sitefile::with_defaults(plain.clone(), Some(preset))?);
        }
        let mut new = application.written(plain.clone());
        new.purging.allow_from = site.map(|old| old.purging.allow_from).unwrap_or_default();
        site = Some(new);
    } else if preset.is_some() {
        application.preset = None;
        output::note(format!(
            "--preset has no effect: the site `{NAME}` was changed, so write its preset into its \
             file for `shoal apply`"
        ));
    }
    if mem::take(&mut application.is_purge_from_pending) {
        match &mut site {
            Some(site) => site.purging.allow_from.clone_from(&application.purge_from),
            None => output::note(format!("--purge-from has no effect: there is no site `{NAME}`")),
        }
    }
    Ok(site)
}

/// Whether the site is still as `shoal serve` wrote it, perhaps for another origin and other purge
/// senders.
fn is_untouched(known: &Distribution, wanted: &Distribution) -> bool {
    let mut ours = wanted.clone();
    ours.purging.allow_from.clone_from(&known.purging.allow_from);
    // It was written with the defaults of an earlier release.
    let is_earlier = !known.default_cache_behavior.serve_stale_on_error;
    if is_earlier {
        ours.default_cache_behavior.compress = known.default_cache_behavior.compress;
        model::protocol::remove_new_defaults(&mut ours);
    }
    if let (Some(ours), Some(known)) = (ours.origins.first_mut(), known.origins.first()) {
        if EARLIER_RESPONSE_TIMEOUTS_SECONDS.contains(&known.response_timeout_seconds) {
            ours.response_timeout_seconds = known.response_timeout_seconds;
        }
        // What `--origin` says.
        *ours = Origin {
            domain_name: known.domain_name.clone(),
            via: known.via.clone(),
            protocol_policy: known.protocol_policy,
            http_port: known.http_port,
            https_port: known.https_port,
            host: known.host.clone(),
            origin_path: known.origin_path.clone(),
            rewrite_location: if is_earlier {
                known.rewrite_location
            } else {
                ours.rewrite_location
            },
            ..ours.clone()
        };
    }
    ours == *known
}

/// The name, port and path of `origin`, and whether it uses TLS.
fn asked_at(origin: &Origin) -> String {
    let scheme = if origin.uses_tls(false) { "https://" } else { "" };
    let path = origin.origin_path.as_ref().map_or("", |path| path.as_str());
    format!("{scheme}{}{path}", origin.server())
}

async fn wait_until_ready(admin: &Admin) {
    let (mut waited, mut told) = (Duration::ZERO, String::new());
    loop {
        let answer = admin.call(Method::GET, "/readyz", Bytes::new(), DEADLINE).await;
        match answer {
            Ok(answer) if answer.status.is_success() => return,
            Ok(answer) if answer.body.starts_with(FirstSite::REASON.as_bytes()) => return,
            Ok(answer) if waited >= PATIENCE => {
                let reason = String::from_utf8_lossy(&answer.body).into_owned();
                if reason != told {
                    output::note(format!("not ready yet: {reason}"));
                    told = reason;
                }
            }
            Ok(_) | Err(_) => {}
        }
        tokio::time::sleep(LOOK_EVERY).await;
        waited += LOOK_EVERY;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_site_that_serve_wrote_is_changed_by_another_origin() {
        let [old, new, secured] =
            ["http://127.0.0.1:3000", "http://example.org", "https://example.org"]
                .map(|url| read(url).unwrap());
        assert!(is_untouched(&old, &new) && is_untouched(&secured, &old));
        let changed = Distribution { merge_slashes: true, ..old.clone() };
        assert!(!is_untouched(&changed, &new));
        let mut changed = old;
        changed.origins[0].response_timeout_seconds += 1;
        assert!(!is_untouched(&changed, &new));
    }

    #[test]
    fn preset_is_expanded_once_and_outlasts_another_origin() {
        let [first, second] = ["http://a", "http://b"].map(|url| read(url).unwrap());
        let mut record = Record { is_origin_pending: true, ..Record::default() };
        record.application.preset = Some(sitefile::Preset::Wordpress);
        record.application.purge_from = vec![model::Prefix::parse("192.0.2.0/24").unwrap()];
        (record.application.is_preset_pending, record.application.is_purge_from_pending) =
            (true, true);
        let mut site = updated(None, &first, &mut record).unwrap().unwrap();
        assert!(site.purging.has_senders() && !site.default_cache_behavior.bypass.is_empty());
        // As if an earlier release had another value in the preset.
        for old in [&mut site, record.application.expanded.as_mut().unwrap()] {
            old.default_cache_behavior.cache_policy.default_ttl_seconds = 1;
        }
        assert_eq!(updated(Some(site.clone()), &first, &mut record).unwrap().unwrap(), site);
        record.is_origin_pending = true;
        let moved = updated(Some(site.clone()), &second, &mut record).unwrap().unwrap();
        assert_eq!(moved, Distribution { origins: second.origins, ..site });
    }

    #[test]
    fn an_origin_is_shown_with_the_port_that_is_used() {
        for (url, shown) in [
            ("http://127.0.0.1:3000", "127.0.0.1:3000"),
            ("https://www.example.org", "https://www.example.org:443"),
        ] {
            assert_eq!(asked_at(&read(url).unwrap().origins[0]), shown);
        }
    }

    #[test]
    fn addresses_are_shown_as_one_types_them() {
        for (listen, shown) in [
            ("0.0.0.0:80", "localhost:80"),
            ("127.0.0.1:8080", "localhost:8080"),
            ("192.0.2.1:80", "192.0.2.1:80"),
        ] {
            assert_eq!(reached_at(listen.parse().unwrap()), shown);
        }
    }
}
