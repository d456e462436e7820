//! Writes out what a site leaves to its defaults, its preset and inheritance. The mesh stores only
//! the result, so a stored site never changes because these do.

use std::mem;
use std::ops::Range;

use lint::{Guard, HiddenGuard};
use model::distribution::Misfit;
use model::limits::BEHAVIORS_MAX;
use model::{CachePolicy, DefinitionName, Distribution, HttpVersion};
use toml::Spanned;
use toml::de::{DeArray, DeTable, DeValue};

use crate::contents::{Unusable, tables};
use crate::inheritance::{self, Layers};
use crate::layers::{self, get, key, over, retain};
use crate::preset::Preset;
use crate::short_forms::Form;

const DEFAULT: &str = "default_cache_behavior";
const BEHAVIORS: &str = "cache_behaviors";
const TTL: &str = "cache_policy.default_ttl_seconds";
/// What each behavior of a `[[site]]` has unless it says otherwise.
const SITE_BEHAVIOR: &str = "compress = true\nserve_stale_on_error = true";
/// Keys that defaults and presets set, and that the last release cannot store.
const NEW_DEFAULTS: [&str; 4] = [
    "serve_stale_on_error",
    "serve_stale_after_seconds",
    "ignore_origin_header",
    "heuristic_max_ttl_seconds",
];
const HTTPS_BEHAVIOR: &str = "viewer_protocol_policy = 'redirect-to-https'";

/// What the file has said about a site, beyond what the result shows.
#[derive(Debug, Default)]
pub struct Expansion {
    pub(crate) form: Form,
    /// The paths of the keys that the file does not have.
    added: Vec<String>,
    /// For each behavior in the file, the guards that it names, if only to lift them.
    named_guards: Vec<Vec<Guard>>,
    pub(crate) origins: Vec<WrittenOrigin>,
    /// Whether it writes one of the [`NEW_DEFAULTS`].
    pub(crate) names_new_default: bool,
}

/// What the file has said about an origin.
#[derive(Debug, Default)]
pub(crate) struct WrittenOrigin {
    names_rewrite_location: bool,
    /// `via=*`.
    pub(crate) is_on_every_node: bool,
}

impl Expansion {
    /// Expands the table of one site. `definitions` are the other sections of its file.
    pub(crate) fn of<'i>(
        site: &mut DeTable<'i>,
        form: Form,
        definitions: &DeTable<'i>,
    ) -> Result<Expansion, Unusable> {
        let mut expansion = Expansion { form, origins: origins(site), ..Expansion::default() };
        let preset = Preset::take_from(site)?;
        let has_preset = preset.is_some();
        let mut preset = preset.unwrap_or_default();
        let span = site.get("name").map_or(0..0, Spanned::span);
        let table =
            |value: Option<&Spanned<DeValue<'_>>>| value.is_some_and(|it| it.get_ref().is_table());
        let mut base = match preset.remove(DEFAULT).map(Spanned::into_inner) {
            Some(DeValue::Table(behavior)) => behavior,
            _ => DeTable::new(),
        };
        for (_, text) in [(form.is_site, SITE_BEHAVIOR), (form.has_https, HTTPS_BEHAVIOR)]
            .iter()
            .filter(|it| it.0)
        {
            let keys = DeTable::parse(text).expect("it is TOML").into_inner();
            base = over(base, &layers::at(keys, &span));
        }
        if site.contains_key(DEFAULT) && !table(site.get(DEFAULT)) {
            // Its error comes later.
            return Ok(expansion);
        }
        let default = layers::table_mut(site, DEFAULT).cloned().unwrap_or_default();
        let names_new = |it: &DeTable<'_>| {
            let mut values = NEW_DEFAULTS.into_iter().filter_map(|key| it.get(key));
            values.any(|it| it.get_ref().as_bool() != Some(false))
        };
        expansion.names_new_default = names_new(&default)
            || tables(site, BEHAVIORS).any(|(_, it)| names_new(it))
            || tables(site, "origin_responses").any(|(_, it)| names_new(it));
        let layers = Layers { base, default, has_preset, definitions };
        let special = Vec::from_iter(tables(&mut preset, BEHAVIORS).map(|(_, it)| mem::take(it)));
        preset.remove(BEHAVIORS);
        keep_own_ttls(site, &mut preset)?;
        expansion.behaviors(site, &layers, special, &span)?;
        let under = DeValue::Table(layers.under_default());
        preset.insert(key(DEFAULT, &span), Spanned::new(span, under));
        layers::fill(site, &preset, "", &mut expansion.added);
        Ok(expansion)
    }

    /// Completes the behaviors of `site`, and appends the `special` ones of its preset.
    fn behaviors<'i>(
        &mut self,
        site: &mut DeTable<'i>,
        layers: &Layers<'_, 'i>,
        mut special: Vec<DeTable<'i>>,
        span: &Range<usize>,
    ) -> Result<(), Unusable> {
        let listed = site.get(BEHAVIORS).map(|it| it.get_ref().as_array().map_or(0, |it| it.len()));
        // `[]` clears the preset's. What is no list, or too long, is refused later.
        if listed.is_some_and(|count| !(1..=BEHAVIORS_MAX).contains(&count)) {
            return Ok(());
        }
        for (at, own) in tables(site, BEHAVIORS) {
            let path = format!("{BEHAVIORS}[{at}].");
            let inherits = match own.remove("inherit").map(|it| it.get_ref().as_bool()) {
                None => self.form.is_site,
                Some(Some(inherits)) => inherits,
                Some(None) => {
                    let problem = "expected true or false, such as inherit = false".to_owned();
                    return Err(Unusable { key: format!("{path}inherit"), problem });
                }
            };
            self.named_guards.push(Guard::ALL.into_iter().filter(|it| names(own, *it)).collect());
            let same = special.iter().position(|it| pattern(it) == pattern(own));
            let under = layers.under(own, same.map(|at| special.remove(at)), inherits);
            let under = under.map_err(|bad| bad.within(&format!("{BEHAVIORS}[{at}]")))?;
            layers::fill(own, &under, &path, &mut self.added);
            // A guard may be lifted that only a later behavior has.
            let is_guard = |key: &str| Guard::ALL.iter().any(|it| it.key_and_opening().0 == key);
            retain(own, |key, value| !is_guard(key) || value.as_bool() != Some(false));
            if let Some(functions) = layers::table_mut(own, "functions") {
                retain(functions, |_, value| value.as_bool() != Some(false));
            }
        }
        let empty = Spanned::new(span.clone(), DeValue::Array(DeArray::new()));
        if let DeValue::Array(list) = site.entry(key(BEHAVIORS, span)).or_insert(empty).get_mut() {
            for behavior in special.into_iter().filter_map(|it| layers.of_preset(it)) {
                self.added.push(format!("{BEHAVIORS}[{}]", list.len()));
                list.push(Spanned::new(span.clone(), DeValue::Table(behavior)));
            }
        }
        Ok(())
    }

    /// Sets the defaults of a `[[site]]` that are not those of behaviors.
    pub(crate) fn complete(&self, site: &mut Distribution) {
        if !self.form.is_site {
            return;
        }
        // HTTP/3 cannot ask for the client certificates of one site.
        let has_http3 = site.client_roots.is_none();
        site.http_version.get_or_insert(if has_http3 {
            HttpVersion::Http2And3
        } else {
            HttpVersion::Http2
        });
        for (origin, written) in site.origins.iter_mut().zip(&self.origins) {
            // A rewritten redirect belongs to one host, so aliases could share no copy.
            origin.rewrite_location |= !written.names_rewrite_location && !site.aliases_share_cache;
        }
    }

    /// Whether a warning about `key` is none for the file's author, who has not written the key, or
    /// has lifted a guard with it.
    pub(crate) fn excuses(&self, key: &str) -> bool {
        let mut named = self.named_guards.iter().enumerate();
        self.has_added(key)
            || named.any(|(at, guards)| {
                guards.contains(&Guard::Signature)
                    && key == format!("{BEHAVIORS}[{at}].trusted_key_groups")
            })
    }

    fn has_added(&self, key: &str) -> bool {
        let mut rests = self.added.iter().filter_map(|added| key.strip_prefix(added.as_str()));
        rests.any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    }

    /// Refuses a behavior that hides the guard of a later one, unless it names that key itself.
    pub(crate) fn check_guards(&self, site: &Distribution) -> Result<(), Misfit> {
        let is_unnamed = |it: &HiddenGuard| {
            it.later < self.named_guards.len() && !self.named_guards[it.earlier].contains(&it.guard)
        };
        let Some(hidden) = hidden_guards(site, self.form.is_site).find(is_unnamed) else {
            return Ok(());
        };
        let [own, later] =
            [hidden.earlier, hidden.later].map(|at| lint::pattern(&site.cache_behaviors[at]));
        let (key, opening) = hidden.guard.key_and_opening();
        let closing = match hidden.is_within {
            true => format!("repeat its {key} here"),
            false => format!("list \"{later}\" first"),
        };
        let problem = format!(
            "\"{own}\" serves {} without the {key} of \"{later}\": {closing}, or write {key} = \
             {opening} here to open such paths",
            hidden.path
        );
        Err(Misfit { key: format!("{BEHAVIORS}[{}].path_pattern", hidden.earlier), problem })
    }

    /// The named cache policies that behaviors of `site` inherit, each with the index of one.
    pub fn inherited_policies<'a>(
        &self,
        site: &'a Distribution,
    ) -> Vec<(usize, &'a DefinitionName)> {
        let own = site.cache_behaviors.iter().take(self.named_guards.len()).enumerate();
        let named = own.filter_map(|(at, it)| Some((at, it.cache_policy.name.as_ref()?)));
        named.filter(|(at, _)| self.has_added(&format!("{BEHAVIORS}[{at}].cache_policy"))).collect()
    }

    /// Refuses to let behaviors of `site` inherit `policy` if that widens sharing.
    pub fn check_policy(&self, site: &Distribution, policy: &CachePolicy) -> Result<(), Misfit> {
        let mut inherited = self.inherited_policies(site).into_iter();
        let heir = inherited.find(|(_, name)| policy.name.as_ref() == Some(name));
        let Some(((at, name), key)) =
            heir.and_then(|it| Some((it, inheritance::widening_key(policy)?)))
        else {
            return Ok(());
        };
        let problem = format!(
            "{key} of the policy {name} is not inherited: write cache_policy = \"{name}\" here if it \
             should hold, or cache_policy = {{}}"
        );
        Err(Misfit { key: format!("{BEHAVIORS}[{at}]"), problem })
    }

    /// The patterns that are open in `stored`, and that an inherited key closes in `site`. Each comes
    /// with the key, and what keeps it open.
    pub fn closed_paths(&self, site: &Distribution, stored: &Distribution) -> Vec<String> {
        let mut closed = Vec::new();
        for (at, (new, named)) in site.cache_behaviors.iter().zip(&self.named_guards).enumerate() {
            let pattern = lint::pattern(new);
            let earlier = || site.cache_behaviors[..at].iter().map(lint::pattern);
            // The stored behaviors from which it takes paths. One for all of these hides the rest.
            let listed = &stored.cache_behaviors;
            let last = listed.iter().position(|it| lint::covers(lint::pattern(it), pattern));
            let before = listed[..last.map_or(listed.len(), |at| at + 1)].iter().filter(|it| {
                let old = lint::pattern(it);
                lint::overlap(old, pattern) && !earlier().any(|it| lint::covers(it, old))
            });
            let inherited = Guard::ALL.into_iter().filter(|it| !named.contains(it));
            // A redirect closes nothing.
            for guard in inherited.filter(|it| *it != Guard::Redirect) {
                if before.clone().any(|old| guard.is_lost(new, old)) {
                    let (key, opening) = guard.key_and_opening();
                    closed
                        .push(format!("{pattern} inherits {key}; {key} = {opening} keeps it open"));
                }
            }
        }
        closed
    }
}

/// The guards that a file must not hide by omission. A `[[distribution]]` inherits nothing, so an
/// exception within a pattern is taken as one.
pub(crate) fn hidden_guards(
    site: &Distribution,
    is_site: bool,
) -> impl Iterator<Item = HiddenGuard> {
    lint::hidden_guards(site).filter(move |it| {
        is_site || it.guard == Guard::Signature && !it.is_within && !site.cloudfront_statuses
    })
}

/// Whether `behavior` says anything about `guard`.
fn names(behavior: &DeTable<'_>, guard: Guard) -> bool {
    behavior.get(guard.key_and_opening().0).is_some_and(|it| match it.get_ref() {
        DeValue::Table(functions) if guard == Guard::Function => {
            functions.contains_key("viewer_request")
        }
        _ => true,
    })
}

fn pattern<'a>(table: &'a DeTable<'_>) -> Option<&'a str> {
    Some(table.get("path_pattern")?.get_ref().as_str()?.trim_start_matches('/'))
}

/// A lifetime of the preset holds in every behavior, except in one that gives those very paths its
/// own.
fn keep_own_ttls<'i>(site: &mut DeTable<'i>, preset: &mut DeTable<'i>) -> Result<(), Unusable> {
    let patterns = |table: &mut DeTable<'_>| -> Vec<String> {
        let rules =
            tables(table, "origin_responses").filter(|it| it.1.contains_key("default_ttl_seconds"));
        rules.filter_map(|(_, rule)| Some(pattern(rule)?.to_owned())).collect()
    };
    let of_preset = patterns(preset);
    let of_site = patterns(site);
    let Some(DeValue::Array(rules)) = preset.get_mut("origin_responses").map(Spanned::get_mut)
    else {
        return Ok(());
    };
    let behaviors = Vec::from_iter(tables(site, BEHAVIORS).map(|(_, behavior)| &*behavior));
    let is_narrow = |behavior: &DeTable<'_>| {
        pattern(behavior).is_some_and(|own| of_preset.iter().any(|wide| lint::covers(wide, own)))
    };
    let is_moved = |behavior: &DeTable<'_>| {
        is_narrow(behavior) && of_site.iter().all(|it| Some(it.as_str()) != pattern(behavior))
    };
    let ttl_of = |behavior| pattern(behavior).zip(inheritance::integer(behavior, TTL));
    for (at, behavior) in behaviors.iter().enumerate().filter(|it| is_moved(it.1)) {
        let Some((own, ttl)) = ttl_of(behavior) else { continue };
        let mut earlier =
            behaviors[..at].iter().filter(|it| !is_narrow(it)).filter_map(|it| ttl_of(it));
        if let Some((wide, _)) = earlier.find(|it| it.1 < ttl && lint::overlap(it.0, own)) {
            let problem = format!(
                "with this preset, the TTL for {own} would also hold below the earlier {wide}, which \
                 has a shorter one: list it first, or write its TTL in `cache`"
            );
            return Err(Unusable { key: format!("{BEHAVIORS}[{at}].{TTL}"), problem });
        }
    }
    let own = behaviors.iter().filter(|it| is_moved(it)).filter_map(|behavior| {
        let ttl = get(behavior, TTL)?;
        let rule = [("path_pattern", behavior.get("path_pattern")?), ("default_ttl_seconds", ttl)];
        let rule = rule.map(|(name, value)| (key(name, &ttl.span()), value.clone()));
        Some(Spanned::new(ttl.span(), DeValue::Table(rule.into_iter().collect())))
    });
    *rules = own.chain(rules.iter().cloned()).collect();
    Ok(())
}

/// Reads what the result will not show, and removes `via=*`, which is stored as no `via`.
fn origins(site: &mut DeTable<'_>) -> Vec<WrittenOrigin> {
    let name = if site.contains_key("origin") { "origin" } else { "origins" };
    let read = |origin: &mut DeValue<'_>| match origin {
        DeValue::String(url) if url.contains(" via=*") && url.matches(" via=").count() == 1 => {
            *url = url.replace(" via=*", "").into();
            WrittenOrigin { is_on_every_node: true, ..WrittenOrigin::default() }
        }
        DeValue::Table(keys) => {
            let via = keys.get("via").and_then(|it| it.get_ref().as_array());
            let is_on_every_node =
                via.is_some_and(|it| it.iter().all(|node| node.get_ref().as_str() == Some("*")));
            retain(keys, |key, _| key != "via" || !is_on_every_node);
            let names_rewrite_location = keys.contains_key("rewrite_location");
            WrittenOrigin { names_rewrite_location, is_on_every_node }
        }
        _ => WrittenOrigin::default(),
    };
    match site.get_mut(name).map(Spanned::get_mut) {
        Some(DeValue::Array(list)) => list.iter_mut().map(|it| read(it.get_mut())).collect(),
        Some(one) => vec![read(one)],
        None => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Site;

    const SIGNED: &str = "trusted_key_groups = ['paid']";

    fn parse(section: &str, keys: &str) -> Result<Site, String> {
        Site::parse(&format!("[[{section}]]\nname = 'a'\n{keys}")).map_err(|it| it.message())
    }

    fn site(section: &str, keys: &str) -> Distribution {
        parse(section, keys).unwrap().distribution.remove(0)
    }

    #[test]
    fn site_has_the_good_defaults_and_distribution_has_cloudfronts() {
        for (section, is_on) in [("site", true), ("distribution", false)] {
            let site = site(section, "origin = 'app'\ncache_behaviors.path_pattern = '/a'");
            assert_eq!(site.http_version.unwrap_or_default().has_http3(), is_on);
            assert_eq!(site.origins[0].rewrite_location, is_on);
            assert!(
                site.behaviors()
                    .all(|(_, it)| [it.compress, it.serve_stale_on_error] == [is_on; 2])
            );
        }
        assert!(
            !site(
                "site",
                "origin = 'app'\naliases_share_cache = true\npurging.unsafe_methods = 'ignore'"
            )
            .origins[0]
                .rewrite_location
        );
    }

    #[test]
    fn policies_are_inherited_for_the_same_origin_and_guards_for_all() {
        let keys = format!(
            "origins = [{{ domain_name = 'a' }}, {{ id = 'b', domain_name = 'b' }}]\n\
             default_cache_behavior = {{ {SIGNED}, bypass.cookies = 'a', fallback_page = '/a', \
             cache_policy = {{ max_ttl_seconds = 9, cookies.whitelist = 'k', share_if_public = true }} }}\n\
             cache_behaviors = [{{ path_pattern = '/1', bypass.cookies = 'b' }}, \
             {{ path_pattern = '/2', target_origin_id = 'b' }}, \
             {{ path_pattern = '/3', trusted_key_groups = [], cache_policy.default_ttl_seconds = 60 }}, \
             {{ path_pattern = '/4', inherit = false }}]"
        );
        let seen = site("site", &keys).cache_behaviors.into_iter().map(|it| {
            assert!(it.fallback_page.is_none() && !it.cache_policy.share_if_public);
            let policy = [it.cache_policy.cookies.has("k"), it.cache_policy.max_ttl_seconds == 9];
            (it.trusted_key_groups.len(), it.bypass.cookies.len(), policy)
        });
        let expect =
            [(1, 2, [true; 2]), (1, 1, [false; 2]), (0, 1, [true, false]), (0, 0, [false; 2])];
        assert_eq!(Vec::from_iter(seen), expect);
        assert!(site("distribution", &keys).cache_behaviors[0].trusted_key_groups.is_empty());
    }

    #[test]
    fn hidden_guard_is_refused_with_a_path_and_both_remedies() {
        let listed = |first: &str| {
            format!(
                "origin = 'a'\ncache_behaviors = [{{ {first} }}, {{ path_pattern = '/paid/*', {SIGNED} }}]"
            )
        };
        for section in ["site", "distribution"] {
            let expect = format!(
                "{section}[0].cache_behaviors[0].path_pattern: \"*.mp4\" serves /paid/a.mp4 without the \
                 trusted_key_groups of \"/paid/*\": list \"/paid/*\" first, or write trusted_key_groups = \
                 [] here to open such paths"
            );
            assert_eq!(parse(section, &listed("path_pattern = '*.mp4'")).unwrap_err(), expect);
            let open = parse(section, &listed("path_pattern = '*.mp4', trusted_key_groups = []"));
            assert!(open.unwrap().warnings.is_empty());
        }
        let within = listed("path_pattern = '/paid/free/*'");
        assert!(parse("site", &within).unwrap_err().contains("repeat its trusted_key_groups here"));
        assert!(parse("distribution", &within).is_ok());
    }

    #[test]
    fn named_policy_that_widens_sharing_is_not_inherited() {
        let file = |key: &str| {
            let keys = "origin = 'a'\ndefault_cache_behavior.cache_policy = 'pages'\n\
                cache_behaviors.path_pattern = '/a'\n[[cache_policy]]\nname = 'pages'";
            parse("site", &format!("{keys}\n{key} = true"))
        };
        assert!(
            file("normalize_accept").unwrap().distribution[0].cache_behaviors[0]
                .cache_policy
                .name
                .is_some()
        );
        assert!(file("dangerously_cache_private").unwrap_err().contains("is not inherited"));
    }

    #[test]
    fn own_keys_lie_over_a_named_policy_or_are_refused() {
        let keys = "origin = 'a'\ndefault_cache_behavior.cache_policy = 'shop'\n\
            cache_behaviors = [{ path_pattern = '/a', cache_policy.default_ttl_seconds = 60 }]";
        let policy = "[[cache_policy]]\nname = 'shop'\ncookies.whitelist = ['language']";
        let policy = &site("site", &format!("{keys}\n{policy}")).cache_behaviors[0].cache_policy;
        assert_eq!((policy.default_ttl_seconds, policy.cookies.has("language")), (60, true));
        assert!(parse("site", keys).unwrap_err().contains("shop, which is not in this file"));
    }

    #[test]
    fn writes_to_a_bucket_are_not_inherited() {
        let keys = "origins.domain_name = 's3'\n\
            origins.access = { kind = 's3', region = 'eu', credentials = 'env' }\n\
            cache_behaviors.path_pattern = '/a'\n\
            default_cache_behavior.allowed_methods = ['GET', 'HEAD', 'OPTIONS', 'PUT', 'POST', 'PATCH', 'DELETE']";
        let site = site("site", keys);
        assert_eq!(site.methods_of(&site.cache_behaviors[0]).names(), ["GET", "HEAD"]);
    }

    #[test]
    fn paths_that_inheritance_closes_are_named() {
        let keys = |own: &str| {
            format!(
                "origin = 'a'\ndefault_cache_behavior.{SIGNED}\ncache_behaviors = [{{ path_pattern = '/login'{own} }}]"
            )
        };
        let stored = site("distribution", &keys(""));
        let closed = |own| {
            let file = parse("site", &keys(own)).unwrap();
            file.expansions[0].closed_paths(&file.distribution[0], &stored)
        };
        assert_eq!(
            closed(""),
            ["/login inherits trusted_key_groups; trusted_key_groups = [] keeps it open"]
        );
        assert!(
            closed(", trusted_key_groups = []").is_empty()
                && closed(&format!(", {SIGNED}")).is_empty()
        );
    }
}
