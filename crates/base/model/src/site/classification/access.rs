//! Two more columns for each key of a site, a behavior, an origin and a rule: whether it refuses
//! viewers, and whether it gives content other URLs.
//!
//! A test in `edge` crosses all [`refusals`] with all [`other_urls`].

mod fixtures;
mod table;

use crate::behavior::CacheBehavior;
use crate::distribution::Distribution;
use crate::origin::Origin;
use crate::rule::Rule;

/// The struct that a key belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Table {
    Site,
    Behavior,
    Origin,
    Rule,
}

/// A key, with one of its fixtures.
#[derive(Debug)]
pub struct Keyed<F: 'static> {
    /// Its struct.
    pub table: Table,
    /// Its name.
    pub key: &'static str,
    /// The fixture.
    pub fixture: &'static F,
}

/// A setting that keeps content from some viewers.
#[derive(Debug)]
pub struct Refusal {
    /// Keys of the table, in JSON. The test adds the path to those of a behavior or a rule.
    pub keys: &'static str,
    /// What a viewer needs to get the content.
    pub credential: Credential,
}

/// How an admitted request differs from a refused one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential {
    /// No request is admitted.
    Nothing,
    /// It comes from 198.51.100.1, which is in Switzerland.
    Address,
    /// It has TLS.
    Https,
    /// It has `X-Staff`, which the function `own` and the server `sso.example` want.
    Header,
    /// It has the password of the user `ann`.
    Password,
    /// It has a JWT for the audience `shop`.
    Token,
    /// Its connection has a client certificate.
    Certificate,
    /// It has cookies that a key of the group `players` has signed.
    Signature,
    /// It has the cookie of a solved challenge.
    Pass,
    /// It is the first with its `X-Client`.
    Quota,
    /// It is a `GET`, and no `POST` with a body.
    ReadOnly,
}

/// A setting under which a file has further URLs.
#[derive(Debug)]
pub struct OtherUrls {
    /// Keys of the table, in JSON.
    pub keys: &'static str,
    /// The file's own path.
    pub file: &'static str,
    /// The further URLs. `$file` stands for the path, `$encoded` for it as the value of a
    /// parameter, and `$directory` for the directory that it is in.
    pub urls: &'static [&'static str],
    /// Which refusals of the file hold there.
    pub guards: Guards,
}

/// Which of a file's refusals hold at another URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guards {
    /// All of them.
    All,
    /// All that are about reading it. Other methods, and their bodies, are for the URL itself.
    Reading,
    /// The same without rate limits and challenges, which count only the page.
    Fragment,
    /// All that are about reading it, except the function of its own behavior.
    Rewritten,
    /// Authentication and signatures. The site names the page for viewers whom others refuse.
    Credentials,
}

/// A struct whose keys all have these columns.
trait Classified: Sized + 'static {
    const TABLE: Table;
    const ROWS: &'static [Row];
}

/// One key.
struct Row {
    key: &'static str,
    refuses: &'static [Refusal],
    other_urls: &'static [OtherUrls],
}

/// The fixtures of all keys that refuse viewers.
pub fn refusals() -> Vec<Keyed<Refusal>> {
    fn of<T: Classified>() -> Vec<Keyed<Refusal>> {
        fixtures::<T, _>(|row| row.refuses)
    }
    [of::<Distribution>, of::<CacheBehavior>, of::<Origin>, of::<Rule>]
        .into_iter()
        .flat_map(|of| of())
        .collect()
}

/// The fixtures of all keys that give content other URLs.
pub fn other_urls() -> Vec<Keyed<OtherUrls>> {
    fn of<T: Classified>() -> Vec<Keyed<OtherUrls>> {
        fixtures::<T, _>(|row| row.other_urls)
    }
    [of::<Distribution>, of::<CacheBehavior>, of::<Origin>, of::<Rule>]
        .into_iter()
        .flat_map(|of| of())
        .collect()
}

fn fixtures<T: Classified, F>(column: fn(&Row) -> &'static [F]) -> Vec<Keyed<F>> {
    let of_row = |row: &'static Row| {
        column(row).iter().map(|fixture| Keyed { table: T::TABLE, key: row.key, fixture })
    };
    T::ROWS.iter().flat_map(of_row).collect()
}
