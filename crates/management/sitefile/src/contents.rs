//! Keys that name files: the mesh gets their content, since no node has the files themselves.
//! `ca_file` of an origin becomes its `roots`, `client_ca_file` a distribution's `client_roots`,
//! `file` of a page its `html`, and `pem_file` of a public key its `pem`.

use std::borrow::Cow;
use std::path::Path;

use model::limits::origins::STORED_PAGES_BYTES_MAX;
use text::pem;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::sources::Sources;

/// What is wrong with the value of a key.
#[derive(Debug)]
pub struct Unusable {
    /// The path of the key.
    pub key: String,
    /// What is wrong, and what is expected.
    pub problem: String,
}

/// Puts the content of these files into `root`, the table of a site's file.
pub(super) fn read(root: &mut DeTable<'_>, sources: Sources<'_>) -> Result<(), Unusable> {
    for (at, distribution) in tables(root, "distribution") {
        insert(distribution, ("client_ca_file", "client_roots"), sources, read_roots)
            .map_err(|bad| bad.within(&format!("distribution[{at}]")))?;
        for (page_at, page) in tables(distribution, "pages") {
            insert(page, ("file", "html"), sources, read_page)
                .map_err(|bad| bad.within(&format!("distribution[{at}].pages[{page_at}]")))?;
        }
        for (origin_at, origin) in tables(distribution, "origins") {
            insert(origin, ("ca_file", "roots"), sources, read_roots)
                .map_err(|bad| bad.within(&format!("distribution[{at}].origins[{origin_at}]")))?;
        }
    }
    for (at, key) in tables(root, "public_key") {
        insert(key, ("pem_file", "pem"), sources, |path| read_pem(path, |_| None))
            .map_err(|bad| bad.within(&format!("public_key[{at}]")))?;
    }
    Ok(())
}

impl Unusable {
    pub(super) fn within(self, table: &str) -> Unusable {
        Unusable { key: format!("{table}.{}", self.key), ..self }
    }
}

fn read_page(path: &Path) -> Result<String, String> {
    text::read(path, STORED_PAGES_BYTES_MAX).map_err(|error| error.to_string())
}

fn read_roots(path: &Path) -> Result<String, String> {
    read_pem(path, check_roots)
}

fn read_pem(path: &Path, flaw: fn(&str) -> Option<&'static str>) -> Result<String, String> {
    let content = text::read(path, pem::BYTES_MAX).map_err(|error| error.to_string())?;
    if let Some(flaw) = flaw(&content) {
        return Err(flaw.into());
    }
    pem::normalize(&content).map_err(|error| format!("{}: {error}", path.display()))
}

fn check_roots(content: &str) -> Option<&'static str> {
    if content.contains("PRIVATE KEY-----") {
        Some("the file has a private key, expected only certificates")
    } else if !content.contains("-----BEGIN CERTIFICATE-----") {
        Some("the file has no certificate in PEM")
    } else {
        None
    }
}

/// Replaces the key `from` of `table`, which names a file, by the key `to` with its content.
fn insert(
    table: &mut DeTable<'_>,
    (from, to): (&str, &'static str),
    sources: Sources<'_>,
    read: fn(&Path) -> Result<String, String>,
) -> Result<(), Unusable> {
    let Some((name, file)) = table.remove_entry(from) else { return Ok(()) };
    let unusable = |problem: String| Unusable { key: from.to_owned(), problem };
    if table.contains_key(to) {
        return Err(unusable(format!("write either {from} or {to}")));
    }
    let path = file.get_ref().as_str();
    let path = path.ok_or_else(|| unusable("expected the name of a file".into()))?;
    let path = sources.path(path).map_err(unusable)?;
    let content = read(&path).map_err(unusable)?;
    let key = Spanned::new(name.span(), Cow::Borrowed(to));
    table.insert(key, Spanned::new(file.span(), DeValue::String(Cow::Owned(content))));
    Ok(())
}

/// The tables in the list `key` of `table`; none if it is something else.
pub(super) fn tables<'a, 'i>(
    table: &'a mut DeTable<'i>,
    key: &str,
) -> impl Iterator<Item = (usize, &'a mut DeTable<'i>)> {
    let list = match table.get_mut(key).map(Spanned::get_mut) {
        Some(DeValue::Array(list)) => Some(list),
        Some(_) | None => None,
    };
    let values = list.into_iter().flat_map(|list| list.iter_mut()).enumerate();
    values.filter_map(|(at, value)| match value.get_mut() {
        DeValue::Table(table) => Some((at, table)),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use crate::site::Site;

    const SITE: &str = "[[distribution]]\nname = \"a\"\n[[distribution.origins]]\n\
        domain_name = \"app\"\nca_file = \"ca.pem\"\n";

    #[test]
    fn the_mesh_gets_the_certificates_and_not_the_name_of_their_file() {
        let home = tempfile::tempdir().unwrap();
        let parse = |content: &str| {
            std::fs::write(home.path().join("ca.pem"), content).unwrap();
            let site = Site::parse_beside(SITE, home.path());
            site.map(|site| site.distribution[0].origins[0].roots.clone().unwrap())
                .map_err(|mistake| mistake.to_string())
        };
        let good = "-----BEGIN CERTIFICATE-----\nMA==\n-----END CERTIFICATE-----\n";
        assert_eq!(parse(good).as_deref(), Ok(good));
        let saved = format!("\u{feff}{}", good.replace('\n', "\r\n").trim_end().repeat(2));
        assert_eq!(parse(&saved), Ok(good.repeat(2)));
        for (content, expect) in [
            ("", "5:11: distribution[0].origins[0].ca_file: the file has no certificate"),
            (&format!("{good}-----BEGIN PRIVATE KEY-----"), "expected only certificates"),
            (&good.repeat(1000), "expected at most 32768"),
        ] {
            let mistake = parse(content).unwrap_err();
            assert!(mistake.contains(expect), "{mistake}");
        }
        std::fs::remove_file(home.path().join("ca.pem")).unwrap();
        let mistake = Site::parse_beside(SITE, home.path()).unwrap_err().to_string();
        assert!(mistake.contains("ca.pem: No such file"), "{mistake}");
    }
}
