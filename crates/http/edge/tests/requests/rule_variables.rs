//! Variables in the headers and redirects of rules.

use lab::{Ask, Lab, Reply};
use serde_json::{Value, json};

/// The origin sends the request's `X-Who`.
fn site(rules: Value, behavior: Value, vary: &'static str) -> Lab {
    let lab = Lab::with_keys(json!({ "rules": rules }), behavior);
    lab.origin.otherwise(move |seen| {
        let who = seen.headers.get("x-who").map_or("", |it| it.to_str().unwrap());
        Reply::new(&format!("cache-control:max-age=600{vary}"), who)
    });
    lab
}

fn setting(value: &str) -> Value {
    json!([{ "when": { "path": "/a" }, "request_headers": { "set": { "X-Who": value } } }])
}

fn from(lab: &Lab, last: u8) -> String {
    lab.ask("e1", Ask::get("/a").from([192, 0, 2, last]).with("x-who:forged")).body()
}

#[test]
fn address_is_not_in_the_key_under_any_policy_but_vary_is_obeyed() {
    for behavior in [json!({}), json!({ "origin_request_policy": "CORS-S3Origin" })] {
        let lab = site(setting("${address}"), behavior.clone(), "");
        assert_eq!([from(&lab, 1), from(&lab, 2)], ["192.0.2.1", "192.0.2.1"]);
        assert_eq!(lab.ask("e1", Ask::get("/b").with("x-who:forged")).body(), "");
        let lab = site(setting("${address}"), behavior, "|vary:x-who");
        assert_eq!([1, 2, 1].map(|last| from(&lab, last)), ["192.0.2.1", "192.0.2.2", "192.0.2.1"]);
        assert_eq!(lab.origin.count(), 2);
    }
}

#[test]
fn rest_of_a_value_is_in_the_key() {
    let mut rules = setting("${scheme} ${country} ${address}");
    let beta = json!({ "when": { "cookie": { "beta": "1" } }, "request_headers": { "set": { "X-Who": "beta ${address}" } } });
    rules.as_array_mut().unwrap().push(beta);
    let lab = site(rules, json!({ "origin_request_policy": "CORS-S3Origin" }), "");
    assert_eq!(from(&lab, 1), "http ZZ 192.0.2.1");
    assert_eq!(lab.ask("e1", Ask::get("/a").over_tls()).body(), "https ZZ 192.0.2.1");
    assert_eq!(lab.ask("e1", Ask::get("/a").with("cookie:beta=1")).body(), "beta 192.0.2.1");
}

#[test]
fn origin_viewer_and_log_get_one_id_for_each_request() {
    let mut rules = setting("${request_id}");
    let echo = json!({ "response_headers": { "set": { "X-Id": "${request_id}" } } });
    rules.as_array_mut().unwrap().push(echo);
    let lab = site(rules, json!({}), "");
    let [miss, hit] = [1, 2].map(|number| {
        lab.set_dice(number);
        lab.get("e1", "/a")
    });
    assert_eq!(miss.body(), miss.header("x-id"));
    assert_eq!(hit.header("x-cache"), "Hit from shoal");
    assert_ne!(hit.header("x-id"), miss.header("x-id"));
    assert_eq!(**lab.accounts("e1")[0].request_id.as_ref().unwrap(), miss.body());
    assert_eq!(miss.header("x-amz-cf-id"), "");
}

#[test]
fn redirect_escapes_them() {
    let to = "${scheme}://www.${host}/${country}/$1?from=${address}";
    let lab = site(json!([{ "when": { "path": "/*" }, "redirect": { "to": to } }]), json!({}), "");
    let location = lab.get("e1", "/${host}?a").header("location");
    assert_eq!(location, "http://www.shop.example/ZZ/${host}?from=192.0.2.1&a");
}

#[test]
fn viewer_cannot_send_what_a_rule_sets_for_others_except_a_standard_header() {
    let set = json!({ "X-Who": "staff", "Accept-Language": "de" });
    let rules =
        json!([{ "when": { "address": "198.51.100.1" }, "request_headers": { "set": set } }]);
    let lab = site(rules, json!({}), "");
    lab.ask("e1", Ask::get("/a").with("x-who:staff|x_who:staff|accept-language:en")).body();
    let got = &lab.origin.seen()[0].headers;
    assert!(!got.contains_key("x-who") && !got.contains_key("x_who"), "{got:?}");
    assert_eq!(got["accept-language"], "en");
}
