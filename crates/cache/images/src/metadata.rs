//! What a file has besides its pixels: in the segments of a JPEG, or the chunks of a PNG or WebP.

use std::ops::RangeInclusive;

use model::image::Format;

/// What XMP, comments and text chunks name rights and gain maps by, in any case.
const WORDS: [&[u8]; 11] = [
    b"copyright",
    b"rights reserved",
    b"(c) ",
    b"photoshop:credit",
    b"\xc2\xa9",
    b"dc:rights",
    b"dc:creator",
    b"xmprights",
    b"hdrgm",
    b"gainmap",
    b"iso:ts:21496",
];
/// The IPTC fields for copyright, author and credit.
const IPTC_FIELDS: [&[u8]; 3] = [b"\x1c\x02\x74", b"\x1c\x02\x50", b"\x1c\x02\x6e"];
/// Windows' title, comment, author, keywords and subject, in UTF-16.
const WINDOWS_TAGS: RangeInclusive<u16> = 0x9c9b..=0x9c9f;
const WINDOWS_AUTHOR: exif::Tag = exif::Tag(exif::Context::Tiff, 0x9c9d);
/// What a PNG is displayed by.
const PNG_CHUNKS: [&[u8]; 10] =
    [b"IHDR", b"PLTE", b"tRNS", b"gAMA", b"cHRM", b"sRGB", b"iCCP", b"cICP", b"IDAT", b"IEND"];
/// White, red, green and blue, as in `cHRM`.
const SRGB_CHROMATICITIES: [u32; 8] =
    [31_270, 32_900, 64_000, 33_000, 30_000, 60_000, 15_000, 6_000];
const WEBP_CHUNKS: [&[u8]; 5] = [b"VP8X", b"ICCP", b"ALPH", b"VP8 ", b"VP8L"];
/// The flags in `VP8X` for Exif and XMP, and where they are in a file.
const WEBP_METADATA_FLAGS: u8 = 0x0c;
const WEBP_FLAGS_AT: usize = 20;

const START_OF_SCAN: u8 = 0xda;
const END_OF_IMAGE: u8 = 0xd9;
/// Exif data with only an orientation, up to its value.
const EXIF_BEFORE_ORIENTATION: &[u8] = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0";

/// A segment or chunk.
struct Part<'a> {
    /// The marker, or four letters.
    name: &'a [u8],
    data: &'a [u8],
    /// All its bytes in the file, with those of the scan that it begins.
    whole: &'a [u8],
}

impl Part<'_> {
    /// For a PNG, whether it follows the last of them.
    fn has_pixels(&self) -> bool {
        matches!(self.name, [START_OF_SCAN] | b"IEND" | b"VP8 " | b"VP8L")
    }

    fn is_exif(&self) -> bool {
        self.name == b"eXIf" || self.name == [0xe1] && self.data.starts_with(b"Exif\0")
    }
}

/// Whether `file` may have a notice of rights, a gain map, other primaries, or more than 8 bits.
pub(crate) fn has_notice_or_hdr(file: &[u8], format: Format) -> bool {
    let is_understood = parts(file, format).any(|part| part.has_pixels());
    !is_understood
        || parts(file, format).any(|part| match part.name {
            b"cHRM" => !is_srgb(part.data),
            b"IHDR" => part.data.get(8) == Some(&16),
            b"cICP" => !part.data.starts_with(&[1, 13]),
            // Content credentials, and a gain map.
            [0xeb] | b"caBX" | b"gmAP" => true,
            [0xe2] if part.data.starts_with(b"MPF\0") => true,
            [0xe1] | b"eXIf" if !part.data.starts_with(b"http") => has_exif_notice(part.data),
            [0xed] => IPTC_FIELDS.iter().any(|field| contains(part.data, field)),
            // What is compressed or in hex digits may be a notice.
            b"zTXt" => true,
            b"iTXt" if part.data.split(|byte| *byte == 0).nth(1) == Some(&[1]) => true,
            b"tEXt" | b"iTXt"
                if [&b"Author\0"[..], b"Raw profile"]
                    .iter()
                    .any(|it| part.data.starts_with(it)) =>
            {
                true
            }
            [0xfe] | b"tEXt" => is_notice(part.data),
            _ => !is_displayed(&part, format) && has_word(part.data),
        })
}

/// `file` without metadata but for its `orientation`, if that has fewer than `bytes_max`.
pub(crate) fn stripped(
    file: &[u8],
    format: Format,
    orientation: u32,
    bytes_max: usize,
) -> Option<Vec<u8>> {
    let exif = if orientation == 1 { None } else { Some(orientation_part(format, orientation)?) };
    let mut unplaced = exif.as_deref();
    let mut pieces = vec![file.get(..start_bytes(format))?];
    let mut has_pixels = false;
    for part in parts(file, format) {
        if is_displayed(&part, format) {
            has_pixels |= part.has_pixels();
            pieces.push(part.whole);
        } else if part.is_exif() {
            // Browsers look for it where the format puts it, so it takes the place of the old one.
            pieces.extend(unplaced.take());
        }
    }
    if format == Format::Jpeg && has_end(file) {
        pieces.push(&[0xff, END_OF_IMAGE]);
    }
    let bytes: usize = pieces.iter().map(|piece| piece.len()).sum();
    let is_understood = has_pixels && unplaced.is_none();
    if bytes >= bytes_max || !is_understood {
        return None;
    }
    let mut result = pieces.concat();
    if format == Format::Webp {
        result[4..8].copy_from_slice(&(bytes as u32 - 8).to_le_bytes());
        if result[12..].starts_with(b"VP8X") {
            *result.get_mut(WEBP_FLAGS_AT)? &= !WEBP_METADATA_FLAGS;
        }
    }
    Some(result)
}

/// Cameras and editors often leave other fields broken.
pub(crate) fn read_exif(exif: &[u8]) -> Option<exif::Exif> {
    let tiff = exif.strip_prefix(b"Exif\0\0").unwrap_or(exif).to_vec();
    let read = exif::Reader::new().continue_on_error(true).read_raw(tiff);
    read.or_else(|error| error.distill_partial_result(drop)).ok()
}

/// Whether a JPEG has its end marker.
pub(crate) fn has_end(jpeg: &[u8]) -> bool {
    parts(jpeg, Format::Jpeg).any(|part| part.name == [END_OF_IMAGE])
}

pub(crate) fn has_several_scans(jpeg: &[u8]) -> bool {
    parts(jpeg, Format::Jpeg).filter(Part::has_pixels).nth(1).is_some()
}

/// A segment or chunk with Exif data that states nothing but `orientation`.
fn orientation_part(format: Format, orientation: u32) -> Option<Vec<u8>> {
    let exif = [EXIF_BEFORE_ORIENTATION, &[orientation as u8], &[0; 6]].concat();
    let length = exif.len() as u32;
    match format {
        Format::Jpeg => Some([&[0xff, 0xe1, 0, length as u8 + 8][..], b"Exif\0\0", &exif].concat()),
        Format::Png => {
            let named = [&b"eXIf"[..], &exif].concat();
            let checksum = crc32fast::hash(&named).to_be_bytes();
            Some([&length.to_be_bytes()[..], &named, &checksum].concat())
        }
        Format::Webp => None,
    }
}

fn is_srgb(chromaticities: &[u8]) -> bool {
    let values = chromaticities.as_chunks().0.iter().map(|it| u32::from_be_bytes(*it));
    values.zip(SRGB_CHROMATICITIES).all(|(value, srgb)| value.abs_diff(srgb) <= 1_000)
}

/// Cameras write these fields blank.
fn has_exif_notice(exif: &[u8]) -> bool {
    let says_so = |field: &exif::Field| {
        let mut text = match &field.value {
            exif::Value::Ascii(lines) => lines.concat(),
            exif::Value::Byte(bytes) if WINDOWS_TAGS.contains(&field.tag.number()) => bytes.clone(),
            exif::Value::Undefined(bytes, _) if field.tag == exif::Tag::UserComment => {
                bytes.clone()
            }
            _ => Vec::new(),
        };
        // That leaves the Latin-1 of UTF-16.
        text.retain(|byte| *byte != 0);
        match field.tag {
            exif::Tag::Copyright | exif::Tag::Artist | WINDOWS_AUTHOR => {
                !text.trim_ascii().is_empty()
            }
            _ => is_notice(&text),
        }
    };
    read_exif(exif).is_some_and(|fields| fields.fields().any(says_so))
}

/// Whether a `text` in UTF-8 or Latin-1 names rights.
fn is_notice(text: &[u8]) -> bool {
    has_word(text) || text.contains(&0xa9) && str::from_utf8(text).is_err()
}

/// Whether the picture depends on `part`.
fn is_displayed(part: &Part<'_>, format: Format) -> bool {
    match (format, part.name) {
        // A JFIF segment of this length has no thumbnail.
        (Format::Jpeg, [0xe0]) => part.data.starts_with(b"JFIF\0") && part.data.len() == 14,
        (Format::Jpeg, [0xe2]) => part.data.starts_with(b"ICC_PROFILE\0"),
        (Format::Jpeg, [0xee]) => part.data.starts_with(b"Adobe"),
        (Format::Jpeg, name) => !matches!(name, [0xe1..=0xfe | END_OF_IMAGE]),
        (Format::Png, name) => PNG_CHUNKS.contains(&name),
        (Format::Webp, name) => WEBP_CHUNKS.contains(&name),
    }
}

fn start_bytes(format: Format) -> usize {
    match format {
        Format::Jpeg => 2,
        Format::Png => 8,
        Format::Webp => 12,
    }
}

/// Up to the end of the picture. A gain map or a video may follow that.
fn parts(file: &[u8], format: Format) -> impl Iterator<Item = Part<'_>> {
    let mut rest = file.get(start_bytes(format)..).unwrap_or_default();
    std::iter::from_fn(move || {
        if format == Format::Jpeg {
            // Decoders skip bytes between segments, which some phones write.
            rest = &rest[rest.windows(2).position(|pair| pair[0] == 0xff && pair[1] != 0)?..];
        }
        let part = match format {
            Format::Jpeg => segment(rest),
            Format::Png => png_chunk(rest),
            Format::Webp => webp_chunk(rest),
        }?;
        let is_last = matches!(part.name, [END_OF_IMAGE] | b"IEND");
        rest = if is_last { &[] } else { &rest[part.whole.len()..] };
        Some(part)
    })
}

/// ITU-T T.81, B.1.1.
fn segment(rest: &[u8]) -> Option<Part<'_>> {
    let at = rest.iter().position(|byte| *byte != 0xff).filter(|at| *at > 0)?;
    let name = &rest[at..=at];
    if name == [END_OF_IMAGE] {
        return Some(Part { name, data: &[], whole: &rest[..=at] });
    }
    let mut end = at + 1 + usize::from(u16::from_be_bytes(*rest[at + 1..].first_chunk()?));
    let data = rest.get(at + 3..end)?;
    if name == [START_OF_SCAN] {
        // Within a scan, 0xff is followed by 0 or by the marker of a restart.
        let is_marker = |pair: &[u8]| pair[0] == 0xff && !matches!(pair[1], 0 | 0xd0..=0xd7 | 0xff);
        end += rest[end..].windows(2).position(is_marker).unwrap_or(rest.len() - end);
    }
    Some(Part { name, data, whole: &rest[..end] })
}

fn png_chunk(rest: &[u8]) -> Option<Part<'_>> {
    let length = u32::from_be_bytes(*rest.first_chunk()?) as usize;
    let whole = rest.get(..length + 12)?;
    Some(Part { name: &whole[4..8], data: &whole[8..8 + length], whole })
}

fn webp_chunk(rest: &[u8]) -> Option<Part<'_>> {
    let length = u32::from_le_bytes(*rest.get(4..)?.first_chunk()?) as usize;
    let whole = rest.get(..8 + length.next_multiple_of(2))?;
    Some(Part { name: &whole[..4], data: &whole[8..8 + length], whole })
}

fn has_word(data: &[u8]) -> bool {
    WORDS.iter().any(|word| contains(data, word))
}

fn contains(data: &[u8], word: &[u8]) -> bool {
    data.windows(word.len()).any(|it| it.eq_ignore_ascii_case(word))
}
