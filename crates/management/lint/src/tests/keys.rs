//! Keys that other keys override, or that match nothing. An empty expectation means no warning.

use super::check;

/// Checks each case with its keys after `start`; `; ` separates lines.
#[track_caller]
fn check_all(start: &str, cases: &[(&str, &str)]) {
    for (keys, expect) in cases {
        check(&format!("{start}\n{keys}").replace("; ", "\n"), expect);
    }
}

#[test]
fn keys_of_the_distribution() {
    let off = "default_cache_behavior.cache_policy = 'CachingDisabled'";
    let errors = "[[custom_error_responses]]; error_code = 404; error_caching_min_ttl_seconds = 60";
    let all = "default_cache_behavior.origin_request_policy = 'AllViewer'";
    let auto = "viewer_certificate.certificate = 'auto'";
    check_all(
        "",
        &[
            ("", ""),
            ("aliases = ['a..example']", "aliases[0]…empty label"),
            (auto, "viewer_certificate.certificate: orders nothing"),
            (&format!("{auto}; aliases = ['localhost', '10.0.0.1']"), "orders nothing"),
            (&format!("{auto}; aliases = ['*', 'a.example']"), ""),
            ("ignore_headers = ['User-Agent']", "ignore_headers[0]…never ignored"),
            ("ignore_headers = ['x-a']; ignore_cookies = ['a']", ""),
            (&format!("ignore_headers = ['x-a']; {all}"), ""),
            (&format!("ignore_headers = ['x-a']; {off}"), "ignore_headers: has no effect"),
            (&format!("ignore_cookies = ['a']; {off}"), "ignore_cookies: has no effect"),
            (off, ""),
            (errors, ""),
            (&errors.replace("404", "403"), "error_caching_min_ttl_seconds…just one viewer"),
            (&format!("{off}; {errors}"), "[0].error_caching_min_ttl_seconds: has no effect"),
            ("[logging]; include_cookies = true", ""),
            ("[logging]; include_cookies = true; format = 'combined'", "logging.include_cookies"),
        ],
    );
}

#[test]
fn cache_control_that_is_replaced_on_every_page() {
    let set = |name, value| format!("set_headers = [{{ name = '{name}', value = '{value}' }}]");
    let week = set("Cache-Control", "max-age=604800");
    check_all(
        "[[origin_responses]]",
        &[
            (
                &week,
                "error: origin_responses[0].set_headers: overrides `private`…default_ttl_seconds",
            ),
            (&format!("{week}; status_codes = [200]; path_pattern = '/*'"), "overrides `private`"),
            (&set("CDN-Cache-Control", "max-age=60"), "overrides `private`"),
            ("remove_headers = ['Cache-Control']", "remove_headers: overrides `private`"),
            (&format!("{week}; path_pattern = '/static/*'"), ""),
            (&format!("{week}; content_types = ['image/*']"), ""),
            (&set("Cache-Control", "private, no-store"), ""),
            (&set("Cache-Control", "max-age=0, must-revalidate"), ""),
            (&set("Cache-Control", "max-age=0, s-maxage=60"), "overrides `private`"),
            (&set("Cache-Control", "max-age=0, stale-if-error=60"), "overrides `private`"),
            (&format!("{week}; status_codes = [302]"), "overrides `private`"),
            (&format!("{week}; status_codes = [404]"), ""),
            ("status_codes = [200]; default_ttl_seconds = 604800", ""),
        ],
    );
}

#[test]
fn entries_for_the_targets_of_redirects() {
    let entry = "[[origin_responses]]; redirect_target = true";
    check_all(entry, &[("default_ttl_seconds = 60", "[0].redirect_target: never holds")]);
    check_all(
        &format!("[[origins]]; domain_name = 'a'; follow_redirects = ['b']; {entry}"),
        &[
            ("remove_headers = ['Cache-Control', 'Expires']", ""),
            ("browser_ttl_seconds = 60", "[0].browser_ttl_seconds: has no effect"),
            ("sets_cookie = 'a'; tags = ['a']", "[0].sets_cookie: has no effect"),
            ("set_headers = [{ name = 'ETag', value = '1' }]", "error: …[0].set_headers…ETag"),
        ],
    );
}

#[test]
fn pages_that_need_credentials() {
    let page = |code| {
        let keys = "response_page_path = '/index.html'; response_code = 200";
        format!("[[custom_error_responses]]; error_code = {code}; {keys}")
    };
    let password = "[[rules]]; basic_auth.users.a = '{SHA}hvfkN/qlp/zhXR3cuerq6jd2Z7g='";
    let fallback = "default_cache_behavior.fallback_page = '/app/index.html'";
    let signed = "[[cache_behaviors]]; path_pattern = '*.html'; trusted_key_groups = ['g']";
    check_all(
        "",
        &[
            (&format!("{}; {password}", page(403)), "[0].response_page_path…rules[0]…plain error"),
            (&format!("{}; {password}", page(404)), ""),
            (&format!("{}; {password}; when.not.path = '/index.html'", page(403)), ""),
            (&format!("{}; {signed}", page(404)), "/index.html needs a signature"),
            (&format!("{fallback}; {password}"), ""),
            (&format!("{fallback}; {password}; when.path = '/app/*'"), "fallback_page…rules[0]"),
        ],
    );
}

#[test]
fn keys_of_origins() {
    let second = "[[origins]]; id = 'b'; domain_name = 'b'";
    let group = "[[origin_groups]]; id = 'g'; members = ['origin', 'b']";
    let behavior = "[default_cache_behavior]";
    let s3 = "access = { kind = 's3', region = 'eu', credentials = 'env' }";
    let methods = "allowed_methods = ['GET', 'HEAD', 'OPTIONS', 'PUT', 'POST', 'PATCH', 'DELETE']";
    let total = "response_completion_timeout_seconds = 60";
    check_all(
        "[[origins]]; domain_name = 'a'",
        &[
            ("https_port = 8443", "origins[0].https_port…without TLS"),
            ("sni = 'b'", "origins[0].sni…without TLS"),
            ("roots = 'pem'", "origins[0].roots…without TLS"),
            ("http_port = 443", "origins[0].http_port…https-only"),
            (
                "protocol_policy = 'https-only'; http_port = 81",
                "origins[0].http_port: has no effect",
            ),
            ("protocol_policy = 'match-viewer'; http_port = 81; https_port = 82; sni = 'b'", ""),
            (&format!("{total}; long_poll_timeout_seconds = 60"), ""),
            (&format!("{total}; long_poll_timeout_seconds = 61"), "long_poll…never reached"),
            (&format!("{total}; stream_idle_timeout_seconds = 61"), "stream_idle…never reached"),
            ("hedge = true", ""),
            ("hedge = true; long_poll_timeout_seconds = 600", "origins[0].hedge"),
            (
                "custom_headers = [{ name = 'a', value = '1' }, { name = 'A', value = '2' }]",
                "[1]…twice",
            ),
            (
                &format!("{s3}; custom_headers = [{{ name = 'Authorization', value = '1' }}]"),
                "never",
            ),
            (s3, ""),
            (&format!("{s3}; {behavior}; {methods}"), "allowed_methods: lets any viewer PUT"),
            (second, "origins[1]: gets no requests…target_origin_id = \"b\""),
            (&format!("{second}; {behavior}; functions.viewer_request = 'f'"), ""),
            (&format!("{second}; {group}"), "origin_groups[0]: gets no requests"),
            (&format!("{second}; {group}; {behavior}; target_origin_id = 'g'"), ""),
        ],
    );
}

#[test]
fn keys_of_behaviors() {
    let reading = "allowed_methods = ['GET', 'HEAD']";
    let cors = "[default_cache_behavior.response_headers_policy.cors]; allow_origins = ['*']";
    let location =
        "response_headers_policy.custom_headers = [{ header = 'Location', value = '/' }]";
    let function = "functions.viewer_request = 'f'";
    check_all(
        "[default_cache_behavior]",
        &[
            ("field_level_encryption = 'e'", ""),
            (&format!("{reading}; field_level_encryption = 'e'"), "field_level_encryption…405"),
            (&format!("{reading}; {cors}"), ""),
            (&format!("{reading}; {cors}; allow_headers = ['*']"), "cors.allow_headers…OPTIONS"),
            (&format!("{reading}; {cors}; allow_methods = ['PUT']"), "cors.allow_methods…OPTIONS"),
            (&format!("fixed_response.body = 'a'; {function}"), "error…viewer_request: never runs"),
            (&format!("fixed_response.response_code = 403; {function}"), "warning…never runs"),
            ("fixed_response = {}; compress = true", "compress: has no effect"),
            ("fixed_response = {}; cache_policy.default_ttl_seconds = 1", "cache_policy: has no"),
            ("fixed_response = {}; origin_request_policy = 'AllViewer'", "request_policy: has no"),
            ("fixed_response = {}; field_level_encryption = 'e'", "encryption: has no effect"),
            ("fixed_response = { response_code = 204, body = 'a' }", "body: is never sent"),
            ("fixed_response.response_code = 301", "redirects nowhere"),
            (&format!("fixed_response.response_code = 301; {location}"), ""),
        ],
    );
}

#[test]
fn keys_of_cache_policies() {
    let start = "[default_cache_behavior.cache_policy]";
    check_all(
        start,
        &[
            ("max_ttl_seconds = 60", ""),
            ("min_ttl_seconds = 600", ""),
            ("max_ttl_seconds = 60; default_ttl_seconds = 60", ""),
            ("max_ttl_seconds = 60; default_ttl_seconds = 61", "default_ttl_seconds: 61 is cut"),
            ("min_ttl_seconds = 60; default_ttl_seconds = 59", "default_ttl_seconds: 59 is raised"),
            ("max_ttl_seconds = 60; heuristic_max_ttl_seconds = 61", "heuristic…61 is cut"),
            ("default_ttl_seconds = 1; heuristic_max_ttl_seconds = 9", "heuristic…replaces"),
            (
                "min_ttl_seconds = 9; max_ttl_seconds = 9; stale_if_error_seconds = 1",
                "stale_if_error",
            ),
            ("query_strings = 'none'; query_string_order = 'normalised'", "query_string_order"),
            ("min_ttl_overrides_no_cache = true", "no effect without min_ttl_seconds"),
            ("query_strings.allExcept = ['utm_*']", ""),
            ("query_strings.whitelist = ['a,b']", "not a single name"),
            ("query_strings.whitelist = ['größe']", "write \"gr%C3%B6%C3%9Fe\""),
            ("cookies.whitelist = ['a=1']", "cookies: \"a=1\" never matches"),
            ("headers.whitelist = ['x-*']", "headers: \"x-*\" never matches"),
            ("cache_control_targets = ['*']", "cache_control_targets…never matches"),
        ],
    );
    for (key, value) in [
        ("default_ttl_seconds", "1"),
        ("heuristic_max_ttl_seconds", "1"),
        ("stale_while_revalidate_seconds", "1"),
        ("stale_if_error_seconds", "1"),
        ("dangerously_cache_private", "true"),
        ("cache_temporary_redirects", "true"),
        ("set_cookie", "'strip'"),
        ("share_despite_cookie", "'if-ttl'"),
        ("share_if_public", "true"),
        ("collapse_timeout_ms", "1"),
        ("viewer_cache_control", "'ignore'"),
    ] {
        check(&format!("{start}\n{key} = {value}"), "");
        let expect = format!("cache_policy.{key}: has no effect…caching off");
        check(&format!("{start}\n{key} = {value}\nmax_ttl_seconds = 0"), &expect);
    }
}

#[test]
fn keys_of_origin_request_policies() {
    let key = "[default_cache_behavior.cache_policy]";
    check_all(
        "[default_cache_behavior.origin_request_policy]",
        &[
            ("query_strings = 'none'", "still gets all…cache_policy.query_strings"),
            (&format!("query_strings = 'none'; {key}; query_strings = 'none'"), ""),
            ("query_strings.allExcept = ['a']", "still gets \"a\""),
            ("cookies.allExcept = ['a']", ""),
            (&format!("cookies.allExcept = ['a']; {key}; cookies = 'all'"), "still gets \"a\""),
            ("cookies.whitelist = ['wp_*']", ""),
            ("headers.allExcept = ['Host']", "still gets \"host\": write host = \"origin\""),
            (&format!("headers.allExcept = ['a']; {key}; headers.whitelist = ['a']"), "still gets"),
            ("headers.whitelist = ['Cookie']; cookies = 'none'", "\"cookie\" has no effect"),
        ],
    );
    for name in model::policy::managed_names() {
        let kind = if name.starts_with("Caching") { "cache" } else { "origin_request" };
        check(&format!("default_cache_behavior.{kind}_policy = '{name}'"), "");
    }
}

#[test]
fn keys_of_response_headers_policies() {
    let custom = "{ header = 'X-Frame-Options', value = 'DENY' }";
    let frames = "security_headers.frame_options.frame_option = 'DENY'";
    let hsts = "security_headers.strict_transport_security";
    let preload = "preload = true, include_subdomains = true, max_age_seconds";
    let xss = "security_headers.xss_protection";
    check_all(
        "[default_cache_behavior.response_headers_policy]",
        &[
            ("cors.allow_origins = ['null', 'https://*.example', 'http://localhost:*']", ""),
            (
                "cors.allow_origins = ['a.example']",
                "warning…origins[0]…write \"https://a.example\"",
            ),
            ("cors.allow_origins = ['https://a.example/app']", "write \"https://a.example\""),
            ("cors.allow_origins = ['https://a, https://b']", "more than one origin"),
            ("cors.allow_origins = ['https://*.example:*']", "only one *"),
            ("cors.allow_origins = ['*', 'https://a']", "allow_origins[1]…allows all"),
            ("cors = { allow_origins = ['*'], expose_headers = ['x-*'] }", "expose_headers…never"),
            ("remove_headers = ['X-Amz-*']", "remove_headers…no wildcard"),
            (&format!("custom_headers = [{custom}, {custom}]"), "custom_headers[1]…twice"),
            (&format!("custom_headers = [{custom}]; {frames}"), "security_headers sets"),
            (&format!("{hsts} = {{ {preload} = 31536000 }}"), ""),
            (&format!("{hsts} = {{ {preload} = 600 }}"), "preload: has no effect"),
            (&format!("{xss} = {{ protection = false, mode_block = true }}"), "mode_block: has no"),
        ],
    );
}
