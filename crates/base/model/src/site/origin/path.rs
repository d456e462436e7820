//! The path that an origin's content is below.

use serde::{Deserialize, Serialize};

use crate::name::{Invalid, checked_text};
use crate::url::Path;

/// A path that is put before that of every request to the origin: `/production`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[serde(try_from = "String", into = "String")]
pub struct OriginPath(Path);

impl OriginPath {
    /// Parses a path that begins with a slash and does not end with one.
    pub fn parse(given: &str) -> Result<OriginPath, Invalid> {
        let expected = "a path such as /production, without a slash at its end or a query";
        let refuse = || Invalid::new("origin path", given, expected);
        let fits = given.starts_with('/') && !given.ends_with('/') && !given.contains(['?', '#']);
        let path = fits.then(|| Path::parse(given).ok()).flatten();
        path.filter(|path| path.as_str() == given).map(OriginPath).ok_or_else(refuse)
    }

    /// The path as text.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

checked_text!(OriginPath);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_path_can_be_put_before_any_other() {
        for good in ["/production", "/a/b", "/a%20b"] {
            assert_eq!(OriginPath::parse(good).unwrap().as_str(), good);
        }
        for bad in ["", "/", "production", "/a/", "/a?b", "/a/../b", "/a b"] {
            assert!(OriginPath::parse(bad).is_err(), "{bad}");
        }
    }
}
