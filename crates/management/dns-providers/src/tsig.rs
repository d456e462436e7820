//! Signs DNS messages with a shared key, and verifies the responses (TSIG, RFC 8945).
//!
//! hickory's own signer needs all of its DNSSEC, and hides why a server has refused a key.

use aws_lc_rs::hmac;
use base64::prelude::{BASE64_STANDARD, Engine};
use dns_records::Error;
use hickory_proto::op::{Header, Message};
use hickory_proto::rr::rdata::TSIG;
use hickory_proto::rr::rdata::tsig::{TsigAlgorithm, TsigError, make_tsig_record};
use hickory_proto::rr::{Name, RData, Record};
use hickory_proto::serialize::binary::{BinDecodable, BinDecoder, BinEncodable, BinEncoder};

use crate::name_servers::{decode, encode, wire_name};

/// How far the clocks may differ, in seconds (RFC 8945 §10).
const FUDGE: u16 = 300;
/// Where the header has the number of additional records.
const ADDITIONALS: std::ops::Range<usize> = 10..12;

pub(crate) struct TsigKey {
    name: Name,
    algorithm: TsigAlgorithm,
    key: hmac::Key,
}

impl TsigKey {
    /// Parses `ALGORITHM:NAME:SECRET`.
    pub(crate) fn parse(text: &str) -> Option<TsigKey> {
        let [algorithm, name, secret] = Vec::from_iter(text.split(':'))[..] else { return None };
        let (algorithm, hash) = match algorithm {
            "hmac-sha1" => (TsigAlgorithm::HmacSha1, hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY),
            "hmac-sha224" => (TsigAlgorithm::HmacSha224, hmac::HMAC_SHA224),
            "hmac-sha256" => (TsigAlgorithm::HmacSha256, hmac::HMAC_SHA256),
            "hmac-sha384" => (TsigAlgorithm::HmacSha384, hmac::HMAC_SHA384),
            "hmac-sha512" => (TsigAlgorithm::HmacSha512, hmac::HMAC_SHA512),
            _ => return None,
        };
        let key = hmac::Key::new(hash, &BASE64_STANDARD.decode(secret).ok()?);
        Some(TsigKey { name: wire_name(&name.to_ascii_lowercase()).ok()?, algorithm, key })
    }

    /// Returns the signed message and its MAC. `now` is in seconds since 1970.
    pub(crate) fn sign(&self, message: &Message, now: u64) -> Result<(Vec<u8>, Vec<u8>), Error> {
        let mut bytes = encode(message)?;
        let id = message.metadata.id;
        let tsig = TSIG::new(self.algorithm.clone(), now, FUDGE, Vec::new(), id, None, Vec::new());
        let mac = hmac::sign(&self.key, &[&bytes[..], &self.variables(&tsig)?].concat());
        let mac = mac.as_ref().to_vec();
        let record = make_tsig_record(self.name.clone(), tsig.set_mac(mac.clone()));
        // Its names must not be compressed (§4.2).
        let mut appended = Vec::new();
        let mut encoder = BinEncoder::new(&mut appended);
        encoder.set_name_encoding(hickory_proto::serialize::binary::NameEncoding::Uncompressed);
        record.emit(&mut encoder).map_err(|error| Error::Refused(error.to_string()))?;
        bytes.extend(appended);
        bytes[ADDITIONALS].copy_from_slice(&1_u16.to_be_bytes());
        Ok((bytes, mac))
    }

    /// Decodes the response to the request with `request_mac`.
    pub(crate) fn verify(&self, response: &[u8], request_mac: &[u8]) -> Result<Message, Error> {
        let message = decode(response)?;
        let Some((start, tsig)) = signature(response) else {
            let code = message.metadata.response_code;
            return Err(Error::Refused(format!("{code}, without a TSIG signature")));
        };
        if let Some(error) = tsig.error {
            return Err(Error::Refused(describe(error)));
        }
        let mut unsigned = response[..start].to_vec();
        let additionals = u16::from_be_bytes([unsigned[10], unsigned[11]]).saturating_sub(1);
        unsigned[ADDITIONALS].copy_from_slice(&additionals.to_be_bytes());
        unsigned[..2].copy_from_slice(&tsig.oid.to_be_bytes());
        let length = (request_mac.len() as u16).to_be_bytes();
        let signed = [&length[..], request_mac, &unsigned, &self.variables(&tsig)?].concat();
        hmac::verify(&self.key, &signed, &tsig.mac)
            .map_err(|_| Error::Malformed("its TSIG signature is wrong"))?;
        Ok(message)
    }

    /// The fields that are signed beside the message (§4.3.3).
    fn variables(&self, tsig: &TSIG) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        tsig.emit_tsig_for_mac(&mut BinEncoder::new(&mut bytes), &self.name)
            .map_err(|_| Error::Malformed("its TSIG record is too long"))?;
        Ok(bytes)
    }
}

/// The last record of `message` and where it begins, if it is a signature.
fn signature(message: &[u8]) -> Option<(usize, TSIG)> {
    let mut decoder = BinDecoder::new(message);
    let counts = Header::read(&mut decoder).ok()?.counts;
    Message::read_queries(&mut decoder, counts.queries.into()).ok()?;
    let sections = [counts.answers, counts.authorities, counts.additionals.checked_sub(1)?];
    for _ in 0..sections.into_iter().map(u32::from).sum() {
        Record::read(&mut decoder).ok()?;
    }
    let start = decoder.index();
    match Record::read(&mut decoder).ok()?.data {
        RData::TSIG(tsig) => Some((start, tsig)),
        _ => None,
    }
}

fn describe(error: TsigError) -> String {
    match error {
        TsigError::BadKey => {
            "TSIG error BADKEY: it knows no key with this name and algorithm, or its ACL does not \
             allow the leader this update"
                .into()
        }
        TsigError::BadSig => "TSIG error BADSIG: its key has another secret".into(),
        TsigError::BadTime => "TSIG error BADTIME: its clock or the leader's is wrong".into(),
        other => format!("TSIG error {}", u16::from(other)),
    }
}
