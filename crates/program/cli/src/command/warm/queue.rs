//! The URLs that are left to warm. A playlist adds those that it names.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};

use model::playlist::Playlist;
use model::redirect::Location;

/// A playlist names variants, and these name segments. One more level allows for a list of titles.
const DEPTH_MAX: usize = 3;
/// URLs in all: about 300 MB.
const URLS_MAX: usize = 1_000_000;

/// Stands for the segment that a signed link has before the path.
const SIGNATURE: &str = "/Policy=/";

const LIVE: &str = "live playlists, whose segments are not warmed";
const VARIABLES: &str = "playlists with EXT-X-DEFINE, whose URLs are not warmed";
const OTHER_SERVER: &str = "on another host, or not valid, and not warmed";
const TOO_MANY: &str = "playlists whose URLs are too many or nested too deeply, and not warmed";
const ABSOLUTE: &str =
    "not relative or above the root, so a player with a signed link loses its signature";
const OUTSIDE: &str = "outside of the playlist's directory, so a signed link needs --resource";

/// A URL to request.
pub(super) struct Job {
    pub(super) url: String,
    /// The given URL that has led to it.
    root: String,
    depth: usize,
}

/// The URLs of one region.
#[derive(Default)]
pub(super) struct Queue {
    waiting: VecDeque<Job>,
    seen: HashSet<String>,
    /// URLs that need a look, by the reason.
    pub(super) notes: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Queue {
    pub(super) fn of(urls: &[String]) -> Queue {
        let mut queue = Queue::default();
        for url in urls {
            queue.add(Job { url: url.clone(), root: url.clone(), depth: 0 });
        }
        queue
    }

    pub(super) fn pop(&mut self) -> Option<Job> {
        self.waiting.pop_front()
    }

    /// The number of URLs so far, including those that are done.
    pub(super) fn known(&self) -> usize {
        self.seen.len()
    }

    /// Adds what the `playlist` of `job` names. `has_links` is its site's `signature_in_path`.
    pub(super) fn follow(&mut self, job: &Job, playlist: &Playlist, has_links: bool) {
        let Some(base) = Location::parse(&job.url) else { return };
        let link = format!("{}{SIGNATURE}{}", base.server(), &base.path_and_query()[1..]);
        let Some(link) = Location::parse(&link) else { return };
        let is_too_many = job.depth >= DEPTH_MAX || self.known() + playlist.files.len() > URLS_MAX;
        if playlist.has_variables || is_too_many {
            return self.note(if is_too_many { TOO_MANY } else { VARIABLES }, &job.url);
        }
        if playlist.is_live {
            self.note(LIVE, &job.url);
        }
        let root = job.root.split('?').next().unwrap_or_default();
        let directory = &root[..root.rfind('/').map_or(0, |at| at + 1)];
        let files = playlist.files.iter().map(|it| (it, true));
        for (reference, is_file) in files.chain(playlist.keys.iter().map(|it| (it, false))) {
            let reference = model::url::escape(reference.as_bytes(), b" ");
            let target = base.join(&reference);
            let Some(target) = target.filter(|it| it.authority == base.authority) else {
                if is_file {
                    self.note(OTHER_SERVER, &reference);
                }
                continue;
            };
            let url = target.server() + target.path_and_query();
            let is_relative =
                link.join(&reference).is_some_and(|it| it.path_and_query().starts_with(SIGNATURE));
            if has_links && !(is_relative && url.starts_with(directory)) {
                self.note(if is_relative { OUTSIDE } else { ABSOLUTE }, &url);
            }
            if is_file && !playlist.is_live {
                self.add(Job { url, root: job.root.clone(), depth: job.depth + 1 });
            }
        }
    }

    fn add(&mut self, job: Job) {
        if self.seen.insert(job.url.clone()) {
            self.waiting.push_back(job);
        }
    }

    fn note(&mut self, reason: &'static str, url: &str) {
        self.notes.entry(reason).or_default().insert(url.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follow(playlist: &str) -> (Vec<String>, Vec<(&'static str, String)>) {
        let mut queue = Queue::of(&["https://v.example/1/main.m3u8?a=/b".to_owned()]);
        let job = queue.pop().unwrap();
        queue.follow(&job, &Playlist::parse(&format!("#EXTM3U\n{playlist}")).unwrap(), true);
        let urls = Vec::from_iter(std::iter::from_fn(|| Some(queue.pop()?.url)));
        let notes = queue.notes.into_iter().map(|(why, urls)| (why, String::from_iter(urls)));
        (urls, notes.collect())
    }

    #[test]
    fn a_url_that_climbs_above_the_root_loses_the_signature() {
        assert_eq!(follow("../../1/a.ts").1, [(ABSOLUTE, "https://v.example/1/a.ts".to_owned())]);
    }

    #[test]
    fn urls_that_lose_the_signature_are_warmed_and_named() {
        let (urls, notes) = follow(
            "#EXT-X-KEY:URI=\"../keys/1\"\nhd/a 1.ts\n/1/b.ts\nhttps://ads.example/c.ts\nmain.m3u8?a=/b",
        );
        assert_eq!(urls, ["https://v.example/1/hd/a%201.ts", "https://v.example/1/b.ts"]);
        let expect = [
            (ABSOLUTE, "https://v.example/1/b.ts"),
            (OTHER_SERVER, "https://ads.example/c.ts"),
            (OUTSIDE, "https://v.example/keys/1"),
        ];
        assert_eq!(notes, expect.map(|(why, url)| (why, url.to_owned())));
    }

    #[test]
    fn live_playlists_and_variables_are_not_followed() {
        for (tag, why) in [("#EXT-X-TARGETDURATION:2", LIVE), ("#EXT-X-DEFINE:NAME=a", VARIABLES)] {
            let (urls, notes) = follow(&format!("{tag}\na.ts"));
            assert!(urls.is_empty() && notes.len() == 1 && notes[0].0 == why, "{notes:?}");
        }
    }

    #[test]
    fn playlists_that_name_ever_new_ones_end() {
        let mut queue = Queue::of(&["https://v.example/main.m3u8".to_owned()]);
        let playlist = Playlist::parse("#EXTM3U\na/main.m3u8").unwrap();
        while let Some(job) = queue.pop() {
            queue.follow(&job, &playlist, false);
        }
        assert!(queue.known() == DEPTH_MAX + 1 && queue.notes.contains_key(TOO_MANY));
    }
}
