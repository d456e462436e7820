//! The shortest table that a file can have for a stored site: without what its defaults, a preset and
//! inheritance give.
//!
//! Nothing here knows those. A table begins with the name and the origins, is read as `shoal apply`
//! would, and gets the keys that come out differently, until none does.

use model::behavior::ViewerProtocolPolicy;
use model::{Distribution, Origin};
use toml::{Table, Value};

use crate::brief::{Spelling, brief, section, shortened};
use crate::expansion::hidden_guards;
use crate::layers::is_merged;
use crate::mesh::Mesh;
use crate::site::Site;
use crate::written::Error;

const BEHAVIORS: &str = "cache_behaviors";
/// The site's keys, its behaviors, and those that must not inherit take up to three each.
const ROUNDS_MAX: usize = 10;

/// A stored site that is being written.
pub(crate) struct Writer<'a> {
    site: &'a Distribution,
    spelling: Spelling,
    mesh: &'a Mesh,
    /// All its keys.
    whole: Table,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(
        site: &'a Distribution,
        spelling: Spelling,
        mesh: &'a Mesh,
    ) -> Result<Writer<'a>, Error> {
        Ok(Writer { site, spelling, mesh, whole: all_keys(site, spelling)? })
    }

    /// The table with all keys, which depends on no default.
    pub(crate) fn whole(&self) -> Table {
        let mut table = self.whole.clone();
        for (keys, origin) in tables(&mut table, "origins").zip(&self.site.origins) {
            self.complete_origin(keys, origin, origin.is_loopback() || !origin.via.is_empty());
        }
        if self.spelling == Spelling::Site {
            let complete = |behavior: &mut Table| {
                behavior.entry("serve_stale_on_error").or_insert(false.into());
            };
            table.get_mut("default_cache_behavior").and_then(Value::as_table_mut).map(complete);
            for behavior in tables(&mut table, BEHAVIORS) {
                complete(behavior);
                behavior.insert("inherit".into(), false.into());
            }
        }
        self.name_hidden_guards(table)
    }

    /// The shortest table.
    pub(crate) fn shortest(&self) -> Result<Table, Error> {
        let short = Table::try_from(brief(&self.site.clone().into())?)?;
        let presets = match self.spelling {
            Spelling::Site => crate::preset::names(),
            Spelling::Distribution => Vec::new(),
        };
        let may_have_preset =
            self.site.ignore_cookies.iter().any(|it| it.as_str() == "CookieConsent");
        let presets = presets.into_iter().filter(|_| may_have_preset).map(Some);
        let start = self.start(&short)?;
        let found = presets.chain([None]).filter_map(|preset| {
            let mut table = start.clone();
            table.extend(preset.map(|it| ("preset".to_owned(), it.into())));
            table.extend(self.has_https().then(|| ("https".to_owned(), true.into())));
            self.completed(table, &short)
        });
        Ok(match found.min_by_key(|table| table.to_string().len()) {
            Some(table) => self.name_hidden_guards(self.with_cache(table)),
            None => self.whole(),
        })
    }

    /// The name, the domains and the origins.
    fn start(&self, short: &Table) -> Result<Table, Error> {
        let first = short
            .iter()
            .filter(|(key, _)| ["name", "aliases", "aliases_share_cache"].contains(&key.as_str()));
        let mut table = Table::from_iter(first.map(|(key, value)| (key.clone(), value.clone())));
        let mut urls = Vec::from_iter(self.site.origins.iter().map(|it| Value::from(self.url(it))));
        table.insert("origin".into(), if urls.len() == 1 { urls.remove(0) } else { urls.into() });
        if self.read(&table).is_some_and(|it| it.origins == self.site.origins) {
            return Ok(table);
        }
        table.remove("origin");
        let origins = self.site.origins.iter().map(|origin| {
            let is_same = |keys: Value| keys.try_into().is_ok_and(|it: Origin| it == *origin);
            let mut keys = Table::try_from(shortened(Value::try_from(origin)?, &is_same))?;
            self.complete_origin(&mut keys, origin, !self.mesh.implies_via(origin));
            Ok(keys)
        });
        table.insert("origins".into(), origins.collect::<Result<Vec<_>, Error>>()?.into());
        Ok(table)
    }

    /// `origin` as a URL with options, as far as that can say it.
    fn url(&self, origin: &Origin) -> String {
        let (scheme, usual) =
            if origin.uses_tls(false) { ("https://", ":443") } else { ("http://", ":80") };
        let scheme = if origin.has_address() { scheme } else { "" };
        let server = origin.server();
        let path = origin.origin_path.as_ref().map_or("", |it| it.as_str());
        let mut words = vec![format!("{scheme}{}{path}", server.trim_end_matches(usual))];
        words.extend(origin.weight.map(|it| format!("weight={it}")));
        words.extend(origin.backup.then(|| "backup".to_owned()));
        words.extend(origin.drain.then(|| "drain".to_owned()));
        words.extend(origin.health_check.as_ref().map(|it| format!("check={}", it.path)));
        if !self.mesh.implies_via(origin) {
            words.extend(via(origin).iter().map(|it| format!("via={it}")));
        }
        words.join(" ")
    }

    /// Names the keys whose default in a file is not that of a document.
    fn complete_origin(&self, keys: &mut Table, origin: &Origin, names_via: bool) {
        keys.remove("via");
        keys.extend(names_via.then(|| ("via".to_owned(), via(origin).into())));
        if origin.access.is_some() {
            keys.entry("protocol_policy").or_insert("http-only".into());
        }
        if self.spelling == Spelling::Site {
            keys.remove("rewrite_location");
            let differs = origin.rewrite_location == self.site.aliases_share_cache;
            keys.extend(
                differs.then(|| ("rewrite_location".into(), origin.rewrite_location.into())),
            );
        }
    }

    fn has_https(&self) -> bool {
        let policy = self.site.default_cache_behavior.viewer_protocol_policy;
        self.spelling == Spelling::Site
            && self.site.orders_certificates()
            && policy != ViewerProtocolPolicy::AllowAll
            && !self.mesh.lacks_authority
            && self.site.aliases.iter().any(|it| it.as_str() != "*")
    }

    /// `table` with what it needs to mean the site, if any keys can do that.
    fn completed(&self, mut table: Table, short: &Table) -> Option<Table> {
        for _ in 0..ROUNDS_MAX {
            let read = self.read(&table)?;
            if read == *self.site {
                return Some(table);
            }
            let mut got = all_keys(&read, self.spelling).ok()?;
            let behaviors = got.insert(BEHAVIORS.into(), self.whole[BEHAVIORS].clone())?;
            if add_differences(&mut table, &self.whole, Some(short), &got) {
                continue;
            } else if !table.contains_key(BEHAVIORS) {
                table.insert(BEHAVIORS.into(), self.patterns(&read).into());
                continue;
            }
            for (at, own) in tables(&mut table, BEHAVIORS).enumerate() {
                let wanted = self.whole[BEHAVIORS].get(at)?.as_table()?;
                let got = behaviors.get(at)?.as_table()?;
                let short = short.get(BEHAVIORS).and_then(|it| it.get(at)?.as_table());
                if wanted != got && !add_differences(own, wanted, short, got) {
                    *own = self.pattern(at);
                    own.insert("inherit".into(), false.into());
                }
            }
        }
        None
    }

    /// The beginnings of the behaviors, without the last ones if `read` has them from its preset.
    fn patterns(&self, read: &Distribution) -> Vec<Table> {
        let mut listed = self.site.cache_behaviors.iter();
        let own = listed.rposition(|it| !read.cache_behaviors.contains(it)).map_or(0, |at| at + 1);
        (0..own).map(|at| self.pattern(at)).collect()
    }

    /// A named cache policy stays, since what it has decides whether it may be inherited.
    fn pattern(&self, at: usize) -> Table {
        let keys = || self.whole[BEHAVIORS][at].as_table().into_iter().flatten();
        let is_kept = |key: &str, value: &Value| {
            key == "path_pattern" || key == "cache_policy" && value.is_str()
        };
        let kept = keys().filter(|it| is_kept(it.0, it.1));
        let mut table = Table::from_iter(kept.map(|it| (it.0.clone(), it.1.clone())));
        // No table can lie over a named policy that is not in the file.
        let is_named =
            |key: &str| self.whole["default_cache_behavior"].get(key).is_some_and(Value::is_str);
        if self.spelling == Spelling::Site && keys().any(|(key, it)| it.is_table() && is_named(key))
        {
            table.insert("inherit".into(), false.into());
        }
        table
    }

    /// `table` with `cache` for the TTLs at the end of its `origin_responses`.
    fn with_cache(&self, table: Table) -> Table {
        let mut short = table.clone();
        let Some(Value::Array(rules)) = short.get_mut("origin_responses") else { return table };
        let ttl = |rule: &Value| {
            let rule = rule.as_table().filter(|it| it.len() == 2)?;
            let seconds = rule.get("default_ttl_seconds")?.as_integer()?;
            let mut units = [(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")].into_iter();
            let (length, unit) = units.find(|(length, _)| seconds % length == 0)?;
            let pattern = rule.get("path_pattern")?.as_str()?;
            Some((pattern.to_owned(), Value::from(format!("{}{unit}", seconds / length))))
        };
        let others = rules.iter().rposition(|it| ttl(it).is_none()).map_or(0, |at| at + 1);
        let cache = Table::from_iter(rules.split_off(others).iter().filter_map(ttl));
        if others == 0 {
            short.remove("origin_responses");
        }
        let is_useful = self.spelling == Spelling::Site && !cache.is_empty();
        short.insert("cache".into(), cache.into());
        if is_useful && self.read(&short).as_ref() == Some(self.site) { short } else { table }
    }

    /// A file must say that a behavior lifts the guard of a later one.
    fn name_hidden_guards(&self, mut table: Table) -> Table {
        let mut behaviors = Vec::from_iter(tables(&mut table, BEHAVIORS));
        let own = behaviors.len();
        for hidden in hidden_guards(self.site, self.spelling == Spelling::Site) {
            let (key, opening) = hidden.guard.key_and_opening();
            let stored = self.whole[BEHAVIORS][hidden.earlier].get(key).cloned();
            let Some(mut value) = stored.or(opening.parse().ok()).filter(|_| hidden.later < own)
            else {
                continue;
            };
            if let Value::Table(functions) = &mut value {
                functions.entry("viewer_request").or_insert(false.into());
            }
            behaviors[hidden.earlier].insert(key.into(), value);
        }
        table
    }

    /// The site that `table` would replace the stored one by.
    fn read(&self, table: &Table) -> Option<Distribution> {
        let text = section(self.spelling.section(), self.spelling.apply(table.clone())).ok()?;
        let (mut site, expansion) = Site::parse_unchecked(&text).ok()?;
        expansion.settle(&mut site, Some(self.site), self.mesh).ok()?;
        Some(site)
    }
}

fn all_keys(site: &Distribution, spelling: Spelling) -> Result<Table, Error> {
    let mut table = Table::try_from(site)?;
    if spelling == Spelling::Site {
        table
            .insert("http_version".into(), Value::try_from(site.http_version.unwrap_or_default())?);
    }
    Ok(table)
}

/// Gives `own` the keys in which `got` differs from `wanted`, whose `short` form has no defaults.
/// Returns whether that has changed it.
fn add_differences(own: &mut Table, wanted: &Table, short: Option<&Table>, got: &Table) -> bool {
    let before = own.clone();
    for key in wanted.keys().chain(got.keys().filter(|key| !wanted.contains_key(*key))) {
        let short = short.and_then(|it| it.get(key));
        let value = match (wanted.get(key), got.get(key)) {
            (wanted, got) if wanted == got => continue,
            (None, Some(Value::Array(_))) if key != "allowed_methods" => Value::Array(Vec::new()),
            (None, _) => false.into(),
            (Some(Value::Table(wanted)), Some(Value::Table(got)))
                if is_merged(key, wanted.keys().eq(got.keys()))
                    && !short.is_some_and(Value::is_str) =>
            {
                let mut inner = own.get(key).and_then(Value::as_table).cloned().unwrap_or_default();
                add_differences(&mut inner, wanted, short.and_then(Value::as_table), got);
                inner.into()
            }
            (Some(Value::Table(_)), Some(Value::String(_))) if short.is_none() => {
                Table::new().into()
            }
            // Lists add up. If this one does not, the next round finds that.
            (Some(Value::Array(wanted)), Some(Value::Array(got)))
                if !own.contains_key(key) && !got.is_empty() && wanted.ends_with(got) =>
            {
                let items = short.and_then(Value::as_array).unwrap_or(wanted);
                items[..wanted.len() - got.len()].to_vec().into()
            }
            (Some(wanted), _) => short.unwrap_or(wanted).clone(),
        };
        own.insert(key.clone(), value);
    }
    *own != before
}

fn via(origin: &Origin) -> Vec<String> {
    match origin.via.is_empty() {
        true => vec!["*".to_owned()],
        false => origin.via.iter().map(ToString::to_string).collect(),
    }
}

fn tables<'a>(table: &'a mut Table, key: &str) -> impl Iterator<Item = &'a mut Table> + use<'a> {
    let list = table.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_table_mut)
}
