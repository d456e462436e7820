//! Queries as redirect lists compare them: decoded, in any order, and without campaigns.

use super::pattern::placeholder;
use crate::percent;

/// What links in newsletters, advertisements and social networks add.
const CAMPAIGN_PREFIXES: [&str; 6] = ["utm_", "mtm_", "pk_", "gad_", "mc_", "_hs"];
const CAMPAIGN_NAMES: [&str; 15] = [
    "gclid",
    "gclsrc",
    "gbraid",
    "wbraid",
    "dclid",
    "srsltid",
    "_ga",
    "_gl",
    "fbclid",
    "igshid",
    "msclkid",
    "ttclid",
    "twclid",
    "yclid",
    "li_fat_id",
];

/// One parameter of a query.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Parameter<'a> {
    pub(super) name: Vec<u8>,
    pub(super) value: Vec<u8>,
    pub(super) sent: &'a str,
}

/// Whether the parameter `name` only says where a viewer comes from.
pub fn is_campaign_parameter(name: &[u8]) -> bool {
    CAMPAIGN_PREFIXES.iter().any(|it| name.starts_with(it.as_bytes()))
        || CAMPAIGN_NAMES.iter().any(|it| name == it.as_bytes())
}

/// The parameters of `query`, in its order.
pub(super) fn parameters(query: Option<&str>) -> impl Iterator<Item = Parameter<'_>> {
    let decode = |text: &str| percent::decode(text.replace('+', " ").as_bytes());
    let pairs = query.into_iter().flat_map(|it| it.split('&')).filter(|pair| !pair.is_empty());
    pairs.map(move |sent| {
        let (name, value) = sent.split_once('=').unwrap_or((sent, ""));
        Parameter { name: decode(name), value: decode(value), sent }
    })
}

/// Those that are not of campaigns, sorted.
pub(super) fn essential(query: Option<&str>) -> Vec<Parameter<'_>> {
    let mut all = Vec::from_iter(parameters(query).filter(|it| !is_campaign_parameter(&it.name)));
    all.sort();
    all
}

/// `query` without the parameters that `location` has already.
pub(super) fn beyond(location: &str, query: String) -> String {
    let url = location.split('#').next().unwrap_or_default();
    let Some((_, own)) = url.split_once('?') else { return query };
    let is_new = |sent: &Parameter<'_>| parameters(Some(own)).all(|it| it.name != sent.name);
    Vec::from_iter(parameters(Some(&query)).filter(is_new).map(|it| it.sent)).join("&")
}

/// Matches `query` with that of a source. Returns the values for its placeholders, and the
/// parameters of campaigns that are left.
pub(super) fn matched(source: &str, query: Option<&str>) -> Option<(Vec<String>, String)> {
    let mut left = Vec::from_iter(parameters(query));
    let mut values = Vec::new();
    for own in parameters(Some(source)) {
        let is_any = own.sent.split_once('=').and_then(|(_, value)| placeholder(value)).is_some();
        let at =
            left.iter().position(|it| it.name == own.name && (is_any || it.value == own.value))?;
        let found = left.remove(at);
        values.extend(is_any.then(|| percent::component(found.value)));
    }
    let is_complete = left.iter().all(|it| is_campaign_parameter(&it.name));
    is_complete.then(|| (values, Vec::from_iter(left.iter().map(|it| it.sent)).join("&")))
}
