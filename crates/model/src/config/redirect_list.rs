//! Redirect lists: many exact URLs, each with its target.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::definition_name::DefinitionName;
use crate::limits::rules::{REDIRECT_LIST_BYTES_MAX, REDIRECTS_MAX};
use crate::misfit::Misfit;
use crate::name::Invalid;
use crate::rule::{REDIRECT_STATUSES, Target, permanent};
use crate::url::{Host, Path, Url};

/// Redirects that a rule refers to by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RedirectList {
    /// The name by which rules refer to it.
    pub name: DefinitionName,
    /// The redirects. In a site's file, `csv_file` names a file with these columns.
    #[serde(deserialize_with = "sorted")]
    #[cfg_attr(feature = "schema", schema(max_items = 200_000))]
    pub redirects: Vec<ListedRedirect>,
}

/// One redirect of a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ListedRedirect {
    /// A path or URL. With a query it matches only that one; otherwise any query is kept.
    #[cfg_attr(feature = "schema", schema(value_type = String))]
    pub from: Source,
    /// A path or URL.
    pub to: Target,
    /// 301, 302, 303, 307 or 308.
    #[serde(default = "permanent", skip_serializing_if = "is_permanent")]
    #[cfg_attr(feature = "schema", schema(default = 301))]
    pub status: u16,
}

/// What is redirected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub struct Source {
    /// The path, perhaps with a query.
    pub path: Path,
    /// The only host, if any.
    pub host: Option<Host>,
}

impl RedirectList {
    /// The redirect of exactly `target`. One for `host` goes before one for all hosts.
    pub fn find(&self, host: &Host, target: &str) -> Option<&ListedRedirect> {
        let first = self.redirects.partition_point(|it| it.from.path.as_str() < target);
        let same = self.redirects[first..].iter().take_while(|it| it.from.path.as_str() == target);
        same.filter(|it| it.from.host.as_ref().is_none_or(|own| own == host)).last()
    }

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
        match all.iter().find(|it| !REDIRECT_STATUSES.contains(&it.status)) {
            Some(ListedRedirect { from, status, .. }) => misfit(format!(
                "{from} has the status {status}, expected 301, 302, 303, 307 or 308"
            )),
            None => Ok(()),
        }
    }
}

impl ListedRedirect {
    /// Bytes of its source and target.
    pub fn bytes(&self) -> usize {
        let host = self.from.host.as_ref().map_or(0, |host| host.as_str().len());
        host + self.from.path.as_str().len() + self.to.as_str().len()
    }
}

impl Source {
    /// Parses a path, or a URL whose scheme and port do not matter.
    pub fn parse(given: &str) -> Result<Source, Invalid> {
        let refuse = |expected| Err(Invalid::new("source", given, expected));
        if given.contains('*') {
            refuse("no *: a list has exact URLs, and a rule's `path` has wildcards")
        } else if given.starts_with('/') {
            Ok(Source { path: Path::from_input(given)?, host: None })
        } else if given.contains("://") {
            Url::parse(given).map(|url| Source { path: url.path, host: Some(url.authority.host) })
        } else {
            refuse("a path such as /old, or a URL such as https://shop.example/old")
        }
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

fn sorted<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ListedRedirect>, D::Error> {
    let mut all = Vec::<ListedRedirect>::deserialize(from)?;
    all.sort_by(|one, other| one.from.cmp(&other.from));
    Ok(all)
}

fn is_permanent(status: &u16) -> bool {
    *status == permanent()
}
