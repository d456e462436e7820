//! `[local_origins]` in a node's file: folders and Unix sockets, none of which may publish the node's
//! own files.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, anyhow, bail};
use folder::{Allowance, LocalOrigin};
use model::DistributionName;

use super::Config;

/// `file` is the node's file.
pub(super) fn read(
    given: BTreeMap<String, String>,
    allowed: &BTreeMap<String, Vec<String>>,
    config: &Config,
    file: Option<PathBuf>,
) -> anyhow::Result<BTreeMap<String, LocalOrigin>> {
    let Config { data_dir, tls_dir, admin, origins, cache, .. } = config;
    let keys = config
        .certificates
        .iter()
        .chain(&admin.certificate)
        .chain(&origins.client_certificate)
        .map(|it| &it.key);
    let files = [
        &file,
        &admin.token_file,
        &admin.audit_file,
        &config.join_secret_file,
        &origins.credentials_file,
    ];
    let stored = cache
        .disks
        .iter()
        .map(|it| &it.directory)
        .chain(config.access_logs.iter().map(|it| &it.path));
    let private = [data_dir, tls_dir]
        .into_iter()
        .chain(keys)
        .chain(files.into_iter().flatten())
        .chain(stored);
    let private = Vec::from_iter(private.cloned());
    if let Some(site) = allowed.keys().find(|site| !given.contains_key(*site)) {
        bail!("local_origins_allow.{site}: [local_origins] has no folder for this site");
    }
    let read = |site: &str, path: &str| {
        site.parse::<DistributionName>()?;
        let origin = LocalOrigin::parse(path)
            .context("expected a path that begins with / or ., or unix:PATH")?;
        let parse = |it: &String| {
            it.parse().map_err(|expected| anyhow!("local_origins_allow: \"{it}\": {expected}"))
        };
        let allowed = allowed.get(site).into_iter().flatten().map(parse);
        anyhow::Ok(origin.limited(&allowed.collect::<Result<Vec<Allowance>, _>>()?, &private)?)
    };
    given
        .iter()
        .map(|(site, path)| {
            Ok((site.clone(), read(site, path).with_context(|| format!("local_origins.{site}"))?))
        })
        .collect()
}
