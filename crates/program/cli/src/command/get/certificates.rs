//! `shoal get certificates`: the certificates that the mesh distributes to its edges.

use std::time::Duration;

use machine::Machine;
use manage::view::{CertificateStatus, Certificates};
use model::resource::Kind;

use crate::client::Globals;
use crate::command::get::{DEADLINE, retain_named};
use crate::command::when;
use terminal::output::{BAD, inline, paint};
use terminal::table::{Fit, Left, Table};

/// Below it, a renewal is shown in minutes.
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const NONE: &str = "\
no certificates in the mesh: import one with shoal import certificate, or have them ordered: a
site with certificate = \"auto\" gets one for each domain
Nodes may also have some in their own files ([[https.certificate]]), which are not listed here.
";

/// Runs the command.
pub(super) async fn run(name: Option<String>, globals: &Globals) -> anyhow::Result<()> {
    let mut found: Certificates = globals.admin.get("/v1/certificates", DEADLINE).await?;
    retain_named(&mut found.certificates, Kind::Certificate, name.as_deref(), |one| &one.name)?;
    globals.show(&found, || match found.certificates.as_slice() {
        [] => NONE.to_owned(),
        all => table(all, Machine.since_1970()),
    })
}

fn table(certificates: &[CertificateStatus], now: Duration) -> String {
    let mut table = Table::new([
        ("NAME", Fit),
        ("EXPIRES", Left(11)),
        ("RENEWAL", Left(11)),
        ("FOR", Fit),
        ("ISSUER", Fit),
    ]);
    certificates.iter().for_each(|one| add_row(&mut table, one, now));
    table.to_string()
}

fn add_row(table: &mut Table<5>, one: &CertificateStatus, now: Duration) {
    let day = |at: u64| {
        let date = when::date(Duration::from_secs(at));
        date.split(' ').take(3).collect::<Vec<_>>().join(" ")
    };
    let expires = one.expires.map_or_else(|| "not yet".to_owned(), day);
    let has_expired = one.expires.is_none_or(|expires| Duration::from_secs(expires) <= now);
    let expires = if has_expired { paint(BAD, expires) } else { expires };
    let renewal = match one.next_renewal {
        None => "by import".to_owned(),
        Some(at) if Duration::from_secs(at) <= now => "now".to_owned(),
        Some(at) if at < (now + DAY).as_secs() => {
            format!("in {} min", (at - now.as_secs()).div_ceil(60))
        }
        Some(at) => day(at),
    };
    table.row([
        one.name.clone(),
        expires,
        renewal,
        one.hosts.join(", "),
        inline(one.issuer.as_deref().unwrap_or("-")),
    ]);
    if let Some(error) = &one.last_error {
        table.line(paint(BAD, format!("  {error}")));
    }
    if !one.missing_on.is_empty() {
        table.line(paint(BAD, format!("  not served by {}", one.missing_on.join(", "))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_names_what_is_wrong_below() {
        let one = CertificateStatus {
            name: "shop".into(),
            origin: "imported".into(),
            hosts: vec!["shop.example".into(), "*.shop.example".into()],
            issued: Some(0),
            issuer: Some("Shop CA".into()),
            expires: Some(1_798_028_650),
            next_renewal: None,
            last_error: None,
            missing_on: vec!["edge-7".into()],
        };
        let shown = anstream::adapter::strip_str(&table(&[one], Duration::ZERO)).to_string();
        let expect = "NAME  EXPIRES      RENEWAL      FOR                           ISSUER\n\
            shop  23 Dec 2026  by import    shop.example, *.shop.example  Shop CA\n  \
            not served by edge-7\n";
        assert_eq!(shown, expect);
    }
}
