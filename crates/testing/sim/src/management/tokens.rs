//! Tokens: each is created, used and revoked, and its holder goes on using it afterwards.

use std::sync::Arc;
use std::time::Duration;

use control::Change;
use model::resource::{Key, Kind};
use model::{DefinitionName, Level, Right, Token, TokenSecret};

use super::client::{Request, date, random_node};
use super::unique_put;
use crate::dice::Dice;
use crate::executor::Owner;
use crate::history::management::{Probe, Revocation, TokenCommand, Verdict};
use crate::mutants::management::state_for_tokens;
use crate::stage::Stage;

/// The name of the store that the holders of tokens write.
const STORE: &str = "token-writes";
/// The share of probes after which the holder also sends a command.
const COMMAND_PERCENT: usize = 10;

/// The holder of one token.
#[derive(Clone)]
struct Holder {
    stage: Arc<Stage>,
    number: usize,
    secret: TokenSecret,
    /// The time after which it sends no command.
    until: Duration,
}

/// Creates tokens until the time `until`. Their lifetimes overlap.
pub(super) async fn run(stage: Arc<Stage>, mut rng: Dice, until: Duration) {
    for number in (0..).take_while(|_| stage.setting.now() < until) {
        let secret = TokenSecret::new([rng.roll().into(), rng.roll().into()]);
        let holder = Holder { stage: stage.clone(), number, secret, until };
        stage.setting.clock.spawn(Owner::WORLD, holder.create_and_revoke(rng.fork()));
        let pause = rng.millis(200..=2 * stage.setting.scenario.pace.changes_ms);
        stage.setting.clock.sleep(pause).await;
    }
}

impl Holder {
    async fn create_and_revoke(self, mut rng: Dice) {
        let (stage, name) = (&self.stage, self.name());
        let key = Key::new(Kind::Token, name.as_str()).expect("letters and digits");
        let (can, digest) = ([Right::Write].into(), Some(self.secret.digest()));
        let change = Change::put(Token {
            name,
            can,
            distributions: None,
            expires: None,
            digest,
            access_key_id: None,
        });
        let create = Request { id: stage.new_id(), change, level: Level::Committed, token: None };
        if !create.send(stage, random_node(stage, &mut rng), &mut rng, self.until).await {
            return;
        }
        stage.setting.clock.spawn(Owner::WORLD, self.clone().use_token(rng.fork()));
        let lifetime = rng.millis(200..=2 * stage.setting.scenario.pace.changes_ms);
        stage.setting.clock.sleep(lifetime).await;
        let (id, change) = (stage.new_id(), Change::delete(key));
        stage.setting.note(format_args!("command {id} revokes {}", self.name()));
        let revoke = Request { id, change, level: Level::Fenced, token: None };
        if revoke.send(stage, random_node(stage, &mut rng), &mut rng, self.until).await {
            let revocation = Revocation { id, fenced_at: stage.setting.now() };
            stage.setting.history.write().management.revocations.insert(self.number, revocation);
            self.probe_all_nodes();
        }
    }

    /// Goes on after the revocation for as long as a fault can last.
    async fn use_token(self, mut rng: Dice) {
        let (setting, pace) = (&self.stage.setting, self.stage.setting.scenario.pace);
        let longest_fault = Duration::from_millis(pace.fault_ms as u64);
        while setting.now() < self.revoked_at().unwrap_or(self.until) + longest_fault {
            self.probe_all_nodes();
            if rng.chance(COMMAND_PERCENT) && setting.now() < self.until {
                setting.clock.spawn(Owner::WORLD, self.clone().send_command(rng.fork()));
            }
            let pause = rng.millis(20..=pace.fault_ms / 20);
            setting.clock.sleep(pause).await;
        }
    }

    /// Decides as `Manager::authorize` does. A paused node answers as if it resumed at this moment.
    fn probe_all_nodes(&self) {
        let (stage, token) = (&self.stage, self.number);
        let (at, is_revoked) = (stage.setting.now(), self.revoked_at().is_some());
        for node in 0..stage.setting.scenario.members.len() {
            let Some(process) = stage.process(node) else { continue };
            let verdict = match state_for_tokens(stage.mutant, &process.follow) {
                None => Verdict::NoLease,
                Some(state) if state.authenticate(self.secret, date(stage)).is_ok() => {
                    Verdict::Accepted
                }
                Some(_) => Verdict::Refused,
            };
            let probe = Probe { at, node, token, is_revoked, verdict };
            stage.setting.history.write().management.probes.push(probe);
        }
    }

    /// Does not authenticate first, like a request whose header arrived before the revocation and
    /// whose body arrived after it.
    async fn send_command(self, mut rng: Dice) {
        let (stage, id) = (&self.stage, self.stage.new_id());
        let (at, is_revoked) = (stage.setting.now(), self.revoked_at().is_some());
        stage.setting.note(format_args!("command {id} is sent with {}", self.name()));
        let command = TokenCommand { id, at, token: self.number, is_revoked };
        stage.setting.history.write().management.commands.push(command);
        let (change, token) = (unique_put(STORE, id), Some((self.name(), self.secret)));
        let request = Request { id, change, level: Level::Committed, token };
        request.send(stage, random_node(stage, &mut rng), &mut rng, self.until).await;
    }

    fn revoked_at(&self) -> Option<Duration> {
        let records = self.stage.setting.history.write();
        records.management.revocations.get(&self.number).map(|it| it.fenced_at)
    }

    fn name(&self) -> DefinitionName {
        format!("token-{}", self.number).parse().expect("letters and digits")
    }
}
