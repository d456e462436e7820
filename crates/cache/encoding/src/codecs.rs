//! Brotli, zstd and gzip behind one trait.
//!
//! The levels suit an edge that encodes while a viewer waits. They are a little higher than the
//! fastest ones, since the result is cached. The windows suffice for the largest encoded body, and
//! every decoder supports them.

use std::io::{self, Read, Write};
use std::mem;

use brotli::CompressorWriter;
use bytes::Bytes;
use caching::Coding;
use flate2::Compression;
use flate2::write::GzEncoder;
use ports::Encoder;
use zstd::stream::write::Encoder as ZstdEncoder;

/// The highest is 11; from 5 on, brotli searches matches as far back as text needs.
const BROTLI_QUALITY: u32 = 5;
/// As a power of two: 1 MiB.
const BROTLI_WINDOW: u32 = 20;
/// Bytes that brotli processes at a time.
const BROTLI_BUFFER: usize = 16 * 1024;
/// The highest is 22; this one compresses as well as gzip's best level, three times as fast.
const ZSTD_LEVEL: i32 = 6;
/// As a power of two: 1 MiB. Decoders must support only 8 MiB (RFC 9659).
const ZSTD_WINDOW: u32 = 20;
/// For deltas, which no viewer waits for.
const DELTA_LEVEL: i32 = 12;
/// As a power of two: the 8 MiB that every decoder of `dcz` supports (RFC 9842 §5).
const DELTA_WINDOW: u32 = 23;
/// The highest is 9.
const GZIP_LEVEL: u32 = 6;

/// Creates encoders.
#[derive(Clone, Copy, Debug, Default)]
pub struct Codecs;

impl ports::Encoders for Codecs {
    fn begin(&self, coding: Coding) -> io::Result<Box<dyn Encoder>> {
        let memory = Vec::new();
        Ok(match coding {
            Coding::Gzip => Box::new(Writing {
                encoder: GzEncoder::new(memory, Compression::new(GZIP_LEVEL)),
                written: GzEncoder::get_mut,
                finish: GzEncoder::finish,
            }),
            Coding::Brotli => Box::new(Writing {
                encoder: CompressorWriter::new(
                    memory,
                    BROTLI_BUFFER,
                    BROTLI_QUALITY,
                    BROTLI_WINDOW,
                ),
                written: CompressorWriter::get_mut,
                finish: |encoder| Ok(encoder.into_inner()),
            }),
            Coding::Zstd => {
                let mut encoder = ZstdEncoder::new(memory, ZSTD_LEVEL)?;
                encoder.window_log(ZSTD_WINDOW)?;
                Box::new(Writing {
                    encoder,
                    written: ZstdEncoder::get_mut,
                    finish: ZstdEncoder::finish,
                })
            }
        })
    }

    fn decode(&self, coding: Coding, body: &[u8], bytes_max: usize) -> io::Result<Vec<u8>> {
        let decoder: Box<dyn Read> = match coding {
            Coding::Gzip => Box::new(flate2::read::MultiGzDecoder::new(body)),
            Coding::Brotli => Box::new(brotli::Decompressor::new(body, BROTLI_BUFFER)),
            Coding::Zstd => {
                let mut decoder = zstd::stream::read::Decoder::with_buffer(body)?;
                decoder.window_log_max(DELTA_WINDOW)?;
                Box::new(decoder)
            }
        };
        let mut content = Vec::new();
        decoder.take(bytes_max as u64 + 1).read_to_end(&mut content)?;
        if content.len() > bytes_max {
            Err(io::ErrorKind::FileTooLarge.into())
        } else {
            Ok(content)
        }
    }

    fn delta(&self, dictionary: &[u8], content: &[u8]) -> io::Result<Vec<u8>> {
        let mut encoder = ZstdEncoder::with_ref_prefix(Vec::new(), DELTA_LEVEL, dictionary)?;
        encoder.window_log(delta_window(dictionary.len(), content.len()))?;
        encoder.long_distance_matching(true)?;
        encoder.set_pledged_src_size(Some(content.len() as u64))?;
        encoder.write_all(content)?;
        encoder.finish()
    }
}

/// As a power of two. Decoders also support 1.25 times the size of the dictionary (RFC 9842 §5), and
/// a frame that fits into its window states only its own size.
fn delta_window(dictionary: usize, content: usize) -> u32 {
    let allowed = (dictionary + dictionary / 4).max(1 << DELTA_WINDOW);
    match content <= allowed {
        true => (dictionary + content).next_power_of_two().ilog2().max(DELTA_WINDOW),
        false => allowed.ilog2(),
    }
}

/// An encoder of one of the libraries, which writes its output into memory.
struct Writing<W> {
    encoder: W,
    written: fn(&mut W) -> &mut Vec<u8>,
    finish: fn(W) -> io::Result<Vec<u8>>,
}

impl<W: Write + Send> Encoder for Writing<W> {
    fn push(&mut self, piece: &[u8]) -> io::Result<Bytes> {
        self.encoder.write_all(piece)?;
        Ok(mem::take((self.written)(&mut self.encoder)).into())
    }

    fn flush(&mut self) -> io::Result<Bytes> {
        self.encoder.flush()?;
        Ok(mem::take((self.written)(&mut self.encoder)).into())
    }

    fn finish(self: Box<Self>) -> io::Result<Bytes> {
        (self.finish)(self.encoder).map(Bytes::from)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use ports::Encoders;

    use super::*;

    fn decode(coding: Coding, encoded: &[u8]) -> Vec<u8> {
        let mut plain = Vec::new();
        match coding {
            Coding::Gzip => flate2::read::GzDecoder::new(encoded).read_to_end(&mut plain),
            Coding::Brotli => brotli::Decompressor::new(encoded, 4_096).read_to_end(&mut plain),
            Coding::Zstd => zstd::stream::read::Decoder::new(encoded)
                .and_then(|mut decoder| decoder.read_to_end(&mut plain)),
        }
        .unwrap();
        plain
    }

    fn text() -> Vec<u8> {
        let words = ["purge ", "cache ", "origin ", "mesh ", "viewer "];
        let word = |at: usize| words[(at * at / 3 + at) % words.len()].bytes();
        (0..40_000).flat_map(word).collect()
    }

    #[test]
    fn any_pieces_decode_to_the_whole() {
        let text = text();
        for coding in Coding::ALL {
            for size in [1_000, 65_536, text.len()] {
                let mut encoder = Codecs.begin(coding).unwrap();
                let mut encoded = Vec::new();
                for piece in text.chunks(size) {
                    encoded.extend_from_slice(&encoder.push(piece).unwrap());
                }
                encoded.extend_from_slice(&encoder.finish().unwrap());
                assert!(encoded.len() * 4 < text.len(), "{coding:?}: {}", encoded.len());
                assert!(decode(coding, &encoded) == text, "{coding:?} {size}");
            }
        }
    }

    #[test]
    fn flushed_data_can_be_decoded_at_once() {
        for coding in Coding::ALL {
            let mut encoder = Codecs.begin(coding).unwrap();
            let mut early = encoder.push(b"the beginning of a page").unwrap().to_vec();
            early.extend_from_slice(&encoder.flush().unwrap());
            assert!(early.len() > 10, "{coding:?}");
            early.extend_from_slice(&encoder.push(b", and its end").unwrap());
            early.extend_from_slice(&encoder.finish().unwrap());
            assert_eq!(decode(coding, &early), b"the beginning of a page, and its end");
        }
    }

    #[test]
    fn delta_of_a_large_file_is_small_and_its_window_is_allowed() {
        let numbers = std::iter::successors(Some(1_u64), |it| {
            Some(it.wrapping_mul(0x5851_f42d_4c95_7f2d) + 1)
        });
        let old = Vec::from_iter(numbers.map(|it| (it >> 56) as u8).take(10 << 20));
        let new = [b"a;", &old[..]].concat();
        let delta = Codecs.delta(&old, &new).unwrap();
        assert!(delta.len() < 5_000, "{}", delta.len());
        assert_ne!(delta[4] & 0x20, 0, "a single segment, whose window is its size");
        let mut decoded = Vec::new();
        zstd::stream::read::Decoder::with_ref_prefix(&delta[..], &old)
            .unwrap()
            .read_to_end(&mut decoded)
            .unwrap();
        assert!(decoded == new);
        assert_eq!(delta_window(10 << 20, 13 << 20), DELTA_WINDOW);
    }
}
