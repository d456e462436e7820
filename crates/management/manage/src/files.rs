//! Gives the mesh the files of which its log has only the digest: the keys of buckets, and the
//! database of countries.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use control::{Change, State};
use model::definitions::CountriesFile;
use model::origin::{OriginAccess, SecretValue};
use model::purging::Digest;
use model::resource::Kind;
use model::{FieldValue, Need};
use wire::files::KeepBucketKeys;

use crate::diagnosis::few;
use crate::error::Error;
use crate::options::WriteOptions;
use crate::ports::Upload;
use crate::session::Session;
use crate::view::{Backup, Receipt, Trouble, WaitQuery};

/// Precedes the digest of a bucket's key in the private keys of a backup.
const IN_BACKUP: &str = "bucket-key/";

impl Session {
    /// Replaces the mesh's database of countries.
    pub async fn import_countries(
        &self,
        content: Upload,
        query: WaitQuery,
    ) -> Result<Receipt, Error> {
        let options = WriteOptions::of(query)?;
        let blake3 = self.process.keep_countries(content).await?;
        self.commit(vec![Change::put(CountriesFile { blake3 })], &options).await
    }

    /// Gives `keys` to all nodes, before the log names them. Nodes that miss one fetch it later.
    pub(crate) async fn deposit_keys(&self, keys: Vec<SecretValue>) -> Result<(), Error> {
        if keys.is_empty() {
            return Ok(());
        }
        let stored = self.nodes.ask_all(&KeepBucketKeys(keys)).await;
        stored.values().any(|it| *it == Ok(true)).then_some(()).ok_or_else(|| {
            let problem = "no node can store the key of the bucket: see `shoal status`";
            Error::KeysUnavailable(problem.to_owned())
        })
    }

    /// Refuses `changes` that have only the digest of a key which the mesh has dropped, as a rollback
    /// may. `given` are the keys that came in clear text.
    pub(crate) fn require_keys(
        &self,
        changes: &[Change],
        given: &[SecretValue],
    ) -> Result<(), Error> {
        let is_given = |digest| given.iter().any(|it| digest_of(it) == digest);
        let is_lost = |digest: &Digest| {
            !is_given(*digest)
                && self.keys.bucket_key(*digest).is_none()
                && !self.log.state().bucket_keys().contains(digest)
        };
        match accesses(changes).filter_map(OriginAccess::key_digest).find(is_lost) {
            None => Ok(()),
            Some(_) => Err(Error::Invalid(
                "access.key: the mesh no longer has this key: apply a file that has it".into(),
            )),
        }
    }

    /// The keys of all buckets, as the private keys of a backup.
    pub(crate) fn keys_for_backup(&self, state: &State) -> Result<BTreeMap<String, String>, Error> {
        let entry = |digest| {
            let key = self.keys.bucket_key(digest).ok_or_else(|| {
                let node = &self.me.name;
                Error::KeysUnavailable(format!("{node} lacks the key of a bucket: see `shoal top`"))
            })?;
            Ok((name_in_backup(digest), BASE64_STANDARD.encode(key)))
        };
        state.bucket_keys().into_iter().map(entry).collect()
    }

    /// The live nodes that lack `need`, though they are expected to have it.
    pub(crate) fn nodes_without(&self, need: Need) -> Vec<String> {
        self.lacking().remove(&need).unwrap_or_default()
    }

    /// The sites whose keys some nodes lack.
    pub(crate) fn missing_keys(&self) -> Vec<Trouble> {
        let lacking = self.lacking();
        let state = self.log.state();
        let troubles = state.distributions().filter_map(|site| {
            let mut needs = site.accesses().map(Need::of);
            let (need, nodes) = needs.find_map(|need| lacking.get_key_value(&need))?;
            let remedy = match need {
                Need::NodeKey => "give `access` a key_file, or each shield an AWS key",
                Need::Key(_) | Need::Countries => "apply the site's file again",
            };
            let name = &site.name;
            let what = format!("no key for the bucket of {name} is on {}: {remedy}", few(nodes));
            Some(Trouble::new(format!("key/{name}"), what).of_site(name.as_str()))
        });
        troubles.collect()
    }

    fn lacking(&self) -> BTreeMap<Need, Vec<String>> {
        let state = self.log.state();
        let mut lacking = BTreeMap::<_, Vec<_>>::new();
        for (name, (facts, is_alive)) in self.process.facts() {
            let Some(member) = state.member(&name).filter(|_| is_alive) else { continue };
            for need in facts.lacks.into_iter().filter(|it| it.applies_to(member.tiers)) {
                lacking.entry(need).or_default().push(name.to_string());
            }
        }
        lacking
    }
}

/// Refuses `changes` that delete the database of countries while a site needs one.
pub(crate) fn keep_needed_countries(state: &State, changes: &[Change]) -> Result<(), Error> {
    let deletes = |it: &Change| it.key().kind() == Kind::Countries && it.document().is_none();
    let user = || state.distributions().find(|site| site.needs_countries());
    match changes.iter().any(deletes).then(user).flatten() {
        None => Ok(()),
        Some(site) => Err(Error::Invalid(format!(
            "the site {} needs the database of countries: change the site first",
            site.name
        ))),
    }
}

/// The keys that `changes` have in clear text.
pub(crate) fn clear_keys(changes: &[Change]) -> Vec<SecretValue> {
    accesses(changes).filter_map(OriginAccess::clear_key).cloned().collect()
}

/// The key for `access` in `backup`.
pub(crate) fn key_in(backup: &Backup, access: &OriginAccess) -> Option<SecretValue> {
    let text = backup.private_keys.get(&name_in_backup(access.key_digest()?))?;
    let key = String::from_utf8(BASE64_STANDARD.decode(text).ok()?).ok()?;
    FieldValue::parse(&key).ok().map(SecretValue::new)
}

pub(crate) fn accesses(changes: &[Change]) -> impl Iterator<Item = &OriginAccess> {
    changes.iter().filter_map(|it| it.document()?.as_distribution()).flat_map(|it| it.accesses())
}

fn digest_of(key: &SecretValue) -> Digest {
    Digest::of_file(key.reveal().as_str().as_bytes())
}

fn name_in_backup(digest: Digest) -> String {
    format!("{IN_BACKUP}{}", String::from(digest))
}
