//! Presets: the settings that common applications need, as TOML files beside this one.
//!
//! A preset is expanded before a site is sent to the mesh, which stores only plain settings. So a
//! stored site never changes because a preset does.

#[cfg(test)]
mod tests;

use clap::ValueEnum;
use model::distribution::USUAL_IGNORED_COOKIES;
use serde::{Deserialize, Serialize};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::contents::Unusable;
use crate::layers;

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
    /// Removes `preset` from `site`, and returns its settings. Errors in them point to that key.
    pub(crate) fn take_from<'i>(site: &mut DeTable<'i>) -> Result<Option<DeTable<'i>>, Unusable> {
        let Some(name) = site.remove("preset") else { return Ok(None) };
        let preset = name.get_ref().as_str().and_then(|name| Preset::from_str(name, true).ok());
        let problem = || format!("expected one of: {}", names().join(", "));
        let preset = preset.ok_or_else(|| Unusable { key: "preset".into(), problem: problem() })?;
        Ok(Some(layers::at(preset.table(), &name.span())))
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
        let mut table = layers::over(parse(own), &parse(COMMON));
        if let Some(DeValue::Array(own)) = table.get_mut("ignore_cookies").map(Spanned::get_mut) {
            let usual = USUAL_IGNORED_COOKIES.map(|name| DeValue::String(name.into()));
            let usual = usual.into_iter().map(|name| Spanned::new(0..0, name));
            *own = usual.chain(own.iter().cloned()).collect();
        }
        table
    }
}

/// The names of all presets.
pub fn names() -> Vec<String> {
    let values = Preset::value_variants().iter().filter_map(ValueEnum::to_possible_value);
    values.map(|value| value.get_name().to_owned()).collect()
}
