//! Content: the pages of the simulated origin, and the body of each version and variant.
//!
//! A body only depends on page, version and variant. So a viewer can check byte for byte whether it
//! is complete, and which version it is. All versions of a page have different bodies, unless they
//! are empty.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use model::{Attributes, DistributionName, Host, Path, Secret, Tag, Tags};
use parking_lot::Mutex;

use crate::dice::Dice;
use crate::scenario::Level;
use crate::sites;

/// The secret of the mesh.
pub(crate) const SECRET: Secret = Secret::new(42);

/// How long the origin allows a page to be cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Keeping {
    /// Seconds of `max-age`.
    MaxAge(u32),
    /// `no-store`.
    Never,
}

/// How the end of a body is marked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Framing {
    /// By `Content-Length`.
    Length,
    /// By the last chunk: the length is unknown before.
    Chunked,
}

/// Whether a page has variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Variance {
    /// It has none.
    One,
    /// `Vary: x-variant`.
    ByField,
}

/// The validator of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Validator {
    /// A strong `ETag`.
    Tag,
    /// A `Last-Modified`, to the minute: two versions may have the same.
    Date,
    /// Nothing.
    None,
}

/// What is between the mesh and the origin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Front {
    /// Nothing.
    None,
    /// A cache of the origin's own, which sends the age of its responses.
    Cache,
}

/// Which part differs between versions of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Difference {
    /// From the first byte on.
    Throughout,
    /// Only in the second half: the length and the beginning are the same.
    AtTheEnd,
}

/// One URL of the simulated site.
#[derive(Clone, Debug)]
pub(crate) struct Page {
    /// What purges match.
    pub(crate) attributes: Attributes,
    /// How long it may be kept.
    pub(crate) keeping: Keeping,
    /// How the end of its body is marked.
    pub(crate) framing: Framing,
    /// Whether it has variants.
    pub(crate) variance: Variance,
    /// Its validator.
    pub(crate) validator: Validator,
    /// Which part differs between its versions.
    pub(crate) difference: Difference,
    /// Whether there is a cache in front of it.
    pub(crate) front: Front,
    /// Its `Surrogate-Key`.
    pub(crate) tag: Tag,
    /// How long the origin takes to answer.
    pub(crate) thinking: Duration,
    /// The approximate length of its body in bytes.
    pub(crate) bytes: usize,
    /// The size of the pieces in which it is sent.
    pub(crate) piece_bytes: usize,
}

impl Page {
    /// Its tag, as stored with a copy.
    pub(crate) fn tags(&self) -> Tags {
        Tags::of(&SECRET, [self.tag.as_str()].into_iter())
    }
}

/// The variants that viewers request.
pub(crate) const VARIANTS: [&str; 3] = ["plain", "dark", "large"];

/// Identifies one body. The variant is zero if the page has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Edition {
    /// The page's number.
    pub(crate) page: usize,
    /// The version, starting at 1.
    pub(crate) version: u64,
    /// An index into [`VARIANTS`].
    pub(crate) variant: usize,
}

/// The pages, and the bodies that were generated so far.
pub(crate) struct Site {
    /// All pages; the first ones are requested most.
    pub(crate) pages: Vec<Page>,
    made: Mutex<BTreeMap<Edition, Bytes>>,
}

/// The hosts of the site.
pub(crate) const HOSTS: [&str; 3] = ["shop.example", "www.shop.example", "blog.example"];
/// The distributions and their hosts.
pub(crate) const DISTRIBUTIONS: [(&str, &[&str]); 2] =
    [("shop", &["shop.example", "www.shop.example"]), ("blog", &["blog.example"])];
/// The number of tags.
const TAGS: usize = 4;
/// Its directories.
pub(crate) const DIRECTORIES: [&str; 3] = ["/", "/news/", "/news/old/"];
/// The validators of pages: mostly entity tags.
const VALIDATORS: [Validator; 6] = [
    Validator::Tag,
    Validator::Tag,
    Validator::Tag,
    Validator::Tag,
    Validator::Date,
    Validator::None,
];
/// The number of pages.
const PAGES: usize = 14;

impl Site {
    /// Generates a random site.
    pub(crate) fn draw(level: Level, dice: &mut Dice) -> Site {
        Site {
            pages: (0..PAGES).map(|number| page(level, number, dice)).collect(),
            made: Mutex::default(),
        }
    }

    /// Generates pages that stay fresh for a whole run, each in a distribution of its own.
    pub(crate) fn draw_many(level: Level, dice: &mut Dice) -> Site {
        let pages = (0..sites::SITES).map(|number| {
            let (page, distribution) = (page(level, number, dice), sites::name(number));
            let host = Host::parse(&format!("{distribution}.example")).expect("a host name");
            let attributes = Attributes { distribution, host, ..page.attributes };
            Page { attributes, keeping: Keeping::MaxAge(3_600), front: Front::None, ..page }
        });
        Site { pages: pages.collect(), made: Mutex::default() }
    }

    /// Generates so many small pages that stay fresh for a whole run.
    pub(crate) fn draw_lasting(count: usize, dice: &mut Dice) -> Site {
        let pages = (0..count).map(|number| {
            let page = page(Level::L0, number % PAGES, dice);
            let path = Path::parse(&format!("/lasting/{number}")).expect("a path");
            let attributes = Attributes { path, ..page.attributes };
            Page {
                attributes,
                keeping: Keeping::MaxAge(3_600),
                front: Front::None,
                bytes: 1_000,
                ..page
            }
        });
        Site { pages: pages.collect(), made: Mutex::default() }
    }

    /// The distributions with their hosts: [`DISTRIBUTIONS`], and those of further pages.
    pub(crate) fn distributions(&self) -> Vec<(DistributionName, Vec<Host>)> {
        let host = |host: &&str| Host::parse(host).expect("a host name");
        let usual = DISTRIBUTIONS.iter().map(|(name, hosts)| {
            (name.parse().expect("a DNS label"), hosts.iter().map(host).collect())
        });
        let pages = self.pages.iter().map(|page| &page.attributes);
        let further = pages.filter(|page| !HOSTS.contains(&page.host.as_str()));
        let further = further.map(|page| (page.distribution.clone(), vec![page.host.clone()]));
        usual.chain(further).collect()
    }

    /// The body of `edition`.
    pub(crate) fn body(&self, edition: Edition) -> Bytes {
        let mut made = self.made.lock();
        let page = &self.pages[edition.page];
        made.entry(edition).or_insert_with(|| write_body(edition, page)).clone()
    }

    /// The variant that is sent to a request for `variant`.
    pub(crate) fn variant_served(&self, page: usize, variant: usize) -> usize {
        match self.pages[page].variance {
            Variance::One => 0,
            Variance::ByField => variant,
        }
    }
}

fn page(level: Level, number: usize, dice: &mut Dice) -> Page {
    let host = dice.pick(&HOSTS);
    let directory = dice.pick(&DIRECTORIES);
    let owner = DISTRIBUTIONS.iter().find(|(_, hosts)| hosts.contains(host));
    let distribution = owner.map_or("shop", |(name, _)| *name);
    let attributes = Attributes {
        distribution: distribution.parse().expect("a DNS label"),
        host: Host::parse(host).expect("a host name"),
        path: Path::parse(&format!("{directory}{number}.html")).expect("a path"),
    };
    let max_age = *dice.pick(&[3_600, 3_600, 3_600, 1, 3]);
    let bytes = match dice.below(8) {
        0 => 0,
        1 => dice.within(100_000..=300_000),
        2..=4 if level == Level::L1 => dice.within(10_000..=60_000),
        _ => dice.within(1..=4_000),
    };
    Page {
        attributes,
        keeping: if dice.chance(8) { Keeping::Never } else { Keeping::MaxAge(max_age) },
        framing: if dice.chance(40) { Framing::Chunked } else { Framing::Length },
        variance: if dice.chance(20) { Variance::ByField } else { Variance::One },
        validator: *dice.pick(&VALIDATORS),
        front: if dice.chance(15) { Front::Cache } else { Front::None },
        tag: Tag::parse(&format!("product-{}", number % TAGS)).expect("a tag"),
        difference: if dice.chance(25) { Difference::AtTheEnd } else { Difference::Throughout },
        thinking: if dice.chance(35) { dice.millis(1_000..=2_000) } else { dice.millis(1..=30) },
        bytes,
        piece_bytes: (bytes / dice.within(2..=9)).clamp(1, 64 * 1024),
    }
}

/// A title line and random bytes, both unique to this edition. If versions only differ at the end,
/// they follow bytes that all versions share.
fn write_body(edition: Edition, page: &Page) -> Bytes {
    let Edition { page: number, version, variant } = edition;
    if page.bytes == 0 {
        return Bytes::new();
    }
    let (shared, bytes) = match page.difference {
        Difference::AtTheEnd => (page.bytes / 2, page.bytes),
        Difference::Throughout => (0, page.bytes + usize::try_from(version % 5).unwrap_or(0) * 37),
    };
    let mut body = Vec::with_capacity(bytes + 80);
    fill(&mut body, shared, Dice::new(number as u64));
    let title = format!("page {number}, version {version}, {}\n", VARIANTS[variant]);
    body.extend_from_slice(title.as_bytes());
    fill(&mut body, bytes, Dice::new(number as u64 ^ version << 16 ^ (variant as u64) << 56));
    body.truncate(bytes);
    body.into()
}

fn fill(body: &mut Vec<u8>, bytes: usize, mut noise: Dice) {
    while body.len() < bytes {
        body.extend_from_slice(&noise.roll().to_le_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_editions_have_a_body_in_common() {
        let site = Site::draw(Level::L1, &mut Dice::new(3));
        for page in (0..PAGES).filter(|page| site.pages[*page].bytes > 200) {
            let of = |version, variant| site.body(Edition { page, version, variant });
            assert_eq!(of(1, 0), of(1, 0));
            assert_ne!(of(1, 0), of(2, 0));
            assert_ne!(of(1, 0), of(1, 1));
            let starts_alike = of(1, 0)[..90] == of(2, 0)[..90];
            assert_eq!(starts_alike, site.pages[page].difference == Difference::AtTheEnd);
        }
    }
}
