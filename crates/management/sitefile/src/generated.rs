//! Generated files with behaviors, presets and guards: what they mean, and how they are printed.

use model::behavior::ViewerProtocolPolicy;
use model::{CacheBehavior, Distribution, Path};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use crate::{Mesh, Site, Spelling, preset_names, print, print_all};

const PATTERNS: [&str; 8] =
    ["/paid/*", "/paid/free/*", "*.ts", "*.m3u8", "/live/*", "*.php", "/static/*", "*wp-content/*"];
const PATHS: [&str; 12] = [
    "/",
    "/a.ts",
    "/a.php",
    "/paid/a",
    "/paid/a.ts",
    "/paid/a.m3u8",
    "/paid/free/a.php",
    "/live/a.m3u8",
    "/live/a.ts",
    "/static/a.css",
    "/wp-content/a.php",
    "/paid/wp-content/a.ts",
];
const GUARDS: [&str; 6] = [
    "trusted_key_groups = ['paid']",
    "trusted_key_groups = ['staff']",
    "viewer_protocol_policy = 'https-only'",
    "functions.viewer_request = 'login'",
    "field_level_encryption = 'cards'",
    "fixed_response.response_code = 403",
];
const LIFETIMES: [&str; 4] = [
    "cache_policy.default_ttl_seconds = 86400",
    "cache_policy = { min_ttl_seconds = 5, max_ttl_seconds = 60 }",
    "cache_policy = 'CachingOptimized'",
    "cache_policy = 'CachingDisabled'",
];
/// What else a behavior may have. No two have the same key.
const OTHERS: [&str; 9] = [
    "esi = true",
    "functions.viewer_response = 'headers'",
    "bypass.cookies = ['member']",
    "bypass.paths = ['/mine/*']",
    "compress = false",
    "allowed_methods = ['GET', 'HEAD']",
    "origin_request_policy.headers.whitelist = ['X-Team']",
    "response_headers_policy.custom_headers = [{ header = 'X-Team', value = 'a', override = true }]",
    "serve_stale_on_error = false",
];
const OF_SITES: [&str; 4] = [
    "cache = { '/static/*' = '1d', '*.ts' = 90 }",
    "domains = 'a.example'\nhttps = true",
    "http_version = 'http2'",
    "rules = [{ when.path = '/old', block = true }]",
];

#[derive(Clone, Debug)]
struct File {
    section: &'static str,
    keys: Vec<String>,
    default: Vec<&'static str>,
    behaviors: Vec<(&'static str, Vec<&'static str>)>,
}

impl File {
    fn text(&self) -> String {
        let File { section, keys, default, behaviors } = self;
        let mut text = format!(
            "[[{section}]]\nname = 'a'\norigin = 'app'\n{}\n[{section}.default_cache_behavior]\n{}\n",
            keys.join("\n"),
            default.join("\n")
        );
        for (pattern, keys) in behaviors {
            let keys = keys.join("\n");
            text += &format!("[[{section}.cache_behaviors]]\npath_pattern = '{pattern}'\n{keys}\n");
        }
        text
    }

    fn site(&self) -> Option<Distribution> {
        Some(Site::parse(&self.text()).ok()?.distribution.remove(0))
    }

    /// Its site, and that with one more behavior, if both are accepted.
    fn with(
        &self,
        at: usize,
        pattern: &'static str,
        keys: &'static str,
    ) -> Option<[Distribution; 2]> {
        let mut longer = self.clone();
        longer.behaviors.insert(at.min(self.behaviors.len()), (pattern, vec![keys]));
        Some([self.site()?, longer.site()?])
    }
}

fn keys() -> impl Strategy<Value = Vec<&'static str>> {
    let sharing = "cache_policy = { dangerously_cache_private = true, set_cookie = 'share' }";
    let policies = [&LIFETIMES[..], &[sharing, "cache_policy = 'pages'"]].concat();
    let guards = [&GUARDS[..], &["trusted_key_groups = []", "inherit = false"]].concat();
    (subsequence(guards, 0..2), subsequence(policies, 0..2), subsequence(OTHERS.to_vec(), 0..3))
        .prop_map(|(guards, policies, others)| [guards, policies, others].concat())
}

fn file(section: &'static str) -> impl Strategy<Value = File> {
    let preset = prop::option::of(select(preset_names()));
    let behaviors = prop::collection::vec((select(&PATTERNS[..]), keys()), 0..3);
    (preset, subsequence(OF_SITES.to_vec(), 0..3), keys(), behaviors).prop_map(
        move |(preset, of_site, mut default, behaviors)| {
            let mut keys = Vec::from_iter(of_site.into_iter().map(str::to_owned));
            keys.extend(preset.map(|name| format!("preset = '{name}'")));
            default.retain(|key| !key.starts_with("inherit"));
            File { section, keys, default, behaviors }
        },
    )
}

fn matches(pattern: &str, path: &str) -> bool {
    model::Wildcard::Star.matches(pattern.trim_start_matches('/'), &path[1..])
}

fn serving<'a>(site: &'a Distribution, path: &str) -> &'a CacheBehavior {
    let mut listed = site.cache_behaviors.iter();
    listed.find(|it| matches(lint::pattern(it), path)).unwrap_or(&site.default_cache_behavior)
}

/// Those of `GUARDS` that hold for `path`.
fn guards(site: &Distribution, path: &str) -> [bool; 6] {
    let behavior = serving(site, path);
    let trusts = |group: &str| behavior.trusted_key_groups.iter().any(|it| it.as_str() == group);
    [
        trusts("paid"),
        trusts("staff"),
        behavior.viewer_protocol_policy != ViewerProtocolPolicy::AllowAll,
        behavior.request_function().is_some(),
        behavior.field_level_encryption.is_some(),
        behavior.fixed_response.is_some(),
    ]
}

/// The TTL of a 200 for `path` that states none.
fn lifetime(site: &Distribution, path: &str) -> u32 {
    let path = Path::parse(path).unwrap();
    let rules = policy::origin_response::Rules { all: &site.origin_responses, path: &path };
    let by_rule =
        rules.default_ttl(http::StatusCode::OK, &http::HeaderMap::new(), |_| Default::default());
    let policy = &serving(site, path.as_str()).cache_policy;
    by_rule.map_or(policy.default_ttl_seconds, |it| it.as_secs().try_into().unwrap())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn behavior_with_only_a_lifetime_opens_no_path(
        file in file("site"), at in 0..3_usize, pattern in select(&PATTERNS[..]),
        ttl in select(&LIFETIMES[..]),
    ) {
        let Some([before, after]) = file.with(at, pattern, ttl) else { return Ok(()) };
        for path in PATHS.into_iter().filter(|it| !guards(&after, it)[5]) {
            let mut both = guards(&before, path).into_iter().zip(guards(&after, path));
            prop_assert!(both.all(|(was, is)| is || !was), "{path}");
        }
        let added = &after.cache_behaviors[at.min(file.behaviors.len())];
        let bypass = &after.default_cache_behavior.bypass;
        let has_bypass = bypass.headers.iter().all(|it| added.bypass.headers.contains(it));
        prop_assert!(has_bypass || added.fixed_response.is_some());
        prop_assert!(!added.cache_policy.dangerously_cache_private && added.fallback_page.is_none());
    }

    #[test]
    fn behavior_with_only_a_guard_changes_no_lifetime(
        file in file("site"), pattern in select(&PATTERNS[..]), guard in select(&GUARDS[..5]),
    ) {
        let Some([before, after]) = file.with(3, pattern, guard) else { return Ok(()) };
        for path in PATHS.into_iter().filter(|it| !guards(&before, it)[5]) {
            prop_assert_eq!(lifetime(&before, path), lifetime(&after, path), "{}", path);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn printed_site_is_read_as_the_stored_one(file in prop_oneof![file("site"), file("distribution")]) {
        let Some(stored) = file.site() else { return Ok(()) };
        let mesh = Mesh::default();
        for spelling in [Spelling::Site, Spelling::Distribution] {
            let document = stored.clone().into();
            for text in [print(&document, spelling, &mesh), print_all(&document, spelling)] {
                let text = text.unwrap();
                let mut read = Site::parse(&text).unwrap_or_else(|error| panic!("{text}\n{error}"));
                read.expansions[0].settle(&mut read.distribution[0], Some(&stored), &mesh).unwrap();
                prop_assert_eq!(&read.distribution[0], &stored, "{}", text);
            }
        }
    }
}
