//! The accounts of this machine that may use an admin port without a token: root, the node's user,
//! and the members of one group.

use nix::unistd::{Group, Uid, User, geteuid};

use crate::problem::{Fault, Problem};

/// It is read for each request, so a new member needs no new login.
const GROUP: &str = "shoal";

/// Checks the `owner` of the caller's socket.
pub(crate) fn check(owner: Option<u32>) -> Result<(), Problem> {
    let refuse = |detail| Err(Problem::new(Fault::OtherAccount, detail));
    let Some(owner) = owner.map(Uid::from_raw) else {
        return refuse(
            "the node cannot find the account that has made this connection: set admin.token_file \
             on the node, and send the token"
                .to_owned(),
        );
    };
    if owner.is_root() || owner == geteuid() {
        return Ok(());
    }
    let Ok(Some(User { name, gid, .. })) = User::from_uid(owner) else {
        return refuse(format!("the user {owner} has no account here: send a token of the mesh"));
    };
    let create = match Group::from_name(GROUP) {
        Ok(Some(group)) if group.gid == gid || group.mem.contains(&name) => return Ok(()),
        Ok(Some(_)) => String::new(),
        Ok(None) | Err(_) => format!("sudo groupadd --system {GROUP} && "),
    };
    refuse(format!(
        "the account {name} may not manage this node: send a token of the mesh, or give it all \
         rights with `{create}sudo usermod -aG {GROUP} {name}`"
    ))
}
