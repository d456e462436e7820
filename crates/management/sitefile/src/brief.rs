//! The shortest form of a document that still means the same: without defaults, and with the names
//! of managed policies.
//!
//! Nothing here knows a default: a key is left out if the rest is read as the same document.

use model::Distribution;
use model::resource::Document;
use toml::{Table, Value};

use crate::written::Error;

/// The shortest form of `document`.
pub(crate) fn brief(document: &Document) -> Result<Value, Error> {
    // Rules and redirects are short already, and too many to try without each of their keys.
    match document {
        Document::RedirectList(_) => return Ok(Value::try_from(document)?),
        Document::Distribution(site) if !site.rules.is_empty() => {
            let rest = Distribution { rules: Default::default(), ..Distribution::clone(site) };
            let mut table = Table::try_from(brief(&rest.into())?)?;
            table.insert("rules".into(), Value::try_from(&site.rules)?);
            return Ok(table.into());
        }
        _ => {}
    }
    let is_same = |short: Value| {
        let Ok(json) = serde_json::to_value(short) else { return false };
        control::document_from_json(document.kind(), json).is_ok_and(|read| read == *document)
    };
    Ok(shortened(Value::try_from(document)?, &is_same))
}

/// The words of a file that is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spelling {
    /// `[[site]]` with `domains`.
    Site,
    /// `[[distribution]]` with `aliases`, as in JSON and in CloudFront.
    Distribution,
}

impl Spelling {
    /// The name of a site's section.
    pub(crate) fn section(self) -> &'static str {
        match self {
            Spelling::Site => "site",
            Spelling::Distribution => "distribution",
        }
    }

    /// The table of a site in these words.
    pub(crate) fn apply(self, site: Table) -> Table {
        match site.get("aliases").filter(|_| self == Spelling::Site) {
            Some(domains) => with(&site, "aliases", "domains", domains.clone()),
            None => site,
        }
    }
}

/// The text of `table`, as an item of the list `name`.
pub(crate) fn section(name: &str, table: Table) -> Result<String, Error> {
    Ok(toml::to_string(&Table::from_iter([(name.to_owned(), vec![table].into())]))?)
}

/// `value` without what it does not need. `is_same` says whether the document stays the same
/// with another value in its place.
pub(crate) fn shortened(value: Value, is_same: &dyn Fn(Value) -> bool) -> Value {
    match value {
        Value::Table(mut table) => {
            for key in table.keys().cloned().collect::<Vec<_>>() {
                let shorter = shorter(&table, &key).into_iter();
                match shorter.into_iter().find(|table| is_same(Value::Table(table.clone()))) {
                    Some(shorter) => table = shorter,
                    None => {
                        let part = shortened(table[&key].clone(), &|part| {
                            is_same(Value::Table(with(&table, &key, &key, part)))
                        });
                        table.insert(key, part);
                    }
                }
            }
            Value::Table(table)
        }
        Value::Array(mut list) => {
            for at in 0..list.len() {
                list[at] = shortened(list[at].clone(), &|element| {
                    let mut list = list.clone();
                    list[at] = element;
                    is_same(Value::Array(list))
                });
            }
            Value::Array(list)
        }
        plain => plain,
    }
}

/// Shorter tables that may mean the same: without the key, or with a short form of it.
fn shorter(table: &Table, key: &str) -> Vec<Table> {
    let mut without = table.clone();
    without.remove(key);
    let short = match key {
        "cache_policy" | "origin_request_policy" => {
            let names = model::policy::managed_names();
            names.map(|name| with(table, key, key, name.into())).collect()
        }
        _ => Vec::new(),
    };
    [vec![without], short].concat()
}

/// `table` with another key and value in the place of `key`.
fn with(table: &Table, key: &str, new_key: &str, value: Value) -> Table {
    let entries = table.iter().map(|(name, old)| match name == key {
        true => (new_key.to_owned(), value.clone()),
        false => (name.clone(), old.clone()),
    });
    entries.collect()
}

#[cfg(test)]
mod tests {
    use model::Distribution;

    use crate::{Mesh, Site, print};

    use super::*;

    #[track_caller]
    fn check(written: &str, expect: &str) {
        let read = |text: &str| Site::parse(text).unwrap().distribution;
        let given = read(&format!("[[distribution]]\n{written}"));
        let text =
            print(&given[0].clone().into(), Spelling::Distribution, &Mesh::default()).unwrap();
        assert_eq!(text, format!("[[distribution]]\n{expect}"));
        assert_eq!(read(&text), given);
    }

    #[test]
    fn only_what_differs_from_the_defaults_is_left() {
        let short = "name = \"shop\"\norigin = \"http://127.0.0.1:3000 via=*\"\n";
        check(short, short);
        check(
            "name = \"shop\"\naliases = [\"*\"]\nmerge_slashes = false\n\
             [[distribution.origins]]\ndomain_name = \"app\"\n\
             [distribution.purging]\nexpose_tags = false",
            "name = \"shop\"\norigin = \"http://app\"\n",
        );
    }

    #[test]
    fn signed_origin_keeps_its_protocol_in_a_written_file() {
        for protocol in ["http-only", "https-only"] {
            let text = format!(
                "[[site]]\nname = 'a'\n[[site.origins]]\ndomain_name = 's3'\n\
                 protocol_policy = '{protocol}'\n\
                 access = {{ kind = 's3', region = 'eu', credentials = 'env' }}"
            );
            let given = Site::parse(&text).unwrap().distribution;
            let written =
                print(&given[0].clone().into(), Spelling::Site, &Mesh::default()).unwrap();
            assert_eq!(Site::parse(&written).unwrap().distribution, given, "{written}");
        }
    }

    #[test]
    fn managed_policies_keep_their_names() {
        let text = "name = \"shop\"\naliases = [\"shop.example\"]\norigin = \"http://app\"\n\n\
            [distribution.default_cache_behavior]\ncompress = true\n\
            cache_policy = \"CachingOptimized\"\n\n\
            [[distribution.cache_behaviors]]\npath_pattern = \"/api/*\"\n\
            cache_policy = \"CachingDisabled\"\norigin_request_policy = \"AllViewer\"\n";
        check(text, text);
    }

    #[test]
    fn the_reference_of_all_keys_reads_back() {
        let text = include_str!("../../../../cluster/site.toml");
        for distribution in Site::parse(text).unwrap().distribution {
            let read: Distribution =
                brief(&distribution.clone().into()).unwrap().try_into().unwrap();
            assert_eq!(read, distribution);
        }
    }
}
