//! The page of limits, from the source of the constants: only that has their doc comments.
//!
//! A constant of `model::limits` that no section names is internal, and stands only in the code.

use std::fs;

use anyhow::{Context, Result};
use terminal::units::grouped;

use super::markdown::{code, table};
use super::{compare_page, path, read};

const MODEL_LIMITS: &str = "crates/base/model/src/limits";

/// The first table: what is limited, its constant as in [`SECTIONS`], and what happens beyond it.
const COMMON: [(&str, &str, &str); 21] = [
    ("Length of a URL", "URL_BYTES_MAX", "414"),
    ("Size of a request's headers", "HEADER_BYTES_MAX", "431"),
    ("Number of a request's headers", "HEADER_FIELDS_MAX", "431"),
    ("Size of a request's body", "REQUEST_BODY_BYTES_MAX", "413"),
    ("Idle time of a WebSocket", "websockets::IDLE", "it is closed"),
    ("Size of a response's headers", "origins::RESPONSE_HEADER_BYTES_MAX", "502"),
    ("Object from an origin without ranges", "OBJECT_BYTES_MAX", "not cached"),
    ("Response to compress", "ENCODED_BYTES_MAX", "not compressed"),
    ("Tags of a response", "TAGS_MAX", "not cached"),
    ("Wait in an origin's queue", "origins::ORIGIN_QUEUE", "503"),
    ("Paths and tags of a purge", "SCOPES_MAX", "refused"),
    ("Purge records of a site", "EPOCHS_MAX", "all its copies are purged"),
    ("Sites", "DISTRIBUTIONS_MAX", "refused"),
    ("Aliases of a site", "ALIASES_MAX", "refused"),
    ("Cache behaviors of a site", "BEHAVIORS_MAX", "refused"),
    ("Origins of a site", "origins::ORIGINS_MAX", "refused"),
    ("Code of a function", "functions::CODE_BYTES_MAX", "refused"),
    ("Memory of a function", "functions::MEMORY_BYTES", "503"),
    ("Size of a key-value store", "functions::STORE_BYTES_MAX", "refused"),
    ("Nodes", "MEMBERS_MAX", "the node cannot join"),
    ("Versions of a resource", "management::VERSIONS_MAX", "the oldest is dropped"),
];

/// The limits that users meet: `NAME` and `MODULE::NAME` in `model::limits`, or `CRATE/FILE::NAME`.
const SECTIONS: [(&str, &str); 15] = [
    (
        "Requests",
        "URL_BYTES_MAX HEADER_BYTES_MAX HEADER_FIELDS_MAX REQUEST_BODY_BYTES_MAX RANGES_MAX
        CHUNK_EXTENSIONS_BYTES_MAX CDN_LOOPS_MAX VIEWER_FETCHES_MAX VIEWER_STREAMS_OPEN_MAX",
    ),
    (
        "Connections of viewers",
        "VIEWER_CONNECTIONS_MAX FILES_RESERVED VIEWER_HEAD VIEWER_IDLE VIEWER_STALL
        PACE_BYTES_PER_SECOND_MIN VIEWER_DRAIN CLIENT_HELLO_BYTES_MAX PROXY_HEADER_BYTES_MAX
        streams::VIEWER_STREAMS_MAX streams::VIEWER_RESETS_MAX streams::VIEWER_SILENCE
        websockets::IDLE websockets::PER_VIEWER_MIN",
    ),
    (
        "Caching",
        "OBJECT_BYTES_MAX SLICE_BYTES SLICED_BYTES_MIN SLICED_BYTES_MAX ENCODED_BYTES_MIN
        ENCODED_BYTES_MAX VARY_FIELDS_MAX HIT_FOR_MISS origins::RELOADS_MAX origins::RELOAD_WINDOW
        model/site/cache_share::MEMORY_RESERVED_PERCENT_MAX
        model/site/cache_share::DISK_RESERVED_PERCENT_MAX versioned::VERSIONED_PATTERNS_MAX
        versioned::DICTIONARY_BYTES_MAX",
    ),
    (
        "Images",
        "images::LIST_MAX images::SIZE_MAX images::PIXELS_MAX images::FILE_BYTES_MAX
         images::QUEUE_BYTES_MAX images::QUEUE_TIMEOUT images::WORKER_CPU_SECONDS
         images::WORKER_TIMEOUT images::WORKER_MEMORY_BYTES images::WAITING_MAX
         images::NEXTJS_LIFETIME",
    ),
    (
        "Origins",
        "origins::ORIGINS_MAX origins::ORIGIN_GROUPS_MAX origins::ORIGIN_HEADERS_MAX
        origins::ORIGIN_ROOTS_BYTES_MAX origins::RESPONSE_HEADER_BYTES_MAX
        origins::RESPONSE_FIELDS_MAX origins::REPLAY_BYTES_MAX origins::ORIGIN_REQUESTS_MAX
        origins::ORIGIN_QUEUE_MAX origins::ORIGIN_QUEUE origins::STREAM_IDLE origins::ADDRESSES_MAX
        origins::ORIGINS_WATCHED_MAX origins::POOL_MEMBERS_MAX origins::WEIGHT_MAX origins::VIA_MAX
        origins::REDIRECT_HOSTS_MAX origins::REDIRECT_HOPS_MAX tunnels::TUNNELS_HELD_MAX
        tunnels::CONNECTORS_MAX tunnels::RELAYED_MAX",
    ),
    (
        "Configuration",
        "DISTRIBUTIONS_MAX NAME_BYTES_MAX ALIASES_MAX BEHAVIORS_MAX PATTERN_CHARS_MAX
        POLICIES_MAX POLICY_NAMES_MAX POLICY_NAMES_BYTES_MAX NAME_PATTERN_BYTES_MAX
        FIELD_NAME_BYTES_MAX FIELD_VALUE_BYTES_MAX FIXED_BODY_BYTES_MAX
        access::DEFINITION_NAME_BYTES_MAX
        model/config/resource/row::TAGS_MAX model/config/resource/row::TAG_KEY_BYTES_MAX
        model/config/resource/row::TAG_VALUE_BYTES_MAX node/config::FILE_BYTES_MAX
        COUNTRIES_BYTES_MAX COUNTRIES_LINES_MAX origins::STORED_PAGES_MAX
        origins::STORED_PAGES_BYTES_MAX management::NOTIFICATIONS_MAX",
    ),
    (
        "Rules",
        "rules::RULES_MAX rules::RULE_VALUES_MAX rules::RULE_TEXT_BYTES_MAX rules::REGEXES_MAX
        rules::REGEX_BYTES_MAX rules::REDIRECT_LISTS_MAX rules::REDIRECTS_MAX
        rules::REDIRECT_SEGMENTS_MAX rules::REDIRECT_WILDCARDS_PER_DIRECTORY_MAX
        rules::REDIRECT_LIST_BYTES_MAX rules::REDIRECT_LISTS_BYTES_MAX rules::ADDRESS_SETS_MAX
        rules::FIXED_ADDRESSES_MAX rules::ADDRESS_ENTRIES_MAX rules::ALL_ADDRESS_ENTRIES_MAX
        rules::PASSWORD_BYTES_MAX rules::SHA_CRYPT_ROUNDS_MAX",
    ),
    (
        "Purges",
        "SCOPES_MAX GLOB_STARS_MAX GLOBS_MAX DIRECTORIES_DEEP_MAX TAGS_MAX TAG_BYTES_MAX EPOCHS_MAX
        EPOCHS_TOTAL_MAX CHANGES_TOTAL_MAX INVALIDATIONS_LISTED_MAX PURGE_WAIT LEASE LEASE_MIN
        LEASE_MAX RECHECK RECHECK_MAX UNHEARD_MAX management::PURGE_BODY_BYTES_MAX",
    ),
    (
        "Certificates",
        "secrets::CERTIFICATES_MAX secrets::CERTIFICATE_BYTES_MAX secrets::SECRET_BYTES_MAX
        secrets::SECRETS_BYTES_MAX gateway/tls/error::CHAIN_LENGTH_MAX text/pem::BYTES_MAX
        orders::ORDER_TIME orders::ORDER_REFUSALS_MAX orders::ORDER_REFUSALS_WINDOW
        orders::DNS_HOOK",
    ),
    (
        "Signed URLs and field-level encryption",
        "access::PUBLIC_KEYS_MAX access::KEY_GROUPS_MAX access::KEYS_IN_GROUP_MAX
        access::TRUSTED_GROUPS_MAX access::ENCRYPTED_PATTERNS_MAX access::ENCRYPTED_FIELDS_MAX
        access::ENCRYPTED_FIELD_BYTES_MAX access::ENCRYPTED_BODY_BYTES_MAX
        access::ENCRYPTED_DEPTH_MAX",
    ),
    (
        "Functions",
        "functions::FUNCTIONS_MAX functions::CODE_BYTES_MAX functions::MEMORY_BYTES
        functions::STACK_BYTES functions::TIME_MAX functions::WAIT_MAX functions::LINES_MAX
        functions::LINE_BYTES_MAX functions::STORES_MAX functions::KEY_BYTES_MAX
        functions::VALUE_BYTES_MAX functions::STORE_BYTES_MAX functions::STORES_BYTES_MAX",
    ),
    (
        "Nodes and DNS",
        "MEMBERS_MAX CAPACITY_MAX INVITE INVITE_MAX INVITES_MAX REVOCATIONS_MAX CLOCK_SKEW_MAX
        routing::EDGE_ADDRESSES_MAX routing::NAME_SERVERS_MAX routing::DNS_ANSWERS_MAX
        routing::DNS_CONNECTIONS_MAX routing::DNS_CONNECTIONS_EACH_MAX routing::DNS_PROVIDERS_MAX
        routing::DNS_DOMAINS_MAX routing::DNS_ADDRESSES_MAX routing::DNS_RECORDS_MAX",
    ),
    (
        "Admin API",
        "COMMAND_BYTES_MAX SUBMIT ADMIN_WAIT_MAX ADMIN_CONNECTIONS_MAX
        IDEMPOTENCY_KEY_CHARS_MAX OUTCOMES_MAX TOKEN_BYTES_MIN TOKEN_BYTES_MAX
        telemetry/traffic/watches::WATCHES_MAX management::BULK_BYTES_MAX
        management::RESOURCE_CHANGES_MAX",
    ),
    (
        "Tokens, history and audit trail",
        "management::TOKENS_MAX management::TOKEN_DISTRIBUTIONS_MAX management::VERSIONS_MAX
        management::HISTORY_BYTES_MAX management::AUDIT_BYTES_MAX management::AUDIT_DETAIL_BYTES_MAX
        management::DENIALS_MAX management::DENIALS_PER_MINUTE_MAX
        management::CLOUDFRONT_BODY_BYTES_MAX management::INVALIDATION_BATCHES_MAX
        management::INVALIDATION_BATCHES_BYTES_MAX control/state/site_quotas::SITE_QUOTA_PERCENT
        control/state/site_quotas::MESH_RESERVE_PERCENT control/state/site_quotas::SITE_PARTS_MAX",
    ),
    (
        "Rehearsals and rollouts",
        "rollouts::ROLLOUTS_MAX rollouts::DISTRIBUTIONS_MAX rollouts::ENDED_MAX
        rollouts::REHEARSALS_MAX rollouts::SITE_REHEARSALS_MAX rollouts::REHEARSED_PER_SECOND",
    ),
];

#[test]
fn limits_are_current() -> Result<()> {
    let model = model_limits()?;
    let mut page = common_limits(&model)?;
    let headers = ["limit", "value", "constant"];
    for (heading, names) in SECTIONS {
        let rows = names.split_whitespace().map(|name| find(name, &model)?.row(&model));
        let rows = rows.collect::<Result<Vec<_>>>()?;
        page += &format!("## {heading}\n\n{}", table(headers, &rows));
    }
    compare_page("limits.md", &page)
}

/// Values are computed from the source, so compare some of each form with the compiler's.
#[test]
fn values_are_those_of_the_compiler() -> Result<()> {
    use model::limits::{self, origins, streams};
    let model = model_limits()?;
    for (name, value) in [
        ("COUNTRIES_BYTES_MAX", limits::COUNTRIES_BYTES_MAX as u64),
        ("INVITE_MAX", limits::INVITE_MAX.as_secs()),
        ("origins::ORIGIN_CONNECTION_WINDOW", origins::ORIGIN_CONNECTION_WINDOW.into()),
        ("streams::FIELD_SECTION_BYTES_MAX", streams::FIELD_SECTION_BYTES_MAX as u64),
    ] {
        assert_eq!(find(name, &model)?.number(&model)?, value, "{name}");
    }
    Ok(())
}

#[derive(Clone)]
struct Constant {
    name: String,
    doc: String,
    expression: String,
}

fn common_limits(model: &[Constant]) -> Result<String> {
    let mut rows = Vec::new();
    for (what, name, beyond) in COMMON {
        let [_, value, _] = find(name, model)?.row(model)?;
        rows.push([what.to_owned(), value, beyond.to_owned()]);
    }
    Ok(format!("## Common limits\n\n{}", table(["limit", "value", "beyond it"], &rows)))
}

fn model_limits() -> Result<Vec<Constant>> {
    let mut all = constants(&format!("{MODEL_LIMITS}.rs"), "")?;
    let files = fs::read_dir(path(MODEL_LIMITS))?.map(|file| Ok(file?.file_name()));
    let mut files = files.collect::<Result<Vec<_>>>()?;
    files.sort();
    for file in files.iter().map(|file| file.to_string_lossy()) {
        all.extend(constants(&format!("{MODEL_LIMITS}/{file}"), &file.replace(".rs", "::"))?);
    }
    Ok(all)
}

fn find(name: &str, model: &[Constant]) -> Result<Constant> {
    let all = match name.split_once("::").filter(|(module, _)| module.contains('/')) {
        Some((module, _)) => {
            let file = source_file(module)?;
            constants(&file, &format!("{module}::"))?
        }
        None => model.to_vec(),
    };
    all.into_iter().find(|one| one.name == name).with_context(|| format!("no constant {name}"))
}

/// The file of a module such as `serve/fill`, in whichever folder its crate is.
fn source_file(module: &str) -> Result<String> {
    let inner = module.replacen('/', "/src/", 1);
    for folder in fs::read_dir(path("crates"))? {
        let file = format!("crates/{}/{inner}.rs", folder?.file_name().display());
        if path(&file).exists() {
            return Ok(file);
        }
    }
    anyhow::bail!("no module {module}")
}

/// The documented constants at the top level of `file`.
fn constants(file: &str, prefix: &str) -> Result<Vec<Constant>> {
    let (mut all, mut doc) = (Vec::new(), String::new());
    for line in read(file)?.replace("=\n", "=").lines() {
        if let Some(more) = line.strip_prefix("///") {
            doc += &more.replace("[`", "`").replace("`]", "`").replace("super::", "");
            continue;
        }
        let doc = std::mem::take(&mut doc);
        let declared = line.split_once("const ").and_then(|(_, rest)| rest.split_once(':'));
        if let (Some((name, _)), Some((_, expression))) = (declared, line.split_once('=')) {
            let expression = expression.trim_end_matches(';').to_owned();
            all.push(Constant { name: format!("{prefix}{name}"), doc, expression });
        }
    }
    Ok(all)
}

impl Constant {
    fn row(&self, model: &[Constant]) -> Result<[String; 3]> {
        let number = self.number(model).with_context(|| self.name.clone())?;
        let value = if self.expression.contains("from_secs") {
            in_units(number, &[(86_400, "d"), (3_600, "h"), (60, "min"), (1, "s")])
        } else if self.expression.contains("from_millis") {
            in_units(number, &[(1, "ms")])
        } else if self.name.contains("BYTES") || self.name.contains("_WINDOW") {
            in_units(number, &[(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")])
        } else {
            grouped(number)
        };
        Ok([self.doc.clone(), value, code(&self.name)])
    }

    /// Evaluates a shift, or a sum of products, of numbers and other limits.
    fn number(&self, model: &[Constant]) -> Result<u64> {
        let factor = |text: &str| {
            let word = text.split_whitespace().next().unwrap_or_default();
            let is_meant = |other: &&Constant| other.name.rsplit("::").next() == Some(word);
            match model.iter().find(is_meant) {
                Some(other) => other.number(model),
                None => Ok(word.replace('_', "").parse::<u64>()?),
            }
        };
        let inner = self.expression.rsplit('(').next().unwrap_or_default().trim_end_matches(')');
        match inner.split_once("<<") {
            Some((base, shift)) => Ok(factor(base)? << factor(shift)?),
            None => {
                let product = |term: &str| term.split('*').map(factor).product::<Result<u64>>();
                inner.split('+').map(product).sum()
            }
        }
    }
}

/// `number` in the first of `units` that divides it.
fn in_units(number: u64, units: &[(u64, &str)]) -> String {
    let unit = units.iter().find(|(size, _)| number.is_multiple_of(*size));
    unit.map(|(size, name)| format!("{} {name}", grouped(number / size))).unwrap_or_default()
}
