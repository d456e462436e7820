//! Tests of the vault: who can open it, and what an edge has to do for it.

use std::collections::BTreeSet;

use model::limits::secrets::{SECRET_BYTES_MAX, SECRETS_BYTES_MAX};
use model::limits::{COMMAND_BYTES_MAX, MEMBERS_MAX};
use model::{PublicKey, Sealed, SecretName, SignedKey};

use super::*;
use crate::vault::{Drawn, Duty, NewVault, Trust};

/// The key number `number` of the edge `name`. Everything is signed, unless it says that it is not.
fn key(name: &str, number: u8) -> SignedKey {
    SignedKey { key: PublicKey([number; 32]), certificate: name.into(), signature: vec![number] }
}

fn sealed(to: PublicKey, bytes: usize) -> Sealed {
    Sealed { to, encapsulated: [0; 32], ciphertext: vec![7; bytes] }
}

fn name(name: &str) -> NodeName {
    name.parse().unwrap()
}

fn secret(name: &str) -> SecretName {
    SecretName::parse(name).unwrap()
}

/// Believes all but forged keys, and takes all but some nodes for alive.
#[derive(Default)]
struct Others {
    dead: BTreeSet<NodeName>,
    forged: BTreeSet<PublicKeyBytes>,
}

type PublicKeyBytes = [u8; 32];

impl Trust for Others {
    fn is_of_edge(&self, name: &NodeName, key: &SignedKey) -> bool {
        key.certificate == name.as_str().as_bytes() && !self.forged.contains(&key.key.0)
    }
    fn is_drawn_by(&self, vault: &Drawn, _: &SignedKey) -> bool {
        !self.forged.contains(&vault.key.0)
    }
    fn is_alive(&self, name: &NodeName) -> bool {
        !self.dead.contains(name)
    }
}

impl Log {
    /// A mesh of the edges `a`, `b` and so on, which have announced their keys 1, 2 and so on.
    fn of_edges(names: &[&str]) -> Log {
        let mut log = Log::formed();
        for (number, name) in (1..).zip(names) {
            log.say(Command::Join { member: member(name, number), replaces: None }).unwrap();
            log.announce(name, number as u8).unwrap();
        }
        log
    }

    fn announce(&mut self, node: &str, number: u8) -> Result<(), Refusal> {
        let instance = self.state.member(&name(node)).map_or(Instance(0), |one| one.instance);
        let key = key(node, number);
        self.say(Command::Announce { node: name(node), instance, key })
    }

    fn duty(&self, node: &str, number: u8) -> Duty {
        self.state.vault().duty(&name(node), &key(node, number), &Others::default(), 0)
    }

    /// The vault that `by` draws now, with the key `number`, for `edges`.
    fn next_vault(&self, by: &str, number: u8, edges: &[NodeName]) -> NewVault {
        let vault = self.state.vault();
        let generation = vault.drawn().map_or(0, |drawn| drawn.generation) + 1;
        let key = PublicKey([number; 32]);
        let to = |edge: &NodeName| (edge.clone(), sealed(vault.edge(edge).unwrap().key, 48));
        NewVault {
            known: vault.version(),
            drawn: Drawn { generation, key, by: name(by), signature: vec![] },
            keys: edges.iter().map(to).collect(),
            secrets: vault.secrets().map(|(name, _)| (name.clone(), sealed(key, 9))).collect(),
        }
    }

    fn put(&mut self, name: &str, to: u8, bytes: usize) -> Result<(), Refusal> {
        let secret = sealed(PublicKey([to; 32]), bytes);
        self.say(Command::PutSecret { name: super::vault::secret(name), secret })
    }
}

/// Lets every edge do its duty, one after the other, until all rest.
fn settle(log: &mut Log, edges: &[(&str, u8)]) {
    for _ in 0..20 {
        let duties = edges.iter().map(|(node, number)| (*node, *number, log.duty(node, *number)));
        let is_busy = |duty: &Duty| !matches!(duty, Duty::Rest | Duty::Wait(_));
        let mut busy = duties.filter(|(_, _, duty)| is_busy(duty));
        let Some((node, number, duty)) = busy.next() else { return };
        drop(busy);
        match duty {
            Duty::Rest | Duty::Wait(_) => {}
            Duty::Announce => log.announce(node, number).unwrap(),
            Duty::Draw(edges) => {
                let drawn = log.next_vault(node, 100 + log.next as u8, &edges);
                log.say(Command::DrawVault(drawn)).unwrap();
            }
            Duty::Share(edges) => {
                let vault = log.state.vault().drawn().unwrap().key;
                let keys = edges.into_iter().map(|edge| {
                    let to = log.state.vault().edge(&edge).unwrap().key;
                    (edge, sealed(to, 48))
                });
                let keys = keys.collect();
                log.say(Command::ShareVault { vault, keys }).unwrap();
            }
        }
    }
    panic!("the edges never rest");
}

fn generation(log: &Log) -> u64 {
    log.state.vault().recipient().map_or(0, |drawn| drawn.generation)
}

#[test]
fn edges_draw_one_vault_and_let_later_ones_open_it() {
    let mut log = Log::of_edges(&["a", "b"]);
    settle(&mut log, &[("a", 1), ("b", 2)]);
    assert_eq!(generation(&log), 1);
    log.say(Command::Join { member: member("c", 3), replaces: None }).unwrap();
    settle(&mut log, &[("a", 1), ("b", 2), ("c", 3)]);
    assert_eq!(generation(&log), 1);
    for edge in ["a", "b", "c"] {
        assert!(log.state.vault().key_for(&name(edge)).is_some(), "{edge}");
    }
}

#[test]
fn when_an_edge_leaves_the_others_draw_a_new_vault_with_all_secrets() {
    let removals = [
        Command::Leave { name: name("b"), instance: Instance(2) },
        Command::Revoke { name: name("b"), issued_before: 9 },
        Command::Join { member: member("b", 9), replaces: Some(Instance(2)) },
        Command::Join {
            member: Member { tiers: "shield".parse().unwrap(), ..member("b", 2) },
            replaces: None,
        },
    ];
    for removal in removals {
        let mut log = Log::of_edges(&["a", "b", "c"]);
        let edges = [("a", 1), ("c", 3)];
        settle(&mut log, &[("a", 1), ("b", 2), ("c", 3)]);
        let old = log.state.vault().recipient().unwrap().key;
        log.put("one", old.0[0], 9).unwrap();
        log.say(removal.clone()).unwrap();
        assert_eq!(log.state.vault().recipient(), None, "nothing is sealed to a key that b has");
        assert_eq!(log.put("two", old.0[0], 9), Err(Refusal::VaultChanged));
        settle(&mut log, &edges);
        let new = log.state.vault().recipient().unwrap();
        assert_eq!(new.generation, 2, "{removal:?}");
        assert_eq!(log.state.vault().secret(&secret("one")).unwrap().to, new.key);
        assert!(log.state.vault().key_for(&name("b")).is_none());
    }
}

#[test]
fn a_new_vault_that_lacks_a_change_is_refused() {
    let mut log = Log::of_edges(&["a", "b"]);
    settle(&mut log, &[("a", 1), ("b", 2)]);
    let old = log.state.vault().recipient().unwrap().key.0[0];
    let edges = ["a", "b"].map(name);
    let early = log.next_vault("a", 50, &edges);
    log.put("one", old, 9).unwrap();
    assert_eq!(log.say(Command::DrawVault(early)), Err(Refusal::VaultChanged));
    let [first, second] = [("a", 51), ("b", 52)].map(|(by, key)| log.next_vault(by, key, &edges));
    log.say(Command::DrawVault(first)).unwrap();
    assert_eq!(log.say(Command::DrawVault(second)), Err(Refusal::VaultChanged));
    assert_eq!(log.put("two", old, 9), Err(Refusal::VaultChanged));
    log.put("two", 51, 9).unwrap();
    assert_eq!(log.state.vault().secrets().count(), 2);
}

#[test]
fn an_edge_that_cannot_open_the_vault_cannot_make_the_others_lose_its_secrets() {
    let mut log = Log::of_edges(&["a", "b"]);
    let drawn = log.next_vault("a", 50, &[name("a")]);
    log.say(Command::DrawVault(drawn)).unwrap();
    log.put("one", 50, 9).unwrap();
    let stolen = NewVault { secrets: Vec::new(), ..log.next_vault("b", 51, &[name("b")]) };
    assert_eq!(log.say(Command::DrawVault(stolen)), Err(Refusal::VaultClosed(name("b"))));
    assert_eq!(log.state.vault().secrets().count(), 1);
}

#[test]
fn living_edges_take_turns_and_only_those_with_the_old_vault_draw_the_next() {
    let mut log = Log::of_edges(&["a", "b", "c"]);
    let all: Vec<_> = ["a", "b", "c"].map(name).into();
    assert_eq!(log.duty("a", 1), Duty::Draw(all.clone()));
    assert_eq!(log.duty("c", 3), Duty::Wait(2));
    let of_c = |log: &Log, dead: &[&str], waited| {
        let others =
            Others { dead: dead.iter().map(|one| name(one)).collect(), ..Others::default() };
        log.state.vault().duty(&name("c"), &key("c", 3), &others, waited)
    };
    assert_eq!(of_c(&log, &["a"], 0), Duty::Wait(1));
    assert_eq!(of_c(&log, &["a"], 1), Duty::Draw(all.clone()), "b has not done it");
    assert_eq!(of_c(&log, &["a", "b"], 0), Duty::Draw(all));

    let drawn = log.next_vault("b", 50, &[name("b")]);
    log.say(Command::DrawVault(drawn)).unwrap();
    assert_eq!(log.duty("a", 1), Duty::Rest);
    assert_eq!(log.duty("b", 2), Duty::Share(["a", "c"].map(name).into()));
}

#[test]
fn nothing_is_sealed_to_a_key_that_no_edge_has_signed() {
    let mut log = Log::of_edges(&["a", "b", "c"]);
    let others = Others { forged: [[2; 32]].into(), ..Others::default() };
    let duty = |log: &Log| log.state.vault().duty(&name("a"), &key("a", 1), &others, 0);
    assert_eq!(duty(&log), Duty::Draw(["a", "c"].map(name).into()));
    let of_b = log.state.vault().duty(&name("b"), &key("b", 2), &others, 1);
    assert_eq!(of_b, Duty::Rest, "it could not open its own vault");
    let drawn = log.next_vault("a", 50, &["a", "c"].map(name));
    log.say(Command::DrawVault(drawn)).unwrap();
    assert_eq!(duty(&log), Duty::Rest);
    let others = Others { forged: [[50; 32]].into(), ..Others::default() };
    assert!(!log.state.vault().is_genuine(&others), "somebody else has replaced the vault");
    let duty = log.state.vault().duty(&name("a"), &key("a", 1), &others, 0);
    assert_eq!(duty, Duty::Draw(["a", "b", "c"].map(name).into()));
}

#[test]
fn an_edge_with_a_new_key_gets_the_vault_again() {
    let mut log = Log::of_edges(&["a", "b"]);
    settle(&mut log, &[("a", 1), ("b", 2)]);
    settle(&mut log, &[("a", 1), ("b", 22)]);
    assert_eq!(generation(&log), 1);
    assert_eq!(log.state.vault().key_for(&name("b")).unwrap().to, PublicKey([22; 32]));
}

#[test]
fn only_edges_announce_a_key_and_only_their_own_instance() {
    let mut log = Log::formed();
    let shield = Member { tiers: "shield".parse().unwrap(), ..member("s", 4) };
    log.say(Command::Join { member: shield, replaces: None }).unwrap();
    assert_eq!(log.announce("s", 4), Err(Refusal::NoEdge(name("s"))));
    assert_eq!(log.announce("x", 5), Err(Refusal::NoSuchNode(name("x"))));
}

#[test]
fn the_largest_vault_fits_into_one_command() {
    let longest = "x".repeat(63);
    let vault = PublicKey([1; 32]);
    let drawn = Drawn { generation: 1, key: vault, by: name(&longest), signature: vec![0; 64] };
    // Short secrets have the most overhead.
    let secret = (secret("certificate/a"), sealed(vault, 1));
    let secrets = vec![secret; SECRETS_BYTES_MAX / (13 + 1 + 100)];
    let keys = vec![(name(&longest), sealed(vault, 48)); MEMBERS_MAX];
    let command = Command::DrawVault(NewVault { known: at(1), drawn, keys, secrets });
    assert!(codec::encode(&Envelope::new(CommandId(1), command)).len() < COMMAND_BYTES_MAX);
}

#[test]
fn secrets_are_bounded_one_by_one_and_together() {
    let mut log = Log::of_edges(&["a"]);
    settle(&mut log, &[("a", 1)]);
    let to = log.state.vault().recipient().unwrap().key.0[0];
    assert!(matches!(log.put("big", to, SECRET_BYTES_MAX + 1), Err(Refusal::Misfit { .. })));
    let mut names = (0..).map(|number| format!("{number:04}"));
    let each = 4 + 100 + SECRET_BYTES_MAX;
    for name in names.by_ref().take(SECRETS_BYTES_MAX / each) {
        log.put(&name, to, SECRET_BYTES_MAX).unwrap();
    }
    let refused = log.put(&names.next().unwrap(), to, SECRET_BYTES_MAX);
    assert_eq!(refused, Err(Refusal::SecretsFull(SECRETS_BYTES_MAX as u64)));
    log.say(Command::DeleteSecret(secret("0000"))).unwrap();
    log.put("again", to, SECRET_BYTES_MAX - 10).unwrap();
}
