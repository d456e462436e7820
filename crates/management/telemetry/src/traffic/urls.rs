//! The URLs that stand out in some minutes, by each rank.

use datasketches::frequencies::{ErrorType, FrequentItemsSketch};
use model::traffic::{Rank, SLOW};
use model::{DistributionName, Host, Path};
use ports::Account;
use xxhash_rust::xxh3::xxh3_64;

/// Places for URLs in a sketch: three quarters of them are used.
const PLACES: usize = 1_024;
/// Bytes of a URL that are kept.
const URL_BYTES: usize = 120;
/// URLs in an answer.
const URLS_MAX: usize = 200;
/// URLs whose weights are summed up before the sketches get them.
const PENDING_MAX: usize = 256;

/// The weight of URLs, each followed by a space and its distribution. Those that stand out are
/// exact enough, all others are forgotten.
type Sketch = FrequentItemsSketch<String>;

/// The weights of URLs.
pub(super) struct Urls {
    /// One for each [`Rank`].
    sketches: [Sketch; Rank::ALL.len()],
    /// Each URL has one place here, and stays until another needs that. So a popular one is spelled
    /// out and hashed for the sketches once for many requests.
    pending: Vec<Option<Pending>>,
}

struct Pending {
    distribution: Option<DistributionName>,
    host: Host,
    path: Path,
    weights: [u64; Rank::ALL.len()],
}

impl Default for Urls {
    fn default() -> Urls {
        Urls { sketches: Rank::ALL.map(|_| sketch()), pending: Vec::new() }
    }
}

impl Urls {
    /// Counts a request, whose URL weighs as much as `weight` of them. What is rare always counts.
    pub(super) fn add(&mut self, account: &Account, weight: u64) {
        let errors = u64::from(account.status.is_server_error());
        let slow = u64::from(account.time_to_head > SLOW);
        let Account { host: Some(host), path: Some(path), distribution, .. } = account else {
            return;
        };
        if weight + errors + slow == 0 {
            return;
        }
        let weights = Rank::ALL.map(|rank| match rank {
            Rank::Requests => weight,
            Rank::Misses => weight * u64::from(!account.is_hit()),
            Rank::Bytes => weight * account.sent_bytes,
            Rank::Errors => errors,
            Rank::Slow => slow,
        });
        self.pending.resize_with(PENDING_MAX, || None);
        let hash = account.stem.unwrap_or_else(|| xxh3_64(path.as_str().as_bytes()));
        match &mut self.pending[hash as usize % PENDING_MAX] {
            Some(it)
                if it.path == *path && it.host == *host && it.distribution == *distribution =>
            {
                it.weights.iter_mut().zip(weights).for_each(|(sum, more)| *sum += more);
            }
            place => {
                let distribution = distribution.clone();
                let new = Pending { distribution, host: host.clone(), path: path.clone(), weights };
                place.replace(new).into_iter().for_each(|old| old.enter(&mut self.sketches));
            }
        }
    }

    /// Gives the sketches all that was counted. That must be done before they are read.
    pub(super) fn flush(&mut self) {
        let pending = std::mem::take(&mut self.pending).into_iter().flatten();
        pending.for_each(|url| url.enter(&mut self.sketches));
    }

    /// Adds the weights of `more`.
    pub(super) fn join(&mut self, more: &Urls) {
        self.sketches.iter_mut().zip(&more.sketches).for_each(|(own, more)| own.merge(more));
    }
}

impl Pending {
    fn enter(self, sketches: &mut [Sketch]) {
        let name = self.distribution.as_ref().map_or("", DistributionName::as_str);
        let url = item(self.host.as_str(), self.path.without_query(), name);
        for (sketch, weight) in sketches.iter_mut().zip(self.weights) {
            sketch.update_with_weight_ref(url.as_str(), weight);
        }
    }
}

/// The heaviest of all `urls`: of one distribution, or of all.
pub(super) fn heaviest<'a>(
    urls: impl Iterator<Item = &'a Urls>,
    by: Rank,
    of: Option<&DistributionName>,
) -> Vec<(String, u64)> {
    let mut all = sketch();
    urls.for_each(|urls| all.merge(&urls.sketches[by as usize]));
    let rows = all.frequent_items_with_threshold(ErrorType::NoFalseNegatives, 0);
    let urls = rows.iter().filter_map(|row| {
        let (url, name) = row.item().rsplit_once(' ')?;
        of.is_none_or(|it| it.as_str() == name).then(|| (url.to_owned(), row.estimate()))
    });
    urls.take(URLS_MAX).collect()
}

fn sketch() -> Sketch {
    Sketch::new(PLACES).expect("the number of places is a power of two")
}

/// A URL without its scheme and query, and not too long, with its distribution.
fn item(host: &str, path: &str, distribution: &str) -> String {
    let mut url = String::with_capacity(host.len() + path.len() + 1 + distribution.len());
    url.push_str(host);
    url.push_str(path);
    if url.len() > URL_BYTES {
        url.truncate(url.floor_char_boundary(URL_BYTES - "…".len()));
        url.push('…');
    }
    url + " " + distribution
}
