//! What lies under the keys of a behavior. From the bottom: the defaults of `[[site]]`, the preset's
//! default behavior, its behavior for the same pattern, and the site's default behavior.

use model::origin::ORIGIN_ID;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::contents::Unusable;
use crate::layers::{self, get, over, retain, table_mut};

/// What every behavior inherits.
const ALWAYS: [&str; 3] =
    ["trusted_key_groups", "viewer_protocol_policy", "response_headers_policy"];
/// What one inherits that asks an origin.
const WITH_ORIGIN: [&str; 8] = [
    "allowed_methods",
    "functions",
    "field_level_encryption",
    "bypass",
    "compress",
    "serve_stale_on_error",
    "serve_stale_after_seconds",
    "ignore_origin_header",
];
/// What one inherits that has the default behavior's origin.
const WITH_SAME_ORIGIN: [&str; 5] =
    ["cache_policy", "origin_request_policy", "esi", "esi_content_types", "esi_continue_on_error"];
/// What one does not inherit that caches nothing.
const WITH_CACHE: [&str; 4] =
    ["cache_policy", "prefetch_segments", "serve_stale_after_seconds", "ignore_origin_header"];
const POLICIES: [&str; 3] = ["cache_policy", "origin_request_policy", "response_headers_policy"];
/// These would cut or contradict a behavior's own TTL.
const TTL_BOUNDS: [&str; 3] = ["min_ttl_seconds", "max_ttl_seconds", "heuristic_max_ttl_seconds"];
const DEFAULT_TTL: &str = "default_ttl_seconds";

/// The layers of one site.
pub(crate) struct Layers<'a, 'i> {
    /// The preset's default behavior, over the defaults.
    pub(crate) base: DeTable<'i>,
    /// The site's default behavior, as it is written.
    pub(crate) default: DeTable<'i>,
    pub(crate) has_preset: bool,
    /// The sections of the file with named policies.
    pub(crate) definitions: &'a DeTable<'i>,
}

impl<'i> Layers<'_, 'i> {
    /// What lies under the default behavior.
    pub(crate) fn under_default(&self) -> DeTable<'i> {
        let mut under = self.base.clone();
        if has_fixed_response(&self.default) {
            retain(&mut under, |key, _| ALWAYS.contains(&key));
        }
        fit(&mut under, &self.default);
        under
    }

    /// What lies under the site's behavior `own`. `special` is the preset's for the same pattern.
    pub(crate) fn under(
        &self,
        own: &DeTable<'i>,
        special: Option<DeTable<'i>>,
        inherits: bool,
    ) -> Result<DeTable<'i>, Unusable> {
        let has_same_origin = target(own) == target(&self.default);
        let mut parent = self.default.clone();
        for key in
            POLICIES.into_iter().filter(|it| inherits && (has_same_origin || ALWAYS.contains(it)))
        {
            self.unfold(&mut parent, own, key)?;
        }
        let mut parent = heritable(parent, special.as_ref());
        let is_blocked = inherits
            && integer(&parent, "fixed_response.response_code").is_some_and(|code| code >= 400)
            && !own.contains_key("fixed_response")
            && !own.contains_key("target_origin_id");
        retain(&mut parent, |key, value| match key {
            "fixed_response" => is_blocked,
            // Its own policy replaces a managed one.
            _ if POLICIES.contains(&key) && value.is_str() && own.contains_key(key) => false,
            "bypass" => inherits || self.has_preset,
            _ => {
                let lists = [&ALWAYS[..], &WITH_ORIGIN, &WITH_SAME_ORIGIN];
                inherits && (lists.concat().contains(&key) || value.as_bool() == Some(false))
            }
        });
        let own_policy = get(own, "cache_policy").and_then(|it| it.get_ref().as_table());
        let is_ttl = |key: &str| key == DEFAULT_TTL || TTL_BOUNDS.contains(&key);
        if own_policy.is_some_and(|policy| policy.keys().any(|key| is_ttl(key.get_ref())))
            && let Some(policy) = table_mut(&mut parent, "cache_policy")
        {
            retain(policy, |key, _| !TTL_BOUNDS.contains(&key));
        }
        let mut base = over(special.unwrap_or_default(), &self.base);
        fit(&mut base, &parent);
        let mut under = over(parent, &base);
        let asks_origin = !is_blocked && !has_fixed_response(own);
        let lacks_esi = own.get("esi").is_some_and(|it| it.get_ref().as_bool() == Some(false));
        retain(&mut under, |key, _| match key {
            "fallback_page" => false,
            "esi_content_types" | "esi_continue_on_error"
                if lacks_esi && !own.contains_key(key) =>
            {
                false
            }
            "fixed_response" => is_blocked,
            _ if ALWAYS.contains(&key) => true,
            _ => asks_origin && (has_same_origin || WITH_ORIGIN.contains(&key)),
        });
        fit(&mut under, own);
        Ok(under)
    }

    /// The preset's behavior `special`, which is a part of the default behavior's paths. A fixed
    /// response needs none.
    pub(crate) fn of_preset(&self, special: DeTable<'i>) -> Option<DeTable<'i>> {
        let parent = heritable(self.default.clone(), Some(&special));
        let mut base = over(special, &self.base);
        fit(&mut base, &parent);
        (!has_fixed_response(&parent)).then(|| over(parent, &base))
    }

    /// Replaces the name of the policy `key` in `parent` by its keys, if `own` adds some to them.
    fn unfold(
        &self,
        parent: &mut DeTable<'i>,
        own: &DeTable<'i>,
        key: &str,
    ) -> Result<(), Unusable> {
        let adds =
            own.get(key).and_then(|it| it.get_ref().as_table()).is_some_and(|it| !it.is_empty());
        let Some(policy) = parent.get_mut(key).filter(|_| adds).map(Spanned::get_mut) else {
            return Ok(());
        };
        let Some(name) = policy.as_str().filter(|it| !model::policy::is_reserved(it)) else {
            return Ok(());
        };
        let listed = self.definitions.get(key).and_then(|it| it.get_ref().as_array());
        let mut tables = listed.into_iter().flatten().filter_map(|it| it.get_ref().as_table());
        let named =
            tables.find(|it| it.get("name").and_then(|it| it.get_ref().as_str()) == Some(name));
        let Some(mut keys) = named.cloned() else {
            let problem = format!(
                "would lose the keys of the default behavior's {name}, which is not in this file: move \
                 it here, name a policy, or write inherit = false and all keys"
            );
            return Err(Unusable { key: key.to_owned(), problem });
        };
        keys.remove("name");
        *policy = DeValue::Table(keys);
        Ok(())
    }
}

/// The default behavior `parent` without what must be chosen for each pattern.
fn heritable<'i>(mut parent: DeTable<'i>, special: Option<&DeTable<'i>>) -> DeTable<'i> {
    if let Some(policy) = table_mut(&mut parent, "cache_policy") {
        retain(policy, |key, value| !widens_sharing(key, value));
    }
    // All methods are the default, except for a signed origin, where they must be chosen.
    let allows_writes = |it: &DeValue<'_>| it.as_array().is_some_and(|it| it.len() > 3);
    retain(&mut parent, |key, value| key != "allowed_methods" || !allows_writes(value));
    // Static files are the same whatever the site's own login cookie is.
    if special.is_some_and(|it| get(it, "bypass.cookies").is_some())
        && let Some(bypass) = table_mut(&mut parent, "bypass")
    {
        bypass.remove("cookies");
    }
    parent
}

/// Whether this key of a cache policy lets a response reach viewers whom it otherwise would not.
fn widens_sharing(key: &str, value: &DeValue<'_>) -> bool {
    match key {
        "dangerously_cache_private" | "share_if_public" | "min_ttl_overrides_no_cache" => {
            value.as_bool() == Some(true)
        }
        "set_cookie" => matches!(value.as_str(), Some("strip" | "share")),
        "share_despite_cookie" => value.as_str() == Some("if-ttl"),
        _ => false,
    }
}

/// The first such key of `policy`.
pub(crate) fn widening_key(policy: &model::CachePolicy) -> Option<String> {
    let text = toml::to_string(policy).ok()?;
    let mut keys = DeTable::parse(&text).ok()?.into_inner().into_iter();
    let (key, _) = keys.find(|(key, value)| widens_sharing(key.get_ref(), value.get_ref()))?;
    Some(key.into_inner().into_owned())
}

/// Keeps the times in `under` from contradicting those of `own`, whose author could not remove them.
fn fit<'i>(under: &mut DeTable<'i>, own: &DeTable<'i>) {
    if integer(own, "cache_policy.stale_if_error_seconds") == Some(0) {
        under.remove("serve_stale_on_error");
    }
    let [min, max] = ["cache_policy.min_ttl_seconds", "cache_policy.max_ttl_seconds"];
    let policy = get(own, "cache_policy").and_then(|it| it.get_ref().as_str());
    if integer(own, max) == Some(0) || policy == Some("CachingDisabled") {
        return retain(under, |key, _| !WITH_CACHE.contains(&key));
    }
    let Some(ttl) = integer(under, "cache_policy.default_ttl_seconds") else { return };
    let bound = match (integer(own, min), integer(own, max)) {
        (Some(least), _) if ttl < least => get(own, min),
        (_, Some(most)) if ttl > most => get(own, max),
        _ => None,
    };
    if let Some((bound, policy)) = bound.zip(table_mut(under, "cache_policy")) {
        policy.insert(layers::key(DEFAULT_TTL, &bound.span()), bound.clone());
    }
}

fn has_fixed_response(behavior: &DeTable<'_>) -> bool {
    behavior.get("fixed_response").is_some_and(|it| it.get_ref().is_table())
}

fn target<'a>(behavior: &'a DeTable<'_>) -> &'a str {
    behavior.get("target_origin_id").and_then(|it| it.get_ref().as_str()).unwrap_or(ORIGIN_ID)
}

pub(crate) fn integer(table: &DeTable<'_>, path: &str) -> Option<u64> {
    let number = get(table, path)?.get_ref().as_integer()?;
    u64::from_str_radix(number.as_str(), number.radix()).ok()
}
