//! Origin access identities. Like an origin access control, one only says that an origin's requests
//! are signed, so both are the same native kind.

use model::resource::{Document, Kind, Record};
use serde_json::{Value, json};

use super::simple::Simple;
use crate::error::Result;
use crate::id;
use crate::shape::OriginAccessIdentityConfig;
use crate::store::{Codes, Config, View, check_text, keep_reference};
use crate::translate::Context;

impl Config for OriginAccessIdentityConfig {
    const KIND: Kind = Kind::OriginAccessControl;
    const NAME: &'static str = "CloudFrontOriginAccessIdentity";
    const CODES: Codes = Codes {
        missing: "NoSuchCloudFrontOriginAccessIdentity",
        exists: "CloudFrontOriginAccessIdentityAlreadyExists",
        in_use: "CloudFrontOriginAccessIdentityInUse",
        too_many: "TooManyCloudFrontOriginAccessIdentities",
    };

    fn new_id(random: u128) -> String {
        id::short('E', random)
    }

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [None, Some(&mut self.caller_reference)]
    }

    fn prepare(&mut self, before: Option<&Self>) -> Result<()> {
        keep_reference(&self.caller_reference, before.map(|it| &it.caller_reference))?;
        check_text("Comment", &self.comment)
    }

    fn translate(&self, _: &mut Context<'_>) -> Result<Value> {
        Ok(json!({}))
    }

    fn derive(_: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        earlier
    }

    fn includes(record: Option<&Record>) -> bool {
        record.is_some_and(|record| record.shape == Self::NAME)
    }
}

impl Simple for OriginAccessIdentityConfig {
    const IS_UPDATED_AT_CONFIG: bool = true;

    /// Modules put it into bucket policies. No account of AWS has it.
    fn times(view: &View<Self>) -> Value {
        json!({ "S3CanonicalUserId": blake3::hash(view.id.as_bytes()).to_hex().as_str() })
    }
}
