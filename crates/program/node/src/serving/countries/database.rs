//! Countries and cities in a database of MaxMind's format (`.mmdb`).
//!
//! The format says nothing about the keys of a record, and each vendor has its own. A database in
//! which none of the known keys has a country is refused, since it would lift every geo
//! restriction.

use std::net::IpAddr;
use std::path::Path;

use anyhow::{Context, ensure};
use maxminddb::PathElement::{self, Key};
use maxminddb::{LookupResult, Reader};
use model::Country;
use placement::routing::Place;
use serde::de::IgnoredAny;

/// What precedes the metadata, which is within the last [`METADATA_BYTES_MAX`] of the file.
const MARKER: &[u8] = b"\xab\xcd\xefMaxMind.com";
const METADATA_BYTES_MAX: usize = 128 << 10;
/// Networks that are searched for a first country: a few milliseconds.
const SAMPLE_NETWORKS_MAX: usize = 100_000;

/// Where a record has its country code.
const COUNTRY_PATHS: [&[PathElement]; 4] = [
    // MaxMind and DB-IP: the country of the address, or else that of its owner.
    &[Key("country"), Key("iso_code")],
    &[Key("registered_country"), Key("iso_code")],
    // Flat records, as IPinfo has them.
    &[Key("country_code")],
    &[Key("country")],
];

type Record<'a> = LookupResult<'a, Vec<u8>>;

/// A database that has countries.
pub(super) struct Database(Reader<Vec<u8>>);

/// Whether a file is meant to be a database: by its name too, so that half of one is called that.
pub(super) fn is_database(file: &Path, content: &[u8]) -> bool {
    let end = &content[content.len().saturating_sub(METADATA_BYTES_MAX)..];
    let is_named_so = file.extension().is_some_and(|it| it.eq_ignore_ascii_case("mmdb"));
    end.windows(MARKER.len()).any(|part| part == MARKER) || (is_named_so && content.contains(&0))
}

impl Database {
    pub(super) fn open(content: Vec<u8>) -> anyhow::Result<Database> {
        let reader = Reader::from_source(content)
            .context("not a complete MaxMind database: download and unpack it again")?;
        let mut records = reader.networks(Default::default())?.take(SAMPLE_NETWORKS_MAX).flatten();
        ensure!(
            records.any(|record| country(&record).is_some()),
            "this database ({}) has no country.iso_code or country_code in its records: use one \
             with countries or cities",
            reader.metadata().database_type
        );
        Ok(Database(reader))
    }

    /// Follows every branch of the tree to its record, and reads the country there.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        let whole = self.0.networks(Default::default())?.try_for_each(|record| {
            let record = record?;
            record.decode_path::<IgnoredAny>(&[Key("country")])?;
            // Vendors write an unknown country as nothing, or as a dash.
            let has_code = |path: &&[PathElement]| {
                matches!(record.decode_path::<IgnoredAny>(path), Ok(Some(_)))
                    && !matches!(record.decode_path(path), Ok(Some("" | "-")))
            };
            let is_read = country(&record).is_some() || !COUNTRY_PATHS[..3].iter().any(has_code);
            ensure!(is_read, "a record has a country code that is not valid");
            Ok(())
        });
        whole.context("the database is damaged: download and unpack it again")
    }

    pub(super) fn country(&self, address: IpAddr) -> Option<Country> {
        country(&self.0.lookup(address.to_canonical()).ok()?)
    }

    /// The city of `address` if its record has one, and the prefix length of its network.
    pub(super) fn city(&self, address: IpAddr) -> Option<(Option<Place>, u8)> {
        let record = self.0.lookup(address).ok()?;
        let city = degrees(&record, "latitude").zip(degrees(&record, "longitude"));
        let length = record.network().ok()?.prefix();
        // An IPv4 network may be told as a part of ::/96.
        let length = if address.is_ipv4() && length > 32 { length - 96 } else { length };
        Some((city.and_then(|(north, east)| Place::at(north, east)), length))
    }
}

fn country(record: &Record) -> Option<Country> {
    COUNTRY_PATHS.iter().find_map(|path| Country::parse(record.decode_path(path).ok()??).ok())
}

/// Under `location` or at the top, as a double, a float or text.
fn degrees(record: &Record, key: &str) -> Option<f32> {
    [&[Key("location"), Key(key)][..], &[Key(key)]].into_iter().find_map(|path| {
        let double = record.decode_path::<f64>(path).ok().flatten().map(|it| it as f32);
        double
            .or_else(|| record.decode_path(path).ok()?)
            .or_else(|| record.decode_path::<&str>(path).ok()??.parse().ok())
    })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    const KNOWN: [u8; 4] = [200, 0, 0, 1];

    fn text(text: &str) -> Vec<u8> {
        [&[0x40 | text.len() as u8][..], text.as_bytes()].concat()
    }

    fn map(entries: &[(&str, Vec<u8>)]) -> Vec<u8> {
        let pairs = entries.iter().flat_map(|(key, value)| [text(key), value.clone()].concat());
        std::iter::once(0xe0 | entries.len() as u8).chain(pairs).collect()
    }

    /// A record as MaxMind writes it.
    pub(in crate::serving::countries) fn nested(country: &str) -> Vec<u8> {
        map(&[("country", map(&[("iso_code", text(country))]))])
    }

    /// A database with `record` for all IPv4 addresses that begin with a set bit, and nothing for
    /// the others (MaxMind DB file format 2.0).
    pub(in crate::serving::countries) fn database(record: &[u8]) -> Vec<u8> {
        // Two, four and eight bytes, of which one is written.
        let (short, number, long) =
            (|value| vec![0xa1, value], |value| vec![0xc1, value], |value| vec![1, 2, value]);
        // One node: addresses with a clear bit lead nowhere, others to the first record.
        let tree = [0, 0, 1, 0, 0, 17];
        let about = map(&[
            ("binary_format_major_version", short(2)),
            ("binary_format_minor_version", short(0)),
            ("build_epoch", long(1)),
            ("database_type", text("Test")),
            ("description", map(&[])),
            ("ip_version", short(4)),
            ("languages", vec![0, 4]),
            ("node_count", number(1)),
            ("record_size", short(24)),
        ]);
        [&tree[..], &[0; 16], record, MARKER, &about].concat()
    }

    #[test]
    fn countries_are_found_in_nested_and_flat_records() {
        for record in [
            nested("US"),
            map(&[("registered_country", map(&[("iso_code", text("US"))]))]),
            map(&[("country", text("United States")), ("country_code", text("US"))]),
            map(&[("country", text("US")), ("country_name", text("United States"))]),
        ] {
            let opened = Database::open(database(&record)).unwrap();
            assert_eq!(opened.country(KNOWN.into()), Country::parse("US").ok(), "{record:x?}");
            assert_eq!(opened.country([10, 0, 0, 1].into()), None);
        }
    }

    #[test]
    fn cities_are_found_in_nested_and_flat_records() {
        let double = |value: f64| [&[0x68][..], &value.to_be_bytes()].concat();
        let float = |value: f32| [&[4, 8][..], &value.to_be_bytes()].concat();
        let code = || ("country_code", text("CH"));
        let location = map(&[("latitude", double(47.5)), ("longitude", double(8.5))]);
        for record in [
            map(&[code(), ("location", location)]),
            map(&[code(), ("latitude", float(47.5)), ("longitude", float(8.5))]),
            map(&[code(), ("latitude", text("47.5")), ("longitude", text("8.5"))]),
        ] {
            let city = Database::open(database(&record)).unwrap().city(KNOWN.into());
            assert_eq!(city, Some((Place::at(47.5, 8.5), 1)), "{record:x?}");
        }
    }

    #[test]
    fn a_damaged_code_is_found_behind_a_good_one() {
        let good = nested("US");
        for (code, is_whole) in [("DE", true), ("", true), ("f1", false)] {
            let mut content = database(&[good.clone(), nested(code)].concat());
            // The branch for a clear bit leads to the first record, and the other to the second.
            (content[2], content[5]) = (17, 17 + good.len() as u8);
            assert_eq!(Database::open(content).unwrap().check().is_ok(), is_whole, "{code}");
        }
    }

    #[test]
    fn a_database_without_countries_is_refused() {
        for record in [map(&[("asn", text("AS64496"))]), map(&[("country", text("Germany"))])] {
            let error = Database::open(database(&record)).err().unwrap().to_string();
            assert!(error.starts_with("this database (Test) has no country"), "{error}");
        }
    }
}
