//! Batches, which protocol 4 added.

use control::{Batch, Change, Condition};
use model::resource::{Document, Kind, Version};

use super::{Command, CommandId, Envelope, all_commands, check, fingerprint, json, plain, state};

fn envelope(id: u128, changes: Vec<Change>) -> Envelope {
    let batch = Batch { changes, author: "token".into(), time: 1_800_000_000 };
    Envelope { id: CommandId(id), command: Command::Apply(batch) }
}

fn document(kind: Kind, written: serde_json::Value) -> Document {
    Document::deserialize_as(kind, written).expect("it is written in this file")
}

#[test]
fn batches_are_read_and_written_as_they_were() {
    let site = document(Kind::Distribution, plain());
    let store = document(Kind::Store, json!({ "name": "moved" }));
    let tags = Some([("team".to_owned(), "web".to_owned())].into());
    let put = vec![Change::put(site.clone()).with_tags(tags), Change::put(store.clone())];
    let commands = vec![
        envelope(901, put),
        envelope(902, vec![Change::delete(store.key()).only_if(Condition::Equals(store.clone()))]),
        envelope(903, vec![Change::put(store).only_if(Condition::Absent)]),
    ];
    check("batches-1", &commands);
    let state = state([all_commands(), commands].concat(), fingerprint);
    check("batches-1-snapshot", &state);
    // The log has versions as conditions, so all programs must compute the same ones.
    let version: Version = state.resource(&site.key()).unwrap().version;
    let conditional = Change::delete(site.key()).only_if(Condition::Version(version));
    check("batches-1-version", &envelope(904, vec![conditional]));
}

#[test]
fn certificate_in_a_batch_is_read_and_written_as_it_was() {
    let certificate = model::Certificate {
        origin: model::CertificateOrigin::Imported,
        hosts: vec![model::Host::parse("shop.example").unwrap()],
        issued: 1_800_000_000,
        expires: 1_808_000_000,
        chain: vec![vec![0x30; 9]],
    };
    let (name, certificate) = ("shop".parse().unwrap(), certificate.into());
    let (to, ciphertext) = (model::PublicKey([2; 32]), vec![4; 20]);
    let key = model::Sealed { to, encapsulated: [3; 32], ciphertext };
    let change = Change::put(model::NamedCertificate { name, certificate }).with_secret(Some(key));
    check("batches-1-certificate", &envelope(905, vec![change]));
}

#[test]
fn named_policies_are_read_and_written_as_they_were() {
    let mut site = plain();
    let mut changes = Vec::new();
    for (kind, written) in Kind::POLICIES.into_iter().zip([
        json!({ "name": "pages", "default_ttl_seconds": 60 }),
        json!({ "name": "sessions", "headers": "allViewer" }),
        json!({ "name": "plain", "remove_headers": ["server"] }),
    ]) {
        site["default_cache_behavior"][kind.name()] = written["name"].clone();
        changes.push(Change::put(document(kind, written)));
    }
    changes.push(Change::put(document(Kind::Distribution, site)));
    let commands = vec![envelope(911, changes)];
    check("policies-1", &commands);
    check("policies-1-snapshot", &state([all_commands(), commands].concat(), fingerprint));
}
