//! Subcommands that exist once for each kind of resource, so that help, completions and manual
//! pages list a new kind by themselves.

use clap::error::ErrorKind;
use clap::{ArgMatches, Command, Error, FromArgMatches, Subcommand};
use model::resource::Kind;

/// The arguments of such a subcommand.
pub(super) trait KindArguments: FromArgMatches {
    /// The subcommand for `kind`; `None` if the kind has one that is written by hand.
    fn command(kind: Kind) -> Option<Command>;
}

/// The kind that was chosen, and the arguments after it.
pub(super) struct PerKind<A>(pub(super) Kind, pub(super) A);

/// `name` with hyphens. It is leaked, since clap takes only static names.
pub(super) fn hyphenated(name: &str) -> &'static str {
    name.replace('_', "-").leak()
}

impl<A: KindArguments> PerKind<A> {
    fn kind_of(name: &str) -> Option<Kind> {
        let is_named = |kind: &Kind| A::command(*kind).is_some_and(|it| it.get_name() == name);
        Kind::ALL.iter().copied().find(is_named)
    }
}

impl<A: KindArguments> Subcommand for PerKind<A> {
    fn augment_subcommands(parent: Command) -> Command {
        parent.subcommands(Kind::ALL.iter().copied().filter_map(A::command))
    }

    fn augment_subcommands_for_update(parent: Command) -> Command {
        Self::augment_subcommands(parent)
    }

    fn has_subcommand(name: &str) -> bool {
        Self::kind_of(name).is_some()
    }
}

impl<A: KindArguments> FromArgMatches for PerKind<A> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let chosen = matches.subcommand().and_then(|(name, own)| Some((Self::kind_of(name)?, own)));
        let (kind, own) = chosen.ok_or_else(|| Error::new(ErrorKind::InvalidSubcommand))?;
        Ok(PerKind(kind, A::from_arg_matches(own)?))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        Self::from_arg_matches(matches).map(|new| *self = new)
    }
}
