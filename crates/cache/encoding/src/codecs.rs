//! Brotli, zstd and gzip behind one trait.
//!
//! The levels suit an edge that encodes while a viewer waits. For a result that is cached, they are
//! a little higher than the fastest ones. For one viewer, they are the fastest ones that make a page
//! no larger than zlib's level 1, which is nginx's default. Every decoder supports the windows.

use std::io::{self, Read, Write};
use std::mem;
use std::sync::{Arc, Weak};

use brotli::CompressorWriter;
use bytes::Bytes;
use caching::Coding;
use flate2::Compression;
use flate2::write::GzEncoder;
use parking_lot::Mutex;
use ports::Encoder;
use zstd::stream::raw::{CParameter, Encoder as ZstdContext};
use zstd::stream::write::Encoder as ZstdEncoder;
use zstd::stream::zio::Writer as ZstdWriter;

/// The highest is 11; from 5 on, brotli searches matches as far back as text needs.
const BROTLI_QUALITY: u32 = 5;
/// Below 2, brotli finds no matches across a flush.
const BROTLI_QUALITY_FAST: u32 = 2;
/// As a power of two: 1 MiB.
const BROTLI_WINDOW: u32 = 20;
/// Bytes that brotli processes at a time.
const BROTLI_BUFFER: usize = 16 * 1024;
/// The highest is 22; this one compresses as well as gzip's best level, three times as fast.
const ZSTD_LEVEL: i32 = 6;
const ZSTD_LEVEL_FAST: i32 = 1;
/// As a power of two: 1 MiB. Decoders must support only 8 MiB (RFC 9659).
const ZSTD_WINDOW: u32 = 20;
/// Contexts that are kept for later bodies, of less than 1 MiB each.
const ZSTD_IDLE_MAX: usize = 8;
/// For deltas, which no viewer waits for.
const DELTA_LEVEL: i32 = 12;
/// As a power of two: the 8 MiB that every decoder of `dcz` supports (RFC 9842 §5).
const DELTA_WINDOW: u32 = 23;
/// The highest is 9.
const GZIP_LEVEL: u32 = 6;
/// miniz_oxide's level 1 gives 15 % more bytes than zlib's.
const GZIP_LEVEL_FAST: u32 = 2;
/// As a power of two: 128 KiB. The small tables of the fast levels seldom reach further back.
const WINDOW_FAST: u32 = 17;

type ZstdPool = Mutex<Vec<ZstdContext<'static>>>;

/// Creates encoders.
#[derive(Default)]
pub struct Codecs {
    /// Contexts of [`ZSTD_LEVEL_FAST`] that have ended a frame. The next frame cannot refer to it.
    idle_zstd: Arc<ZstdPool>,
}

impl ports::Encoders for Codecs {
    fn begin(&self, coding: Coding) -> io::Result<Box<dyn Encoder>> {
        Ok(match coding {
            Coding::Gzip => gzip(GZIP_LEVEL),
            Coding::Brotli => brotli(BROTLI_QUALITY, BROTLI_WINDOW),
            Coding::Zstd => zstd(zstd_context(ZSTD_LEVEL, ZSTD_WINDOW)?, Weak::new()),
        })
    }

    fn begin_fast(&self, coding: Coding) -> io::Result<Box<dyn Encoder>> {
        Ok(match coding {
            // Neither library can reset such an encoder for another body.
            Coding::Gzip => gzip(GZIP_LEVEL_FAST),
            Coding::Brotli => brotli(BROTLI_QUALITY_FAST, WINDOW_FAST),
            Coding::Zstd => {
                let idle = self.idle_zstd.lock().pop();
                let context = idle.map_or_else(|| zstd_context(ZSTD_LEVEL_FAST, WINDOW_FAST), Ok);
                zstd(context?, Arc::downgrade(&self.idle_zstd))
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

fn gzip(level: u32) -> Box<dyn Encoder> {
    Box::new(Writing {
        encoder: GzEncoder::new(Vec::new(), Compression::new(level)),
        written: GzEncoder::get_mut,
        finish: GzEncoder::finish,
    })
}

fn brotli(quality: u32, window: u32) -> Box<dyn Encoder> {
    Box::new(Writing {
        encoder: CompressorWriter::new(Vec::new(), BROTLI_BUFFER, quality, window),
        written: CompressorWriter::get_mut,
        finish: |encoder: CompressorWriter<_>| Ok(encoder.into_inner()),
    })
}

/// The context goes to `pool` after a complete body. After any other it is dropped.
fn zstd(context: ZstdContext<'static>, pool: Weak<ZstdPool>) -> Box<dyn Encoder> {
    let finish = move |mut encoder: ZstdWriter<_, _>| {
        encoder.finish()?;
        let (written, context) = encoder.into_inner();
        if let Some(pool) = pool.upgrade()
            && let mut idle = pool.lock()
            && idle.len() < ZSTD_IDLE_MAX
        {
            idle.push(context);
        }
        Ok(written)
    };
    let encoder = ZstdWriter::new(Vec::new(), context);
    Box::new(Writing { encoder, written: ZstdWriter::writer_mut, finish })
}

fn zstd_context(level: i32, window: u32) -> io::Result<ZstdContext<'static>> {
    let mut context = ZstdContext::new(level)?;
    context.set_parameter(CParameter::WindowLog(window))?;
    Ok(context)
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
struct Writing<W, F> {
    encoder: W,
    written: fn(&mut W) -> &mut Vec<u8>,
    finish: F,
}

impl<W: Write + Send, F: FnOnce(W) -> io::Result<Vec<u8>> + Send> Encoder for Writing<W, F> {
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

    type Begin = fn(&Codecs, Coding) -> io::Result<Box<dyn Encoder>>;

    fn codings_and_levels() -> impl Iterator<Item = (Coding, Begin)> {
        let levels: [Begin; 2] = [Codecs::begin, Codecs::begin_fast];
        Coding::ALL.into_iter().flat_map(move |coding| levels.map(|begin| (coding, begin)))
    }

    fn encode(mut encoder: Box<dyn Encoder>, plain: &[u8]) -> Vec<u8> {
        [encoder.push(plain).unwrap(), encoder.finish().unwrap()].concat()
    }

    #[test]
    fn any_pieces_decode_to_the_whole() {
        let text = text();
        let codecs = Codecs::default();
        for (coding, begin) in codings_and_levels() {
            for size in [1_000, 65_536, text.len()] {
                let mut encoder = begin(&codecs, coding).unwrap();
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
        for (coding, begin) in codings_and_levels() {
            let mut encoder = begin(&Codecs::default(), coding).unwrap();
            let mut early = encoder.push(b"the beginning of a page").unwrap().to_vec();
            early.extend_from_slice(&encoder.flush().unwrap());
            assert!(early.len() > 10, "{coding:?}");
            early.extend_from_slice(&encoder.push(b", and its end").unwrap());
            early.extend_from_slice(&encoder.finish().unwrap());
            assert_eq!(decode(coding, &early), b"the beginning of a page, and its end");
        }
    }

    #[test]
    fn output_does_not_depend_on_earlier_bodies() {
        let page = text();
        let codecs = Codecs::default();
        let begin = || codecs.begin_fast(Coding::Zstd).unwrap();
        let first = encode(begin(), &page);
        for earlier in [&page[..], &page[1_000..2_000], b""] {
            encode(begin(), earlier);
            assert_eq!(codecs.idle_zstd.lock().len(), 1, "one context serves them all");
            assert!(encode(begin(), &page) == first);
        }
        begin().push(b"a body that breaks off").unwrap();
        assert!(encode(begin(), &page) == first);
    }

    #[test]
    fn only_a_few_fast_contexts_are_kept() {
        let codecs = Codecs::default();
        encode(codecs.begin(Coding::Zstd).unwrap(), b"cached");
        assert!(codecs.idle_zstd.lock().is_empty());
        let encoders = [(); ZSTD_IDLE_MAX + 1].map(|()| codecs.begin_fast(Coding::Zstd).unwrap());
        for encoder in encoders {
            encode(encoder, b"private");
        }
        assert_eq!(codecs.idle_zstd.lock().len(), ZSTD_IDLE_MAX);
    }

    #[test]
    fn delta_of_a_large_file_is_small_and_its_window_is_allowed() {
        let numbers = std::iter::successors(Some(1_u64), |it| {
            Some(it.wrapping_mul(0x5851_f42d_4c95_7f2d) + 1)
        });
        let old = Vec::from_iter(numbers.map(|it| (it >> 56) as u8).take(10 << 20));
        let new = [b"a;", &old[..]].concat();
        let delta = Codecs::default().delta(&old, &new).unwrap();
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
