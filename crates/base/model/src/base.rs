//! Names, patterns, times and errors, of which all other subjects are made.

pub mod redact;
pub mod name;
pub mod definition_name;
pub mod rollout_id;
pub mod misfit;
pub mod bounded;
pub mod percent;
pub mod wildcard;
pub mod name_pattern;
pub mod date;
pub mod duration;
pub mod size;
pub mod listen;
pub mod moment;
pub mod sort;
pub mod transit;
pub mod test_switches;
