//! Aliases as people paste them: `https://shop.example/` is the alias `shop.example`.

use std::borrow::Cow;

use model::Host;
use model::url::Url;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::contents::{Unusable, tables};

/// Reduces the aliases in `root`, the table of a site's file, to their hosts. Returns the key and a
/// warning for each port that is lost.
pub(super) fn reduce(root: &mut DeTable<'_>) -> Result<Vec<(String, String)>, Unusable> {
    let mut warnings = Vec::new();
    for (at, site) in tables(root, "distribution") {
        let Some(DeValue::Array(list)) = site.get_mut("aliases").map(Spanned::get_mut) else {
            continue;
        };
        for (index, alias) in list.iter_mut().enumerate() {
            let DeValue::String(given) = alias.get_mut() else { continue };
            let key = format!("distribution[{at}].aliases[{index}]");
            let host = Host::from_input(given)
                .map_err(|invalid| Unusable { key: key.clone(), problem: invalid.to_string() })?;
            if Url::parse(given).is_ok_and(|url| url.authority.port.is_some()) {
                let message = format!(
                    "the port has no effect, since a site answers on all ports of a node: write \
                     \"{host}\""
                );
                warnings.push((key, message));
            }
            *given = Cow::Owned(host.into());
        }
    }
    Ok(warnings)
}
