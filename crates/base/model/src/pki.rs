//! Keys, certificates and sealed secrets.

mod pem;
pub mod site_key;
pub mod certificate;
pub mod certificate_authority;
pub mod sealed;
pub mod ticket_key;
