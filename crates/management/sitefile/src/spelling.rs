//! Gives the values in a site's file the spelling that the mesh stores, wherever letter case has no
//! meaning: `"get"`, `"de"`, `"HTTP2"`. Ids, paths, and names of cookies and keys keep theirs.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use model::behavior::{Methods, ViewerProtocolPolicy};
use model::origin::{AccessKind, Credentials, OriginProtocolPolicy, Plus};
use model::policy::origin_request::{ForwardedHeaders, ForwardedQueries};
use model::policy::response_headers::{Framing, ReferrerPolicy};
use model::policy::{Names, QueryOrder, SetCookie, ViewerCacheControl, managed_names};
use model::real_time_log::{LOG_FIELDS, StreamType};
use model::{
    CertificateChoice, Country, DistributionName, FormType, Freshness, HttpVersion, LogFormat,
    PriceClass, Region, RestrictionType, SecurityPolicy, UnsafeMethods, WhenFenced,
};
use serde::de::{DeserializeOwned, Deserializer, Error, Visitor, value};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The keys whose values are fixed words, and those words.
static WORDS: LazyLock<BTreeMap<&str, Vec<&str>>> = LazyLock::new(|| {
    BTreeMap::from([
        ("allowed_methods", Methods::All.names().to_vec()),
        ("cache_policy", managed_names().collect()),
        ("cached_methods", Methods::All.names().to_vec()),
        ("certificate", variants::<CertificateChoice>()),
        ("content_types", variants::<FormType>()),
        ("cookies", variants::<Names>()),
        ("credentials", variants::<Credentials>()),
        ("format", variants::<LogFormat>()),
        ("frame_option", variants::<Framing>()),
        ("freshness", variants::<Freshness>()),
        ("headers", variants::<ForwardedHeaders>()),
        ("host", vec!["viewer", "origin"]),
        ("host_header", vec!["viewer", "origin"]),
        ("http_version", variants::<HttpVersion>()),
        ("kind", variants::<AccessKind>()),
        ("minimum_protocol_version", SecurityPolicy::ALL.map(SecurityPolicy::as_str).to_vec()),
        ("origin_request_policy", managed_names().collect()),
        ("plus", variants::<Plus>()),
        ("price_class", variants::<PriceClass>()),
        ("protocol_policy", variants::<OriginProtocolPolicy>()),
        ("query_string_order", variants::<QueryOrder>()),
        ("query_strings", variants::<ForwardedQueries>()),
        ("referrer_policy", variants::<ReferrerPolicy>()),
        ("set_cookie", variants::<SetCookie>()),
        ("stream_type", variants::<StreamType>()),
        ("type", variants::<RestrictionType>()),
        ("unsafe_methods", variants::<UnsafeMethods>()),
        ("viewer_cache_control", variants::<ViewerCacheControl>()),
        ("viewer_protocol_policy", variants::<ViewerProtocolPolicy>()),
        ("when_fenced", variants::<WhenFenced>()),
    ])
});

/// Corrects the values in `root`, the table of a site's file. Wrong ones stay as they are, so that
/// their errors quote them.
pub(super) fn correct(root: &mut DeTable<'_>) {
    for (section, value) in root.iter_mut() {
        visit("", section.get_ref(), value.get_mut());
    }
}

/// `value` is that of `key` in the table `parent`, or an item of it.
fn visit(parent: &str, key: &str, value: &mut DeValue<'_>) {
    match value {
        // Their tables have the names of headers and parameters as keys.
        _ if (parent, key) == ("distribution", "rules") => {}
        DeValue::String(text) => {
            if let Some(stored) = spelling(parent, key, text) {
                *text = Cow::Owned(stored);
            }
        }
        DeValue::Array(list) => list.iter_mut().for_each(|item| visit(parent, key, item.get_mut())),
        DeValue::Table(table) => {
            // A word with a list is the only key of a table: `{ allExcept = [...] }`.
            let only = table.keys().next().filter(|_| table.len() == 1).cloned();
            if let Some(given) = only
                && let Some(word) = word(key, given.get_ref())
                && let Some(list) = table.remove(given.get_ref().as_ref())
            {
                table.insert(Spanned::new(given.span(), Cow::Borrowed(word)), list);
            }
            for (inner, value) in table.iter_mut() {
                visit(key, inner.get_ref(), value.get_mut());
            }
        }
        _ => {}
    }
}

fn spelling(parent: &str, key: &str, given: &str) -> Option<String> {
    let lower = || given.to_ascii_lowercase();
    match (parent, key) {
        ("distribution", "name") => lower().parse::<DistributionName>().ok().map(String::from),
        (_, "shield") => lower().parse::<Region>().ok().map(String::from),
        (_, "locations") => Country::parse(&given.to_ascii_uppercase()).ok().map(String::from),
        ("real_time_log_config", "fields") => {
            Some(lower()).filter(|it| LOG_FIELDS.contains(&&**it))
        }
        (_, "cache_policy" | "origin_request_policy") => {
            word(key, lower().trim_start_matches("managed-")).map(str::to_owned)
        }
        _ => word(key, given).map(str::to_owned),
    }
}

fn word(key: &str, given: &str) -> Option<&'static str> {
    WORDS.get(key)?.iter().copied().find(|word| word.eq_ignore_ascii_case(given))
}

/// The names of the variants of the enum `T`, which it hands to any deserializer.
fn variants<T: DeserializeOwned>() -> Vec<&'static str> {
    let mut names = Vec::new();
    drop(T::deserialize(VariantNames(&mut names)));
    names
}

struct VariantNames<'a>(&'a mut Vec<&'static str>);

impl<'de> Deserializer<'de> for VariantNames<'_> {
    type Error = value::Error;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, value::Error> {
        self.0.extend(variants);
        self.deserialize_any(visitor)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, value::Error> {
        Err(value::Error::custom("it has no values"))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use super::WORDS;
    use crate::site::Site;

    /// A value for each key of `WORDS`. Letter case is free between `<` and `>`.
    const SITE: &str = r#"
        [[field_level_encryption]]
        name = "Pay"
        public_key = "Key"
        provider = "Shop"
        fields = ["C-IP"]
        content_types = ["<application/json>"]
        [[real_time_log_config]]
        name = "Live"
        sampling_rate = 1
        fields = ["<c-ip>"]
        [[real_time_log_config.end_points]]
        stream_type = "<Kinesis>"
        kinesis_stream_config.stream_arn = "arn:aws:kinesis:eu:1:stream/Log"
        [[distribution]]
        name = "<shop>"
        aliases = ["<shop.example>"]
        http_version = "<http2and3>"
        price_class = "<PriceClass_100>"
        viewer_certificate = { certificate = "<auto>", minimum_protocol_version = "<TLSv1.3_2025>" }
        geo_restriction = { type = "<blacklist>", locations = ["<DE>"] }
        logging.format = "<json>"
        purging = { freshness = "<confirm>", when_fenced = "<refuse>", unsafe_methods = "<ignore>" }
        [[distribution.origins]]
        id = "Web"
        domain_name = "app"
        protocol_policy = "<https-only>"
        http_version = "<http2>"
        host = "<origin>"
        shield = "<auto>"
        access = { kind = "<s3>", region = "eu", credentials = "<env>", plus = "<space>" }
        [[distribution.origins]]
        domain_name = "app"
        host_header = "<viewer>"
        [distribution.default_cache_behavior]
        target_origin_id = "Web"
        allowed_methods = ["<GET>", "<HEAD>"]
        cached_methods = ["<GET>", "<HEAD>"]
        viewer_protocol_policy = "<redirect-to-https>"
        cache_policy = "<Managed-CachingOptimized>"
        origin_request_policy = "<AllViewer>"
        [[distribution.cache_behaviors]]
        path_pattern = "/Img/*"
        origin_request_policy.headers = "<allViewer>"
        [distribution.cache_behaviors.cache_policy]
        query_strings = { <allExcept> = ["ALL"] }
        cookies = "<all>"
        query_string_order = "<normalised>"
        set_cookie = "<strip>"
        viewer_cache_control = "<ignore>"
        [distribution.cache_behaviors.response_headers_policy]
        cors = { allow_origins = ["*"], allow_methods = ["<PUT>"] }
        security_headers.frame_options.frame_option = "<DENY>"
        security_headers.referrer_policy.referrer_policy = "<same-origin>"
    "#;

    fn read(spell: fn(&str) -> String) -> String {
        let parts = SITE.split(['<', '>']).enumerate();
        let parts = parts.map(|(at, part)| if at % 2 == 1 { spell(part) } else { part.to_owned() });
        serde_json::to_string(&Site::parse(&parts.collect::<String>()).unwrap()).unwrap()
    }

    #[test]
    fn letter_case_of_fixed_words_is_free() {
        for key in WORDS.keys() {
            assert!(SITE.contains(&format!("{key} = ")), "{key}");
        }
        let stored = read(str::to_owned);
        assert_eq!(read(str::to_uppercase), stored);
        assert_eq!(read(str::to_lowercase), stored);
    }

    #[test]
    fn names_that_others_choose_keep_their_case() {
        let stored = read(str::to_owned);
        for name in ["Pay", "C-IP", "Live", "Web", "/Img/*", "ALL"] {
            assert!(stored.contains(&format!("\"{name}\"")), "{name}");
        }
    }
}
