//! Where a node's settings come from, so that it can read them again and say what has changed.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fmt;
use std::path::Path;

use anyhow::{Context, anyhow};
use http::HeaderMap;
use model::redact;
use serde::Deserialize;
use sitefile::{Schema, plain_words};
use toml::de::DeTable;
use toml::{Table, Value};

use crate::config::Flags;
use crate::config::{Config, FILE_BYTES_MAX, File};
use text::syntax_cause;

/// The flags and variables of a node, and its file as it was read.
#[derive(Default)]
pub struct Source {
    flags: Flags,
    table: Table,
}

/// What a changed key of the file does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// It changes the configuration.
    Changed,
    /// It would, but a flag or variable has precedence.
    Overridden,
}

impl Config {
    /// Combines the file, variables and flags.
    pub fn load(flags: Flags) -> anyhow::Result<Config> {
        let (file, table) = flags.config.as_deref().map(read).transpose()?.unwrap_or_default();
        let config = Config::combine(file, flags.clone())?;
        Ok(Config { source: Source { flags, table }, ..config })
    }

    /// The keys that differ from the file of `earlier`, such as `log.level`. A key that only spells
    /// out its default is left out.
    ///
    /// Each key is tried alone, so that no list of keys, flags and defaults can go out of date.
    pub(crate) fn changes_since(&self, earlier: &Config) -> Vec<(String, Effect)> {
        let (now, before) = (&self.source.table, &earlier.source.table);
        let flags = &self.source.flags;
        let name = (!now.contains_key("name")).then(|| self.name.clone());
        let no_flags = Flags { name, ..Flags::default() };
        let paths: BTreeSet<Vec<&str>> = paths(now).chain(paths(before)).collect();
        let changed =
            paths.into_iter().filter(|path| value_at(now, path) != value_at(before, path));
        let effects = changed.filter_map(|path| {
            let reverted = with_value(now, &path, value_at(before, &path));
            let differs = |flags| outcome(now, flags) != outcome(&reverted, flags);
            let effect = differs(flags).then_some(Effect::Changed);
            let effect = effect.or_else(|| differs(&no_flags).then_some(Effect::Overridden));
            Some((path.join("."), effect?))
        });
        effects.collect()
    }
}

impl Source {
    /// The configuration from the same flags, and the file as it is now.
    pub(crate) fn load_again(&self) -> anyhow::Result<Config> {
        Config::load(self.flags.clone())
    }

    /// The file, if there is one.
    pub fn file(&self) -> Option<&Path> {
        self.flags.config.as_deref()
    }

    /// The arguments with which another process checks these settings.
    pub(crate) fn check_arguments(&self) -> Vec<OsString> {
        if self.flags.is_command_line {
            return std::env::args_os().skip(1).chain(["--check".into()]).collect();
        }
        let Flags { config, data_dir, admin_token_file, .. } = &self.flags;
        let files = [
            ("--config", config),
            ("--data-dir", data_dir),
            ("--admin-token-file", admin_token_file),
        ];
        let files =
            files.into_iter().filter_map(|(flag, file)| Some([flag.into(), file.clone()?.into()]));
        ["node".into(), "--check".into()].into_iter().chain(files.flatten()).collect()
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").field("file", &self.file()).finish_non_exhaustive()
    }
}

fn read(path: &Path) -> anyhow::Result<(File, Table)> {
    let content = text::read(path, FILE_BYTES_MAX)?;
    let parse = || {
        let mut literals = Vec::new();
        let mut root = DeTable::parse(&content).map_err(|error| describe(&content, "", &error))?;
        let schema = Schema::new(include_str!("../../../../../cluster/node.schema.json"));
        schema.wrap_lists(root.get_mut());
        let converted = schema.convert_units(root.get_mut(), &mut literals);
        converted.map_err(|bad| anyhow!("{}: {}", bad.key, bad.problem))?;
        let table = Table::deserialize(toml::Deserializer::from(root.clone()))?;
        let file = serde_path_to_error::deserialize(toml::Deserializer::from(root));
        let file =
            file.map_err(|error| describe(&content, &error.path().to_string(), error.inner()));
        anyhow::Ok((file?, table))
    };
    parse().with_context(|| path.display().to_string())
}

/// Parses the text of a node's file. An error does not quote it.
pub fn parse_table(content: &str) -> anyhow::Result<Table> {
    content.parse().map_err(|error| describe(content, "", &error))
}

/// The error with its line number and `key`. Its own text quotes the line, which may have a secret.
fn describe(content: &str, key: &str, error: &toml::de::Error) -> anyhow::Error {
    let start = error.span().map_or(0, |span| span.start);
    let index = content.get(..start).unwrap_or(content).matches('\n').count();
    let line = content.lines().nth(index).unwrap_or_default();
    let message = match key {
        "" => syntax_cause(content, line, error.message()).unwrap_or(error.message()).to_owned(),
        key => format!("{key}: {}", plain_words(&redact::parse_error(key, error.message()))),
    };
    anyhow!("line {}: {message}", index + 1)
}

/// For comparing: the configuration as text, and the secrets that this hides. None if invalid.
fn outcome(table: &Table, flags: &Flags) -> Option<(String, Option<HeaderMap>)> {
    // Through text, to use the deserializer of `read`: another one would compile `File` again.
    let content = table.to_string();
    let root = DeTable::parse(&content).ok()?;
    let file = serde_path_to_error::deserialize(toml::Deserializer::from(root)).ok()?;
    let config = Config::combine(file, flags.clone()).ok()?;
    Some((format!("{config:?}"), config.tracing.map(|tracing| tracing.headers)))
}

/// The keys at the top level, and those of its tables.
fn paths(table: &Table) -> impl Iterator<Item = Vec<&str>> {
    table.iter().flat_map(|(key, value)| match value {
        Value::Table(inner) => {
            inner.keys().map(|inner| vec![key.as_str(), inner.as_str()]).collect()
        }
        _ => vec![vec![key.as_str()]],
    })
}

fn value_at<'a>(table: &'a Table, path: &[&str]) -> Option<&'a Value> {
    let (first, rest) = path.split_first()?;
    rest.iter().try_fold(table.get(*first)?, |value, key| value.get(key))
}

fn with_value(table: &Table, path: &[&str], value: Option<&Value>) -> Table {
    let mut table = table.clone();
    match (path, value) {
        ([key], Some(value)) => drop(table.insert((*key).to_owned(), value.clone())),
        ([key], None) => drop(table.remove(*key)),
        ([key, rest @ ..], _) => {
            let inner = table.get(*key).and_then(Value::as_table).cloned().unwrap_or_default();
            table.insert((*key).to_owned(), with_value(&inner, rest, value).into());
        }
        ([], _) => {}
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    fn changes(before: &str, now: &str, flags: Flags) -> Vec<(String, Effect)> {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("node.toml");
        std::fs::write(&file, format!("name = 'a'\n{before}")).unwrap();
        let earlier = Config::load(Flags { config: Some(file.clone()), ..flags }).unwrap();
        std::fs::write(&file, format!("name = 'a'\n{now}")).unwrap();
        earlier.source.load_again().unwrap().changes_since(&earlier)
    }

    fn changed(before: &str, now: &str) -> Vec<String> {
        let changes = changes(before, now, Flags::default());
        assert!(changes.iter().all(|(_, effect)| *effect == Effect::Changed), "{changes:?}");
        changes.into_iter().map(|(key, _)| key).collect()
    }

    #[test]
    fn added_changed_and_removed_keys_are_named() {
        let before = "capacity = 50\n[log]\nlevel = 'warn'";
        let now = "[log]\nlevel = 'debug'\n[[cache.disk]]\nsize_gib = 1";
        assert_eq!(changed(before, now), ["cache.disk", "capacity", "log.level"]);
    }

    #[test]
    fn keys_that_need_each_other_are_named_when_they_come_and_go() {
        let dns = "[dns]\nlisten = '127.0.0.1:53'\nzone = 'a.test'\nnameservers = ['ns.test']";
        assert_eq!(changed("", dns), ["dns.listen", "dns.nameservers", "dns.zone"]);
        assert_eq!(changed(dns, ""), ["dns.listen", "dns.nameservers", "dns.zone"]);
    }

    #[test]
    fn no_error_quotes_a_secret() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (text, expect) in [
            ("hunter2", "line 2: "),
            ("tracing.headers.a = 'hunter2", "line 2: "),
            ("tracing.headers = 'a: hunter2'", "line 2: tracing.headers: expected a table"),
            ("tracing.haeders = { a = 'hunter2' }", "unknown field `haeders`"),
            ("tracing = { headers.a = 'hunter2', sampling_rate = true }", "tracing.sampling_rate"),
            ("tracing.endpoint = 'https://a:hunter2/b@c'", "tracing.endpoint"),
            ("tracing.endpoint = 'https://a/?key=hunter2'", "without a query"),
        ] {
            std::fs::write(&file, format!("name = 'a'\n{text}")).unwrap();
            let flags = Flags { config: Some(file.path().into()), ..Flags::default() };
            let error = format!("{:#}", Config::load(flags).unwrap_err());
            assert!(error.contains(expect) && !error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn a_changed_secret_is_named() {
        let with = |token| format!("[tracing]\nendpoint = 'http://a.test'\nheaders.a = '{token}'");
        assert_eq!(changed(&with("old"), &with("new")), ["tracing.headers"]);
    }

    #[test]
    fn comments_and_explicit_defaults_are_no_change() {
        assert_eq!(changed("", "# a\nbootstrap = false\n[http]\ndrain_seconds = 30"), [""; 0]);
    }

    #[test]
    fn a_key_that_a_flag_sets_is_overridden() {
        let flags = Flags { capacity: Some(7), ..Flags::default() };
        assert_eq!(changes("", "capacity = 9", flags), [("capacity".into(), Effect::Overridden)]);
    }
}
