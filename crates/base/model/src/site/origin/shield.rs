//! Which shields stand before an origin.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::name::{Invalid, Region};

/// The shields that fetch from an origin for the whole mesh.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum ShieldChoice {
    /// Those of the region that reaches the origin fastest: `auto`.
    Auto,
    /// None: the owner in each region asks the origin itself: `off`.
    Off,
    /// Those of this region.
    In(Region),
    /// All shields, each for its share of the URLs: `*`, which is no name of a region.
    All,
}

impl ShieldChoice {
    fn as_str(&self) -> &str {
        match self {
            ShieldChoice::Auto => "auto",
            ShieldChoice::Off => "off",
            ShieldChoice::All => "*",
            ShieldChoice::In(region) => region.as_str(),
        }
    }
}

impl TryFrom<String> for ShieldChoice {
    type Error = Invalid;
    fn try_from(given: String) -> Result<Self, Invalid> {
        let expected = "\"auto\", \"off\", \"*\" or the name of a region";
        match given.as_str() {
            "auto" => Ok(ShieldChoice::Auto),
            "off" => Ok(ShieldChoice::Off),
            "*" => Ok(ShieldChoice::All),
            region => region
                .parse()
                .map(ShieldChoice::In)
                .map_err(|_| Invalid::new("shield", region, expected)),
        }
    }
}

impl From<ShieldChoice> for String {
    fn from(choice: ShieldChoice) -> String {
        choice.as_str().to_owned()
    }
}

impl fmt::Debug for ShieldChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
