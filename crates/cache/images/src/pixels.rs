//! A decoded image.

/// Width and height.
pub(crate) type Size = [u32; 2];

/// Rows of pixels with four bytes each.
pub(crate) struct Pixels {
    pub(crate) size: Size,
    pub(crate) channels: Channels,
    pub(crate) bytes: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Channels {
    /// The fourth is 255.
    Rgb,
    Rgba,
    /// As in JPEG files, 255 is no ink.
    InvertedCmyk,
}

impl Pixels {
    /// From grey or RGB, each with or without alpha, whichever the length of `samples` says.
    pub(crate) fn from_samples(size: Size, samples: Vec<u8>) -> Pixels {
        let bytes = match samples.len() / (size[0] as usize * size[1] as usize) {
            1 => expand(&samples, |[grey]| [grey, grey, grey, 255]),
            2 => expand(&samples, |[grey, alpha]| [grey, grey, grey, alpha]),
            3 => expand(&samples, |[red, green, blue]| [red, green, blue, 255]),
            _ => samples,
        };
        let is_opaque = bytes.as_chunks().0.iter().all(|[_, _, _, alpha]| *alpha == 255);
        Pixels { size, channels: if is_opaque { Channels::Rgb } else { Channels::Rgba }, bytes }
    }

    pub(crate) fn as_slice(&self) -> &[[u8; 4]] {
        self.bytes.as_chunks().0
    }

    /// Its colours in their order, if there are at most 256.
    pub(crate) fn palette(&self) -> Option<Vec<[u8; 4]>> {
        let mut palette = Vec::new();
        for run in self.as_slice().chunk_by(PartialEq::eq) {
            match palette.binary_search(&run[0]) {
                Ok(_) => {}
                Err(_) if palette.len() == 256 => return None,
                Err(at) => palette.insert(at, run[0]),
            }
        }
        Some(palette)
    }

    pub(crate) fn map(&mut self, change: impl Fn([u8; 4]) -> [u8; 4]) {
        self.bytes.as_chunks_mut().0.iter_mut().for_each(|pixel| *pixel = change(*pixel));
    }
}

/// The number of pixels.
pub(crate) fn count([width, height]: Size) -> u64 {
    u64::from(width) * u64::from(height)
}

/// The product of two samples.
pub(crate) fn multiply(one: u8, other: u8) -> u8 {
    ((u16::from(one) * u16::from(other) + 127) / 255) as u8
}

fn expand<const N: usize>(samples: &[u8], pixel: impl Fn([u8; N]) -> [u8; 4]) -> Vec<u8> {
    Vec::from_iter(samples.as_chunks().0.iter().copied().map(pixel)).into_flattened()
}
