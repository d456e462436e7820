//! The three kinds of policies.

use model::resource::{Document, Kind};
use serde_json::{Value, json};

use super::simple::{Simple, describe};
use crate::error::{Error, Result};
use crate::shape::{
    CachePolicyConfig, OriginRequestPolicyConfig, ResponseHeadersPolicyConfig, Ttls, items,
};
use crate::store::{Codes, Config, View, check_text};
use crate::translate::{self, Context};
use crate::{derive, managed};

/// CloudFront's quota for each list of a policy.
const NAMES_MAX: usize = 10;
/// The same for the characters of a `Content-Security-Policy`.
const CSP_CHARS_MAX: usize = 1_783;

impl Config for CachePolicyConfig {
    const KIND: Kind = Kind::CachePolicy;
    const NAME: &'static str = "CachePolicy";
    const CODES: Codes = Codes {
        missing: "NoSuchCachePolicy",
        exists: "CachePolicyAlreadyExists",
        in_use: "CachePolicyInUse",
        too_many: "TooManyCachePolicies",
    };

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [Some(&mut self.name), None]
    }

    fn prepare(&mut self, _: Option<&Self>) -> Result<()> {
        let Ttls { min, default, max } = self.ttls();
        (self.default_ttl, self.max_ttl) = (Some(default), Some(max));
        if min > default || default > max {
            return Err(Error::invalid("expected MinTTL <= DefaultTTL <= MaxTTL"));
        }
        check_names::<Self>(&self.name, &self.comment)?;
        let key = &self.key;
        check_lists([
            ("TooManyHeadersInCachePolicy", items(key.headers_config.headers.as_ref()).len()),
            ("TooManyCookiesInCachePolicy", items(key.cookies_config.cookies.as_ref()).len()),
            (
                "TooManyQueryStringsInCachePolicy",
                items(key.query_strings_config.query_strings.as_ref()).len(),
            ),
        ])
    }

    fn translate(&self, cx: &mut Context<'_>) -> Result<Value> {
        translate::policies::cache_policy(self, cx)
    }

    fn derive(document: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        let Document::CachePolicy(named) = document else { return earlier };
        derive::cache_policy(named.policy(), earlier)
    }

    fn managed() -> Vec<(&'static str, Self)> {
        managed::cache_policies()
    }
}

impl Config for OriginRequestPolicyConfig {
    const KIND: Kind = Kind::OriginRequestPolicy;
    const NAME: &'static str = "OriginRequestPolicy";
    const CODES: Codes = Codes {
        missing: "NoSuchOriginRequestPolicy",
        exists: "OriginRequestPolicyAlreadyExists",
        in_use: "OriginRequestPolicyInUse",
        too_many: "TooManyOriginRequestPolicies",
    };

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [Some(&mut self.name), None]
    }

    fn prepare(&mut self, _: Option<&Self>) -> Result<()> {
        check_names::<Self>(&self.name, &self.comment)?;
        let (headers, cookies) = (&self.headers_config.headers, &self.cookies_config.cookies);
        let queries = &self.query_strings_config.query_strings;
        check_lists([
            ("TooManyHeadersInOriginRequestPolicy", items(headers.as_ref()).len()),
            ("TooManyCookiesInOriginRequestPolicy", items(cookies.as_ref()).len()),
            ("TooManyQueryStringsInOriginRequestPolicy", items(queries.as_ref()).len()),
        ])
    }

    fn translate(&self, cx: &mut Context<'_>) -> Result<Value> {
        translate::policies::origin_request_policy(self, cx)
    }

    fn derive(document: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        let Document::OriginRequestPolicy(named) = document else { return earlier };
        derive::origin_request_policy(named.policy(), earlier)
    }

    fn managed() -> Vec<(&'static str, Self)> {
        managed::origin_request_policies()
    }
}

impl Config for ResponseHeadersPolicyConfig {
    const KIND: Kind = Kind::ResponseHeadersPolicy;
    const NAME: &'static str = "ResponseHeadersPolicy";
    const CODES: Codes = Codes {
        missing: "NoSuchResponseHeadersPolicy",
        exists: "ResponseHeadersPolicyAlreadyExists",
        in_use: "ResponseHeadersPolicyInUse",
        too_many: "TooManyResponseHeadersPolicies",
    };

    fn identity(&mut self) -> [Option<&mut String>; 2] {
        [Some(&mut self.name), None]
    }

    fn prepare(&mut self, _: Option<&Self>) -> Result<()> {
        check_names::<Self>(&self.name, &self.comment)?;
        let csp = self.security_headers_config.iter().flat_map(|it| &it.content_security_policy);
        let chars = csp.map(|it| it.content_security_policy.len()).sum();
        let what = "characters of ContentSecurityPolicy";
        Error::at_most("TooLongCSPInResponseHeadersPolicy", what, chars, CSP_CHARS_MAX)?;
        let (custom, removed) = (&self.custom_headers_config, &self.remove_headers_config);
        check_lists([
            ("TooManyCustomHeadersInResponseHeadersPolicy", items(custom.as_ref()).len()),
            ("TooManyRemoveHeadersInResponseHeadersPolicy", items(removed.as_ref()).len()),
        ])
    }

    fn translate(&self, _: &mut Context<'_>) -> Result<Value> {
        Ok(translate::response_headers::policy(self))
    }

    fn derive(document: &Document, earlier: Self, _: &mut Context<'_>) -> Self {
        let Document::ResponseHeadersPolicy(named) = document else { return earlier };
        derive::response_headers_policy(named.policy(), earlier)
    }

    fn managed() -> Vec<(&'static str, Self)> {
        managed::response_headers_policies()
    }
}

macro_rules! listed_with_their_type {
    ($($config:ty),+) => {
        $(impl Simple for $config {
            const IS_UPDATED_AT_CONFIG: bool = false;

            fn summary(view: &View<Self>) -> Value {
                let kind = if view.row.is_some() { "custom" } else { "managed" };
                json!({ "Type": kind, (Self::NAME): describe(view) })
            }
        })+
    };
}

listed_with_their_type!(CachePolicyConfig, OriginRequestPolicyConfig, ResponseHeadersPolicyConfig);

fn check_names<C: Config>(name: &str, comment: &str) -> Result<()> {
    if C::managed()
        .iter_mut()
        .any(|(_, it)| it.identity()[0].as_deref().is_some_and(|it| it == name))
    {
        return Err(Error::new(C::CODES.exists, format!("a managed policy is called {name}")));
    }
    check_text("Comment", comment)
}

fn check_lists<const N: usize>(lists: [(&'static str, usize); N]) -> Result<()> {
    lists.into_iter().try_for_each(|(code, count)| Error::at_most(code, "names", count, NAMES_MAX))
}
