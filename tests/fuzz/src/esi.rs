//! The ESI scanner, and the URLs of includes. The input is a template.

use model::{Authority, Path};
use policy::esi::{Part, Source, scan};

/// Texts are in order and not empty, and a template without markup is sent as it is.
pub fn check(input: &[u8]) {
    let authority = Authority::parse("shop.example").expect("a host");
    let base = Source { authority, path: Path::root() };
    let (mut end, mut bytes) = (0, 0);
    for part in scan(input) {
        match part {
            Part::Text(range) => {
                assert!(end <= range.start && range.start < range.end && range.end <= input.len());
                (end, bytes) = (range.end, bytes + range.len());
            }
            Part::Include(include) => {
                for source in
                    [include.src].iter().chain(&include.alt).filter_map(|it| base.join(it))
                {
                    let absolute = format!("http://{}{}", source.authority, source.path);
                    let again = base.join(&absolute).map(|it| it.authority);
                    assert_eq!(again, Some(source.authority), "{absolute}");
                }
            }
        }
    }
    if !input.windows(3).any(|window| window == b"esi") {
        assert_eq!(bytes, input.len());
    }
}
