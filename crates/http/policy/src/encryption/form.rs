//! Forms as browsers send them: `name=value&name=value`, with escapes. What is not encrypted stays
//! byte for byte as it was.

use super::{Sealer, Unencryptable};

/// `body` with its fields encrypted.
pub(super) fn sealed(sealer: &mut Sealer<'_>, body: &[u8]) -> Result<Vec<u8>, Unencryptable> {
    let pair = |pair| field(sealer, pair);
    let pairs: Vec<Vec<u8>> =
        body.split(|byte| *byte == b'&').map(pair).collect::<Result<_, _>>()?;
    Ok(pairs.join(&b'&'))
}

/// The names and values of `body`.
pub(super) fn pairs(body: &str) -> Vec<(String, String)> {
    let decoded = |written: &str| {
        text(written.as_bytes()).map(|text| String::from_utf8_lossy(&text).into_owned())
    };
    let pairs = body.split('&').filter_map(|pair| pair.split_once('='));
    pairs.filter_map(|(name, value)| Some((decoded(name)?, decoded(value)?))).collect()
}

fn field(sealer: &mut Sealer<'_>, pair: &[u8]) -> Result<Vec<u8>, Unencryptable> {
    let end = pair.iter().position(|byte| *byte == b'=').unwrap_or(pair.len());
    let (name, value) = pair.split_at(end);
    let Some(value) =
        value.strip_prefix(b"=").filter(|_| sealer.covers(&text(name).unwrap_or_default()))
    else {
        return text(name).map(|_| pair.to_vec()).ok_or(Unencryptable::Malformed);
    };
    let value = sealer.seal(&text(value).ok_or(Unencryptable::Malformed)?)?;
    let value = value.replace('+', "%2B").replace('/', "%2F").replace('=', "%3D");
    Ok([name, b"=", value.as_bytes()].concat())
}

/// A name or a value without its escapes.
fn text(written: &[u8]) -> Option<Vec<u8>> {
    let spaced: Vec<u8> =
        written.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
    model::percent::decode_strict(&spaced)
}

#[cfg(test)]
mod tests {
    use model::FormType;
    use proptest::prelude::*;

    use super::super::tests::sealed;
    use super::*;

    #[test]
    fn values_are_decoded_encrypted_and_escaped_again() {
        for (body, expect) in [
            ("", Ok("")),
            ("a=1&&b=%20+&c", Ok("a=1&&b=%20+&c")),
            ("card_no=12&a=1", Ok("card_no=KDEyKQ%3D%3D&a=1")),
            ("c%76v=%31+2", Ok("c%76v=KDEgMik%3D")),
            ("cvv=", Ok("cvv=KCk%3D")),
            ("cvv", Ok("cvv")),
            ("cvv=%C3%BF%C3%BE", Ok("cvv=KMO%2Fw74p")),
            ("cvv=%3", Err(Unencryptable::Malformed)),
            ("%cvv=3", Err(Unencryptable::Malformed)),
        ] {
            let found = sealed(FormType::UrlEncoded, body);
            assert_eq!(found.as_deref().map_err(|error| *error), expect, "{body}");
        }
    }

    proptest! {
        #[test]
        fn no_form_keeps_a_field_in_clear_text(
            before in "[a-z=&%+]{0,8}",
            after in "[a-z=&%+]{0,8}",
        ) {
            let body = format!("{before}&cvv=123&{after}");
            if let Ok(found) = sealed(FormType::UrlEncoded, &body) {
                prop_assert!(!found.contains("123") && found.contains("cvv=KDEyMyk"), "{found}");
            }
        }
    }
}
