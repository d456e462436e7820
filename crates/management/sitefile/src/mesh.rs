//! What a site's file leaves to the mesh that it is applied to: the node that has a loopback origin,
//! and the defaults that the last release cannot store.

use manage::view::{NodeStatus, Status};
use model::distribution::Misfit;
use model::origin::is_public;
use model::protocol::{self, NEWEST, OLDEST};
use model::{Distribution, NodeName, Origin};

use crate::expansion::Expansion;

/// A mesh, as somebody sees it who applies or prints a file. The default is one of which nothing is
/// known.
#[derive(Clone, Debug, Default)]
pub struct Mesh {
    pub(crate) nodes: usize,
    /// The `via` of a new loopback origin, if that is clear.
    pub(crate) own_machine: Option<Vec<NodeName>>,
    /// Whether that machine is the only one.
    pub(crate) is_one_machine: bool,
    pub(crate) has_last_release: bool,
    /// Whether `https = true` would choose a CA for it.
    pub lacks_authority: bool,
}

impl Mesh {
    /// The mesh with this `status`, for a command on the machine of the nodes that are `here`.
    pub fn of(status: &Status, is_here: &dyn Fn(&NodeStatus) -> bool) -> Mesh {
        let nodes = &status.nodes;
        // Machines behind one NAT may share a public address.
        let is_beside = |one: &NodeStatus, other: &NodeStatus| {
            let [own, theirs] = [one, other].map(|it| it.address.ip());
            one.name == other.name
                || own.is_loopback() && theirs.is_loopback()
                || own == theirs && !is_public(own)
        };
        let only = nodes.first().filter(|first| nodes.iter().all(|it| is_beside(first, it)));
        let own_machine = only.or_else(|| nodes.iter().find(|it| is_here(it))).map(|own| {
            let beside = nodes.iter().filter(|it| is_beside(own, it));
            // No other machine can join nodes that talk over loopback.
            let is_closed = nodes.len() > 1 && only.is_some_and(|it| it.address.ip().is_loopback());
            beside.filter(|_| !is_closed).filter_map(|it| it.name.parse().ok()).collect()
        });
        // Gossip soon tells the protocol of a live node, and the mesh waits for that.
        let newest =
            |it: &NodeStatus| it.protocol.unwrap_or(if it.alive { NEWEST } else { OLDEST });
        Mesh {
            nodes: nodes.len(),
            own_machine,
            is_one_machine: only.is_some(),
            has_last_release: !status.has_new_keys
                && !nodes.iter().map(newest).all(protocol::has::<8>),
            lacks_authority: false,
        }
    }

    /// Removes the defaults from `site` that not all nodes can store.
    pub fn postpone_new_defaults(&self, site: &mut Distribution, stored: Option<&Distribution>) {
        let has_begun = stored.is_some_and(|it| it.behaviors().any(|it| it.1.serve_stale_on_error));
        if self.has_last_release && !has_begun {
            protocol::remove_new_defaults(site);
        }
    }

    /// Whether a file that is written for this mesh needs no `via` for `origin`.
    pub(crate) fn implies_via(&self, origin: &Origin) -> bool {
        match origin.is_loopback() {
            true => self.is_one_machine && self.own_machine.as_ref() == Some(&origin.via),
            false => origin.via.is_empty(),
        }
    }

    /// The `via` of a loopback `origin` for which the file has none.
    fn via(&self, origin: &Origin, stored: Option<&Distribution>) -> Option<Vec<NodeName>> {
        let known = || stored.iter().flat_map(|it| &it.origins).filter(|it| it.is_loopback());
        let same = known().find(|it| it.server() == origin.server());
        let same = same.or_else(|| known().find(|it| it.id == origin.id));
        let kept = same.filter(|it| !it.via.is_empty() || self.nodes > 1);
        kept.map(|it| it.via.clone()).or_else(|| self.own_machine.clone())
    }
}

impl Expansion {
    /// Completes `site`, which is to replace `stored` in `mesh`.
    pub fn settle(
        &self,
        site: &mut Distribution,
        stored: Option<&Distribution>,
        mesh: &Mesh,
    ) -> Result<(), Misfit> {
        for (at, (origin, written)) in site.origins.iter_mut().zip(&self.origins).enumerate() {
            if origin.is_loopback() && origin.via.is_empty() && !written.is_on_every_node {
                origin.via = mesh.via(origin, stored).ok_or_else(|| Misfit {
                    key: format!("origins[{at}]"),
                    problem: format!(
                        "{0} is another server on each machine, and no node runs on this one: \
                         write \"{0} via=NODE\", or \"{0} via=*\" if every node has it",
                        origin.server()
                    ),
                })?;
            }
        }
        // A value that the file has written is refused instead.
        if !self.names_new_default {
            mesh.postpone_new_defaults(site, stored);
        }
        if self.form.is_site {
            // A file can say HTTP/2 only by its name.
            if site.http_version == Some(Default::default())
                && stored.is_some_and(|it| it.http_version.is_none())
            {
                site.http_version = None;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Site;

    fn settled(origin: &str, stored: Option<&str>, mesh: &Mesh) -> Result<Distribution, Misfit> {
        let parse =
            |origin| Site::parse_unchecked(&format!("[[site]]\nname = 'a'\norigin = '{origin}'"));
        let (mut site, expansion) = parse(origin).unwrap();
        expansion.settle(&mut site, stored.map(|it| parse(it).unwrap().0).as_ref(), mesh)?;
        Ok(site)
    }

    #[test]
    fn loopback_origin_stays_on_its_machine() {
        let here = Some(vec!["here".parse().unwrap()]);
        for (origin, stored, nodes, own_machine, expect) in [
            ("localhost:1", None, 2, &here, Some("localhost:1@here")),
            ("localhost:1", None, 2, &None, None),
            ("localhost:1", Some("localhost:1 via=old"), 2, &here, Some("localhost:1@old")),
            ("localhost:2", Some("localhost:1 via=old"), 2, &None, Some("localhost:2@old")),
            ("localhost:1", Some("localhost:1"), 2, &here, Some("localhost:1")),
            ("localhost:1", Some("localhost:1"), 1, &here, Some("localhost:1@here")),
            ("localhost:1", Some("app via=old"), 2, &here, Some("localhost:1@here")),
            ("localhost:1 via=*", Some("localhost:1 via=old"), 1, &here, Some("localhost:1")),
            ("app", Some("localhost:1 via=old"), 2, &here, Some("app:80")),
        ] {
            let mesh = Mesh { nodes, own_machine: own_machine.clone(), ..Mesh::default() };
            let route = settled(origin, stored, &mesh).ok().map(|it| it.origins[0].route());
            assert_eq!(route.as_deref(), expect, "{origin} after {stored:?}");
        }
    }

    #[test]
    fn default_that_the_last_release_cannot_store_waits_for_the_upgrade() {
        for has_last_release in [false, true] {
            let site = settled("app", None, &Mesh { has_last_release, ..Mesh::default() }).unwrap();
            assert_eq!(protocol::new_key(&site.into()).is_none(), has_last_release);
            let written =
                "app'\ndefault_cache_behavior.serve_stale_on_error = true\ndomains = 'a.example";
            let site =
                settled(written, None, &Mesh { has_last_release, ..Mesh::default() }).unwrap();
            assert!(site.default_cache_behavior.serve_stale_on_error);
        }
    }
}
