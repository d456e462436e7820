//! Prepares the data directory of `shoal serve`: the first node gets an authority of its own, every
//! other one a certificate from the mesh that it joins.
//!
//! The directory is that of any node. `node.toml` in it is written last, so an interrupted setup is
//! simply repeated.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};
use machine::Machine;
use model::{NodeName, Region, Tiers};
use pki::region_search::RegionSearch;
use transport::{Credentials, LinkError, NewKey};
use wire::enrol::{Issued, JoinToken};

use super::{node_file, preflight};
use node::config::Config;
use node::{directory, enrol};
use terminal::output;

/// How long a machine retries while nodes answer, but cannot issue its certificate.
const JOIN_TIMEOUT: Duration = Duration::from_secs(120);
/// How often in a row each node may be unreachable.
const UNANSWERED_MAX: usize = 4;
/// The file with the last token that the node joined with. Nobody can use it again.
const USED: &str = "used-token";

/// How a node came to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setup {
    /// It formed a mesh.
    Formed,
    /// It joined one.
    Joined,
    /// It was set up before.
    Known,
}

/// Forms a new mesh of one node in `region`.
pub(super) fn form(data_dir: &Path, region: &Region) -> anyhow::Result<()> {
    directory::create_marked(data_dir)?;
    let name = "node-1".parse()?;
    enrol::create_mesh([data_dir, &data_dir.join("tls")], &name, region, Tiers::ALL)?;
    node_file::create(data_dir, &name, "bootstrap = true")
}

/// Gets a certificate from the mesh of `token`. A node that has one already can get another one, if
/// its old one has expired. A token that it has used before changes nothing: a service or container
/// always starts with the same flags.
///
/// The token is only sent once the node's `config` has passed the checks. It then belongs to the
/// key in the data directory, so after any later failure the same command continues.
pub(super) async fn join(
    data_dir: &Path,
    token: &JoinToken,
    region: Option<Region>,
    config: impl FnOnce() -> anyhow::Result<Config>,
) -> anyhow::Result<Setup> {
    directory::create_marked(data_dir)?;
    let (used, token_text) = (data_dir.join(USED), token.to_string());
    if fs::read_to_string(&used).is_ok_and(|text| text == token_text) {
        return Ok(Setup::Known);
    }
    let config = config()?;
    preflight::check(&config).await?;
    let (tls, key_file) = (config.tls_dir, data_dir.join(enrol::KEY_FILE));
    let (key, known) = (NewKey::at(&key_file)?, known(data_dir)?);
    let stored = || Credentials::stored_region(&tls, known.as_ref()?);
    let mut search = match token.secret.is_for_any_region() {
        true => RegionSearch::new(config.listen, region.or(config.region).or_else(stored)),
        false => RegionSearch::skipped(config.listen),
    };
    let issued =
        request(token, &key, known.as_ref(), &mut search).await.context("cannot join the mesh")?;
    let name = Credentials::named(&issued)?;
    let credentials = Credentials::install(&tls, &key, &issued, Machine.wall())?;
    output::note(format!("joined as {name} {}", search.describe(&credentials.identity().region)));
    let seeds: Vec<String> = issued.seeds.iter().map(|seed| format!("\"{seed}\"")).collect();
    node_file::create(data_dir, &name, &format!("seeds = [{}]", seeds.join(", ")))?;
    directory::write(data_dir, USED, &token_text)?;
    fs::remove_file(&key_file)?;
    Ok(Setup::Joined)
}

/// Says so if `--region` is not the region of the node's certificate.
pub(super) fn check_region(config: &Config, wanted: Option<&Region>) {
    let name = &config.name;
    if let Some(wanted) = wanted
        && let Some(region) = Credentials::stored_region(&config.tls_dir, name)
        && region != *wanted
    {
        output::note(format!(
            "--region {wanted} has no effect: {name} is in {region}. Remove the flag, or run \
             `shoal move {name} --region {wanted}`"
        ));
    }
}

/// Asks the nodes of `token` in turn, until one issues the certificate or refuses the token.
async fn request(
    token: &JoinToken,
    key: &NewKey,
    name: Option<&NodeName>,
    search: &mut RegionSearch,
) -> anyhow::Result<Issued> {
    let (start, mut unanswered) = (Machine.now(), 0);
    for (attempt, address) in token.addresses.iter().cycle().enumerate() {
        let locate = async |far_from| transport::locate(*address, token, far_from).await;
        let enrol =
            async { transport::enrol(*address, token, key, name, search.run(locate).await?).await };
        let error = match enrol.await {
            Ok(issued) => return Ok(issued),
            Err(error) => error,
        };
        match &error {
            LinkError::Refused(reason) if is_about_token(reason) => bail!("{reason}"),
            // The node is busy with other machines, is starting, or has no quorum.
            LinkError::Refused(_) | LinkError::Lost(_) => unanswered = 0,
            _ => unanswered += 1,
        }
        if unanswered >= UNANSWERED_MAX * token.addresses.len()
            || Machine.now().since(start) > JOIN_TIMEOUT
        {
            return Err(error.into());
        }
        if attempt == token.addresses.len() {
            output::note(format!("retrying: {:#}", anyhow::Error::new(error)));
        }
        tokio::time::sleep(enrol::retry_delay()).await;
    }
    bail!("the token has no address")
}

/// Whether a refusal is final. Nodes of every version send only text, and name the command that
/// makes another token exactly if one is needed.
fn is_about_token(reason: &str) -> bool {
    reason.contains("`shoal invite")
}

/// The name of the node in `data_dir`, if it was set up. A file that was prepared for it has none.
pub(super) fn known(data_dir: &Path) -> anyhow::Result<Option<NodeName>> {
    let file = node_file::path(data_dir);
    if !file.exists() {
        return Ok(None);
    }
    let place = file.display().to_string();
    let table = node::config::parse_table(&node_file::read(data_dir)?).context(place.clone())?;
    let name = table.get("name").and_then(toml::Value::as_str);
    if name.is_none() && directory::read(data_dir)?.is_none() {
        return Ok(None);
    }
    Ok(Some(name.with_context(|| format!("{place}: expected name = \"...\""))?.parse()?))
}

/// The token itself, the file that has it, or `-` for standard input. The whole output of
/// `shoal invite` will do, too.
pub(super) fn read_token(given: &str) -> anyhow::Result<JoinToken> {
    // `--join "$(cat FILE)"` keeps the file's byte order mark.
    let given = text::decode(given.as_bytes())?;
    let text = match given.trim() {
        file if file == "-" || Path::new(file).exists() => {
            text::read_or_stdin(file, text::SECRET_BYTES_MAX)?
        }
        token if token.starts_with("shoal") => token.to_owned(),
        // It may be a token that has lost its beginning.
        _ => bail!("--join: no such file, expected a token from `shoal invite` or a file with one"),
    };
    let word = text.split_whitespace().find(|word| word.starts_with("shoal1-"));
    if text
        .split_whitespace()
        .skip_while(|it| Some(*it) != word)
        .nth(1)
        .is_some_and(|it| it.starts_with("--"))
    {
        output::note("--join reads only the token: give the flags after it to `shoal serve` too");
    }
    Ok(word.unwrap_or(&text).parse()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_mesh_is_set_up_once_and_read_back() {
        let home = tempfile::tempdir().unwrap();
        let data = home.path().join("new");
        assert_eq!(known(&data).unwrap(), None);
        let region = "here".parse().unwrap();
        form(&data, &region).unwrap();
        let name = known(&data).unwrap().unwrap();
        assert_eq!(name.as_str(), "node-1");
        let tls = data.join("tls");
        let read = || Credentials::of_node(&tls, &name, Machine.wall()).unwrap().to_compare();
        let first = read();
        // As after a crash before the last step.
        fs::remove_file(node_file::path(&data)).unwrap();
        form(&data, &region).unwrap();
        assert_eq!(read(), first);
    }

    #[tokio::test]
    async fn a_token_that_was_used_here_changes_nothing() {
        let home = tempfile::tempdir().unwrap();
        let token = format!("shoal1-{}-{}@192.0.2.1:7400", "a".repeat(32), "b".repeat(32));
        fs::write(home.path().join(USED), &token).unwrap();
        let setup =
            join(home.path(), &token.parse().unwrap(), None, || unreachable!()).await.unwrap();
        assert_eq!(setup, Setup::Known);
    }

    #[test]
    fn only_refusals_of_the_token_itself_are_final() {
        use control::Refusal::{InviteUsed, NoSuchInvite};
        let [a, b] = ["a", "b"].map(|name| name.parse().unwrap());
        for reason in
            [InviteUsed.to_string(), NoSuchInvite.to_string(), pki::certify::other_name(&a, &b)]
        {
            assert!(is_about_token(&reason), "{reason}");
        }
        assert!(!is_about_token("this node is still starting"));
    }

    #[test]
    fn a_token_may_be_in_a_file() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("token");
        let token = format!("shoal1-{}-{}@192.0.2.1:7400", "a".repeat(32), "b".repeat(32));
        fs::write(&file, format!("shoal serve --join {token}\n")).unwrap();
        let (marked, saved) = (format!("\u{feff}{token}\r\n"), home.path().join("saved"));
        fs::write(&saved, &marked).unwrap();
        for given in [&token, &marked, saved.to_str().unwrap(), file.to_str().unwrap()] {
            assert_eq!(read_token(given).unwrap().to_string(), token);
        }
        let error = read_token("nowhere").unwrap_err().to_string();
        assert!(error.contains("shoal invite") && !error.contains("nowhere"), "{error}");
    }
}
