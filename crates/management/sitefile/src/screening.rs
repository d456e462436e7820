//! Checks the counts in a site's file, and the right to write its distributions, before files are
//! read for them and their regular expressions are compiled.

use control::{Outline, Outlines};
use serde::Deserialize;
use toml::Spanned;
use toml::de::{DeTable, DeValue, ValueDeserializer};

use crate::contents::Unusable;

/// Says why the distribution of this name may not be written.
pub type Authorize<'a> = &'a dyn Fn(&str) -> Result<(), String>;

/// Checks `root`, the table of a site's file.
pub(super) fn check(root: &DeTable<'_>, authorize: Authorize<'_>) -> Result<(), Unusable> {
    let Some(DeValue::Array(sites)) = root.get("distribution").map(Spanned::get_ref) else {
        return Ok(());
    };
    let mut outlines = Outlines::default();
    for (at, site) in sites.iter().enumerate() {
        let unusable = |key: &str, problem| {
            let key = format!("distribution[{at}].{key}").trim_end_matches('.').to_owned();
            Unusable { key, problem }
        };
        let outline = Outline::deserialize(ValueDeserializer::from(site.clone()))
            .map_err(|error| unusable("", error.message().to_owned()))?;
        let name = outline.name.as_deref().unwrap_or_default();
        authorize(name).map_err(|problem| unusable("name", problem))?;
        outlines.add(name, &outline).map_err(|misfit| unusable(&misfit.key, misfit.problem))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use model::limits::DISTRIBUTIONS_MAX;
    use model::limits::rules::REGEXES_MAX;

    use crate::site::Site;

    #[test]
    fn counts_are_checked_before_anything_is_compiled() {
        let site = |regexes: usize| {
            let others = "'a', ".repeat(regexes - 1);
            format!(
                "[[distribution]]\nname = 'a'\norigin = 'http://app'\n[[distribution.rules]]\n\
                 block = true\nwhen = {{ path_regex = '(', not.path_regex = [{others}] }}\n"
            )
        };
        let empty = |count| "[[distribution]]\n".repeat(count);
        for (text, expect) in [
            (site(REGEXES_MAX), "not a regular expression"),
            (site(REGEXES_MAX + 1), "distribution[0].rules: 101 regular expressions"),
            (site(2).repeat(2), "distribution[1].name: \"a\" is given twice"),
            (empty(DISTRIBUTIONS_MAX), "distribution[0]: the key \"name\" is missing"),
            (empty(DISTRIBUTIONS_MAX + 1), "expected at most 10000 sites"),
        ] {
            let message = Site::parse(&text).unwrap_err().message();
            assert!(message.contains(expect), "{message}");
        }
    }
}
