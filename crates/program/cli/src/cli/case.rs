//! Frees letter case in the values of all flags where it has no meaning: choices such as
//! `--wait FENCED`, and names, which exist only in lower case. Also reads all addresses and sizes
//! as people type them.

use std::any::TypeId;
use std::net::SocketAddr;
use std::str::FromStr;

use clap::{Arg, Command};
use model::{DistributionName, Invalid, NodeName, Region, listen, size};

/// Applies it to `command` and all its subcommands.
pub(super) fn ignored(command: Command) -> Command {
    command.mut_args(argument).mut_subcommands(ignored)
}

fn argument(argument: Arg) -> Arg {
    let flag = argument.get_long().unwrap_or_default();
    match argument.get_value_parser().type_id() {
        _ if flag == "admin-listen" => argument.value_parser(listen::parse_admin),
        id if id == TypeId::of::<SocketAddr>() => argument.value_parser(listen::parse_public),
        _ if flag.ends_with("-mib") => argument.value_parser(|it: &str| size::parse(it, size::MIB)),
        _ if flag.ends_with("-gib") => argument.value_parser(sitefile::parse_gib),
        id if id == TypeId::of::<DistributionName>() => {
            argument.value_parser(name::<DistributionName>)
        }
        id if id == TypeId::of::<NodeName>() => argument.value_parser(name::<NodeName>),
        id if id == TypeId::of::<Region>() => argument.value_parser(name::<Region>),
        _ if argument.get_action().takes_values() => argument.ignore_case(true),
        _ => argument,
    }
}

fn name<T: FromStr<Err = Invalid>>(given: &str) -> Result<T, Invalid> {
    given.to_ascii_lowercase().parse()
}

#[cfg(test)]
mod tests {
    use model::Tiers;

    use super::*;
    use crate::command::patience::Wait;

    fn value<T: Clone + Send + Sync + 'static>(line: &str, id: &str) -> T {
        let matches = crate::cli::definition().try_get_matches_from(line.split(' ')).unwrap();
        matches.subcommand().unwrap().1.get_one::<T>(id).unwrap().clone()
    }

    #[test]
    fn disk_size_may_have_a_unit_or_a_fraction() {
        for (given, gib) in [("4", 4.0), ("0.1", 0.1), ("512M", 0.5), ("1TiB", 1024.0)] {
            assert_eq!(value::<f64>(&format!("shoal serve --disk-gib {given}"), "disk_gib"), gib);
        }
    }

    #[test]
    fn case_is_free_in_choices_and_names_but_kept_elsewhere() {
        let purge = "shoal purge --tag Home -d Shop --wait FENCED";
        assert_eq!(value::<Wait>(purge, "wait"), Wait::Fenced);
        assert_eq!(value::<DistributionName>(purge, "distribution").as_str(), "shop");
        assert_eq!(value::<model::Tag>(purge, "tags").to_string(), "Home");
        let node = "shoal node --name Edge-1 --region EU --tiers Edge,SHIELD --log-level Debug";
        assert_eq!(value::<NodeName>(node, "name").as_str(), "edge-1");
        assert_eq!(value::<Region>(node, "region").as_str(), "eu");
        assert_eq!(value::<Tiers>(node, "tiers").to_string(), "edge,shield");
    }
}
