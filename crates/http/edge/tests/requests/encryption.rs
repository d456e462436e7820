//! Field-level encryption: the origin never gets the clear text of a field that a site encrypts.

use control::{Command, Site};
use futures_util::{StreamExt, stream};
use http::{Method, Version};
use lab::{Ask, Lab, Reply};
use model::limits::access::ENCRYPTED_BODY_BYTES_MAX;
use model::{Definitions, FieldLevelEncryption, FormType, NamePattern, NamedKey};
use ports::{Body, Chunk};

const FORM: &str = "content-type:application/x-www-form-urlencoded|content-digest:sha-256=:AA==:";

fn paying() -> Lab {
    paying_with_room(1 << 30)
}

fn paying_with_room(bytes: u64) -> Lab {
    let lab = Lab::with_room(&["e1 eu edge,regional,shield"], bytes);
    let name = |name: &str| name.parse().unwrap();
    let pem = include_str!("../../../../mesh/control/tests/rsa.pem").to_owned().try_into().unwrap();
    let encryption = FieldLevelEncryption {
        name: name("payment"),
        public_key: name("payments"),
        key_name: None,
        provider: "shop".into(),
        fields: vec![NamePattern::parse("cvv").unwrap()],
        content_types: FormType::ALL.into(),
    };
    let definitions = Definitions {
        public_keys: vec![NamedKey { name: name("payments"), pem }],
        field_level_encryption: vec![encryption],
        ..Definitions::default()
    };
    let given = Site { definitions, distributions: Vec::new() };
    lab.log(Command::Apply(given.changes(&Site::default()).into()));
    lab.configure(|shop| {
        shop.default_cache_behavior.field_level_encryption = Some(name("payment"));
    });
    lab.origin.on("/pay", Reply::new("", "paid"));
    lab
}

fn form(pieces: &[&str]) -> Body {
    let pieces: Vec<_> =
        pieces.iter().map(|piece| Ok(Chunk::Data((*piece).to_owned().into()))).collect();
    Body::Stream { stream: stream::iter(pieces).boxed(), bytes: None }
}

fn post(lab: &Lab, fields: &str, body: Body) -> u16 {
    lab.ask("e1", Ask::with_method(Method::POST, "/pay").with(fields).body(body)).status()
}

#[test]
fn the_origin_gets_the_field_encrypted_and_all_else_as_it_was() {
    let lab = paying();
    assert_eq!(post(&lab, FORM, form(&["a=1&cv", "v=12&b=%20"])), 200);
    assert_eq!(post(&lab, "", Body::Empty), 200);
    let [seen, empty] = &lab.origin.seen()[..] else { panic!("two requests") };
    assert_eq!(seen.body, b"a=1&cvv=KDEyKQ%3D%3D&b=%20");
    assert_eq!(
        (&seen.headers["content-length"], seen.headers.get("content-digest")),
        (&"26".parse().unwrap(), None)
    );
    assert_eq!(empty.body, b"");
}

#[test]
fn the_access_log_gets_the_number_of_encrypted_fields_and_the_size_of_the_head() {
    let lab = paying();
    lab.configure(|shop| {
        shop.default_cache_behavior.field_level_encryption = "payment".parse().ok();
        shop.logging = serde_json::from_str("{}").unwrap();
    });
    let ask = Ask::with_method(Method::POST, "/pay").with(FORM).body(form(&["cvv=1&a=2&cvv=3"]));
    let got = lab.ask("e1", ask);
    let said = lab.accounts("e1").pop().unwrap().said.unwrap();
    assert_eq!(said.encrypted_fields, Some(2));
    let (_, headers) = got.head();
    let lines = headers.iter().map(|(name, value)| name.as_str().len() + value.len() + 4);
    let expected = "HTTP/1.1 200 OK\r\n\r\n".len() + lines.sum::<usize>();
    assert_eq!(said.response_head_bytes, expected as u64);
}

#[test]
fn what_cannot_be_encrypted_is_refused() {
    let lab = paying();
    let long = "x".repeat(ENCRYPTED_BODY_BYTES_MAX);
    for (fields, body) in [
        ("content-type:multipart/form-data; boundary=a", "cvv=12"),
        ("", "cvv=12"),
        (FORM, "cvv=%1"),
        (FORM, &format!("cvv=12&{long}")),
        ("content-type:application/json", "cvv=12"),
    ] {
        assert_eq!(post(&lab, fields, form(&[body])), 400, "{fields}");
    }
    let socket = Ask::websocket(Version::HTTP_11, "/pay", stream::empty().boxed());
    assert_eq!(lab.ask("e1", socket).status(), 400);
    assert_eq!(lab.origin.count(), 0);
}

#[test]
fn bodies_take_their_memory_from_the_budget_and_give_it_back() {
    let lab = paying_with_room(1_000);
    for round in 0..3 {
        assert_eq!(post(&lab, FORM, form(&["a=", &"x".repeat(900)])), 200, "{round}");
        assert_eq!(post(&lab, FORM, form(&["a=", &"x".repeat(900), "&b=", &"y".repeat(100)])), 503);
    }
}
