//! Saves the flags of `shoal serve` in `node.toml`, so that the next start needs none.
//!
//! A service passes the same flags at every start, and its operator may edit the file. So a flag is
//! only written if the last start did not have it with this value: the later change wins.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use clap::ValueEnum;
use terminal::output;
use toml_edit::{DocumentMut, Value};

use super::node_file::{self, Key};
use super::record::Record;
use crate::command::run_node::Arguments;
use node::config::Config;

/// The values of flags, by their names.
pub(super) type Flags = BTreeMap<String, String>;

/// What a start has saved, to take it back if the node cannot run with it.
pub(super) struct Saved {
    /// What the node needs besides the file.
    pub(super) arguments: Arguments,
    /// The text of the file before and after, if it was changed.
    edit: Option<(String, String)>,
}

/// Saves the settings in `given`, whose `config` is the file in `data_dir`, if they are valid.
/// `drops_folder` removes the folder or socket of an earlier `--origin`.
pub(super) fn save(given: Arguments, drops_folder: bool, data_dir: &Path) -> anyhow::Result<Saved> {
    let file = node_file::path(data_dir);
    let place = file.display().to_string();
    let before = node_file::read(data_dir)?;
    // First, since the errors of toml_edit quote their line.
    node::config::parse_table(&before).context(place.clone())?;
    let mut document: DocumentMut = before.parse().context(place.clone())?;
    let last_flags = Record::read(data_dir)?.flags;
    let (mut flags, mut notes) = (Flags::new(), Vec::new());
    for (flag, key, value) in settings(&given)? {
        let text = plain(&value);
        let is_repeated = last_flags.get(flag) == Some(&text);
        match (node_file::get(&document, key).map(plain), is_repeated) {
            (Some(present), _) if present == text => {}
            (present, true) => notes.push(format!(
                "{flag} {text} has no effect: {key} was {} in {place} since the flag was first \
                 given. Remove the flag, or change the file",
                present.map_or_else(|| "removed".to_owned(), |value| format!("set to {value}"))
            )),
            (_, false) => node_file::set(&mut document, key, value).context(place.clone())?,
        }
        flags.insert(flag.to_owned(), text);
    }
    if drops_folder {
        node_file::remove(&mut document, "local_origins", super::site::NAME);
        node_file::remove(&mut document, "local_origins_allow", super::site::NAME);
    }
    let after = document.to_string();
    let mut saved = Saved { arguments: without_settings(&given), edit: None };
    if after != before {
        Config::load(given.clone())?;
        if let Err(error) = node_file::replace(&file, &after) {
            output::note(format!("the flags only hold for this start: {place}: {error}"));
            return Ok(Saved { arguments: given, ..saved });
        }
        saved.edit = Some((before, after));
    }
    notes.into_iter().for_each(output::note);
    Record::update(data_dir, |record| record.flags = flags)?;
    Ok(saved)
}

impl Saved {
    /// Restores the file, unless somebody has edited it since.
    pub(super) fn undo(self, data_dir: &Path) -> anyhow::Result<()> {
        let Some((before, after)) = self.edit else { return Ok(()) };
        if node_file::read(data_dir)? == after {
            node_file::replace(&node_file::path(data_dir), &before)?;
        }
        Ok(())
    }
}

/// Each flag that was given, with its key and value in the file.
fn settings(given: &Arguments) -> anyhow::Result<Vec<(&'static str, Key<'static>, Value)>> {
    fn text(value: Option<impl ToString>) -> Option<Value> {
        value.map(|value| value.to_string().into())
    }
    let number = |value: Option<u64>| value.map(|n| i64::try_from(n).unwrap_or(i64::MAX).into());
    // Earlier releases read only integers.
    let size = |gib: f64| if gib.fract() == 0.0 { Value::from(gib as i64) } else { gib.into() };
    // The next start may be in another directory.
    let token_file = given.admin_token_file.as_deref().map(std::path::absolute).transpose()?;
    let level = given.log_level.filter(|_| !is_level_from_variable(given));
    let level = level.and_then(|level| level.to_possible_value());
    let all = [
        (
            "--origin",
            Key::In("local_origins", super::site::NAME),
            text(given.local_origin.as_ref().map(|(_, path)| path)),
        ),
        (
            "--allow",
            Key::In("local_origins_allow", super::site::NAME),
            given.local_origin_allow.as_ref().map(|(_, all)| Value::from_iter(all)),
        ),
        ("--http", Key::In("http", "listen"), text(given.http)),
        ("--https", Key::In("https", "listen"), text(given.https)),
        ("--listen", Key::In("mesh", "listen"), text(given.listen)),
        ("--advertise", Key::In("mesh", "advertise"), text(given.advertise.as_ref())),
        (
            "--seed",
            Key::Top("seeds"),
            (!given.seeds.is_empty()).then(|| Value::from_iter(&given.seeds)),
        ),
        ("--admin-listen", Key::In("admin", "listen"), text(given.admin_listen)),
        (
            "--admin-token-file",
            Key::In("admin", "token_file"),
            text(token_file.as_deref().map(Path::display)),
        ),
        ("--memory-mib", Key::In("cache", "memory_mib"), number(given.memory_mib)),
        ("--disk-gib", Key::DiskSize, given.disk_gib.map(size)),
        ("--log-level", Key::In("log", "level"), level.map(|level| level.get_name().into())),
    ];
    Ok(all.into_iter().filter_map(|(flag, key, value)| Some((flag, key, value?))).collect())
}

/// What is left of `given` once its settings are in the file.
fn without_settings(given: &Arguments) -> Arguments {
    Arguments {
        config: given.config.clone(),
        data_dir: given.data_dir.clone(),
        log_level: given.log_level.filter(|_| is_level_from_variable(given)),
        ..Arguments::default()
    }
}

/// `SHOAL_LOG_LEVEL=debug shoal serve` is meant for one start.
fn is_level_from_variable(given: &Arguments) -> bool {
    let variable = std::env::var("SHOAL_LOG_LEVEL").ok();
    variable.and_then(|text| ValueEnum::from_str(&text, true).ok()) == given.log_level
}

/// A value as it is written after a flag.
fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.value().clone(),
        Value::Integer(number) => number.value().to_string(),
        other => other.to_string().trim().to_owned(),
    }
}
