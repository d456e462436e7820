//! Field-level encryption: the edge encrypts fields of forms, such as card numbers, so that only
//! the owner of a private key can read them, and nothing between the viewer and that reader.
//!
//! Forms are written as CloudFront writes them. JSON is our addition. A body that we cannot read is
//! refused: its fields must never reach the origin in clear text by mistake.

mod form;
mod json;

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use model::limits::access::{ENCRYPTED_FIELD_BYTES_MAX, ENCRYPTED_FIELDS_MAX};
use model::{FieldLevelEncryption, FormType};

/// Why the fields of a body cannot be encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unencryptable {
    /// Its media type is not one that the site accepts here.
    ContentType,
    /// It is compressed.
    Compressed,
    /// It is not what its media type says.
    Malformed,
    /// The body is too long.
    Long,
    /// One of the fields is too long.
    LongField,
    /// There are too many fields to encrypt.
    ManyFields,
    /// Encrypting failed.
    Failed,
}

/// Encrypts the fields of one body.
pub struct Sealer<'a> {
    /// Which fields.
    pub encryption: &'a FieldLevelEncryption,
    /// Encrypts one of them.
    pub seal: &'a dyn Fn(&[u8]) -> Option<Vec<u8>>,
    /// The time, in seconds since 1970.
    pub now: u64,
    /// The number of fields so far.
    pub sealed: usize,
}

/// How a body with these fields is read.
pub fn form_type(
    encryption: &FieldLevelEncryption,
    headers: &HeaderMap,
) -> Result<FormType, Unencryptable> {
    if headers.contains_key(CONTENT_ENCODING) {
        return Err(Unencryptable::Compressed);
    }
    let mut said = headers.get_all(CONTENT_TYPE).iter();
    let only = said.next().filter(|_| said.next().is_none());
    let only = only.and_then(|value| value.to_str().ok()).unwrap_or_default();
    let media_type = only.split(';').next().unwrap_or_default().trim();
    let accepted = encryption.content_types.iter();
    let mut found = accepted.filter(|known| known.as_str().eq_ignore_ascii_case(media_type));
    found.next().copied().ok_or(Unencryptable::ContentType)
}

/// The encrypted fields of `body`, a form or JSON, in clear text: `open` decrypts one of them.
/// Members of JSON are found at any depth.
pub fn opened(body: &str, open: &dyn Fn(&[u8]) -> Option<Vec<u8>>) -> BTreeMap<String, String> {
    let text = |written: &str| {
        let field = STANDARD.decode(written).ok()?;
        Some(String::from_utf8_lossy(&open(&field)?).into_owned())
    };
    let pairs = match serde_json::from_str(body) {
        Ok(value) => json::texts(&value),
        Err(_) => form::pairs(body),
    };
    pairs.into_iter().filter_map(|(name, written)| Some((name, text(&written)?))).collect()
}

impl Sealer<'_> {
    /// `body` with its fields encrypted.
    pub fn seal_all(&mut self, form: FormType, body: &[u8]) -> Result<Vec<u8>, Unencryptable> {
        match form {
            FormType::UrlEncoded => form::sealed(self, body),
            FormType::Json => json::sealed(self, body),
        }
    }

    fn covers(&self, name: &[u8]) -> bool {
        self.encryption.fields.iter().any(|pattern| pattern.matches(name))
    }

    /// The encrypted `text` in base64.
    fn seal(&mut self, text: &[u8]) -> Result<String, Unencryptable> {
        if text.len() > ENCRYPTED_FIELD_BYTES_MAX {
            return Err(Unencryptable::LongField);
        }
        if self.sealed == ENCRYPTED_FIELDS_MAX {
            return Err(Unencryptable::ManyFields);
        }
        self.sealed += 1;
        (self.seal)(text).map(|sealed| STANDARD.encode(sealed)).ok_or(Unencryptable::Failed)
    }
}

#[cfg(test)]
mod tests {
    use model::NamePattern;

    use super::*;
    use crate::testing::fields;

    /// An encryption of `card_*` and `cvv`.
    pub(super) fn payment() -> FieldLevelEncryption {
        FieldLevelEncryption {
            name: "payment".parse().unwrap(),
            public_key: "payments-2026".parse().unwrap(),
            key_name: None,
            provider: "shop".into(),
            fields: ["card_*", "cvv"].map(|name| NamePattern::parse(name).unwrap()).into(),
            content_types: FormType::ALL.into(),
        }
    }

    /// The body with each encrypted text in parentheses; the base64 of them begins with `KA`.
    pub(super) fn sealed(form: FormType, body: &str) -> Result<String, Unencryptable> {
        let seal = |text: &[u8]| Some([b"(", text, b")"].concat());
        let encryption = payment();
        let mut sealer = Sealer { encryption: &encryption, seal: &seal, now: 7, sealed: 0 };
        sealer.seal_all(form, body.as_bytes()).map(|body| String::from_utf8(body).unwrap())
    }

    #[test]
    fn only_what_can_be_read_is_accepted() {
        for (headers, expect) in [
            ("content-type:application/json", Ok(FormType::Json)),
            ("content-type:Application/JSON ; charset=utf-8", Ok(FormType::Json)),
            ("content-type:application/x-www-form-urlencoded", Ok(FormType::UrlEncoded)),
            ("content-type:multipart/form-data; boundary=a", Err(Unencryptable::ContentType)),
            (
                "content-type:application/json|content-type:text/plain",
                Err(Unencryptable::ContentType),
            ),
            ("", Err(Unencryptable::ContentType)),
            ("content-type:application/json|content-encoding:gzip", Err(Unencryptable::Compressed)),
        ] {
            assert_eq!(form_type(&payment(), &fields(headers)), expect, "{headers}");
        }
        let forms_only =
            FieldLevelEncryption { content_types: vec![FormType::UrlEncoded], ..payment() };
        let json = fields("content-type:application/json");
        assert_eq!(form_type(&forms_only, &json), Err(Unencryptable::ContentType));
    }

    #[test]
    fn an_owner_of_the_key_reads_the_fields_again() {
        let open = |field: &[u8]| field.strip_prefix(b"(")?.strip_suffix(b")").map(<[u8]>::to_vec);
        for (form, body) in [
            (FormType::UrlEncoded, "a=1&cvv=12+3&card_%C3%A4=%C3%A4"),
            (FormType::Json, r#"{"a":[{"cvv":"12 3"}],"card_ä":"ä"}"#),
        ] {
            let found = opened(&sealed(form, body).unwrap(), &open);
            let expect = [("card_ä", "ä"), ("cvv", "12 3")];
            assert!(found.iter().map(|(name, text)| (&**name, &**text)).eq(expect), "{found:?}");
        }
    }

    #[test]
    fn fields_are_limited_in_number_and_size() {
        let many = |count| vec!["cvv=1"; count].join("&");
        assert!(sealed(FormType::UrlEncoded, &many(ENCRYPTED_FIELDS_MAX)).is_ok());
        let more = sealed(FormType::UrlEncoded, &many(ENCRYPTED_FIELDS_MAX + 1));
        assert_eq!(more, Err(Unencryptable::ManyFields));
        let long = |bytes| format!("cvv={}&a={}", "x".repeat(bytes), "y".repeat(bytes + 1));
        assert!(sealed(FormType::UrlEncoded, &long(ENCRYPTED_FIELD_BYTES_MAX)).is_ok());
        let longer = sealed(FormType::UrlEncoded, &long(ENCRYPTED_FIELD_BYTES_MAX + 1));
        assert_eq!(longer, Err(Unencryptable::LongField));
    }
}
