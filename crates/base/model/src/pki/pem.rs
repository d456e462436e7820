//! The PEM of a site's key, which the log stores as it was given. Every release must accept the same
//! texts here, also one whose last line is cut off. Files are read by `text::pem`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

const BEGIN: &str = "-----BEGIN ";
const DASHES: &str = "-----";

/// The first object in `text`: its label, such as `PUBLIC KEY`, and its bytes in DER.
pub(crate) fn read(text: &str) -> Option<(&str, Vec<u8>)> {
    let (_, rest) = text.split_once(BEGIN)?;
    let (label, rest) = rest.split_once(DASHES)?;
    let (body, _) = rest.split_once("-----END ")?;
    let body: String = body.split_ascii_whitespace().collect();
    Some((label, STANDARD.decode(body).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_object_is_read_whatever_is_around_it() {
        let one = "-----BEGIN A KEY-----\nAQI\r\nD\n-----END A KEY-----";
        for text in [one.to_owned(), format!("# mine\n{one}\n{one}\n")] {
            assert_eq!(read(&text), Some(("A KEY", vec![1, 2, 3])), "{text}");
        }
        for bad in ["", "AQID", &one[..30], &one.replace("AQI", "A*I")] {
            assert_eq!(read(bad), None, "{bad}");
        }
    }
}
