//! Presets: the settings that common applications need, as TOML files beside this one.
//!
//! A preset is expanded before a site is sent to the mesh, which stores only plain settings. So a
//! stored site never changes because a preset does.

mod merge;
#[cfg(test)]
mod tests;

use clap::ValueEnum;
use model::Distribution;
use model::distribution::USUAL_IGNORED_COOKIES;
use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::written::{self, Error, Mistake};

const COMMON: &str = include_str!("preset/common.toml");

/// An application whose settings are built in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Preset {
    Wordpress,
    Drupal,
    Magento,
    Mediawiki,
    Symfony,
    Nextjs,
    Spa,
    Video,
}

impl Preset {
    /// `site` with the settings of this preset. Its other settings must be the defaults.
    pub fn apply(self, site: Distribution) -> Result<Distribution, Error> {
        let text = "name = 'site'\norigin = 'http://origin'";
        let expanded = written::parse(text).and_then(|mut root| {
            merge::expand(root.get_mut(), self.table(), 0..0);
            written::read::<Distribution>(text, root)
        });
        let expanded =
            expanded.map_err(|mistake| Error::Mistake("preset".into(), mistake.into()))?;
        let Distribution { name, origins, http_version, .. } = site;
        Ok(Distribution { name, origins, http_version, ..expanded })
    }

    fn table(self) -> DeTable<'static> {
        let own = match self {
            Preset::Wordpress => include_str!("preset/wordpress.toml"),
            Preset::Drupal => include_str!("preset/drupal.toml"),
            Preset::Magento => include_str!("preset/magento.toml"),
            Preset::Mediawiki => include_str!("preset/mediawiki.toml"),
            Preset::Symfony => include_str!("preset/symfony.toml"),
            Preset::Nextjs => include_str!("preset/nextjs.toml"),
            Preset::Spa => include_str!("preset/spa.toml"),
            Preset::Video => include_str!("preset/video.toml"),
        };
        let parse = |text| DeTable::parse(text).expect("a test reads all presets").into_inner();
        let mut table = parse(own);
        merge::fill(&mut table, &parse(COMMON), "", &mut merge::Outcome::default());
        if let Some(DeValue::Array(own)) = table.get_mut("ignore_cookies").map(Spanned::get_mut) {
            let usual = USUAL_IGNORED_COOKIES.map(|name| DeValue::String(name.into()));
            let usual = usual.into_iter().map(|name| Spanned::new(0..0, name));
            *own = usual.chain(own.iter().cloned()).collect();
        }
        table
    }
}

/// What presets have done to a site's file, by the paths of keys.
#[derive(Default)]
pub(crate) struct Expansion {
    added: Vec<String>,
    /// Lists that replace a preset's, each with a message.
    pub(crate) warnings: Vec<(String, String)>,
}

impl Expansion {
    /// Whether the value of `key` comes from a preset, so that the file's author cannot remove it.
    pub(crate) fn has_added(&self, key: &str) -> bool {
        let mut rests = self.added.iter().filter_map(|added| key.strip_prefix(added.as_str()));
        rests.any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }
}

/// Replaces `preset` in each distribution of `root`, the table of `text`, by its settings.
pub(crate) fn expand(root: &mut DeTable<'_>, text: &str) -> Result<Expansion, Mistake> {
    let mut expansion = Expansion::default();
    let Some(DeValue::Array(sites)) = root.get_mut("distribution").map(|it| it.get_mut()) else {
        return Ok(expansion);
    };
    for (at, site) in sites.iter_mut().enumerate() {
        let DeValue::Table(site) = site.get_mut() else { continue };
        let Some(name) = site.remove("preset") else { continue };
        let preset = name.get_ref().as_str().and_then(|name| Preset::from_str(name, true).ok());
        let Some(preset) = preset else {
            let problem = format!("expected one of: {}", names().join(", "));
            return Err(Mistake::at(text, format!("distribution[{at}].preset"), problem));
        };
        let merge::Outcome { added, dropped } = merge::expand(site, preset.table(), name.span());
        expansion.added.extend(added.iter().map(|key| format!("distribution[{at}]{key}")));
        expansion.warnings.extend(dropped.into_iter().map(|(key, names)| {
            let message = format!(
                "replaces the preset's list, so requests with {} now use the cache: list them too",
                names.join(", ")
            );
            (format!("distribution[{at}]{key}"), message)
        }));
    }
    Ok(expansion)
}

/// The names of all presets.
pub fn names() -> Vec<String> {
    let values = Preset::value_variants().iter().filter_map(ValueEnum::to_possible_value);
    values.map(|value| value.get_name().to_owned()).collect()
}
