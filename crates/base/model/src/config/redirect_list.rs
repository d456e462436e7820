//! Redirect lists: many URLs and patterns, each with its target.

mod index;
mod pattern;
mod query;
#[cfg(test)]
mod tests;

use std::fmt;
use std::ops::Not;

use serde::{Deserialize, Serialize, Serializer};

use crate::definition_name::DefinitionName;
use crate::limits::rules::{REDIRECT_LIST_BYTES_MAX, REDIRECTS_MAX};
use crate::misfit::Misfit;
use crate::name::Invalid;
use crate::rule::{REDIRECT_STATUSES, Target, permanent, yes};
use crate::url::{Host, Path, Url};

pub use index::{Found, Match, Redirects};
use pattern::Pattern;
pub use pattern::leading_name;
pub use query::is_campaign_parameter;

/// Redirects that a rule refers to by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RedirectList {
    /// The name by which rules refer to it.
    pub name: DefinitionName,
    /// The redirects. In a site's file, `file` names a CSV or `_redirects` file with them, and
    /// `csv_file` means the same.
    #[cfg_attr(feature = "schema", schema(value_type = Vec<ListedRedirect>, max_items = 200_000))]
    pub redirects: Redirects,
}

/// One redirect of a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListedRedirect {
    /// A path or URL. With a query it matches only that one; otherwise any query is kept. `*`
    /// stands for any characters, and `:name` for one segment or value.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub from: Source,
    /// A path or URL, which may have `:splat`, `:name` and `$1` to `$9`. None for an error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Target>,
    /// 301, 302, 303, 307 or 308, or an error such as 410.
    #[serde(default = "permanent", skip_serializing_if = "is_permanent")]
    #[cfg_attr(feature = "schema", schema(default = 301))]
    pub status: u16,
    /// Whether the request's query is appended.
    #[serde(default = "yes", skip_serializing_if = "Clone::clone")]
    #[cfg_attr(feature = "schema", schema(default = true))]
    pub keep_query: bool,
    /// Whether it applies at once, even if its rule has conditions on the response.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub force: bool,
}

/// What is redirected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub struct Source {
    /// The path, perhaps with a query.
    pub path: Path,
    /// The only host, if any; `*` stands for any characters.
    pub host: Option<Host>,
}

impl RedirectList {
    /// Bytes of its sources and targets.
    pub fn bytes(&self) -> usize {
        self.redirects.iter().map(ListedRedirect::bytes).sum()
    }

    pub(crate) fn check(&self) -> Result<(), Misfit> {
        let misfit = |problem| Err(Misfit { key: "redirects".into(), problem });
        let (all, bytes) = (&self.redirects, self.bytes());
        if all.len() > REDIRECTS_MAX || bytes > REDIRECT_LIST_BYTES_MAX {
            let count = all.len();
            return misfit(format!(
                "{count} of {bytes} bytes, expected at most 200,000 and 32 MiB"
            ));
        }
        if let Some([one, _]) = all.array_windows().find(|[one, next]| one.from >= next.from) {
            return misfit(format!("{} is in the list twice", one.from));
        }
        if let Some((row, problem)) = all.iter().find_map(|it| Some((it, it.check().err()?))) {
            return misfit(format!("{}: {problem}", row.from));
        }
        match all.crowded_source() {
            Some(from) => misfit(format!("{from}: over 1,000 sources have a * in its directory")),
            None => Ok(()),
        }
    }
}

impl ListedRedirect {
    /// Checks its status and target.
    pub fn check(&self) -> Result<(), Invalid> {
        let refuse = |expected| Err(Invalid::new("status", &self.status.to_string(), expected));
        match (&self.to, REDIRECT_STATUSES.contains(&self.status)) {
            (Some(to), true) if to.has_variable_host() => {
                Err(Invalid::new("target", to.as_str(), "no variable: a path keeps the host"))
            }
            (Some(_), true) => Ok(()),
            (None, true) => refuse("a target with it"),
            (None, false) if (400..=599).contains(&self.status) => Ok(()),
            (_, false) => {
                refuse("301, 302, 303, 307 or 308, or an error such as 410 without a target")
            }
        }
    }

    /// A placeholder in its target for which its source has no value.
    pub fn unknown_placeholder(&self) -> Option<String> {
        let names = Pattern::of(&self.from.path).map(|it| it.names).unwrap_or_default();
        pattern::numbered(self.to.as_ref()?, &names).1
    }

    /// Bytes of its source and target.
    pub fn bytes(&self) -> usize {
        let host = self.from.host.as_ref().map_or(0, |host| host.as_str().len());
        host + self.from.path.as_str().len() + self.to.as_ref().map_or(0, |to| to.as_str().len())
    }
}

impl Source {
    /// Parses a path, or a URL whose scheme and port do not matter.
    pub fn parse(given: &str) -> Result<Source, Invalid> {
        let refuse = |expected| Err(Invalid::new("source", given, expected));
        let source = if given.starts_with('/') {
            Source { path: Path::from_input(given)?, host: None }
        } else if given.contains("://") {
            Url::parse(given)
                .map(|url| Source { path: url.path, host: Some(url.authority.host) })?
        } else {
            return refuse("a path such as /old, or a URL such as https://shop.example/old");
        };
        match source.path.without_query().contains('*') && Pattern::of(&source.path).is_none() {
            true => refuse(
                "at most 32 segments and 9 wildcards or placeholders, and no placeholder after a *",
            ),
            false if source.path.query().is_some_and(|query| query.contains('*')) => {
                refuse("no * in the query: write :name for any value")
            }
            false => Ok(source),
        }
    }

    /// The same for all spellings that match the same requests.
    pub fn shape(&self) -> (Option<&Host>, String) {
        (self.host.as_ref(), pattern::shape(&self.path))
    }

    /// A path that it matches.
    pub fn example(&self) -> Path {
        Path::parse(&self.path.as_str().replace('*', "x")).unwrap_or_else(|_| self.path.clone())
    }
}

impl TryFrom<String> for Source {
    type Error = Invalid;
    fn try_from(given: String) -> Result<Source, Invalid> {
        Source::parse(&given)
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.host.iter().try_for_each(|host| write!(f, "https://{host}"))?;
        f.write_str(self.path.as_str())
    }
}

impl Serialize for Source {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

fn is_permanent(status: &u16) -> bool {
    *status == permanent()
}
