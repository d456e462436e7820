//! Request fields that limit forwarding: `CDN-Loop` (RFC 8586), `Max-Forwards` and `Expect` (RFC
//! 9110 §7.6.2 and §10.1.1).
//!
//! A loop is a request that passes the same distribution of this mesh twice. One distribution may
//! be the origin of another, so a request can pass the mesh once for each. `Connection` cannot
//! remove `CDN-Loop` (see `hop`).

use http::header::{EXPECT, HeaderName, HeaderValue, MAX_FORWARDS};
use http::{HeaderMap, Method};
use model::limits::CDN_LOOPS_MAX;
use model::{DistributionName, RequestHeaders};
use smallvec::SmallVec;

use crate::field;

/// Names the CDNs that a request has passed (RFC 8586 §2).
pub static CDN_LOOP: HeaderName = HeaderName::from_static("cdn-loop");
/// The parameter of a `CDN-Loop` member that names the distribution.
const DISTRIBUTION: &str = "distribution";

/// One pass of a request through a mesh, for one of its distributions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Passage {
    /// `ID; distribution=NAME`.
    member: SmallVec<[u8; 128]>,
    id_bytes: usize,
    /// Where the name begins.
    name_at: usize,
}

impl Passage {
    /// A pass through the mesh called `mesh` for `distribution`.
    pub fn new(mesh: &str, distribution: &DistributionName) -> Passage {
        let name = distribution.as_str().as_bytes();
        let mut member = SmallVec::new();
        let plain = |byte: u8| if byte.is_ascii_alphanumeric() { byte } else { b'-' };
        match mesh.is_ascii() {
            true => member.extend(mesh.bytes().map(plain)),
            false => member.extend(mesh.chars().map(|it| u8::try_from(it).map_or(b'-', plain))),
        }
        member.extend_from_slice(b".shoal");
        let id_bytes = member.len();
        member.extend_from_slice(b"; ");
        member.extend_from_slice(DISTRIBUTION.as_bytes());
        member.push(b'=');
        let name_at = member.len();
        member.extend_from_slice(name);
        Passage { member, id_bytes, name_at }
    }

    /// Whether a request with these fields has already passed this distribution, or has passed the
    /// mesh more often than any honest chain of distributions requires.
    pub fn is_repeated_in(&self, request: &HeaderMap) -> bool {
        let ours = || field::all_members(request, &CDN_LOOP).filter(|member| self.is_by_us(member));
        ours().any(|member| self.is_ours(member)) || ours().count() >= CDN_LOOPS_MAX
    }

    /// The `CDN-Loop` member for this pass, to be added to the forwarded request.
    pub fn field_value(&self) -> HeaderValue {
        HeaderValue::from_bytes(&self.member).expect("labels and punctuation are a value")
    }

    fn is_by_us(&self, member: &[u8]) -> bool {
        let id = member.split(|byte| *byte == b';').next().unwrap_or_default();
        id.trim_ascii().eq_ignore_ascii_case(&self.member[..self.id_bytes])
    }

    fn is_ours(&self, member: &[u8]) -> bool {
        let mut parameters = member.split(|byte| *byte == b';').skip(1);
        parameters.any(|parameter| {
            let mut sides = parameter.splitn(2, |byte| *byte == b'=');
            let name = sides.next().unwrap_or_default().trim_ascii();
            let value = sides.next().unwrap_or_default().trim_ascii();
            name.eq_ignore_ascii_case(DISTRIBUTION.as_bytes())
                && value.eq_ignore_ascii_case(&self.member[self.name_at..])
        })
    }
}

/// Whether a request may be forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// Yes.
    Onward,
    /// No: we answer it as its final recipient.
    Here,
}

/// Reads `Max-Forwards` and decrements it. It applies only to `OPTIONS` and `TRACE`, and is ignored
/// when it is not a number (RFC 9110 §7.6.2).
pub fn count_forward(method: &Method, request: &mut RequestHeaders) -> Reach {
    if !matches!(*method, Method::OPTIONS | Method::TRACE) {
        return Reach::Onward;
    }
    let left =
        field::only(request, &MAX_FORWARDS).and_then(|value| field::number(value.as_bytes()));
    match left {
        None => Reach::Onward,
        Some(0) => Reach::Here,
        Some(left) => {
            request.insert(MAX_FORWARDS, HeaderValue::from(left - 1));
            Reach::Onward
        }
    }
}

/// Whether we can meet a request's `Expect`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    /// There is none, or it is `100-continue`, which is met when the body is read.
    Met,
    /// It is unknown (RFC 9110 §10.1.1): the answer is a 417.
    Unknown,
}

/// Reads and removes `Expect`, which applies only to this hop once it is met here.
#[inline]
pub fn meet_expectation(request: &mut RequestHeaders) -> Expectation {
    if !request.contains_key(EXPECT) {
        return Expectation::Met;
    }
    let is_known = |member: &[u8]| member.eq_ignore_ascii_case(b"100-continue");
    let is_met = field::all_members(request, &EXPECT).all(is_known);
    if !is_met {
        return Expectation::Unknown;
    }
    request.remove(EXPECT);
    Expectation::Met
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::fields;

    fn passage(mesh: &str, distribution: &str) -> Passage {
        Passage::new(mesh, &distribution.parse().unwrap())
    }

    #[test]
    fn a_passage_is_a_cdn_id_with_a_parameter() {
        // RFC 8586 §2.
        assert_eq!(passage("prod", "shop").field_value(), "prod.shoal; distribution=shop");
        assert_eq!(passage("my mesh;", "shop").field_value(), "my-mesh-.shoal; distribution=shop");
    }

    #[test]
    fn a_request_that_passed_this_distribution_is_recognised() {
        // RFC 8586 §2.
        let here = passage("prod", "shop");
        for (line, expect) in [
            ("", false),
            ("cdn-loop:", false),
            ("cdn-loop:other.cdn; distribution=shop", false),
            ("cdn-loop:other.cdn, prod.shoal; distribution=shop", true),
            ("cdn-loop:other.cdn|cdn-loop:prod.shoal;distribution=shop", true),
            ("cdn-loop:PROD.Shoal ; a=b ; Distribution = shop", true),
            ("cdn-loop:prod.shoal; distribution=blog", false),
            ("cdn-loop:prod.shoal", false),
            ("cdn-loop:test.shoal; distribution=shop", false),
            ("cdn-loop:x; a=\"prod.shoal; distribution=shop\"", false),
            ("cdn-loop:x; a=\", prod.shoal; distribution=shop\"", false),
        ] {
            assert_eq!(here.is_repeated_in(&fields(line)), expect, "{line}");
        }
        let mut passed = HeaderMap::new();
        passed.append(&CDN_LOOP, here.field_value());
        assert!(here.is_repeated_in(&passed));
        assert!(!passage("prod", "blog").is_repeated_in(&passed));
    }

    #[test]
    fn passing_the_mesh_too_often_is_a_loop_too() {
        let here = passage("prod", "shop");
        let chain = |length: usize| vec!["prod.shoal; distribution=x"; length].join(", ");
        let looped = |length| here.is_repeated_in(&fields(&format!("cdn-loop:{}", chain(length))));
        assert!(!looped(CDN_LOOPS_MAX - 1));
        assert!(looped(CDN_LOOPS_MAX));
    }

    #[test]
    fn max_forwards_counts_down_for_two_methods() {
        // RFC 9110 §7.6.2.
        for (method, given, reach, left) in [
            ("OPTIONS", "0", Reach::Here, "0"),
            ("OPTIONS", "1", Reach::Onward, "0"),
            ("OPTIONS", "010", Reach::Onward, "9"),
            ("TRACE", "0", Reach::Here, "0"),
            ("OPTIONS", "99999999999999999999", Reach::Onward, "18446744073709551614"),
            ("OPTIONS", "-1", Reach::Onward, "-1"),
            ("OPTIONS", "x", Reach::Onward, "x"),
            ("GET", "0", Reach::Onward, "0"),
            ("POST", "5", Reach::Onward, "5"),
        ] {
            let mut request = RequestHeaders::from(fields(&format!("max-forwards:{given}")));
            let method = Method::from_bytes(method.as_bytes()).unwrap();
            assert_eq!(count_forward(&method, &mut request), reach, "{method} {given}");
            assert_eq!(request.get(MAX_FORWARDS).unwrap(), left, "{method} {given}");
        }
        assert_eq!(count_forward(&Method::OPTIONS, &mut RequestHeaders::default()), Reach::Onward);
    }

    #[test]
    fn only_100_continue_can_be_expected() {
        // RFC 9110 §10.1.1.
        for (lines, expect) in [
            ("", Expectation::Met),
            ("expect:100-continue", Expectation::Met),
            ("expect:100-Continue", Expectation::Met),
            ("expect:", Expectation::Met),
            ("expect:200-ok", Expectation::Unknown),
            ("expect:100-continue, x=y", Expectation::Unknown),
            ("expect:100-continue|expect:x", Expectation::Unknown),
        ] {
            let mut request = RequestHeaders::from(fields(lines));
            assert_eq!(meet_expectation(&mut request), expect, "{lines}");
            assert_eq!(request.contains_key(EXPECT), expect == Expectation::Unknown, "{lines}");
        }
    }

    proptest! {
        #[test]
        fn any_fields_are_read(value in "[ -~]{0,40}") {
            let request = fields(&format!("cdn-loop:{}", value.replace('|', "")));
            let mut request = RequestHeaders::from(request);
            request.insert(MAX_FORWARDS, HeaderValue::from_str(&value).unwrap());
            request.insert(EXPECT, HeaderValue::from_str(&value).unwrap());
            passage("prod", "shop").is_repeated_in(&request);
            count_forward(&Method::OPTIONS, &mut request);
            meet_expectation(&mut request);
        }
    }
}
