//! The port in a viewer's `Host`: the origin gets it, and it selects the copy.

use futures_util::{StreamExt, stream};
use http::{Method, Version};
use lab::{Ask, Lab, Reply};
use model::origin::HostHeader;
use model::policy::origin_request::ForwardedHeaders;
use model::{Authority, CustomErrorResponse, Path};

/// A mesh whose origin answers `/a` with the hosts that it was told.
fn echoing() -> Lab {
    let lab = Lab::three_tiers();
    lab.origin.by("/a", |seen| {
        assert!(!seen.headers.contains_key("shoal-port"));
        Reply::new("cache-control:max-age=60", &seen.hosts.join(" for "))
    });
    lab
}

fn at(host: &str) -> Ask {
    Ask::get("/a").at_host(host)
}

#[test]
fn only_the_default_port_of_the_scheme_is_dropped() {
    let lab = echoing();
    for (ask, expect) in [
        (at("shop.example:8080"), "shop.example:8080"),
        (at("shop.example").with("shoal-port:666"), "shop.example"),
        (at("shop.example:80"), "shop.example"),
        (at("shop.example:443"), "shop.example:443"),
        (at("shop.example:443").over_tls(), "shop.example"),
        (at("shop.example:80").over_tls(), "shop.example:80"),
    ] {
        assert_eq!(lab.ask("e1", ask).body(), expect);
    }
}

#[test]
fn port_reaches_the_origin_under_the_strictest_policy() {
    let lab = echoing();
    lab.configure(|shop| {
        shop.default_cache_behavior.origin_request_policy.headers = ForwardedHeaders::None;
    });
    let websocket = Ask::websocket(Version::HTTP_11, "/a", stream::empty().boxed());
    for ask in [Ask::get("/a"), Ask::with_method(Method::POST, "/a"), websocket] {
        assert_eq!(lab.ask("e1", ask.at_host("shop.example:81")).body(), "shop.example:81");
    }
}

#[test]
fn origin_with_its_own_host_gets_the_port_in_x_forwarded_host() {
    let lab = echoing();
    lab.configure(|shop| {
        shop.origins[0].host = Authority::parse("app:3000").ok().map(HostHeader::Named);
    });
    assert_eq!(lab.ask("e1", at("shop.example:81")).body(), "app:3000 for shop.example:81");
}

#[test]
fn error_page_is_fetched_for_the_viewers_port() {
    let lab = echoing();
    lab.configure(|shop| {
        shop.custom_error_responses = vec![CustomErrorResponse {
            error_code: 404,
            response_page_path: Path::parse("/a").ok(),
            response_code: Some(404),
            error_caching_min_ttl_seconds: 10,
        }];
    });
    lab.origin.on("/none", Reply::status(404, "", "none"));
    for host in ["shop.example:81", "shop.example"] {
        assert_eq!(lab.ask("e1", Ask::get("/none").at_host(host)).body(), host);
    }
}

#[test]
fn warming_a_url_with_a_port_fills_the_copy_for_that_port() {
    let lab = echoing();
    let edge = lab.edge("e1").clone();
    let warmed = lab.finish(async move {
        edge::warm(
            &edge,
            &model::Url::parse("http://shop.example:81/a").unwrap(),
            &Default::default(),
        )
        .await
    });
    assert_eq!(warmed.problem, "");
    let cached = |host| lab.ask("e1", at(host).with("cache-control:only-if-cached")).status();
    assert_eq!((cached("shop.example:81"), cached("shop.example")), (200, 504));
}
