//! The site file and the node file: a JSON Schema and a page for each.

use anyhow::{Context, Result, ensure};
use model::resource::Kind;
use node::config::{Config, Flags};
use serde_json::{Map, Value, json};

use super::markdown::{anchor, paragraphs};
use super::schema::{self, Links, entries, items, object_name, text};
use super::{compare, compare_page};

#[test]
fn site_file_is_current() -> Result<()> {
    compare_both("site", &site_schema()?)
}

#[test]
fn node_file_is_current() -> Result<()> {
    compare_both("node", &node_schema()?)
}

/// The node's defaults and bounds are in its code, and again in the attributes for the schema.
#[test]
fn node_has_the_documented_defaults_and_bounds() -> Result<()> {
    let (schema, directory) = (node_schema()?, tempfile::tempdir()?);
    let load = |file: &Value| {
        let path = directory.path().join("node.toml");
        std::fs::write(&path, toml::to_string(file)?)?;
        let config = Config::load(Flags { config: Some(path), ..Flags::default() })?;
        anyhow::Ok(format!("{config:?}"))
    };
    let base = json!({
        "name": "a",
        "dns": { "listen": "127.0.0.1:53", "zone": "cdn.example", "nameservers": ["ns.example"] },
        "tracing": { "endpoint": "http://127.0.0.1:4318" },
    });
    let tables = sections(&schema).into_iter().filter(|table| !table.path.contains('.'));
    for Section { path, object, .. } in tables {
        for (key, property) in entries(&object["properties"]) {
            let with = |value: Value| {
                let mut file = base.clone();
                let table = if path.is_empty() { &mut file } else { &mut file[&path] };
                table[key] = value;
                load(&file)
            };
            if let Some(default) = property.get("default") {
                ensure!(with(default.clone())? == load(&base)?, "{path}.{key}: wrong default");
            }
            for (bound, step) in [("minimum", -1), ("maximum", 1)] {
                let Some(bound) = property[bound].as_i64() else { continue };
                // What a release has accepted still loads, with a warning that names the key.
                let beyond = with(json!(bound + step));
                let is_named =
                    |config: &String| config.contains(&format!("{key}: {} given", bound + step));
                ensure!(beyond.iter().all(is_named), "{path}.{key}: {bound} is no bound");
            }
        }
    }
    Ok(())
}

/// The bounds of a site's numbers are in their types, and again in `Distribution::check`.
#[test]
fn site_has_the_documented_bounds() -> Result<()> {
    let base = json!({
        "name": "a",
        "versioned_files": true,
        "origins": [
            { "id": "a", "domain_name": "a", "response_timeout_seconds": 1 },
            { "id": "b", "domain_name": "b", "health_check": { "path": "/" } },
        ],
        "origin_groups": [{ "id": "origin", "members": ["a", "b"], "balance": "cookie" }],
        "default_cache_behavior": { "fixed_response": {} },
        "custom_error_responses": [{ "error_code": 404, "response_page_path": "/", "response_code": 200 }],
        "origin_budget": { "requests_per_second": 1 },
        "rules": [
            { "respond": { "status": 200 } },
            { "rate_limit": { "requests": 1, "per": "1s" } },
            { "bandwidth_limit": { "bytes_per_second": 1_024 } },
        ],
    });
    let schema = site_schema()?;
    for (object, at) in [
        ("Distribution", ""),
        ("RequestLimits", "/limits"),
        ("CacheShare", "/cache_share"),
        ("ChallengeSettings", "/challenge"),
        ("OriginBudget", "/origin_budget"),
        ("Origin", "/origins/0"),
        ("HealthCheck", "/origins/1/health_check"),
        ("CustomErrorResponse", "/custom_error_responses/0"),
        ("FixedResponse", "/default_cache_behavior/fixed_response"),
        ("OriginRequestPolicy", "/default_cache_behavior/origin_request_policy"),
        ("Respond", "/rules/0/respond"),
        ("RateLimit", "/rules/1/rate_limit"),
        ("BandwidthLimit", "/rules/2/bandwidth_limit"),
    ] {
        let numbers = entries(&schema["$defs"][object]["properties"]);
        let numbers: Vec<_> = numbers.filter(|(_, it)| it["maximum"].is_i64()).collect();
        ensure!(!numbers.is_empty(), "{object} has no bounded number");
        for (key, property) in numbers {
            let is_accepted = |value: i64| {
                let mut site = base.clone();
                let table = at.split('/').skip(1).fold(&mut site, |table, key| {
                    match key.parse::<usize>() {
                        Ok(index) => &mut table[index],
                        Err(_) => &mut table[key],
                    }
                });
                table[key] = value.into();
                let site = control::document_from_json(Kind::Distribution, site);
                site.is_ok_and(|it| it.as_distribution().is_some_and(|it| it.check_new().is_ok()))
            };
            for (bound, step) in [("minimum", -1), ("maximum", 1)] {
                let bound = property[bound].as_i64().context("no bound")?;
                ensure!(
                    is_accepted(bound) && !is_accepted(bound + step),
                    "{object}.{key}: {bound}"
                );
            }
        }
    }
    Ok(())
}

/// The links from other pages to the tables of the site file.
pub(super) fn site_links() -> Result<Links> {
    let schema = site_schema()?;
    let link = |one: &Section| format!("[{}](site-file.md#{})", one.name, anchor(&one.heading));
    Ok(sections(&schema).iter().map(|one| (one.name.to_owned(), link(one))).collect())
}

fn site_schema() -> Result<Value> {
    let api = super::openapi()?;
    let mut objects = Value::from(schema::objects(&api["components"]["schemas"]));
    add_file_keys(&mut objects)?;
    let mut properties = json!({ "acme": { "$ref": "#/$defs/Acme" } });
    properties["acme"]["description"] = objects["Acme"]["description"].clone();
    for kind in Kind::ALL.iter().filter(|kind| kind.is_declarative()) {
        let name = format!("{kind:?}").replace("PublicKey", "NamedKey");
        ensure!(objects.get(&name).is_some(), "the OpenAPI document has no schema {name}");
        let section = if *kind == Kind::Distribution { "site" } else { kind.name() };
        properties[section] = json!({
            "type": "array",
            "items": { "$ref": format!("#/$defs/{name}"), "required": ["name"] },
            "description": objects[&name]["description"],
        });
    }
    properties["distribution"] = properties["site"].clone();
    properties["distribution"]["description"] =
        "Like `site`, but with CloudFront's defaults: its behaviors inherit nothing.".into();
    let root = json!({ "type": "object", "properties": properties, "additionalProperties": false });
    Ok(document("Shoal site file", root, objects))
}

/// Adds what a file has and the API's schemas do not: aliases of keys, and keys that name files.
fn add_file_keys(objects: &mut Value) -> Result<()> {
    objects["Acme"] = objects["CertificateAuthority"].clone();
    objects["Acme"]["properties"].as_object_mut().context("no keys for [acme]")?.remove("roots");
    for (object, key, description) in [
        ("Acme", "ca_file", "PEM file with further CAs to trust for connections to the directory."),
        ("Acme", "eab_key_env", "Environment variable with the key of `eab_key_id`."),
        ("Acme", "eab_key_file", "File with the key of `eab_key_id`, in base64url."),
        ("BasicAuth", "htpasswd_file", "File that `htpasswd` has written, instead of `users`."),
        ("Distribution", "client_ca_file", "File with CA certificates, instead of `client_roots`."),
        ("Distribution", "origin", "URL or address of the only origin: short for `origins`."),
        ("DnsProvider", "key_env", "Environment variable with `key`."),
        (
            "DnsProvider",
            "key_file",
            "File of `tsig-keygen` or `keymgr`, or AWS's credentials file.",
        ),
        ("DnsProvider", "token_env", "Environment variable with `token`."),
        ("DnsProvider", "token_file", "File with `token`."),
        ("Jwt", "key_file", "Public key or certificate in PEM, or a JWKS: for `key` or `jwks`."),
        ("Jwt", "secret_env", "Environment variable with the secret, instead of `secret`."),
        ("Jwt", "secret_file", "File with the secret, instead of `secret`."),
        ("NamedKey", "pem_file", "File with the key, instead of `pem`."),
        ("Notification", "heartbeat_url_env", "Environment variable with `heartbeat_url`."),
        ("Notification", "heartbeat_url_file", "File with `heartbeat_url`."),
        ("Notification", "secret_env", "Environment variable with `secret`."),
        ("Notification", "secret_file", "File with `secret`."),
        ("Notification", "url_env", "Environment variable with `url`."),
        ("Notification", "url_file", "File with `url`."),
        ("Origin", "ca_file", "PEM file with further CAs to trust, instead of `roots`."),
        ("OriginAccess", "key_env", "Environment variable with `key`."),
        ("OriginAccess", "key_file", "File with `key`, or AWS's credentials file."),
        ("StoredPage", "file", "File with the page, instead of `html`."),
        ("Origin", "host_header", "Another name for `host`."),
        ("OriginHeader", "value_env", "Environment variable with the value, instead of `value`."),
        ("OriginHeader", "value_file", "File with the value, instead of `value`."),
        ("RedirectList", "csv_file", "Another name for `file`."),
        ("RedirectList", "file", "CSV or `_redirects` file, instead of `redirects`."),
    ] {
        let property = json!({ "type": "string", "description": description });
        objects[object]["properties"][key] = property;
    }
    let description = "An application whose settings the site gets. Its own keys override them.";
    objects["Distribution"]["properties"]["preset"] =
        json!({ "type": "string", "enum": sitefile::preset_names(), "description": description });
    let description = "Whether it inherits from the default behavior. In a `[[distribution]]`, the \
        default is `false`.";
    objects["CacheBehavior"]["properties"]["inherit"] =
        json!({ "type": "boolean", "default": true, "description": description });
    let site = &mut objects["Distribution"]["properties"];
    site["domains"] = site["aliases"].clone();
    site["aliases"]["description"] =
        "Another name for `domains`, as in CloudFront and JSON.".into();
    let description = "Orders a certificate for each domain, and redirects HTTP to HTTPS. If the \
        mesh has no CA yet, `shoal apply` chooses Let's Encrypt, which accepts its terms.";
    site["https"] = json!({ "type": "boolean", "default": false, "description": description });
    let description = "Default TTLs by path pattern, such as `{ \"/static/*\" = \"1d\" }`, or one \
        for all paths. The longest pattern wins, and the origin's `Cache-Control` wins over it. \
        Short for `origin_responses` with `default_ttl_seconds`.";
    let ttl = json!({ "type": "string" });
    site["cache"] =
        json!({ "type": "object", "additionalProperties": ttl, "description": description });
    for (object, keys) in [
        ("BasicAuth", &["htpasswd_file", "users"][..]),
        ("Distribution", &["origin", "origins"]),
        ("NamedKey", &["pem", "pem_file"]),
        ("StoredPage", &["html", "file"]),
        ("OriginHeader", &["value", "value_env", "value_file"]),
        ("RedirectList", &["csv_file", "file", "redirects"]),
    ] {
        let required = items(&objects[object]["required"]).filter(|key| !keys.contains(&text(key)));
        objects[object]["required"] = required.cloned().collect();
        objects[object]["oneOf"] = keys.iter().map(|key| json!({ "required": [key] })).collect();
    }
    Ok(())
}

fn node_schema() -> Result<Value> {
    let components = serde_json::to_value(node::config::schemas())?;
    let mut objects = schema::objects(&components);
    let root = objects.remove("File").context("no schema of the file")?;
    Ok(document("Shoal node file", root, objects.into()))
}

/// A complete schema, with those of `objects` that `root` leads to.
fn document(title: &str, mut root: Value, objects: Value) -> Value {
    root["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
    root["title"] = title.into();
    root["$defs"] = objects;
    let used = sections(&root).into_iter().skip(1);
    let used: Map<_, _> = used.map(|one| (one.name.to_owned(), one.object.clone())).collect();
    root["$defs"] = used.into();
    root
}

/// Adds the types that a file may have beside the stored one, which stays first.
fn accept_short_forms(node: &mut Value) {
    match node {
        Value::Array(list) => list.iter_mut().for_each(accept_short_forms),
        Value::Object(table) => table.values_mut().for_each(accept_short_forms),
        _ => {}
    }
    let properties = node.get_mut("properties").and_then(Value::as_object_mut);
    for (key, property) in properties.into_iter().flatten() {
        let units = ["_seconds", "_ms", "_mib", "_gib"];
        let has_unit = key.contains("bytes") || units.iter().any(|unit| key.ends_with(unit));
        let other = match (text(&property["type"]), key.as_str()) {
            ("array", _) => property["items"]["type"].as_str().unwrap_or("object"),
            ("integer", _) if has_unit => "string",
            ("number", "size_gib") => "string",
            ("object", "cache") => "string",
            ("string", "listen" | "per" | "origin") => "integer",
            _ => continue,
        };
        property["type"] = json!([property["type"], other]);
    }
}

fn compare_both(file: &str, schema: &Value) -> Result<()> {
    let mut published = schema.clone();
    accept_short_forms(&mut published);
    let json = serde_json::to_string_pretty(&published)? + "\n";
    compare(&format!("cluster/{file}.schema.json"), &json)?;
    let sections = sections(schema);
    let link = |one: &Section| (one.name.to_owned(), format!("[table](#{})", anchor(&one.heading)));
    let (links, mut page) = (sections.iter().map(link).collect(), String::new());
    for Section { path, heading, object, .. } in &sections {
        for (key, property) in entries(&object["properties"]) {
            ensure!(property["description"].is_string(), "{path}.{key} has no doc comment");
        }
        page += &format!("{} {heading}\n\n", if path.contains('.') { "###" } else { "##" });
        page += &paragraphs(text(&object["description"]));
        if let [one, other] = items(&object["oneOf"]).collect::<Vec<_>>()[..] {
            let [one, other] = [one, other].map(|choice| text(&choice["required"][0]));
            page += &format!("It needs either `{one}` or `{other}`.\n\n");
        }
        page += &schema::keys(object, &links);
    }
    compare_page(&format!("{file}-file.md"), &page)
}

/// A table of a file, at the top level if it can stand there, else at its first place.
struct Section<'a> {
    name: &'a str,
    path: String,
    heading: String,
    object: &'a Value,
}

fn sections(schema: &Value) -> Vec<Section<'_>> {
    let mut found: Vec<Section> = Vec::new();
    let top =
        Section { name: "", path: String::new(), heading: "Top level".into(), object: schema };
    let mut ahead = vec![top];
    while let Some(section) = ahead.pop() {
        let is_same = |other: &Section| other.name == section.name;
        let comes_at_top_level = |later: &Section| is_same(later) && !later.path.contains('.');
        if found.iter().any(is_same) || ahead.iter().any(comes_at_top_level) {
            continue;
        }
        let children = entries(&section.object["properties"]).filter_map(|(key, property)| {
            let name = object_name(property).filter(|_| key != "distribution")?;
            let path = format!("{}.{key}", section.path).trim_start_matches('.').to_owned();
            let is_list = property["type"] == "array";
            let heading = if is_list { format!("`[[{path}]]`") } else { format!("`[{path}]`") };
            Some(Section { name, path, heading, object: &schema["$defs"][name] })
        });
        ahead.extend(children.collect::<Vec<_>>().into_iter().rev());
        found.push(section);
    }
    found
}
