//! Every refusal in the table of keys, at every other URL that a key gives a file, in every spelling
//! for which the origin sends that file. A stranger never gets the file, the holder of the credential
//! does, and nobody gets its old content after a purge of its plain URL.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use folder_fixture::Folder;
use http::Method;
use lab::{Ask, Lab, Reply};
use model::classification::access::{
    Credential, Guards, Keyed, OtherUrls, Refusal, Table, other_urls, refusals,
};
use model::{Path, percent};
use policy::rules::challenge::{Challenge, Step};
use serde_json::{Value, json};

use super::access::restricted;
use super::folders::reply;
use super::guards::cookies;
use super::servers::Server;
use super::signed_paths::link;

const FILES: [&str; 4] =
    ["/staff/plan.html", "/staff/index.html", "/staff/plan.png", "/staff/404.html"];
const TEMPLATE: &str = r#"<esi:include src="/staff/plan.html" onerror="continue"/>"#;
/// The lab has a certificate for it.
const SECURE_HOST: &str = "secure.example";
const MARK: &str = "secret-";
const STRANGER: [u8; 4] = [203, 0, 113, 1];
const HOLDER: [u8; 4] = [198, 51, 100, 1];
/// `{"alg":"HS256"}` and `{"exp":9000000000,"aud":"shop"}`.
const TOKEN: &str = "eyJhbGciOiJIUzI1NiJ9.eyJleHAiOjkwMDAwMDAwMDAsImF1ZCI6InNob3AifQ.good";

/// What replaces `/staff/` in a path, and whether a purge of the plain URL covers that. Purges tell
/// upper from lower case, as most origins do.
const SPELLINGS: [(&str, bool); 9] = [
    ("/staff/", true),
    ("//staff/", true),
    ("/staff%2F", true),
    ("/pub/..%2Fstaff/", true),
    ("/staff\\", true),
    ("/staff;a/", true),
    ("/pub/..;/staff/", true),
    ("/pub//..%2F..%2Fstaff/", true),
    ("/STAFF/", false),
];

#[test]
fn every_url_has_the_guards_and_purges_of_its_file_in_a_folder() {
    let folder = Folder::new().unwrap();
    folder.write("/page.txt", TEMPLATE).unwrap();
    folder.write("/_redirects", "/row /staff/plan 200\n/gone /staff/plan.html 404").unwrap();
    check_all(&Arc::new(Origin::new(Files::Folder(folder))));
}

#[test]
fn every_url_has_the_guards_and_purges_of_its_file_at_nginx_and_s3() {
    check_models([Server::Nginx, Server::S3]);
}

#[test]
fn every_url_has_the_guards_and_purges_of_its_file_at_tomcat_and_iis() {
    check_models([Server::Tomcat, Server::Iis]);
}

#[test]
fn every_url_has_the_guards_and_purges_of_its_file_at_node_and_rfc() {
    check_models([Server::Node, Server::Rfc]);
}

fn check_models(servers: [Server; 2]) {
    for server in servers {
        check_all(&Arc::new(Origin::new(Files::Model(server))));
    }
}

fn check_all(origin: &Arc<Origin>) {
    for urls in &other_urls() {
        if urls.key == "domain_name" && !matches!(origin.files, Files::Folder(_)) {
            continue;
        }
        let working = working_urls(origin, urls);
        let has_url =
            |url: &&str| working.iter().any(|(it, _)| *it == url.replace("$directory", "/staff/"));
        assert!(urls.key != "domain_name" || urls.fixture.urls.iter().all(has_url), "{working:?}");
        let has_no_index =
            matches!(origin.files, Files::Model(Server::S3)) && urls.key == "origins";
        assert_eq!(working.is_empty(), has_no_index, "{} at {}", urls.key, origin.name());
        for refusal in refusals().iter().filter(|it| holds(it, urls.fixture.guards)) {
            check(origin, refusal, urls, &working);
        }
    }
}

/// A URL, and whether a purge of the plain one covers it.
type Url = (String, bool);

/// The URLs at which a site without any refusal has the file.
fn working_urls(origin: &Arc<Origin>, urls: &Keyed<OtherUrls>) -> Vec<Url> {
    let lab = lab(origin, None, urls);
    let mut all = Vec::new();
    for (spelling, is_purged) in SPELLINGS {
        let file = urls.fixture.file.replace("/staff/", spelling);
        for template in urls.fixture.urls {
            let url =
                template.replace("$file", &file).replace("$encoded", &percent::component(&file));
            let url = url.replace("$directory", spelling);
            let is_new = all.iter().all(|(known, _)| *known != url);
            if is_new && body(&lab, get(&url)).contains(MARK) {
                all.push((url, is_purged));
            }
        }
    }
    all
}

fn holds(refusal: &Keyed<Refusal>, guards: Guards) -> bool {
    use Credential::{Certificate, Pass, Password, Quota, ReadOnly, Signature, Token};
    let credential = refusal.fixture.credential;
    match guards {
        Guards::All => true,
        Guards::Reading => credential != ReadOnly,
        Guards::Rewritten => credential != ReadOnly && refusal.key != "functions",
        Guards::Fragment => ![ReadOnly, Pass, Quota].contains(&credential),
        Guards::Credentials => {
            [Password, Token, Certificate, Signature].contains(&credential)
                || refusal.key == "forward_auth"
        }
    }
}

fn check(origin: &Arc<Origin>, refusal: &Keyed<Refusal>, urls: &Keyed<OtherUrls>, working: &[Url]) {
    let lab = lab(origin, Some(refusal), urls);
    let credential = refusal.fixture.credential;
    let file = urls.fixture.file;
    let case = format!("{} with {} at {}", refusal.fixture.keys, urls.fixture.keys, origin.name());
    let old = origin.content();
    if credential == Credential::Quota {
        body(&lab, get(file));
    }
    for (url, _) in working {
        // What the holder gets is in every cache then.
        if let Some(request) = holder(&lab, credential, url) {
            let got = body(&lab, request);
            assert!(got.contains(&old), "the holder gets {got:?} for {url}: {case}");
        }
        let got = body(&lab, stranger(credential, url));
        assert!(!got.contains(MARK), "a stranger gets {url}: {case}");
        if credential == Credential::Password && url.starts_with('/') {
            let plain = lab.ask("e1", get(url).at_host(SECURE_HOST));
            assert_eq!(plain.header("www-authenticate"), "", "over plain HTTP, {url}: {case}");
            assert!(!plain.body().contains(MARK), "a stranger gets {url} at {SECURE_HOST}: {case}");
        }
    }
    if !matches!(origin.files, Files::Folder(_)) && restricts_viewers(&lab) {
        add_first_site(&lab);
        let got = body(&lab, get(file).at_host("192.0.2.1"));
        assert!(!got.contains(MARK), "a stranger gets {file} from the first site: {case}");
    }
    origin.change();
    lab.purge_as_operator(file);
    for (url, _) in working.iter().filter(|(_, is_purged)| *is_purged) {
        let Some(request) = holder(&lab, credential, url) else { return };
        let got = body(&lab, request);
        assert!(got.contains(&origin.content()), "{url} is {got:?} after the purge: {case}");
    }
}

fn restricts_viewers(lab: &Lab) -> bool {
    lab.world("e1").ledger.state().distributions().any(|site| site.restricts_viewers())
}

/// Adds what `shoal serve` makes for the same origin.
fn add_first_site(lab: &Lab) {
    let shop = lab.world("e1").ledger.state().distributions().next().unwrap().clone();
    let mut first = model::Distribution::of_origin("site".parse().unwrap(), "http://a").unwrap();
    let id = first.origins[0].id.clone();
    first.origins[0] = model::Origin { id, ..shop.origins[0].clone() };
    let unrelated = serde_json::json!([{ "when": { "path": "/.git/*" }, "block": true }]);
    first.rules = serde_json::from_value(unrelated).unwrap();
    lab.log(control::Command::put(first));
    lab.catch_up_all();
}

fn body(lab: &Lab, request: Ask) -> String {
    lab.ask("e1", request).body()
}

fn with_method(method: Method, url: &str) -> Ask {
    let (_, host, target) = model::url::split(url);
    let request = match url.starts_with('/') {
        true => Ask::with_method(method, url),
        false => Ask::with_method(method, target).at_host(host),
    };
    request.with("accept:text/html").from(STRANGER)
}

fn get(url: &str) -> Ask {
    with_method(Method::GET, url)
}

fn stranger(credential: Credential, url: &str) -> Ask {
    match credential {
        Credential::ReadOnly => {
            with_method(Method::POST, url).body(ports::Body::from_bytes("cvv=123".into()))
        }
        _ => get(url),
    }
}

fn holder(lab: &Lab, credential: Credential, url: &str) -> Option<Ask> {
    static CLIENTS: AtomicUsize = AtomicUsize::new(0);
    let request = get(url);
    Some(match credential {
        Credential::Nothing => return None,
        Credential::Address => request.from(HOLDER),
        Credential::Https => request.over_tls(),
        Credential::Header => request.with("x-staff:1"),
        // ann:good
        Credential::Password => request.with("authorization:Basic YW5uOmdvb2Q="),
        Credential::Token => request.with(&format!("authorization:Bearer {TOKEN}")),
        Credential::Certificate => request.with_certificate(),
        Credential::Signature => match policy::access::in_path(url) {
            Some((_, rest)) => get(&link("*", rest)),
            None => request.with(&cookies("*")),
        },
        Credential::Pass => request.with(&pass(lab)),
        Credential::Quota => request.with(&format!("x-client:{}", CLIENTS.fetch_add(1, Relaxed))),
        Credential::ReadOnly => request,
    })
}

/// The cookie that a browser earns by solving the challenge.
fn pass(lab: &Lab) -> String {
    let world = lab.world("e1");
    let state = world.ledger.state();
    let challenge = Challenge {
        secret: state.secret(),
        distribution: state.distributions().next().unwrap(),
        viewer: model::Viewer::at(STRANGER.into()),
        now: world.date(),
    };
    let (page, _) = challenge.page(&Path::root());
    let token = page.split_once("data-token=\"").unwrap().1.split('"').next().unwrap();
    let solve = |nonce: u32| {
        let path = Path::parse(&format!("/?token={token}&nonce={nonce}")).unwrap();
        let Step::Solved(cookie, _) = challenge.step(&path, &Default::default()) else {
            return None;
        };
        Some(format!("cookie:{}", cookie.to_str().unwrap().split(';').next()?))
    };
    (0..).find_map(solve).unwrap()
}

/// A site with the keys of `urls`, in which `refusal` guards exactly their file.
fn lab(origin: &Arc<Origin>, refusal: Option<&Keyed<Refusal>>, urls: &Keyed<OtherUrls>) -> Lab {
    let lab = restricted(|shop| {
        shop.cache_behaviors.clear();
        let mut site = serde_json::to_value(&*shop).unwrap();
        merge(&mut site, json!({ "rules": [], "challenge": { "difficulty_bits": 1 } }));
        site["client_roots"] = "-----BEGIN CERTIFICATE-----".into();
        let keys: Value = serde_json::from_str(urls.fixture.keys).unwrap();
        match urls.table {
            Table::Site => merge(&mut site, keys),
            Table::Behavior => merge(&mut site["default_cache_behavior"], keys),
            Table::Origin => merge(&mut site["origins"][0], keys),
            Table::Rule => site["rules"].as_array_mut().unwrap().push(keys),
        }
        site["aliases"].as_array_mut().unwrap().push(SECURE_HOST.into());
        if let Some(refusal) = refusal {
            add_refusal(&mut site, refusal, urls.fixture.file);
        }
        *shop = serde_json::from_value(site).unwrap();
    });
    lab.stop_recording();
    lab.origin.by("/auth", |seen| match seen.headers.contains_key("x-staff") {
        true => Reply::new("", ""),
        false => Reply::status(401, "", ""),
    });
    let origin = origin.clone();
    lab.origin.otherwise(move |seen| origin.respond(&seen.target));
    lab
}

fn add_refusal(site: &mut Value, refusal: &Keyed<Refusal>, file: &str) {
    let mut keys: Value = serde_json::from_str(refusal.fixture.keys).unwrap();
    match refusal.table {
        Table::Site => merge(site, keys),
        Table::Origin => merge(&mut site["origins"][0], keys),
        Table::Behavior => {
            let mut behavior = site["default_cache_behavior"].clone();
            keys["path_pattern"] = file.into();
            merge(&mut behavior, keys);
            site["cache_behaviors"] = json!([behavior]);
        }
        Table::Rule => {
            keys["when"]["path"] = file.into();
            site["rules"].as_array_mut().unwrap().push(keys);
        }
    }
}

fn merge(into: &mut Value, keys: Value) {
    match (into, keys) {
        (Value::Object(table), Value::Object(keys)) => {
            for (key, value) in keys {
                merge(table.entry(key).or_insert(Value::Null), value);
            }
        }
        (into, value) => *into = value,
    }
}

/// An origin that has [`FILES`], `/page.txt`, and the optimizer of Next.js.
struct Origin {
    files: Files,
    version: AtomicUsize,
}

enum Files {
    Folder(Folder),
    Model(Server),
}

impl Origin {
    fn new(files: Files) -> Origin {
        let origin = Origin { files, version: AtomicUsize::new(0) };
        origin.change();
        origin
    }

    fn name(&self) -> String {
        match &self.files {
            Files::Folder(_) => "a folder".to_owned(),
            Files::Model(server) => format!("{server:?}"),
        }
    }

    /// That of each file.
    fn content(&self) -> String {
        format!("{MARK}{}.", self.version.load(Relaxed))
    }

    fn change(&self) {
        self.version.fetch_add(1, Relaxed);
        if let Files::Folder(folder) = &self.files {
            FILES.iter().for_each(|file| folder.write(file, &self.content()).unwrap());
        }
    }

    fn respond(&self, target: &str) -> Reply {
        if let Some((_, query)) = target.split_once("/_next/image?url=") {
            return self.respond(&percent::decode_text(query.split('&').next().unwrap()).unwrap());
        }
        let server = match &self.files {
            Files::Folder(folder) => return reply(&folder.get(target, "").unwrap()),
            Files::Model(server) => *server,
        };
        let mut file = server.file(target);
        let path = percent::decode_text(target.split('?').next().unwrap()).unwrap();
        if path.ends_with(['/', '\\']) && !matches!(server, Server::S3) {
            file += "/index.html";
        }
        let (media_type, content) = match file.as_str() {
            "/page.txt" => ("text/plain", TEMPLATE.to_owned()),
            "/staff/plan.png" => ("image/png", self.content()),
            file if FILES.contains(&file) => ("text/html", self.content()),
            _ => return Reply::status(404, "", ""),
        };
        Reply::new(&format!("cache-control:public, max-age=60|content-type:{media_type}"), &content)
    }
}
