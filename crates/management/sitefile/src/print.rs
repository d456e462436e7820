//! Writes a resource as a section of a site's file. Applying that changes nothing.

use model::resource::Document;
use toml::Table;

use crate::brief::{Spelling, brief, section};
use crate::mesh::Mesh;
use crate::shortest::Writer;
use crate::written::Error;

/// The shortest section for `document`, which is stored in `mesh`.
pub fn print(document: &Document, spelling: Spelling, mesh: &Mesh) -> Result<String, Error> {
    let Some(site) = document.as_distribution() else {
        return section(document.kind().name(), Table::try_from(brief(document)?)?);
    };
    section(spelling.section(), spelling.apply(Writer::new(site, spelling, mesh)?.shortest()?))
}

/// The section with all its keys.
pub fn print_all(document: &Document, spelling: Spelling) -> Result<String, Error> {
    let Some(site) = document.as_distribution() else {
        return section(document.kind().name(), Table::try_from(document)?);
    };
    let whole = Writer::new(site, spelling, &Mesh::default())?.whole();
    section(spelling.section(), spelling.apply(whole))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Site;

    #[test]
    fn short_file_comes_back_as_it_was_written() {
        for keys in [
            "origin = \"http://localhost:3000 via=node-1\"\n",
            "origin = \"http://localhost:3000 via=*\"\n",
            "origin = \"https://app.example/v1\"\npreset = \"wordpress\"\n",
            "origin = [\"http://a weight=2\", \"http://b:3000 backup\"]\n",
            "domains = [\"a.example\"]\norigin = \"http://app\"\nhttps = true\n\n\
             [site.cache]\n\"/static/*\" = \"1d\"\n",
            "origin = \"http://app\"\npreset = \"video\"\n\n\
             [site.default_cache_behavior]\ntrusted_key_groups = [\"paying\"]\n\n\
             [[site.cache_behaviors]]\npath_pattern = \"/free/*\"\ntrusted_key_groups = []\n\n\
             [[site.cache_behaviors]]\npath_pattern = \"*.ts\"\n\n\
             [site.cache_behaviors.cache_policy]\ndefault_ttl_seconds = 86400\n",
            "origin = \"http://app\"\npreset = \"drupal\"\n\n\
             [site.default_cache_behavior.bypass]\ncookies = [\"mine\"]\n",
        ] {
            let text = format!("[[site]]\nname = \"a\"\n{keys}");
            let site = Site::parse(&text).unwrap().distribution.remove(0);
            assert_eq!(print(&site.into(), Spelling::Site, &Mesh::default()).unwrap(), text);
        }
    }
}
