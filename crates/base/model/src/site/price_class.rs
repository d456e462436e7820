//! Price classes: some edges cost more than others, and a distribution can do without them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::name::Invalid;

/// The edges that serve a distribution, by CloudFront's names. An edge has a class, too: the first
/// one that includes it.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub enum PriceClass {
    /// The cheapest edges.
    #[serde(rename = "PriceClass_100")]
    Class100,
    /// Those, and dearer ones.
    #[serde(rename = "PriceClass_200")]
    Class200,
    /// All edges.
    #[default]
    #[serde(rename = "PriceClass_All")]
    All,
}

impl PriceClass {
    /// Whether this is the class of all edges, which is the default.
    pub fn is_all(&self) -> bool {
        *self == PriceClass::All
    }

    /// The class of an edge as its settings name it.
    pub const fn as_str(self) -> &'static str {
        match self {
            PriceClass::Class100 => "100",
            PriceClass::Class200 => "200",
            PriceClass::All => "all",
        }
    }
}

impl FromStr for PriceClass {
    type Err = Invalid;
    fn from_str(given: &str) -> Result<PriceClass, Invalid> {
        let all = [PriceClass::Class100, PriceClass::Class200, PriceClass::All];
        let found = all.into_iter().find(|class| class.as_str() == given);
        found.ok_or_else(|| Invalid::new("price class", given, "100, 200 or \"all\""))
    }
}

impl fmt::Display for PriceClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_class_includes_those_before_it() {
        let classes = ["100", "200", "all"].map(|class| class.parse::<PriceClass>().unwrap());
        assert!(classes.is_sorted() && classes[2].is_all());
        assert!("300".parse::<PriceClass>().unwrap_err().to_string().contains("100, 200"));
    }
}
