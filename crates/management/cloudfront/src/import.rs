//! Turns what aws-cli prints about distributions, and about what they use, into native documents.

use std::collections::BTreeMap;

use model::DistributionName;
use model::resource::{Document, Key, Kind};
use serde_json::Value;

use crate::error::{Error, Result};
use crate::shape::{
    CachePolicyConfig, DistributionConfig, KeyGroupConfig, OriginRequestPolicyConfig,
    PublicKeyConfig, ResponseHeadersPolicyConfig,
};
use crate::store::Config;
use crate::translate::{Context, Scope};
use crate::{id, json};

/// The result of an import.
#[derive(Debug, Default)]
pub struct Imported {
    /// For a site file.
    pub documents: Vec<Document>,
    /// The settings that they do not have.
    pub left_out: Vec<String>,
    /// The settings for which Shoal does otherwise.
    pub warnings: Vec<String>,
}

/// The configuration in one export.
struct Export<'a> {
    file: &'a str,
    id: Option<&'a str>,
    config: &'a Value,
}

/// Imports the JSON of files, given with their names. `name` is for the only distribution.
pub fn import(files: &[(String, Value)], name: Option<&DistributionName>) -> Result<Imported> {
    let mut import = Import { files, names: BTreeMap::new(), result: Imported::default() };
    import.all::<PublicKeyConfig>()?;
    import.all::<KeyGroupConfig>()?;
    import.all::<CachePolicyConfig>()?;
    import.all::<OriginRequestPolicyConfig>()?;
    import.all::<ResponseHeadersPolicyConfig>()?;
    let sites: Vec<_> = exports::<DistributionConfig>(files).collect();
    if name.is_some() && sites.len() != 1 {
        return Err(Error::invalid("--name needs exactly one distribution in the files"));
    }
    for export in &sites {
        let key = name.map_or_else(|| distribution_key(export), |name| Some(name.into()));
        let unnamed = || Error::invalid(format!("{}: give it a name with --name", export.file));
        import.one(export, &key.ok_or_else(unnamed)?, DistributionConfig::fill)?;
    }
    Ok(import.result)
}

/// Whether `json` is something that [`import`] reads.
pub fn is_export(json: &Value) -> bool {
    let names = [
        DistributionConfig::NAME,
        PublicKeyConfig::NAME,
        KeyGroupConfig::NAME,
        CachePolicyConfig::NAME,
        OriginRequestPolicyConfig::NAME,
        ResponseHeadersPolicyConfig::NAME,
    ];
    names.into_iter().any(|name| find(json, name).is_some())
}

struct Import<'a> {
    files: &'a [(String, Value)],
    /// By their ids.
    names: BTreeMap<String, String>,
    result: Imported,
}

impl Import<'_> {
    /// Imports what distributions refer to. A key keeps its id, which signed URLs have.
    fn all<C: Config>(&mut self) -> Result<()> {
        for export in exports::<C>(self.files) {
            let id = export.id.unwrap_or_default();
            if C::managed().iter().any(|(managed, _)| *managed == id) {
                continue;
            }
            let name = export.config["Name"].as_str().filter(|_| C::KIND != Kind::PublicKey);
            let is_free = |name: &&str| !model::policy::is_reserved(name);
            let named = name.filter(is_free).and_then(|name| Key::new(C::KIND, name).ok());
            let lacking = || {
                Error::invalid(format!("{}: it has no Id: export it without -config", export.file))
            };
            let key =
                id::key(C::KIND, id).map(|by_id| named.unwrap_or(by_id)).ok_or_else(lacking)?;
            self.one::<C>(&export, &key, |_| {})?;
            self.names.insert(id.to_owned(), key.name().to_owned());
        }
        Ok(())
    }

    fn one<C: Config>(&mut self, export: &Export<'_>, key: &Key, fill: fn(&mut C)) -> Result<()> {
        let in_file = |error: Error| Error::new(error.code, format!("{}: {error}", export.file));
        if self.result.documents.iter().any(|document| document.key() == *key) {
            return Err(in_file(Error::invalid(format!("the {key} is in an earlier file too"))));
        }
        let (mut config, unknown) = json::read::<C>(export.config).map_err(in_file)?;
        fill(&mut config);
        let mut cx = Context::new(key, Scope::Import(&self.names));
        cx.refuse_unknown_guards(export.config);
        let keys = config.translate(&mut cx).map_err(in_file)?;
        self.result.documents.push(cx.document(keys).map_err(in_file)?);
        let unknown =
            unknown.into_iter().map(|member| format!("{member}: Shoal does not have this"));
        let left_out = unknown.chain(cx.unsupported.into_iter().map(|error| error.message));
        self.result.left_out.extend(left_out.map(|line| format!("{key}: {line}")));
        self.result.warnings.extend(cx.warnings.iter().map(|line| format!("{key}: {line}")));
        Ok(())
    }
}

fn exports<C: Config>(files: &[(String, Value)]) -> impl Iterator<Item = Export<'_>> {
    files.iter().filter_map(|(file, json)| {
        let (holder, config) = find(json, C::NAME)?;
        Some(Export { file, id: holder["Id"].as_str(), config })
    })
}

/// The configuration of the resource `name` in `json`, and what has it as a member.
fn find<'a>(json: &'a Value, name: &str) -> Option<(&'a Value, &'a Value)> {
    let holder = json.get(name).unwrap_or(json);
    // The input of `create-distribution`, or the result of `--query DistributionConfig`.
    let is_bare = name == DistributionConfig::NAME
        && json.get("CallerReference").and(json.get("Origins")).is_some();
    holder.get(format!("{name}Config")).or(is_bare.then_some(json)).map(|config| (holder, config))
}

/// Its id, which deploy scripts have; or else its first alias, or the name of its file.
fn distribution_key(export: &Export<'_>) -> Option<Key> {
    let alias = export.config["Aliases"]["Items"][0].as_str().map(|it| it.trim_start_matches("*."));
    let stem = std::path::Path::new(export.file).file_stem().and_then(|stem| stem.to_str());
    let mut candidates = [export.id, alias, stem].into_iter().flatten();
    candidates.find_map(|text| id::key(Kind::Distribution, &text.replace(['.', '_', ' '], "-")))
}
