//! Encrypted fields, in the message format of the AWS Encryption SDK (version 1, AES-256-GCM with
//! HKDF-SHA256), as CloudFront writes them. Readers use its raw RSA master key.
//!
//! A message has a header with a data key, which only the private key can unwrap, and frames of
//! text, each with its own tag. The header has a tag too, so nothing can be exchanged.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, Salt};

/// Version 1, and the type of encrypted data.
const BEGIN: [u8; 2] = [0x01, 0x80];
/// AES-256-GCM with HKDF-SHA256, without a signature.
const ALGORITHM: [u8; 2] = [0x01, 0x78];
const ID_BYTES: usize = 16;
const KEY_BYTES: usize = 32;
const NONCE_BYTES: usize = 12;
const TAG_BYTES: usize = 16;
/// Content in frames, four reserved bytes, and the length of nonces.
const FRAMED: [u8; 6] = [2, 0, 0, 0, 0, NONCE_BYTES as u8];
const FRAME_BYTES: usize = 4096;
/// Comes before the number of the last frame.
const LAST: [u8; 4] = [0xff; 4];

/// `text` as a message whose data key is wrapped by `wrap`, for the provider and the key of these
/// names.
pub(crate) fn seal(
    (provider, key): (&str, &str),
    wrap: &dyn Fn(&[u8]) -> Option<Vec<u8>>,
    text: &[u8],
) -> Option<Vec<u8>> {
    let (mut secret, mut id) = ([0; KEY_BYTES], [0; ID_BYTES]);
    aws_lc_rs::rand::fill(&mut secret).ok()?;
    aws_lc_rs::rand::fill(&mut id).ok()?;
    let mut message = [&BEGIN[..], &ALGORITHM, &id].concat();
    // No context, and one data key.
    message.extend([0, 0, 0, 1]);
    for part in [provider.as_bytes(), key.as_bytes(), &wrap(&secret)?] {
        message.extend(u16::try_from(part.len()).ok()?.to_be_bytes());
        message.extend(part);
    }
    message.extend(FRAMED);
    message.extend((FRAME_BYTES as u32).to_be_bytes());
    let cipher = Cipher::new(&secret, id)?;
    let tag = cipher.seal(0, &message, &mut [])?;
    message.extend([0; NONCE_BYTES]);
    message.extend(tag);
    let mut rest = text;
    for number in 1u32.. {
        let (frame, after) = rest.split_at(rest.len().min(FRAME_BYTES));
        let is_last = after.is_empty();
        if is_last {
            message.extend(LAST);
        }
        message.extend(number.to_be_bytes());
        message.extend(nonce(number));
        if is_last {
            message.extend((frame.len() as u32).to_be_bytes());
        }
        let mut content = frame.to_vec();
        let tag =
            cipher.seal(number, &cipher.context(number, is_last, frame.len()), &mut content)?;
        message.extend(content);
        message.extend(tag);
        if is_last {
            break;
        }
        rest = after;
    }
    Some(message)
}

/// The text of `message`, whose data key is unwrapped by `unwrap`.
pub(crate) fn open(unwrap: &dyn Fn(&[u8]) -> Option<Vec<u8>>, message: &[u8]) -> Option<Vec<u8>> {
    let mut rest = message.strip_prefix(&BEGIN)?.strip_prefix(&ALGORITHM)?;
    let id: [u8; ID_BYTES] = take(&mut rest)?;
    let (context, keys) = (long(&mut rest)?, take::<2>(&mut rest)?);
    let mut wrapped = &[][..];
    for _ in 0..3 * u32::from(u16::from_be_bytes(keys)) {
        wrapped = long(&mut rest)?;
    }
    rest = rest.strip_prefix(&FRAMED).filter(|_| context.is_empty())?;
    let frame_bytes = u32::from_be_bytes(take(&mut rest)?) as usize;
    let header = &message[..message.len() - rest.len()];
    let cipher = Cipher::new(&unwrap(wrapped)?, id)?;
    take::<NONCE_BYTES>(&mut rest)?;
    cipher.open(0, header, &take::<TAG_BYTES>(&mut rest)?)?;
    let mut text = Vec::new();
    for number in 1u32.. {
        let is_last = rest.starts_with(&LAST);
        if is_last {
            take::<4>(&mut rest)?;
        }
        take::<{ 4 + NONCE_BYTES }>(&mut rest)?;
        let bytes =
            if is_last { u32::from_be_bytes(take(&mut rest)?) as usize } else { frame_bytes };
        let (frame, after) = rest.split_at_checked(bytes.checked_add(TAG_BYTES)?)?;
        text.extend(cipher.open(number, &cipher.context(number, is_last, bytes), frame)?);
        rest = after;
        if is_last {
            break;
        }
    }
    rest.is_empty().then_some(text)
}

/// The first bytes of `rest`, which then begins after them.
fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (taken, after) = rest.split_first_chunk::<N>()?;
    *rest = after;
    Some(*taken)
}

/// The same for a part that begins with its length.
fn long<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let bytes = u16::from_be_bytes(take(rest)?);
    let (taken, after) = rest.split_at_checked(bytes.into())?;
    *rest = after;
    Some(taken)
}

fn nonce(number: u32) -> [u8; NONCE_BYTES] {
    let mut nonce = [0; NONCE_BYTES];
    nonce[NONCE_BYTES - 4..].copy_from_slice(&number.to_be_bytes());
    nonce
}

/// The key of one message.
struct Cipher {
    key: LessSafeKey,
    id: [u8; ID_BYTES],
}

impl Cipher {
    fn new(secret: &[u8], id: [u8; ID_BYTES]) -> Option<Cipher> {
        let info = [&ALGORITHM[..], &id];
        let drawn = Salt::new(HKDF_SHA256, &[]).extract(secret);
        let key = drawn.expand(&info, &AES_256_GCM).ok()?;
        Some(Cipher { key: LessSafeKey::new(UnboundKey::from(key)), id })
    }

    /// What the tag of a frame covers besides its content.
    fn context(&self, number: u32, is_last: bool, bytes: usize) -> Vec<u8> {
        let what: &[u8] = match is_last {
            true => b"AWSKMSEncryptionClient Final Frame",
            false => b"AWSKMSEncryptionClient Frame",
        };
        [&self.id, what, &number.to_be_bytes(), &(bytes as u64).to_be_bytes()].concat()
    }

    /// Encrypts `content` in place, and returns its tag.
    fn seal(&self, number: u32, context: &[u8], content: &mut [u8]) -> Option<Vec<u8>> {
        let nonce = Nonce::assume_unique_for_key(nonce(number));
        let tag = self.key.seal_in_place_separate_tag(nonce, Aad::from(context), content).ok()?;
        Some(tag.as_ref().to_vec())
    }

    /// The text of `sealed`, which ends with its tag.
    fn open(&self, number: u32, context: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let nonce = Nonce::assume_unique_for_key(nonce(number));
        let mut content = sealed.to_vec();
        let text = self.key.open_in_place(nonce, Aad::from(context), &mut content).ok()?;
        Some(text.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn sealed(text: &[u8]) -> Vec<u8> {
        seal(("shop", "payments-2026"), &|secret| Some(secret.to_vec()), text).unwrap()
    }

    fn opened(message: &[u8]) -> Option<Vec<u8>> {
        open(&|wrapped| Some(wrapped.to_vec()), message)
    }

    #[test]
    fn texts_of_every_length_are_read_back() {
        for bytes in [0, 1, FRAME_BYTES - 1, FRAME_BYTES, FRAME_BYTES + 1, 3 * FRAME_BYTES] {
            let text = vec![7; bytes];
            assert_eq!(opened(&sealed(&text)), Some(text), "{bytes}");
        }
    }

    proptest! {
        #[test]
        fn a_changed_message_is_refused(at in any::<prop::sample::Index>(), bit in 0..8u8) {
            let mut message = sealed(b"4111 1111 1111 1111");
            let at = at.index(message.len());
            message[at] ^= 1 << bit;
            // The nonces are those that follow from the numbers, whatever is written.
            prop_assert!(opened(&message).is_none_or(|text| text == b"4111 1111 1111 1111"));
            prop_assert!(opened(&message[..at]).is_none());
        }
    }
}
