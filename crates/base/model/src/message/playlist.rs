//! The URLs in a playlist of HLS (RFC 8216).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// Bytes of the largest playlist that is read: a day in segments of two seconds has about half.
pub const PLAYLIST_BYTES_MAX: usize = 4 * 1024 * 1024;

/// What a playlist names. Each reference is as it is written, and stands once.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct Playlist {
    /// Its variants, renditions and segments.
    pub files: Vec<String>,
    /// The keys that players get over HTTP, without their queries.
    pub keys: Vec<String>,
    /// Whether it has segments, and has not ended.
    pub is_live: bool,
    /// Whether it defines variables, which players put into its references.
    pub has_variables: bool,
}

impl Playlist {
    /// `None` if `text` is no playlist.
    pub fn parse(text: &str) -> Option<Playlist> {
        let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        lines.next().filter(|it| *it == "#EXTM3U")?;
        let mut playlist = Playlist::default();
        let mut tags = BTreeSet::new();
        let mut is_gap = false;
        for line in lines.filter(|it| !it.is_empty()) {
            let (tag, attributes) = line.split_once(':').unwrap_or((line, ""));
            tags.insert(if tag == "#EXT-X-PLAYLIST-TYPE" { line } else { tag });
            match tag {
                "#EXT-X-MEDIA" | "#EXT-X-MAP" | "#EXT-X-I-FRAME-STREAM-INF" => {
                    playlist.files.extend(uri(attributes).map(str::to_owned));
                }
                "#EXT-X-KEY" | "#EXT-X-SESSION-KEY" => {
                    let key = uri(attributes).and_then(|it| it.split('?').next());
                    playlist.keys.extend(key.filter(|it| is_http(it)).map(str::to_owned));
                }
                "#EXT-X-GAP" => is_gap = true,
                _ if line.starts_with('#') || std::mem::take(&mut is_gap) => {}
                _ => playlist.files.push(line.to_owned()),
            }
        }
        for references in [&mut playlist.files, &mut playlist.keys] {
            let mut seen = BTreeSet::new();
            references.retain(|it| seen.insert(it.clone()));
        }
        let has_ended =
            tags.contains("#EXT-X-ENDLIST") || tags.contains("#EXT-X-PLAYLIST-TYPE:VOD");
        playlist.is_live = tags.contains("#EXT-X-TARGETDURATION") && !has_ended;
        playlist.has_variables = tags.contains("#EXT-X-DEFINE");
        Some(playlist)
    }
}

/// The value of `URI`. Quoted values may have commas, but no quotes (§4.2).
fn uri(attributes: &str) -> Option<&str> {
    let pieces = Vec::from_iter(attributes.split('"'));
    let is_uri = |before: &str| before.rsplit(',').next().is_some_and(|it| it.trim() == "URI=");
    pieces.as_chunks().0.iter().find_map(|[before, value]| is_uri(before).then_some(*value))
}

/// A `data:` URL is the key itself.
fn is_http(reference: &str) -> bool {
    let scheme = reference.split('/').next().and_then(|it| it.split_once(':'));
    scheme.is_none_or(|(it, _)| ["http", "https"].contains(&it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_master_playlist_names_its_variants_and_renditions() {
        let text = "\u{feff}#EXTM3U\r\n\
            #EXT-X-MEDIA:TYPE=AUDIO,NAME=\"a,URI=\",URI=\"audio/en.m3u8\"\r\n\
            #EXT-X-MEDIA:TYPE=CLOSED-CAPTIONS,STABLE-URI=\"no\"\r\n\r\n\
            #EXT-X-STREAM-INF:BANDWIDTH=1,CODECS=\"avc1,mp4a\"\r\n720p.m3u8?v=1 \r\n\
            #EXT-X-I-FRAME-STREAM-INF:URI=\"/frames.m3u8\"\r\n# a comment\r\n";
        let playlist = Playlist::parse(text).unwrap();
        assert_eq!(playlist.files, ["audio/en.m3u8", "720p.m3u8?v=1", "/frames.m3u8"]);
        assert!(!playlist.is_live);
    }

    #[test]
    fn a_media_playlist_names_each_file_once_and_no_secret() {
        let text = "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MAP:URI=\"a.mp4\",BYTERANGE=\"9@0\"\n\
            #EXT-X-KEY:METHOD=AES-128,URI=\"../key?token=1\"\n#EXT-X-KEY:URI=\"data:;base64,AA\"\n\
            #EXTINF:2,\na.mp4\n#EXT-X-GAP\n#EXTINF:2,\nlost.mp4\n#EXTINF:2,\nb.mp4\n";
        let playlist = Playlist::parse(text).unwrap();
        assert_eq!(playlist.files, ["a.mp4", "b.mp4"]);
        assert_eq!(playlist.keys, ["../key"]);
        assert!(playlist.is_live);
        for end in ["#EXT-X-ENDLIST", "#EXT-X-PLAYLIST-TYPE:VOD"] {
            assert!(!Playlist::parse(&format!("{text}{end}")).unwrap().is_live);
        }
    }

    #[test]
    fn other_text_is_no_playlist() {
        assert_eq!(Playlist::parse("a secret\n#EXTM3U\n"), None);
    }
}
