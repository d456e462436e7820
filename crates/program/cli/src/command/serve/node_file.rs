//! `node.toml` in the data directory of `shoal serve`: written once, then edited in place.

use std::fmt;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

use anyhow::Context;
use model::NodeName;
use toml_edit::{Array, DocumentMut, InlineTable, Item, Table, TableLike, Value};

use node::config::FILE_BYTES_MAX;
use node::directory;

/// The settings file in a data directory.
pub(crate) fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("node.toml")
}

/// The text of the file.
pub(crate) fn read(data_dir: &Path) -> Result<String, text::Error> {
    text::read(path(data_dir), FILE_BYTES_MAX)
}

/// The settings that a node has before it is set up; usually none.
pub(super) fn prepared(data_dir: &Path) -> anyhow::Result<DocumentMut> {
    let file = path(data_dir);
    let text = if file.exists() { read(data_dir)? } else { String::new() };
    node::config::parse_table(&text).with_context(|| file.display().to_string())?;
    Ok(text.parse()?)
}

/// Writes the file of a new node, or adds what a prepared one lacks. `entrance` is the line with
/// `bootstrap` or `seeds`.
pub(super) fn create(data_dir: &Path, name: &NodeName, entrance: &str) -> anyhow::Result<()> {
    let file = path(data_dir);
    if file.exists() && directory::read(data_dir)?.is_some() {
        return Ok(());
    }
    let directory = toml::Value::from(fs::canonicalize(data_dir)?.display().to_string());
    let text = format!(
        "# `shoal serve` saves its flags here. Change it as you like: cluster/node.toml has all\n\
         # settings. `shoal node --config` runs the same node.\n\
         name = \"{name}\"\n\
         data_dir = {directory}\n\
         {entrance}\n\n\
         [http]\n\
         listen = \"127.0.0.1:8080\"   # 80 serves everybody\n\n\
         [https]\n\
         listen = \"127.0.0.1:8443\"   # 443 serves everybody\n\n\
         [admin]\n\
         allow_key_export = true     # `shoal backup` includes the keys of certificates\n\n\
         [log]\n\
         level = \"warn\"              # info says more, requests has a line for each\n"
    );
    if !file.exists() {
        return directory::write(data_dir, "node.toml", &text);
    }
    let defaults: DocumentMut = text.parse()?;
    let mut document = prepared(data_dir)?;
    let at_top = ["name", "data_dir", "bootstrap", "seeds"].map(Key::Top);
    let in_tables =
        [("http", "listen"), ("https", "listen"), ("admin", "allow_key_export"), ("log", "level")];
    for key in at_top.into_iter().chain(in_tables.map(|(table, key)| Key::In(table, key))) {
        if let (None, Some(value)) = (get(&document, key), get(&defaults, key)) {
            set(&mut document, key, value.clone())?;
        }
    }
    Ok(replace(&file, &document.to_string())?)
}

/// A setting that a flag stands for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Key<'a> {
    /// A key before all tables.
    Top(&'static str),
    /// A key in a table.
    In(&'static str, &'a str),
    /// The size of the disk without a path, which is in the data directory.
    DiskSize,
}

impl fmt::Display for Key<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Top(key) => f.write_str(key),
            Key::In(table, key) => write!(f, "{table}.{key}"),
            Key::DiskSize => f.write_str("cache.disk.size_gib"),
        }
    }
}

/// The value of `key`, if the file has one.
pub(super) fn get<'a>(document: &'a DocumentMut, key: Key<'_>) -> Option<&'a Value> {
    match key {
        Key::Top(key) => document.get(key)?.as_value(),
        Key::In(table, key) => document.get(table)?.get(key)?.as_value(),
        Key::DiskSize => {
            let disks = document.get("cache")?.get("disk")?;
            disks.get(default_disk(disks)?)?.get("size_gib")?.as_value()
        }
    }
}

/// Sets `key`, and keeps all comments.
pub(super) fn set(
    document: &mut DocumentMut,
    key: Key<'_>,
    mut value: Value,
) -> anyhow::Result<()> {
    if let Some(old) = get(document, key) {
        *value.decor_mut() = old.decor().clone();
    }
    let place = match key {
        Key::Top(key) => Some(&mut document[key]),
        Key::In(name, key) => {
            table(document, name).map(|table| entry(table, key, toml_edit::value(0)))
        }
        Key::DiskSize => {
            // An inline table cannot hold `[[cache.disk]]`.
            let is_inline = document.get("cache").is_some_and(Item::is_inline_table);
            let none = if is_inline { toml_edit::value(Array::new()) } else { toml_edit::array() };
            table(document, "cache").and_then(|cache| disk_size(entry(cache, "disk", none)))
        }
    };
    *place.with_context(|| format!("{key} cannot be set: expected a table there"))? = value.into();
    Ok(())
}

/// Removes `key` from the table `name`, and the table with its last key.
pub(super) fn remove(document: &mut DocumentMut, name: &str, key: &str) {
    if let Some(table) = document.get_mut(name).and_then(Item::as_table_like_mut) {
        table.remove(key);
        if table.is_empty() {
            document.remove(name);
        }
    }
}

/// Replaces the text of `file` in one step, and keeps its permissions and a link to it.
pub(super) fn replace(file: &Path, text: &str) -> io::Result<()> {
    let file = fs::canonicalize(file)?;
    let old = fs::metadata(&file)?;
    text::replace(&file, 0o600, &mut |new| {
        new.set_permissions(old.permissions())?;
        // Only root does this: the service's system call filter would kill it for trying.
        if rustix::process::geteuid().is_root() {
            fchown(&*new, Some(old.uid()), Some(old.gid()))?;
        }
        new.write_all(text.as_bytes())
    })
}

fn table<'a>(document: &'a mut DocumentMut, name: &str) -> Option<&'a mut dyn TableLike> {
    let mut new = Table::new();
    new.set_implicit(true);
    document.entry(name).or_insert(new.into()).as_table_like_mut()
}

fn entry<'a>(table: &'a mut dyn TableLike, key: &str, default: Item) -> &'a mut Item {
    table.entry(key).or_insert(default)
}

fn default_disk(disks: &Item) -> Option<usize> {
    (0..).map_while(|at| disks.get(at)).position(|disk| disk.get("path").is_none())
}

fn disk_size(disks: &mut Item) -> Option<&mut Item> {
    if default_disk(disks).is_none() {
        match &mut *disks {
            Item::ArrayOfTables(disks) => disks.push(Table::new()),
            disks => disks.as_array_mut()?.push(InlineTable::new()),
        }
    }
    let at = default_disk(disks)?;
    disks.get_mut(at)?.get_mut("size_gib")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edited(text: &str, key: Key<'_>, value: impl Into<Value>) -> String {
        let mut document: DocumentMut = text.parse().unwrap();
        set(&mut document, key, value.into()).unwrap();
        document.to_string()
    }

    #[test]
    fn comments_and_other_keys_stay() {
        let text = "# mine\n[http]\n# above\nlisten = \"a\"   # beside\ndrain_seconds = 5\n";
        assert_eq!(edited(text, Key::In("http", "listen"), "b"), text.replace("\"a\"", "\"b\""));
        let added = edited(text, Key::In("mesh", "listen"), "c");
        assert_eq!(added, format!("{text}\n[mesh]\nlisten = \"c\"\n"));
    }

    #[test]
    fn a_prepared_file_gets_what_it_lacks() {
        let home = tempfile::tempdir().unwrap();
        let text = "\u{feff}# ours\r\n[http]\r\nlisten = 80\r\n[cache]\r\nmemory_mib = 64\r\n";
        fs::write(path(home.path()), text).unwrap();
        create(home.path(), &"node-2".parse().unwrap(), "seeds = ['a:1']").unwrap();
        let after = prepared(home.path()).unwrap();
        assert_eq!(after["name"].as_str(), Some("node-2"));
        assert_eq!(after["seeds"][0].as_str(), Some("a:1"));
        assert_eq!(after["http"]["listen"].as_integer(), Some(80));
        assert_eq!(after["cache"]["memory_mib"].as_integer(), Some(64));
        assert_eq!(after["log"]["level"].as_str(), Some("warn"));
        assert!(after.to_string().contains("# ours"));
    }

    #[test]
    fn every_way_to_write_a_table_can_be_edited() {
        for text in [
            "",
            "cache.canary = true",
            "cache = { canary = true }",
            "cache = { disk = [{ path = '/a', size_gib = 1 }] }",
            "[cache]\ndisk = []",
            "[[cache.disk]]\npath = '/a'\nsize_gib = 1",
            "[[cache.disk]]\npath = '/a'\nsize_gib = 1\n[[cache.disk]]\nsize_gib = 2",
        ] {
            let memory = Key::In("cache", "memory_mib");
            let after = edited(&edited(text, Key::DiskSize, 7), memory, 64);
            let document: DocumentMut = after.parse().unwrap();
            let number = |key| get(&document, key).and_then(Value::as_integer);
            assert_eq!((number(Key::DiskSize), number(memory)), (Some(7), Some(64)), "{after}");
            assert_eq!(after.contains("size_gib = 1"), text.contains("/a"), "{after}");
            assert!(!after.contains("size_gib = 2"), "{after}");
        }
    }

    #[test]
    fn a_linked_file_keeps_its_link_and_permissions() {
        use std::os::unix::fs::{PermissionsExt, symlink};
        let home = tempfile::tempdir().unwrap();
        let real = home.path().join("real.toml");
        fs::write(&real, "old").unwrap();
        fs::set_permissions(&real, fs::Permissions::from_mode(0o640)).unwrap();
        symlink(&real, path(home.path())).unwrap();
        replace(&path(home.path()), "new").unwrap();
        assert_eq!(fs::read_to_string(&real).unwrap(), "new");
        assert_eq!(fs::metadata(&real).unwrap().mode() & 0o777, 0o640);
    }
}
