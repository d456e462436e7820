//! The other side of HTTP/3: requests as viewers write them, and responses as they read them. For
//! tests, which bring their own QUIC connection and break the rules where they like.

use bytes::{Bytes, BytesMut};

use crate::http3::code::Code;
use crate::http3::frame::{Content, Found, Frames, Kind, put_data, put_headers};
use crate::http3::input::Input;
use crate::http3::qpack::{self, Lines};

/// A part of a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// Field lines: those of an interim response, of the final one, or trailers.
    Fields(Vec<(Bytes, Bytes)>),
    /// A piece of the body.
    Data(Bytes),
}

/// A frame with these field lines, pseudo-fields included.
pub fn fields<N: AsRef<[u8]>, V: AsRef<[u8]>>(lines: impl IntoIterator<Item = (N, V)>) -> Vec<u8> {
    let (section, mut out) = (qpack::literal(lines), BytesMut::new());
    put_headers(&mut out, section.len(), |out| out.extend_from_slice(&section));
    out.to_vec()
}

/// A frame with a piece of a body.
pub fn data(content: &[u8]) -> Vec<u8> {
    let mut out = BytesMut::new();
    put_data(&mut out, content.len() as u64);
    [&out, content].concat()
}

/// The parts of a response of which `bytes` have arrived; `None` if it is malformed.
pub fn parts(bytes: Bytes) -> Option<Vec<Part>> {
    let (mut input, mut frames, mut parts) = (Input::default(), Frames::default(), Vec::new());
    input.refill(bytes);
    let admit =
        |kind, _| Ok::<_, Code>(if kind == Kind::Headers { Content::Keep } else { Content::Pass });
    loop {
        match frames.next(&mut input, admit).ok()? {
            Found::Whole(_, section) => {
                let lines =
                    Lines::of(section).ok()?.map(|line| line.map(|line| (line.name, line.value)));
                parts.push(Part::Fields(lines.collect::<Result<_, _>>().ok()?));
            }
            Found::Part(part) => parts.push(Part::Data(part)),
            Found::More => return Some(parts),
        }
    }
}
