use http::{HeaderMap, Method, StatusCode};
use model::{Distribution, Host, Origin, Path};
use serde_json::{Value, json};

use super::*;
use crate::testing::fields;

const TARGET: &str = "/a%20b?x=1&y=2&x=3&z";

fn headers() -> HeaderMap {
    let accept = "accept:text/html|accept:text/plain";
    fields(&format!("{accept}|cookie:id=1; theme=dark|x-forwarded-proto:https|via:1.1 a"))
}

fn request() -> FunctionRequest {
    FunctionRequest::of(&Method::GET, &Path::parse(TARGET).unwrap())
}

fn sent(headers: HeaderMap) -> RequestFields {
    RequestFields { host: "a.example".into(), headers: headers.into() }
}

/// All that a function can see of `request`.
fn whole(request: &FunctionRequest, fields: &RequestFields) -> Value {
    let mut whole = serde_json::to_value(request).unwrap();
    for (name, table) in
        [("headers", FieldSelection::Headers), ("cookies", FieldSelection::Cookies)]
    {
        whole[name] = serde_json::from_str(&fields.to_text(&table).unwrap()).unwrap();
    }
    whole
}

/// What a function makes of the request that returns it with some `changes`.
fn after(changes: &[(&str, Value)]) -> Result<AskedNow, Flaw> {
    let mut given = whole(&request(), &sent(headers()));
    for (place, value) in changes {
        *given.pointer_mut(place).unwrap() = value.clone();
    }
    let result = json!({ "request": given }).to_string();
    let (Returned::Request(now), _) = returned(&result)? else { panic!("{result}") };
    request().changed(&now, &Path::parse(TARGET).unwrap(), &sent(headers()))
}

#[test]
fn unread_fields_stay_and_missing_ones_are_removed() {
    for (unread, has_accept, has_cookies) in [
        (json!({ "headersExcept": [], "cookies": true }), true, true),
        (json!({ "headersExcept": ["a"], "cookies": false }), true, false),
        (json!({ "headersExcept": ["accept"], "cookies": true }), false, true),
        (json!({ "cookies": false }), false, false),
    ] {
        let result = json!({ "unread": unread, "request": { "uri": "/b" } }).to_string();
        let (Returned::Request(now), _) = returned(&result).unwrap() else { panic!("{result}") };
        let now = request().changed(&now, &Path::parse(TARGET).unwrap(), &sent(headers())).unwrap();
        assert_eq!(now.headers.contains_key("accept"), has_accept, "{result}");
        assert_eq!(now.headers.contains_key("cookie"), has_cookies, "{result}");
    }
}

#[test]
fn an_event_is_cloudfronts() {
    let occasion = Occasion {
        distribution_domain_name: "a.example".into(),
        distribution_id: "shop".into(),
        event_type: "viewer-request",
        request_id: "1".into(),
    };
    let event = event(&occasion, "192.0.2.1".into());
    let mut found: Value = serde_json::from_str(&event).unwrap();
    found["request"] = whole(&request(), &sent(headers()));
    let several = |one: &str, other: &str| {
        let all = [one, other].map(|one| json!({ "value": one }));
        json!({ "value": one, "multiValue": all })
    };
    let expected = json!({
        "version": "1.0",
        "context": {
            "distributionDomainName": "a.example",
            "distributionId": "shop",
            "eventType": "viewer-request",
            "requestId": "1",
        },
        "viewer": { "ip": "192.0.2.1" },
        "request": {
            "method": "GET",
            "uri": "/a%20b",
            "querystring": {
                "x": several("1", "3"),
                "y": { "value": "2" },
                "z": { "value": "" },
            },
            "headers": {
                "host": { "value": "a.example" },
                "accept": several("text/html", "text/plain"),
                "via": { "value": "1.1 a" },
            },
            "cookies": { "id": { "value": "1" }, "theme": { "value": "dark" } },
        },
    });
    assert_eq!(found, expected);
}

#[test]
fn what_a_function_leaves_alone_keeps_its_bytes() {
    let same = after(&[]).unwrap();
    assert_eq!((same.path.as_str(), same.headers), (TARGET, headers()));
}

#[test]
fn a_request_is_changed_as_cloudfront_does() {
    for (changes, expected) in [
        (vec![("/uri", json!("/index.html"))], "/index.html?x=1&y=2&x=3&z"),
        (vec![("/querystring", json!({}))], "/a%20b"),
        (vec![("/querystring/y", json!({ "value": "5" }))], "/a%20b?x=1&x=3&y=5&z"),
        (vec![("/querystring", json!("b=2&a=%20&b"))], "/a%20b?b=2&a=%20&b"),
        (vec![("/querystring", json!(""))], "/a%20b"),
        (vec![("/querystring/x/value", json!("5"))], "/a%20b?x=5&x=3&y=2&z"),
        (vec![("/querystring/x", json!({ "value": "5" }))], "/a%20b?x=5&y=2&z"),
        (
            vec![
                ("/querystring/x/value", json!("5")),
                ("/querystring/x/multiValue/1/value", json!("6")),
            ],
            "/a%20b?x=1&x=6&y=2&z",
        ),
        (vec![("/querystring/x/multiValue", json!([{ "value": "7" }]))], "/a%20b?x=7&y=2&z"),
    ] {
        assert_eq!(after(&changes).unwrap().path.as_str(), expected, "{changes:?}");
    }
    let changed = after(&[
        ("/headers", json!({ "X-A": { "value": "b" } })),
        ("/cookies", json!({ "c": { "value": "d" }, "e": { "value": "f" } })),
    ]);
    let expected = "x-forwarded-proto:https|via:1.1 a|x-a:b|cookie:c=d; e=f";
    assert_eq!(changed.unwrap().headers, fields(expected));
}

/// `seen` with one value replaced, read as the result of a function.
fn edited<T: for<'de> Deserialize<'de>>(seen: &impl Serialize, place: &str, value: &str) -> T {
    let mut now = serde_json::to_value(seen).unwrap();
    *now.pointer_mut(place).unwrap() = json!(value);
    serde_json::from_value(now).unwrap()
}

#[test]
fn a_changed_value_replaces_only_the_first_of_several() {
    let path = Path::parse("/?a=1&a=2&b=&c").unwrap();
    let sent = sent(fields("a:1|a:2|cookie:c=1; c=2"));
    let seen = FunctionRequest::of(&Method::GET, &path);
    for (place, query, headers) in [
        ("/querystring/a/value", "/?a=x&a=2&b=&c", "a:1|a:2|cookie:c=1; c=2"),
        ("/headers/a/value", path.as_str(), "a:x|a:2|cookie:c=1; c=2"),
        ("/headers/a/multiValue/1/value", path.as_str(), "a:1|a:x|cookie:c=1; c=2"),
        ("/cookies/c/value", path.as_str(), "a:1|a:2|cookie:c=x; c=2"),
        ("/cookies/c/multiValue/1/value", path.as_str(), "a:1|a:2|cookie:c=1; c=x"),
    ] {
        let now = edited(&whole(&seen, &sent), place, "x");
        let now = seen.clone().changed(&now, &path, &sent).unwrap();
        assert_eq!((now.path.as_str(), now.headers), (query, fields(headers)), "{place}");
    }
    let sent = fields("set-cookie:c=1; Path=/a|set-cookie:c=2; Path=/b");
    let seen = FunctionResponse::of(StatusCode::OK, &sent);
    for (place, headers) in [
        ("/cookies/c/value", "set-cookie:c=x; Path=/a|set-cookie:c=2; Path=/b"),
        ("/cookies/c/attributes", "set-cookie:c=1; x|set-cookie:c=2; Path=/b"),
        ("/cookies/c/multiValue/1/attributes", "set-cookie:c=1; Path=/a|set-cookie:c=2; x"),
    ] {
        let now = seen.changed(&edited(&seen, place, "x"), &sent).unwrap();
        assert_eq!(now.headers, fields(headers), "{place}");
    }
}

#[test]
fn only_the_headers_that_cloudfront_hides_are_hidden() {
    let hidden = "x-amzn-requestid x-amzn-cf-id x-amz-cf-pop x-edge-a x-accel-redirect \
                  proxy-authorization cdn-loop";
    let visible = "x-amzn-trace-id x-amzn-waf-a x-amz-date x-accel-expires proxy-status";
    for (names, is_visible) in [(hidden, false), (visible, true)] {
        for name in names.split(' ') {
            let seen = FunctionResponse::of(StatusCode::OK, &fields(&format!("{name}:a")));
            assert_eq!(seen.to_text().contains(name), is_visible, "{name}");
            let set = after(&[("/headers", json!({ name: { "value": "a" } }))]);
            assert_eq!(set.is_ok(), is_visible, "{name}");
        }
    }
}

#[test]
fn what_functions_may_not_do_is_refused() {
    for (place, value, expected) in [
        ("/method", json!("POST"), "it changed the method, which functions may only read"),
        ("/headers/host", json!({ "value": "b" }), "it changed the header host"),
        ("/headers/accept", json!({ "value": "a\nb" }), "\"accept\" is not valid in HTTP"),
        ("/headers", json!({ "x-cache": { "value": "b" } }), "it set the header x-cache"),
        ("/headers", json!({ "cookie": { "value": "b" } }), "it set the header cookie"),
        ("/headers", json!({ "a b": { "value": "b" } }), "\"a b\" is not valid in HTTP"),
        ("/uri", json!("index.html"), "the uri \"index.html\" is not valid"),
        ("/uri", json!("/a?b"), "the uri \"/a?b\" is not valid"),
        ("/querystring", json!("a=b c"), "the querystring \"a=b c\" is not valid"),
        ("/querystring", json!("a#b"), "the querystring \"a#b\" is not valid"),
        ("/querystring", json!(7), "expected a string, or an object"),
        ("/uri", json!(7), "neither a request nor a response"),
    ] {
        let flaw = after(&[(place, value)]).unwrap_err().to_string();
        assert!(flaw.contains(expected), "{flaw}");
    }
    for result in ["{}", "{\"request\":null}", "{\"output\":7}", "7"] {
        assert!(returned(result).is_err(), "{result}");
    }
}

#[test]
fn a_response_is_changed_as_cloudfront_does() {
    let sent = "set-cookie:id=1; Secure; Path=/|etag:\"a\"|content-length:9|x-cache:Hit";
    let before = FunctionResponse::of(StatusCode::OK, &fields(sent));
    let seen = serde_json::to_value(&before).unwrap();
    let cookie = json!({ "id": { "value": "1", "attributes": "Secure; Path=/" } });
    assert_eq!((&seen["statusCode"], &seen["cookies"]), (&json!(200), &cookie));
    let change = |now: Value| {
        let result = json!({ "response": now }).to_string();
        let (Returned::Response(now), _) = returned(&result)? else { panic!("{result}") };
        before.changed(&now, &fields(sent))
    };
    let same = change(seen.clone()).unwrap();
    assert_eq!((same.status, same.headers, same.body), (StatusCode::OK, fields(sent), None));
    let changed = change(json!({
        "statusCode": 404,
        "headers": { "a": { "value": "b" } },
        "cookies": { "c": { "value": "d", "attributes": "Secure" }, "e": { "value": "f" } },
        "body": { "encoding": "base64", "data": "aGk=" },
    }));
    let changed = changed.unwrap();
    let expected = "x-cache:Hit|a:b|set-cookie:c=d; Secure|set-cookie:e=f";
    assert_eq!(changed.headers, fields(expected));
    assert_eq!((changed.status.as_u16(), changed.body), (404, Some(b"hi".to_vec())));
    for status in [0, 99, 101, 1_000] {
        assert!(change(json!({ "statusCode": status })).is_err(), "{status}");
    }
}

/// The origin of a distribution after a function has chosen one.
fn chosen(origin: Value) -> Result<(Distribution, String), Flaw> {
    let mut site = Distribution::of_origin("shop".parse().unwrap(), "http://192.0.2.1").unwrap();
    let other = Origin::at("https://other.example").unwrap();
    site.origins.push(Origin { id: "other".into(), ..other });
    let result = json!({ "request": {}, "origin": origin }).to_string();
    let (_, origin) = returned(&result)?;
    let next = origin.unwrap().within(&site, None)?;
    let chosen = next.origin_of(&next.default_cache_behavior).unwrap();
    let path = chosen.origin_path.as_ref().map_or("", |path| path.as_str());
    let text = format!("{}:{}{path}", chosen.domain_name, chosen.http_port);
    Ok((next, text))
}

#[test]
fn a_function_may_choose_an_origin() {
    let connection = json!({ "port": 8080, "protocol": "http", "sslProtocols": [] });
    for (origin, expected) in [
        (json!({ "id": "other" }), "other.example:80"),
        (
            json!({ "group": { "originIds": ["other", { "originId": "origin" }] } }),
            "other.example:80",
        ),
        (json!({ "changes": { "originPath": "/a" } }), "192.0.2.1:80/a"),
        (
            json!({ "changes": { "domainName": "b.example", "customOriginConfig": connection } }),
            "b.example:8080",
        ),
        (json!({ "changes": { "timeouts": { "readTimeout": 7 } } }), "192.0.2.1:80"),
    ] {
        assert_eq!(chosen(origin.clone()).unwrap().1, expected, "{origin}");
    }
    let (site, _) = chosen(json!({ "changes": { "timeouts": { "readTimeout": 7 } } })).unwrap();
    assert_eq!(site.origins.last().unwrap().response_timeout_seconds, 7);
    let shield = json!({ "enabled": true, "region": "eu" });
    let changes = json!({ "sni": "b.example", "connectionAttempts": 1, "originShield": shield });
    let (site, _) = chosen(json!({ "changes": changes })).unwrap();
    let origin = site.origins.last().unwrap();
    let shield = origin.shield.clone().map(String::from);
    assert_eq!((origin.connection_attempts, shield.as_deref()), (1, Some("eu")));
    assert_eq!(origin.sni.as_ref().map(Host::as_str), Some("b.example"));
    for bad in [
        json!({}),
        json!({ "id": "missing" }),
        json!({ "group": { "originIds": ["other"] } }),
        json!({ "changes": { "domainName": "a b" } }),
        json!({ "changes": { "timeouts": { "readTimeout": 10_000 } } }),
        json!({ "changes": { "customHeaders": { "a b": "c" } } }),
        json!({ "changes": { "connectionAttempts": 4 } }),
        json!({ "changes": { "originShield": { "enabled": true, "region": "a b" } } }),
        json!({ "changes": { "originAccessControlConfig": { "enabled": true } } }),
    ] {
        assert!(chosen(bad.clone()).is_err(), "{bad}");
    }
}
