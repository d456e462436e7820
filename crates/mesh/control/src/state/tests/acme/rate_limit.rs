//! Which hosts get a certificate when the CA limits them, and which may use the DNS.

use model::Zone;

use super::*;
use crate::orders::RateLimit;

const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// A week for 50 certificates: about 202 minutes.
const REFILL: u64 = 7 * DAY / 50;

/// A mesh with the zone `cdn.example.com`, and an edge of it that has a DNS hook.
struct Mesh {
    log: Log,
    first_issued: FirstIssued,
}

impl Mesh {
    /// With one distribution for each of `aliases`.
    fn new(directory: &str, aliases: impl IntoIterator<Item = String>) -> Mesh {
        let mut log = log(&["shop.example"]);
        log.say(Command::put(distribution("shop", &["shop.example"]))).unwrap();
        log.say(authority(directory)).unwrap();
        let zone = Zone { name: host("cdn.example.com"), ttl_seconds: 20 };
        log.say(Command::ServeZone(zone)).unwrap();
        let mut mesh = Mesh { log, first_issued: FirstIssued::default() };
        for (number, alias) in aliases.into_iter().enumerate() {
            mesh.add(&format!("d{number}"), &alias);
        }
        mesh
    }

    fn add(&mut self, name: &str, alias: &str) {
        let name = name.parse().unwrap();
        self.log.say(Command::put(Distribution { name, ..automatic_site(&[alias]) })).unwrap();
    }

    fn take(&mut self, date: u64) -> Option<String> {
        self.first_issued.observe(&self.log.state);
        let (claimant, first_issued) = (&claimant("x"), &self.first_issued);
        let edge = Edge { claimant, changes_dns: true, first_issued };
        let now = Now { date, moment: Moment::START };
        next::take(&self.log.state, &Watch::default(), now, edge).map(|take| take.host.to_string())
    }

    /// Completes every order that is due at `date`, and returns the hosts in that order.
    fn issue_all(&mut self, date: u64) -> Vec<String> {
        let mut hosts = Vec::new();
        while let Some(name) = self.take(date) {
            let claim = self.log.claim(&name, "x").unwrap();
            let (issued, expires) = (date - 3_600, date + 90 * DAY);
            let certificate =
                Certificate { issued, expires, ..certificate(CertificateOrigin::Ordered, &name) };
            let (host, key) = (host(&name), sealed());
            self.log.change(Change::Issue { host, claim, certificate, key }).unwrap();
            hosts.push(name);
        }
        hosts
    }
}

fn subdomains(count: usize) -> impl Iterator<Item = String> {
    (0..count).map(|number| format!("www{number}.example.com"))
}

fn is_in_zone(host: &str) -> bool {
    host.ends_with(".cdn.example.com")
}

#[test]
fn a_registered_domain_gets_50_certificates_and_then_one_in_202_minutes() {
    let mut mesh = Mesh::new(LETS_ENCRYPT, subdomains(52).chain(["www.example.org".to_owned()]));
    let issued = mesh.issue_all(DATE);
    assert_eq!(issued.iter().filter(|host| host.ends_with(".example.com")).count(), 50);
    assert!(issued.contains(&"www.example.org".to_owned()));
    assert!(!issued.iter().any(|host| is_in_zone(host)));
    assert_eq!(mesh.issue_all(DATE + REFILL - 1).len(), 0);
    assert_eq!(mesh.issue_all(DATE + REFILL).len(), 1);
}

#[test]
fn names_in_the_zone_leave_half_of_the_limit_to_aliases() {
    let mut mesh = Mesh::new(LETS_ENCRYPT, (0..40).map(|number| format!("site{number}.org")));
    assert_eq!(mesh.issue_all(DATE).iter().filter(|host| is_in_zone(host)).count(), 25);
    mesh.add("late", "www.example.com");
    assert_eq!(mesh.issue_all(DATE), ["www.example.com"]);
}

#[test]
fn another_ca_has_no_limit_by_default_and_aliases_come_first() {
    let issued = Mesh::new(DIRECTORY, subdomains(30)).issue_all(DATE);
    assert_eq!(issued.len(), 60);
    assert!(issued.is_sorted_by_key(|host| is_in_zone(host)), "{issued:?}");
}

#[test]
fn orders_in_progress_count_and_renewals_do_not() {
    let mut mesh = Mesh::new(DIRECTORY, subdomains(2));
    let mut authority = mesh.log.state.acme().authority().unwrap().clone();
    authority.certificates_per_domain_per_week = 1.try_into().ok();
    mesh.log.change(Change::Use { authority, eab_key: None }).unwrap();
    let claim = mesh.log.claim("www0.example.com", "y").unwrap();
    assert_eq!(mesh.take(DATE), None);
    mesh.log.issue("www0.example.com", claim).unwrap();
    assert_eq!(mesh.take(DATE + DAY), None);
    mesh.log.change(Change::Renew { host: host("www0.example.com") }).unwrap();
    assert_eq!(mesh.issue_all(DATE + 6 * DAY), ["www0.example.com"]);
    assert_eq!(mesh.issue_all(DATE + 8 * DAY), ["www1.example.com"]);
}

#[test]
fn the_registered_domain_follows_the_public_suffix_list() {
    for (name, domain) in [
        ("a.b.example.com", "example.com"),
        ("*.shop.example.co.uk", "example.co.uk"),
        ("example.co.uk", "example.co.uk"),
        ("www.me.duckdns.org", "me.duckdns.org"),
        ("www.example.xn--55qx5d.cn", "example.xn--55qx5d.cn"),
        // The list has the wildcard `*.ck`, and the exception `!www.ck`.
        ("a.example.co.ck", "example.co.ck"),
        ("a.www.ck", "www.ck"),
        ("a.example.unlisted", "example.unlisted"),
        ("co.uk", "co.uk"),
    ] {
        assert_eq!(RateLimit::domain_of(&host(name)), domain);
    }
}

#[test]
fn a_wildcard_in_the_zone_is_never_ordered() {
    let aliases = ["*.users.cdn.example.com", "*.example.com"].map(str::to_owned);
    let mut mesh = Mesh::new(DIRECTORY, aliases);
    let issued = mesh.issue_all(DATE);
    assert_eq!(
        issued.iter().filter(|host| host.starts_with('*')).collect::<Vec<_>>(),
        ["*.example.com"]
    );
    assert!(!next::allows_dns(&mesh.log.state, &host("d0.cdn.example.com")));
}

#[test]
fn a_first_certificate_is_late_if_the_ca_asks_to_wait_for_hours() {
    for (seconds, late) in [(2, 0), (3 * 3_600, 1)] {
        let mut log = log(&["a.example"]);
        let claim = log.claim("a.example", "x").unwrap();
        let (kind, reason, wait_seconds) = (Kind::Unready, "busy".into(), Some(seconds));
        let failure = Failure { at: DATE, kind, reason, wait_seconds };
        log.change(Change::Fail { host: host("a.example"), claim, failure }).unwrap();
        assert_eq!(next::late(&log.state, DATE), late);
    }
}
