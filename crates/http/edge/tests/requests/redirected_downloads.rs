//! Large objects behind a followed redirect, whose signatures expire.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use lab::{Ask, Gate, Lab, Large, Reply, Viewer};
use model::Authority;
use model::limits::SLICE_BYTES;

use crate::followed_redirects::{STORE, at_store, following, pull, redirect, token};

/// An origin that signs URLs for its tokens, and a store that takes them until they expire.
struct Registry {
    lab: Lab,
    file: Large,
    epoch: Arc<AtomicUsize>,
}

impl Registry {
    fn new() -> Registry {
        let registry =
            Registry { lab: following(|_| {}), file: Large::of_slices(20), epoch: Arc::default() };
        registry.redirect_to("/data");
        let (file, epoch) = (registry.file.clone(), registry.epoch.clone());
        registry.lab.origin.otherwise(move |seen| {
            match seen.target.ends_with(&format!("-{}", epoch.load(Ordering::Relaxed))) {
                true => file.reply(seen).or_not_modified(seen),
                false => Reply::status(403, "", "expired"),
            }
        });
        registry
    }

    fn redirect_to(&self, path: &'static str) {
        let epoch = self.epoch.clone();
        self.lab.origin.by("/blob", move |seen| {
            let epoch = epoch.load(Ordering::Relaxed);
            redirect(&format!("{path}?sig={}-{epoch}", token(seen).unwrap()), "")
        });
    }

    /// A download that needs a request for each slice, and waits at `gate` after its first one.
    fn begin(&self, gate: &Gate) -> Viewer {
        let ask =
            |range| Ask::get("/blob").with(&format!("authorization:Bearer ann|range:{range}"));
        assert_eq!(self.lab.ask("e1", ask("bytes=0-9")).body(), self.file.content(0, 9));
        self.lab.ask("e1", ask("bytes=0-").reading_after(gate))
    }

    fn expire(&self) {
        self.epoch.fetch_add(1, Ordering::Relaxed);
    }

    fn tokens_at_origin(&self) -> Vec<String> {
        let seen = self.lab.origin.seen().into_iter().filter(|seen| seen.server != STORE);
        seen.map(|seen| token(&seen).unwrap().to_owned()).collect()
    }

    fn is_whole(&self, viewer: &Viewer) -> bool {
        !viewer.is_broken() && viewer.body() == self.file.content(0, self.file.length - 1)
    }
}

#[test]
fn large_file_leaves_the_target_once_for_all_tokens() {
    let (registry, gate) = (Registry::new(), Gate::default());
    let lab = &registry.lab;
    let slow =
        lab.ask("e1", Ask::get("/blob").with("authorization:Bearer ann").reading_after(&gate));
    registry.expire();
    let others = [pull(lab, "e1", "bob"), pull(lab, "e2", "cy")];
    gate.open();
    lab.run();
    assert!(others.iter().chain([&slow]).all(|viewer| registry.is_whole(viewer)));
    assert_eq!(lab.origin.sent_bytes() / SLICE_BYTES, 20);
    assert_eq!(at_store(lab).len(), 3);
}

#[test]
fn file_without_a_ttl_leaves_the_target_once_whichever_nodes_are_asked() {
    let names = ["n1", "n2", "n3"];
    let nodes = names.map(|name| format!("{name} eu edge,regional,shield"));
    for (first, slices) in (0..names.len()).flat_map(|first| [(first, 2), (first, 10)]) {
        let lab = Lab::of(&nodes.each_ref().map(String::as_str));
        let hosts = vec![Authority::parse(STORE).unwrap()];
        lab.configure(|shop| shop.origins[0].follow_redirects = hosts);
        lab.origin.by("/blob", |seen| redirect(&format!("/data?{}", token(seen).unwrap()), ""));
        let gate = Gate::default();
        let half = Bytes::from(vec![b'a'; (slices * SLICE_BYTES / 2) as usize]);
        let file = Reply::new("etag:\"1\"|accept-ranges:bytes", "").then_bytes(half.clone());
        let file = file.then_wait(&gate).then_bytes(half);
        lab.origin.otherwise(move |seen| file.clone().or_not_modified(seen));
        let during = [0, 1, 2].map(|it| pull(&lab, names[(first + it) % 3], &format!("{it}")));
        gate.open();
        lab.run();
        let after = names.map(|name| pull(&lab, name, "late"));
        assert!(during.iter().chain(&after).all(|it| it.bytes_so_far() == slices * SLICE_BYTES));
        assert_eq!(lab.origin.sent_bytes() / SLICE_BYTES, slices, "{first}");
    }
}

#[test]
fn slices_reuse_the_signed_url_of_their_download() {
    let (registry, gate) = (Registry::new(), Gate::default());
    gate.open();
    assert!(registry.is_whole(&registry.begin(&gate)));
    assert_eq!(registry.tokens_at_origin(), ["ann"; 2]);
}

#[test]
fn expired_signature_is_renewed_once_with_the_viewer_s_token() {
    let (registry, gate) = (Registry::new(), Gate::default());
    let viewer = registry.begin(&gate);
    registry.expire();
    gate.open();
    registry.lab.run();
    assert!(registry.is_whole(&viewer));
    assert_eq!(registry.tokens_at_origin(), ["ann"; 3]);
    assert_eq!(registry.lab.origin.sent_bytes() / SLICE_BYTES, 20);
}

#[test]
fn download_breaks_off_unless_the_origin_names_the_same_target_again() {
    let changes: [fn(&Registry); 3] = [
        |registry| registry.redirect_to("/mirror"),
        |registry| registry.lab.origin.on("/blob", Reply::status(401, "", "")),
        |registry| registry.lab.origin.on("/blob", redirect("/data?sig=old", "")),
    ];
    for change in changes {
        let (registry, gate) = (Registry::new(), Gate::default());
        let viewer = registry.begin(&gate);
        registry.expire();
        change(&registry);
        gate.open();
        registry.lab.run();
        assert!(viewer.is_broken());
        assert_eq!(registry.tokens_at_origin().len(), 3);
        // The mirror is only asked whether it redirects further.
        let mut at_mirror =
            at_store(&registry.lab).into_iter().filter(|it| !it.target.starts_with("/data"));
        assert!(at_mirror.all(|seen| seen.headers["range"] == "bytes=0-0"));
    }
}

#[test]
fn purge_of_the_first_url_stops_a_download() {
    let (registry, gate) = (Registry::new(), Gate::default());
    let viewer = registry.begin(&gate);
    registry.lab.purge("/blob");
    gate.open();
    registry.lab.run();
    assert!(viewer.is_broken() && viewer.bytes_so_far() == 0);
}

#[test]
fn edge_without_a_lease_goes_on_only_if_the_origin_still_redirects_there() {
    for path in ["/data", "/next-release"] {
        let (registry, gate) = (Registry::new(), Gate::default());
        let viewer = registry.begin(&gate);
        registry.lab.cut_off("e1");
        registry.lab.wait(20);
        registry.redirect_to(path);
        gate.open();
        registry.lab.run();
        assert_eq!(registry.is_whole(&viewer), path == "/data");
        assert_eq!(viewer.bytes_so_far() == 0, path != "/data");
    }
}
