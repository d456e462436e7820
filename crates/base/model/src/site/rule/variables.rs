//! The variables in header values and redirects, such as `${host}`.

use std::borrow::Cow;
use std::net::IpAddr;

use crate::country::Country;
use crate::url::{Host, Scheme};

/// Something about a request that a rule can insert.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variable {
    /// The viewer's address.
    Address,
    /// The host, without its port.
    Host,
    /// `http` or `https`.
    Scheme,
    /// The viewer's country, or `ZZ`.
    Country,
    /// A random id, which the access log has too.
    RequestId,
}

/// The values for one request. All are printable ASCII without spaces, commas and quotes.
#[derive(Clone, Debug)]
pub struct Variables {
    pub address: IpAddr,
    pub host: Host,
    pub scheme: Scheme,
    pub country: Option<Country>,
    pub request_id: String,
}

impl Variable {
    /// All of them.
    pub const ALL: [Variable; 5] = [
        Variable::Address,
        Variable::Host,
        Variable::Scheme,
        Variable::Country,
        Variable::RequestId,
    ];

    /// As it is written.
    pub const fn as_str(self) -> &'static str {
        match self {
            Variable::Address => "${address}",
            Variable::Host => "${host}",
            Variable::Scheme => "${scheme}",
            Variable::Country => "${country}",
            Variable::RequestId => "${request_id}",
        }
    }

    /// Whether a request header with it is in the cache key. Those that differ for each viewer
    /// would leave nothing to share.
    pub const fn is_keyed(self) -> bool {
        match self {
            Variable::Host | Variable::Scheme | Variable::Country => true,
            Variable::Address | Variable::RequestId => false,
        }
    }

    /// Those in `text`.
    pub fn all_in(text: &str) -> impl Iterator<Item = Variable> {
        text.match_indices("${").filter_map(|(at, _)| Variable::leading(&text[at..]))
    }

    /// The one that `text` begins with.
    pub fn leading(text: &str) -> Option<Variable> {
        Variable::ALL.into_iter().find(|it| text.starts_with(it.as_str()))
    }
}

impl Variables {
    /// The value of `variable`.
    pub fn get(&self, variable: Variable) -> Cow<'_, str> {
        match variable {
            Variable::Address => self.address.to_string().into(),
            Variable::Host => self.host.as_str().into(),
            Variable::Scheme => self.scheme.as_str().into(),
            Variable::Country => self.country.as_ref().map_or("ZZ", Country::as_str).into(),
            Variable::RequestId => self.request_id.as_str().into(),
        }
    }

    /// `text` with the values of those variables that `is_replaced` accepts.
    pub fn expand(&self, text: &str, is_replaced: fn(Variable) -> bool) -> String {
        let replace = |text: String, it: Variable| text.replace(it.as_str(), &self.get(it));
        Variable::all_in(text).filter(|it| is_replaced(*it)).fold(text.to_owned(), replace)
    }
}
