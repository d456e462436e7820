//! Warns when a file switches compression or HTTP/3 off merely by not naming it. `shoal serve` and the
//! console switch both on, and a file replaces the whole site.

use model::{Distribution, DistributionName};

use super::present::Present;

pub(super) fn warnings(
    sites: &[Distribution],
    unnamed: &[(DistributionName, String)],
    present: &Present,
) -> Vec<String> {
    let mut found = Vec::new();
    for new in sites {
        let Some(old) = present.known.get(&new.name) else { continue };
        let name = &new.name;
        let is_unnamed = |key: &str| unnamed.iter().any(|it| it.0 == *name && it.1 == key);
        let has_http3 = |site: &Distribution| site.http_version.unwrap_or_default().has_http3();
        if has_http3(old) && !has_http3(new) && is_unnamed("http_version") {
            found.push(format!(
                "{name}: HTTP/3 is switched off, since the file does not name it: to keep it, write \
                 http_version = \"http2and3\""
            ));
        }
        for (path, behavior) in new.behaviors().filter(|(_, it)| !it.compress) {
            let mut same =
                old.behaviors().filter(|(_, it)| it.path_pattern == behavior.path_pattern);
            if same.any(|(_, it)| it.compress) && is_unnamed(&format!("{path}.compress")) {
                found.push(format!(
                    "{name}: compression is switched off, since the file does not name it: to keep \
                     it, write {path}.compress = true"
                ));
            }
        }
    }
    found
}
