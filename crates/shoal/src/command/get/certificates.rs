//! `shoal get certificates`: the certificates that the mesh distributes to its edges.

use std::process::ExitCode;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use manage::view::{CertificateStatus, Certificates};

use crate::client::Globals;
use crate::command::get::DEADLINE;
use crate::command::when;
use node::host::Machine;
use terminal::output::{BAD, DIM, paint};

/// Below it, a renewal is shown in minutes.
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

const NONE: &str = "\
no certificates in the mesh: import one with shoal import certificate, or have them ordered: a
distribution with certificate = \"auto\" gets one for each alias
Nodes may also have some in their own files ([[https.certificate]]), which are not listed here.
";

/// Runs the command.
pub(super) async fn run(globals: &Globals) -> anyhow::Result<ExitCode> {
    let answer =
        globals.admin.expect(Method::GET, "/v1/certificates", Bytes::new(), DEADLINE).await?;
    let found: Certificates = globals.admin.read(&answer)?;
    globals.show(&found, || match found.certificates.as_slice() {
        [] => NONE.to_owned(),
        all => table(all, Machine.since_1970()),
    })?;
    Ok(ExitCode::SUCCESS)
}

fn table(certificates: &[CertificateStatus], now: Duration) -> String {
    let width = certificates.iter().map(|one| one.name.len()).max().unwrap_or_default().max(4);
    let header = format!("{:<width$}  {:<11}  {:<11}  FOR", "NAME", "EXPIRES", "RENEWAL");
    let mut text = format!("{}\n", paint(DIM, header));
    for one in certificates {
        text.push_str(&row(one, width, now));
    }
    text
}

fn row(one: &CertificateStatus, width: usize, now: Duration) -> String {
    let day = |at: u64| {
        let date = when::date(Duration::from_secs(at));
        date.split(' ').take(3).collect::<Vec<_>>().join(" ")
    };
    let expires = format!("{:<11}", one.expires.map_or_else(|| "not yet".to_owned(), day));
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
    let hosts = one.hosts.join(", ");
    let mut text = format!("{:<width$}  {expires}  {renewal:<11}  {hosts}\n", one.name);
    if let Some(error) = &one.last_error {
        text.push_str(&format!("  {}\n", paint(BAD, error)));
    }
    if !one.missing_on.is_empty() {
        let missing = format!("not served by {}", one.missing_on.join(", "));
        text.push_str(&format!("  {}\n", paint(BAD, missing)));
    }
    text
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
            expires: Some(1_798_028_650),
            next_renewal: None,
            last_error: None,
            missing_on: vec!["edge-7".into()],
        };
        let shown = anstream::adapter::strip_str(&row(&one, 6, Duration::ZERO)).to_string();
        let expect = "shop    23 Dec 2026  by import    shop.example, *.shop.example\n  \
            not served by edge-7\n";
        assert_eq!(shown, expect);
    }
}
