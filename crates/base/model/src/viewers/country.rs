//! Countries, by their codes of two letters (ISO 3166-1), and the restriction of a distribution to
//! some of them.

use serde::{Deserialize, Serialize};

use crate::name::{Invalid, checked_text};

/// All assigned codes, and `XK`, which databases use for Kosovo.
const ASSIGNED: &str = "AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ \
    BL BM BN BO BQ BR BS BT BV BW BY BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ \
    DE DJ DK DM DO DZ EC EE EG EH ER ES ET FI FJ FK FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP \
    GQ GR GS GT GU GW GY HK HM HN HR HT HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP KE KG KH KI \
    KM KN KP KR KW KY KZ LA LB LC LI LK LR LS LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP \
    MQ MR MS MT MU MV MW MX MY MZ NA NC NE NF NG NI NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM \
    PN PR PS PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG SH SI SJ SK SL SM SN SO SR SS ST SV SX \
    SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG UM US UY UZ VA VC VE VG VI VN VU \
    WF WS XK YE YT ZA ZM ZW";

/// A country code of two capital letters.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema), schema(value_type = String))]
#[cfg_attr(feature = "schema", schema(examples("CH")))]
#[serde(try_from = "String", into = "String")]
pub struct Country([u8; 2]);

impl Country {
    /// Parses two capital letters.
    pub fn parse(given: &str) -> Result<Country, Invalid> {
        let letters = <[u8; 2]>::try_from(given.as_bytes()).ok();
        let letters = letters.filter(|letters| letters.iter().all(u8::is_ascii_uppercase));
        let refuse = || Invalid::new("country", given, "two capital letters, such as CH");
        letters.map(Country).ok_or_else(refuse)
    }

    /// Its letters.
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).expect("both are ASCII letters")
    }

    /// Whether the code is assigned to a country.
    pub fn is_assigned(self) -> bool {
        ASSIGNED.split(' ').any(|code| code == self.as_str())
    }
}

checked_text!(Country);

/// The countries whose viewers may have the content of a site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct GeoRestriction {
    /// Whether the listed countries are allowed or blocked.
    #[serde(rename = "type")]
    pub kind: RestrictionType,
    /// ISO 3166-1 codes, such as `CH`.
    pub locations: Vec<Country>,
}

/// What the list of countries in a restriction means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum RestrictionType {
    /// Only viewers in these countries get content.
    Whitelist,
    /// Viewers in these countries get none.
    Blacklist,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_country_is_two_capital_letters() {
        assert_eq!(Country::parse("CH").unwrap().as_str(), "CH");
        for bad in ["", "C", "ch", "CHE", "C1", "ÄA"] {
            assert!(Country::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn assigned_codes_are_known() {
        assert_eq!(ASSIGNED.split(' ').count(), 249 + 1);
        assert!(ASSIGNED.split(' ').is_sorted());
        for (code, expect) in [("GB", true), ("UK", false), ("XK", true), ("ZZ", false)] {
            assert_eq!(Country::parse(code).unwrap().is_assigned(), expect, "{code}");
        }
    }
}
