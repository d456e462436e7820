//! The countries of viewers, from the node's own file or else the mesh's: a MaxMind database, or a
//! table of address prefixes.
//!
//! The first node looks up the viewer's country, and sends it along with the request. A node whose
//! own file cannot be read does not start, since it would not know any viewer's country. Later, a new
//! version is used as soon as it is complete; one that cannot be read changes nothing.

mod database;
mod table;

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Context;
use arc_swap::ArcSwap;
use machine::Machine;
use model::limits::COUNTRIES_BYTES_MAX;
use model::{Country, Tier};
use offload::spawn_blocking;
use placement::routing::Place;
use policy::CountryTable;
use ports::Countries;

use crate::config::Config;
use crate::data::mesh_files;
use database::Database;

const LOOK_EVERY: Duration = Duration::from_secs(5);

/// The countries in a file, if there is one.
pub struct Atlas {
    edition: ArcSwap<Edition>,
}

/// A version of the file: when it was changed, its length, and its content.
#[derive(Default)]
struct Edition {
    file: Option<PathBuf>,
    /// Whether that is the mesh's, which may come and go.
    is_optional: bool,
    changed: Option<(SystemTime, u64)>,
    table: Table,
}

#[derive(Default)]
#[expect(clippy::large_enum_variant, reason = "a node has one")]
enum Table {
    #[default]
    Missing,
    Prefixes(CountryTable),
    MaxMind(Database),
}

impl Countries for Atlas {
    fn of(&self, viewer: IpAddr) -> Option<Country> {
        self.edition.load().table.of(viewer)
    }

    fn are_known(&self) -> bool {
        self.edition.load().changed.is_some()
    }
}

impl Atlas {
    /// Where an address is, and how many of its leading bits the answer depends on.
    pub(crate) fn place(&self, address: IpAddr) -> Option<(Place, u8)> {
        self.edition.load().table.place(address.to_canonical())
    }

    /// Reads the file of a node. Only those that see viewers or their resolvers read the mesh's.
    pub(crate) fn of_node(config: &Config) -> anyhow::Result<Arc<Atlas>> {
        let atlas = Atlas::read(config.countries_file.as_deref())?;
        let needs_any =
            config.tiers.is_none_or(|it| it.contains(Tier::Edge)) || config.dns.is_some();
        if config.countries_file.is_none() && needs_any {
            let file = Some(mesh_files::countries_path(&config.data_dir));
            atlas.edition.store(Arc::new(Edition {
                file,
                is_optional: true,
                ..Edition::default()
            }));
            // A damaged copy is fetched again.
            drop(atlas.look());
        }
        Ok(atlas)
    }

    /// Reads `file`.
    pub fn read(file: Option<&Path>) -> anyhow::Result<Arc<Atlas>> {
        let named = |file: &Path| format!("http.countries_file {}", file.display());
        let edition = file.map(|file| Edition::read(file).with_context(|| named(file)));
        let edition = ArcSwap::from_pointee(edition.transpose()?.unwrap_or_default());
        Ok(Arc::new(Atlas { edition }))
    }

    /// Uses the file of `other` from now on.
    pub(crate) fn replace(&self, other: &Atlas) {
        self.edition.store(other.edition.load_full());
    }

    /// Reads the file again whenever it has changed. Never returns.
    pub(crate) async fn keep(self: Arc<Atlas>) {
        let mut told: Option<String> = None;
        loop {
            Machine.tick(LOOK_EVERY).await;
            let atlas = self.clone();
            let looked = spawn_blocking(move || atlas.look()).await;
            let error = looked.unwrap_or_else(|error| Err(error.into())).err();
            let error = error.map(|error| format!("{error:#}"));
            if let Some(error) = error.as_ref().filter(|error| told.as_ref() != Some(error)) {
                tracing::warn!(error, "new countries not read: the last ones stay");
            }
            told = error;
        }
    }

    /// Reads the file if it has changed. Blocks.
    pub(crate) fn look(&self) -> anyhow::Result<()> {
        let known = self.edition.load_full();
        let Some(file) = &known.file else { return Ok(()) };
        let is_optional = known.is_optional;
        let now = if is_optional && !file.try_exists()? { None } else { Some(changed(file)?) };
        if now != known.changed {
            let read = now.map(|_| Edition::read(file).with_context(|| file.display().to_string()));
            let read = read.transpose()?.unwrap_or_default();
            let edition = Edition { file: Some(file.clone()), is_optional, ..read };
            // A reload may have named another file meanwhile.
            self.edition.compare_and_swap(&known, Arc::new(edition));
            tracing::info!(file = %file.display(), "new countries read");
        }
        Ok(())
    }
}

/// Checks all of a file, which takes seconds for a database of cities.
pub fn check(file: &Path) -> anyhow::Result<()> {
    match Edition::read(file)?.table {
        Table::MaxMind(database) => database.check(),
        Table::Missing | Table::Prefixes(_) => Ok(()),
    }
}

fn changed(file: &Path) -> anyhow::Result<(SystemTime, u64)> {
    let about = fs::metadata(file)?;
    Ok((about.modified()?, about.len()))
}

impl Edition {
    fn read(file: &Path) -> anyhow::Result<Edition> {
        let changed = Some(changed(file)?);
        let content = text::read_bytes(file, COUNTRIES_BYTES_MAX).map_err(|error| error.cause)?;
        let table = match database::is_database(file, &content) {
            true => Table::MaxMind(Database::open(content)?),
            false => Table::Prefixes(table::parse(&text::decode(&content)?)?),
        };
        Ok(Edition { file: Some(file.to_owned()), is_optional: false, changed, table })
    }
}

impl Table {
    /// A city, if the file has cities, and otherwise the country.
    fn place(&self, address: IpAddr) -> Option<(Place, u8)> {
        let country = || self.of(address).and_then(Place::of_country);
        match self {
            Table::Missing => None,
            Table::Prefixes(table) => Some((country()?, table.length_at(address))),
            Table::MaxMind(database) => {
                let (city, length) = database.city(address)?;
                Some((city.or_else(country)?, length))
            }
        }
    }

    fn of(&self, viewer: IpAddr) -> Option<Country> {
        match self {
            Table::Missing => None,
            Table::Prefixes(table) => table.of(viewer),
            Table::MaxMind(database) => database.country(viewer),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::database::tests::{database, nested};
    use super::*;

    #[test]
    fn a_table_is_read_and_its_mistakes_name_file_line_and_what_was_expected() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("countries.csv");
        let read_as = |text: &str| {
            fs::write(&file, text).unwrap();
            Atlas::read(Some(&file))
        };
        let countries = read_as("\u{feff}# ours\r\n127.0.0.2/32,CH\r\n").unwrap();
        assert_eq!(countries.of([127, 0, 0, 2].into()), Country::parse("CH").ok());
        assert_eq!(countries.of([127, 0, 0, 3].into()), None);
        for (text, words) in
            [("\n127.0.0/24,CH\n", "line 2: expected a prefix like"), ("", "no rows")]
        {
            let error = format!("{:#}", read_as(text).err().unwrap());
            assert!(error.contains("countries.csv") && error.contains(words), "{error}");
        }
        fs::remove_file(&file).unwrap();
        let error = format!("{:#}", Atlas::read(Some(&file)).err().unwrap());
        assert!(error.contains("countries.csv"), "{error}");
        assert!(!Atlas::read(None).unwrap().are_known());
    }

    #[test]
    fn a_database_is_replaced_while_it_is_used_but_not_by_half_of_one() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("countries.mmdb");
        fs::write(&file, database(&nested("CH"))).unwrap();
        let atlas = Atlas::read(Some(&file)).unwrap();
        let of = |first| atlas.of([first, 0, 0, 1].into()).map(|found| found.to_string());
        assert_eq!([of(10), of(200)], [None, Some("CH".into())]);
        let next = database(&nested("DE"));
        fs::write(&file, &next[..next.len() - 9]).unwrap();
        assert!(atlas.look().is_err() && of(200) == Some("CH".into()));
        fs::write(&file, &next[..30]).unwrap();
        let error = format!("{:#}", atlas.look().unwrap_err());
        assert!(error.contains("not a complete MaxMind database"), "{error}");
        fs::write(&file, [&next[..], b" "].concat()).unwrap();
        atlas.look().unwrap();
        assert_eq!(of(200), Some("DE".into()));
    }

    #[test]
    fn a_database_of_cities_fits_and_a_file_above_the_limit_does_not() {
        use std::os::unix::fs::FileExt;
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cities.mmdb");
        let (file, small) = (fs::File::create(&path).unwrap(), database(&nested("CH")));
        // The tree and its record at the start, the metadata at the end, and a hole in between.
        file.write_all_at(&small, 0).unwrap();
        file.write_all_at(&small, 130_000_000).unwrap();
        let atlas = Atlas::read(Some(&path)).unwrap();
        assert_eq!(atlas.of([200, 0, 0, 1].into()), Country::parse("CH").ok());
        file.set_len(COUNTRIES_BYTES_MAX as u64 + 1).unwrap();
        let error = format!("{:#}", Atlas::read(Some(&path)).err().unwrap());
        assert!(error.ends_with("cities.mmdb: too large: the limit is 512 MiB"), "{error}");
    }
}
