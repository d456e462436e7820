//! What the samples do that AWS publishes for CloudFront Functions, in their style: events, and
//! what has to come of them.

use serde_json::{Value, json};

use super::{call, run_once};

/// What `code` makes of a request for `uri` with these header fields, cookies and query.
fn answer(code: &str, uri: &str, [headers, cookies, query]: [Value; 3]) -> Value {
    let request = json!({
        "method": "GET",
        "uri": uri,
        "headers": headers,
        "cookies": cookies,
        "querystring": query,
    });
    let response = json!({ "statusCode": 200, "headers": {}, "cookies": {} });
    let event = json!({ "version": "1.0", "request": request, "response": response });
    let (done, _) = run_once(&call(code, &event));
    serde_json::from_str(&done.result.unwrap()).unwrap()
}

fn nothing() -> [Value; 3] {
    [json!({}), json!({}), json!({})]
}

#[test]
fn a_directory_gets_its_index_page() {
    let code = "function handler(event) {
        var request = event.request;
        var uri = request.uri;
        if (uri.endsWith('/')) {
            request.uri += 'index.html';
        } else if (!uri.includes('.')) {
            request.uri += '/index.html';
        }
        return request;
    }";
    for (asked, found) in [
        ("/", "/index.html"),
        ("/docs/", "/docs/index.html"),
        ("/docs", "/docs/index.html"),
        ("/a.png", "/a.png"),
    ] {
        assert_eq!(answer(code, asked, nothing())["request"]["uri"], found, "{asked}");
    }
}

#[test]
fn viewers_are_redirected_by_country() {
    let code = "function handler(event) {
        var request = event.request;
        var headers = request.headers;
        if (headers['cloudfront-viewer-country']) {
            var country = headers['cloudfront-viewer-country'].value;
            if (country === 'DE') {
                return {
                    statusCode: 302,
                    statusDescription: 'Found',
                    headers: { location: { value: 'https://' + headers.host.value + '/de/' } },
                };
            }
        }
        return request;
    }";
    let from = |country: &str| {
        let country = json!({ "value": country });
        let headers = json!({ "host": { "value": "a" }, "cloudfront-viewer-country": country });
        answer(code, "/", [headers, json!({}), json!({})])
    };
    assert_eq!(from("DE")["response"]["headers"]["location"]["value"], "https://a/de/");
    assert_eq!(from("FR")["request"]["uri"], "/");
}

#[test]
fn responses_get_security_headers() {
    let code = "function handler(event) {
        var response = event.response;
        var headers = response.headers;
        headers['strict-transport-security'] = { value: 'max-age=63072000; preload' };
        headers['x-content-type-options'] = { value: 'nosniff' };
        return response;
    }";
    let headers = &answer(code, "/", nothing())["response"]["headers"];
    assert_eq!(headers["x-content-type-options"]["value"], "nosniff");
}

#[test]
fn tokens_are_checked() {
    let code = "var crypto = require('crypto');
        function sign(input) {
            return crypto.createHmac('sha256', 'secret').update(input).digest('base64url');
        }
        function check(token) {
            var parts = token.split('.');
            if (parts.length !== 3) throw new Error('Not enough segments');
            if (sign(parts[0] + '.' + parts[1]) !== parts[2]) throw new Error('Wrong signature');
            var payload = JSON.parse(Buffer.from(parts[1], 'base64url').toString());
            if (payload.exp && Date.now() > payload.exp * 1000) throw new Error('Token expired');
        }
        function handler(event) {
            var request = event.request;
            try {
                check(request.querystring.jwt.value);
            } catch (error) {
                console.log(error);
                return { statusCode: 401, statusDescription: 'Unauthorized' };
            }
            delete request.querystring.jwt;
            return request;
        }";
    // Made with another library: {"alg":"HS256"}, {"exp":1700000001} and {"exp":1}.
    let good =
        "eyJhbGciOiJIUzI1NiJ9.eyJleHAiOjE3MDAwMDAwMDF9.fnpu_M15FAx1UXP9u14EYCb7CLClkptsGL0N4P1hCPU";
    let old = "eyJhbGciOiJIUzI1NiJ9.eyJleHAiOjF9.NED7FDrPJCtAvhJ-OxAe5ft0SIqmDbUaeKm7233QG3A";
    let with = |token: &str| {
        let query = json!({ "jwt": { "value": token }, "a": { "value": "b" } });
        answer(code, "/", [json!({}), json!({}), query])
    };
    assert_eq!(with(good)["request"]["querystring"], json!({ "a": { "value": "b" } }));
    for bad in [old, "a.b", &good.replace('.', "0."), ""] {
        assert_eq!(with(bad)["response"]["statusCode"], 401, "{bad}");
    }
}

#[test]
fn viewers_stay_in_their_half_of_an_experiment() {
    let code = "function handler(event) {
        var request = event.request;
        var group = request.cookies['group'] ? request.cookies['group'].value
            : Math.random() < 0.5 ? 'a' : 'b';
        if (group === 'b') request.uri = '/experiment' + request.uri;
        request.headers['x-group'] = { value: group };
        return request;
    }";
    for (group, uri) in [("a", "/page"), ("b", "/experiment/page")] {
        let cookies = json!({ "group": { "value": group } });
        let now = answer(code, "/page", [json!({}), cookies, json!({})]);
        assert_eq!(now["request"]["uri"], uri);
    }
    let seen: std::collections::BTreeSet<String> =
        (0..40).map(|_| answer(code, "/", nothing())["request"]["uri"].to_string()).collect();
    assert_eq!(seen.len(), 2, "{seen:?}");
}
