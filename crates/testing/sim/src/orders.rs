//! Orders for certificates, in runs with the profile `orders`: every edge claims them as the real
//! node does, and works on them with a simulated authority.
//!
//! Each step of the work is recorded, so that a checker can tell whether two edges ever worked on
//! the order for one host at the same time.

use std::sync::Arc;
use std::time::Duration;

use control::Command;
use control::acme::{Account, Change, Failure, Kind};
use control::vault::{Drawn, NewVault};
use follow::{AcmeClient, Follow, change_orders};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, pending};
use model::{
    Certificate, CertificateAuthority, CertificateOrigin, Host, LogPosition, Member, PublicKey,
    Sealed, SignedKey,
};
use parking_lot::Mutex;

use crate::dice::Dice;
use crate::executor::Owner;
use crate::history::Step;
use crate::host::WALL_START;
use crate::mutants::Mutant;
use crate::setting::Setting;

/// The key of the simulated vault, which nobody opens.
const VAULT: PublicKey = PublicKey([7; 32]);
/// Seconds for which a certificate is valid: a few are renewed in each run.
const VALID: u64 = 90;
/// How long an edge waits for the log.
const PATIENCE: Duration = Duration::from_secs(5);

fn sealed() -> Sealed {
    Sealed { to: VAULT, encapsulated: [0; 32], ciphertext: vec![0; 16] }
}

/// The commands after which a mesh with these edges orders certificates.
pub(crate) fn founding(edges: &[Member]) -> Vec<Command> {
    let directory = "https://ca.example/directory".to_owned();
    let authority = CertificateAuthority {
        directory: directory.clone(),
        contact: None,
        profile: None,
        eab_key_id: None,
        roots: None,
        certificates_per_domain_per_week: None,
    };
    let announce = |edge: &Member| {
        let key = SignedKey { key: VAULT, certificate: Vec::new(), signature: Vec::new() };
        Command::Announce { node: edge.name.clone(), instance: edge.instance, key }
    };
    let by = edges[0].name.clone();
    let drawn = Drawn { generation: 1, key: VAULT, by, signature: Vec::new() };
    let keys = edges.iter().map(|edge| (edge.name.clone(), sealed())).collect();
    // All of this is the first entry of the log.
    let known = LogPosition::new(0, 1);
    let vault = NewVault { known, drawn, keys, secrets: Vec::new() };
    let account = Account { thumbprint: "simulated".into() };
    let ordering = [
        Command::DrawVault(vault),
        Command::put(authority),
        Command::Acme(Change::Register { directory, account, key: sealed(), replaces: None }),
    ];
    edges.iter().map(announce).chain(ordering).collect()
}

/// The part of one edge that deals with the authority.
pub(crate) struct Client {
    pub(crate) setting: Arc<Setting>,
    pub(crate) follow: Arc<Follow>,
    pub(crate) node: usize,
    pub(crate) owner: Owner,
    pub(crate) mutant: Option<Mutant>,
    pub(crate) dice: Arc<Mutex<Dice>>,
}

impl Client {
    fn fork(&self) -> Dice {
        self.dice.lock().fork()
    }
}

impl AcmeClient for Client {
    fn date(&self) -> u64 {
        (WALL_START + self.setting.clock.now()).as_secs()
    }

    fn changes_dns(&self) -> bool {
        false
    }

    fn pursue(&self, host: Host, claim: LogPosition) -> BoxFuture<'_, ()> {
        let work = work(
            (self.setting.clone(), self.follow.clone(), self.node),
            (host, claim),
            self.date(),
            self.fork(),
        );
        if self.mutant == Some(Mutant::Stubborn) {
            self.setting.clock.spawn(self.owner, work);
            return pending().boxed();
        }
        work.boxed()
    }
}

async fn work(
    (setting, follow, node): (Arc<Setting>, Arc<Follow>, usize),
    (host, claim): (Host, LogPosition),
    date: u64,
    mut dice: Dice,
) {
    for _ in 0..dice.within(1..=12) {
        setting.note(format_args!("{} works on the order for {host}", setting.name(node)));
        let step = Step { at: setting.now(), node, host: host.clone(), claim };
        setting.history.write().steps.push(step);
        follow.host.sleep(dice.millis(10..=6_000)).await;
    }
    let change = match dice.chance(70) {
        true => {
            let certificate = Certificate {
                origin: CertificateOrigin::Ordered,
                hosts: vec![host.clone()],
                issued: date,
                expires: date + VALID,
                chain: Vec::new(),
            };
            Change::Issue { host, claim, certificate, key: sealed() }
        }
        false => {
            let (kind, reason) = (Kind::Unready, "simulated".to_owned());
            let failure = Failure { at: date, kind, reason, wait_seconds: None };
            Change::Fail { host, claim, failure }
        }
    };
    drop(change_orders(&follow, change, PATIENCE).await);
}
