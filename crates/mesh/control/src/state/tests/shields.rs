//! The regions whose shields ask an origin.

use model::origin::ShieldChoice;

use super::*;

#[test]
fn a_region_is_remembered_as_long_as_an_origin_needs_it() {
    let mut log = Log::formed();
    let put = |name: &str, shield| {
        let mut one = distribution(name, &[&format!("{name}.example")]);
        one.origins[0].domain_name = format!("{name}.internal");
        one.origins[0].shield = shield;
        Command::put(one)
    };
    let place = |server: &str, region: &str| Command::PlaceShields {
        server: server.into(),
        region: region.parse().unwrap(),
    };
    log.say(put("shop", Some(ShieldChoice::Auto))).unwrap();
    log.say(put("blog", None)).unwrap();
    log.say(place("shop.internal:80", "eu")).unwrap();
    log.say(place("blog.internal:80", "us")).unwrap();
    let region = |log: &Log, server| log.state.nearest(server).map(ToString::to_string);
    assert_eq!(region(&log, "shop.internal:80"), Some("eu".into()));
    assert_eq!(region(&log, "blog.internal:80"), None, "that key is for `auto`");
    log.say(put("shop", None)).unwrap();
    log.say(put("blog", Some(ShieldChoice::Auto))).unwrap();
    log.say(place("blog.internal:80", "us")).unwrap();
    assert_eq!(region(&log, "shop.internal:80"), None);
    assert_eq!(region(&log, "blog.internal:80"), Some("us".into()));
}
