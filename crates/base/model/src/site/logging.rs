//! Access logs: what nodes write down about each request of a viewer. Names are CloudFront's.

use serde::{Deserialize, Serialize};

use crate::limits::NAME_PATTERN_BYTES_MAX;
use crate::name::{Invalid, checked_text};

/// The access log of a site: files on each edge, or its standard output, as the node's own
/// settings say.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Logging {
    /// Whether requests are logged.
    #[serde(default = "yes")]
    #[cfg_attr(feature = "schema", schema(default = yes))]
    pub enabled: bool,
    /// Whether the log has viewers' cookies.
    #[serde(default)]
    pub include_cookies: bool,
    /// A prefix for the names of files, which may include directories.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(default = LogPrefix::default))]
    pub prefix: LogPrefix,
    /// The format of its lines.
    #[serde(default)]
    #[cfg_attr(feature = "schema", schema(default = LogFormat::default))]
    pub format: LogFormat,
}

fn yes() -> bool {
    true
}

/// The form of the lines in an access log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// CloudFront's standard logs.
    #[default]
    Cloudfront,
    /// A JSON object for each request.
    Json,
    /// The format of that name in Apache and nginx.
    Combined,
}

/// The beginning of a relative path, which leads nowhere else.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("shop/")))]
#[serde(try_from = "String", into = "String")]
pub struct LogPrefix(String);

impl LogPrefix {
    fn parse(given: &str) -> Result<LogPrefix, Invalid> {
        let ordinary = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte);
        let fits = given.len() <= NAME_PATTERN_BYTES_MAX
            && given.bytes().all(ordinary)
            && !given.starts_with('/')
            && !given.contains("//")
            && !given.split('/').any(|name| name.starts_with('.'));
        match fits {
            true => Ok(LogPrefix(given.to_owned())),
            false => {
                let expected =
                    "up to 128 of A-Z a-z 0-9 - _ . /, with names that begin with no dot";
                Err(Invalid::new("prefix", given, expected))
            }
        }
    }

    /// The prefix as written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

checked_text!(LogPrefix);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_leads_to_no_other_directory() {
        for good in ["", "shop", "shop/", "a/b/c-", "a.b/c"] {
            assert_eq!(LogPrefix::parse(good).unwrap().as_str(), good);
        }
        for bad in ["/etc/", "../x", "a/../b", "a/..", ".a", "a//b", "a/./b", "a b", "ä"] {
            assert!(LogPrefix::parse(bad).is_err(), "{bad}");
        }
    }
}
