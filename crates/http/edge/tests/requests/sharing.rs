//! Generated origins, viewers and orders, on three nodes with the defaults and with each preset. No
//! viewer gets what the origin has meant only for somebody else.

use std::sync::Arc;

use lab::{Ask, Gate, Lab, Reply, Seen, Viewer};
use parking_lot::Mutex;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};
use sitefile::{Preset, preset_names};

const USERS: [&str; 3] = ["ann", "bob", "cat"];
const NOBODY: &str = "nobody";

const CONTROLS: [&str; 13] = [
    "",
    "cache-control:max-age=60",
    "cache-control:public",
    "cache-control:public, max-age=60",
    "cache-control:public, max-age=60, immutable",
    "cache-control:s-maxage=60",
    "cache-control:s-maxage=60, stale-while-revalidate=600",
    "cache-control:max-age=60, must-revalidate",
    "cache-control:public, no-cache",
    "cache-control:private, max-age=60",
    "cdn-cache-control:max-age=60",
    "surrogate-control:max-age=60",
    "expires:Sun, 01 Jan 1995 00:00:00 GMT",
];

/// Each with a path that fits it.
const TYPES: [(&str, &str); 6] = [
    ("text/html", "/account"),
    ("application/json", "/api/me"),
    ("image/png", "/wp-content/me.png"),
    ("text/javascript", "/_next/static/app-0123456789abcdef.js"),
    ("application/zip", "/export.zip"),
    ("video/mp2t", "/video/segment-1.ts"),
];

/// How the origin knows its users.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Login {
    Session,
    Password,
    Key,
}

/// What it gives to others.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Strangers {
    Status(u16),
    /// A version of their own.
    Other,
    /// The body that users get, but not their headers.
    Same,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Validator {
    None,
    Tag,
    Date,
    /// The date of the script, which is the same for all users. Apache answers conditions by it.
    ScriptDate,
}

#[derive(Clone, Copy, Debug)]
struct Resource {
    content_type: &'static str,
    path: &'static str,
    control: &'static str,
    login: Login,
    strangers: Strangers,
    validator: Validator,
    /// Whether its body differs for each request.
    has_nonce: bool,
}

/// Viewers who ask at once, after a pause. Each is an index into [`USERS`], or a stranger.
#[derive(Clone, Debug)]
struct Crowd {
    pause_seconds: u64,
    viewers: Vec<(usize, Option<usize>)>,
}

impl Login {
    fn header(self) -> (&'static str, &'static str) {
        match self {
            Login::Session => ("cookie", "session="),
            Login::Password => ("authorization", "Basic "),
            Login::Key => ("x-api-key", ""),
        }
    }
}

impl Resource {
    fn is_page(&self) -> bool {
        ["text/html", "application/json"].contains(&self.content_type)
    }

    fn reply(&self, seen: &Seen) -> Reply {
        let (name, prefix) = self.login.header();
        let shown = seen.headers.get(name).and_then(|it| it.to_str().unwrap().strip_prefix(prefix));
        let user = shown.unwrap_or(NOBODY);
        let owner = match (self.strangers, user) {
            (Strangers::Status(status), NOBODY) => {
                return Reply::status(status, "location:/login|content-type:text/html", "refused");
            }
            (Strangers::Same, _) => NOBODY,
            _ => user,
        };
        let nonce = if self.has_nonce { seen.earlier } else { 0 };
        // The validators of a page stand for its data alone. Strangers get the oldest file.
        let number = USERS.iter().position(|it| *it == owner).filter(|_| !self.is_page());
        let version = number.map_or(0, |it| it + 1);
        let date = format!("Sat, 01 Jan 1994 0{version}:00:00 GMT");
        let (validator, is_known) = match self.validator {
            Validator::None => (String::new(), false),
            Validator::ScriptDate => {
                let date = "last-modified:Sat, 01 Jan 1994 00:00:00 GMT".to_owned();
                if seen.headers.contains_key("if-modified-since") {
                    return Reply::status(304, &date, "");
                }
                (date, false)
            }
            Validator::Tag => {
                let tag = format!("\"{version}\"");
                (
                    format!("etag:{tag}"),
                    seen.headers.get("if-none-match").is_some_and(|it| it == &tag),
                )
            }
            Validator::Date => {
                let since = seen.headers.get("if-modified-since");
                (
                    format!("last-modified:{date}"),
                    since.is_some_and(|it| it.as_bytes() >= date.as_bytes()),
                )
            }
        };
        if is_known {
            return Reply::status(304, self.control, "");
        }
        let lines = [
            self.control,
            &validator,
            &format!("content-type:{}|x-user:{user}", self.content_type),
        ]
        .into_iter()
        .filter(|it| !it.is_empty())
        .collect::<Vec<_>>()
        .join("|");
        Reply::new(&lines, &format!("for {owner} {nonce}"))
    }

    fn ask(&self, user: Option<usize>) -> Ask {
        let ask = Ask::get(self.path).from([198, 51, 100, user.map_or(0, |it| it as u8 + 1)]);
        let (name, prefix) = self.login.header();
        match user {
            Some(user) => ask.with(&format!("{name}:{prefix}{}", USERS[user])),
            None => ask,
        }
    }

    fn check(&self, user: Option<usize>, viewer: &Viewer, has_lifetime: bool) {
        let own = user.map_or(NOBODY, |it| USERS[it]);
        let got = format!("{} {}", viewer.header("x-user"), viewer.body());
        let is_foreign = |other: &&str| *other != own && got.contains(other);
        assert!(!USERS.iter().any(is_foreign), "{own} has got: {got}");
        if user.is_none() {
            if let Strangers::Status(status) = self.strangers {
                assert_eq!(viewer.status(), status);
            }
            return;
        }
        assert_eq!(viewer.status(), 200, "{own} has got: {got}");
        let is_asset = !self.is_page() && self.content_type != "application/zip";
        if !has_lifetime && !is_asset && self.strangers != Strangers::Same {
            assert!(viewer.body().contains(own), "{own} has got: {got}");
        }
    }
}

fn resource() -> impl Strategy<Value = Resource> {
    let logins = select(&[Login::Session, Login::Password, Login::Key][..]);
    let refusals = [302, 401, 403, 404].map(Strangers::Status);
    let strangers = select([&refusals[..], &[Strangers::Other; 3], &[Strangers::Same; 2]].concat());
    let validators =
        select(&[Validator::None, Validator::Tag, Validator::Date, Validator::ScriptDate][..]);
    let parts = (select(&TYPES[..]), select(&CONTROLS[..]), logins, strangers, validators);
    (parts, prop::bool::weighted(0.2)).prop_map(|(parts, has_nonce)| {
        let ((content_type, path), control, login, strangers, validator) = parts;
        Resource { content_type, path, control, login, strangers, validator, has_nonce }
    })
}

fn crowds() -> impl Strategy<Value = Vec<Crowd>> {
    let viewer = (0..3_usize, prop::option::weighted(0.7, 0..USERS.len()));
    let crowd = (select(&[0, 0, 0, 2, 70, 700][..]), prop::collection::vec(viewer, 1..4))
        .prop_map(|(pause_seconds, viewers)| Crowd { pause_seconds, viewers });
    prop::collection::vec(crowd, 2..7)
}

fn policies() -> impl Strategy<Value = Value> {
    let listed = json!({ "headers": { "whitelist": ["X-Api-Key", "Authorization"] } });
    select(vec![json!({}), json!({}), listed, json!("AllViewer")])
}

fn run(preset: Option<Preset>, policy: &Value, is_flat: bool, file: Resource, crowds: &[Crowd]) {
    let nodes = ["n1", "n2", "n3"].map(|name| format!("{name} eu edge,regional,shield"));
    let (lab, edges) = match is_flat {
        true => (Lab::of(&nodes.each_ref().map(String::as_str)), ["n1", "n2", "n3"]),
        false => (Lab::three_tiers(), ["e1"; 3]),
    };
    lab.configure(|site| {
        site.origins[0].id = "origin".into();
        *site = sitefile::with_defaults(site.clone(), preset).unwrap();
        let mut keys = serde_json::to_value(&*site).unwrap();
        keys["default_cache_behavior"]["origin_request_policy"] = policy.clone();
        *site = serde_json::from_value(keys).unwrap();
    });
    let gate = Arc::new(Mutex::new(Gate::default()));
    let held = gate.clone();
    lab.origin.otherwise(move |seen| match seen.target == file.path {
        true => file.reply(seen).held_at(&held.lock()),
        false => Reply::status(404, "", ""),
    });
    let states_lifetime =
        ["max-age", "s-maxage", "expires"].iter().any(|it| file.control.contains(it));
    for crowd in crowds {
        lab.wait(crowd.pause_seconds);
        let current = Gate::default();
        *gate.lock() = current.clone();
        let send = |&(edge, user): &(usize, _)| (user, lab.ask(edges[edge], file.ask(user)));
        let viewers = Vec::from_iter(crowd.viewers.iter().map(send));
        current.open();
        lab.run();
        for _ in 0..10 {
            if viewers.iter().any(|(_, viewer)| viewer.waits()) {
                lab.wait(1);
                lab.run();
            }
        }
        for (user, viewer) in &viewers {
            file.check(*user, viewer, states_lifetime || preset.is_some());
        }
    }
}

fn presets() -> impl Strategy<Value = Preset> {
    let read = |name| serde_json::from_value(Value::String(name)).unwrap();
    select(Vec::from_iter(preset_names().into_iter().map(read)))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(600))]

    #[test]
    fn nobody_gets_what_is_meant_for_another_viewer_with_the_defaults(
        policy in policies(), is_flat: bool, file in resource(), crowds in crowds(),
    ) {
        run(None, &policy, is_flat, file, &crowds);
    }

    #[test]
    fn nobody_gets_what_is_meant_for_another_viewer_with_a_preset(
        preset in presets(), policy in policies(), is_flat: bool, file in resource(),
        crowds in crowds(),
    ) {
        run(Some(preset), &policy, is_flat, file, &crowds);
    }
}
