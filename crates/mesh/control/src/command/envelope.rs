//! A command with its id, and with who sent it.
//!
//! Released envelopes are an id and a command. An actor stands between the two, behind a variant
//! index that no command has: so older nodes stop at it, as at any command that they do not know.

use std::fmt;
use std::net::IpAddr;

use model::purging::Digest;
use model::{DefinitionName, NodeName};
use serde::de::value::{EnumAccessDeserializer, U32Deserializer};
use serde::de::{DeserializeSeed, EnumAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Command, CommandId};

const WITH_ACTOR: u32 = u32::MAX;

/// A command with its id. A log entry holds one or more of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// By which a repeated command is recognised.
    pub id: CommandId,
    /// Who asked for it; `None` for what nodes do themselves, and in old logs.
    pub actor: Option<Actor>,
    /// What to do.
    pub command: Command,
}

/// Who sent a command, from where, and when.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// The name of a token, or one of [`model::token::RESERVED_NAMES`].
    pub name: DefinitionName,
    /// The digest of that token. If the mesh no longer has it, the command is refused.
    pub token: Option<Digest>,
    /// The caller's address.
    pub address: Option<IpAddr>,
    /// The node that received the request.
    pub node: NodeName,
    /// When, in seconds since 1970, by that node's clock.
    pub time: u64,
}

impl Envelope {
    /// An envelope without an actor.
    pub fn new(id: CommandId, command: Command) -> Envelope {
        Envelope { id, actor: None, command }
    }

    /// What is serialized like the envelope of these parts, without a copy of the command.
    pub fn borrowed<'a>(
        id: CommandId,
        actor: Option<&'a Actor>,
        command: &'a Command,
    ) -> impl Serialize + 'a {
        (id, BorrowedBody(actor, command))
    }
}

impl Serialize for Envelope {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Envelope::borrowed(self.id, self.actor.as_ref(), &self.command).serialize(to)
    }
}

impl<'de> Deserialize<'de> for Envelope {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Envelope, D::Error> {
        let (id, Body(actor, command)) = Deserialize::deserialize(from)?;
        Ok(Envelope { id, actor, command })
    }
}

struct BorrowedBody<'a>(Option<&'a Actor>, &'a Command);

impl Serialize for BorrowedBody<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let BorrowedBody(Some(actor), command) = self else { return self.1.serialize(to) };
        to.serialize_newtype_variant("Command", WITH_ACTOR, "WithActor", &(actor, command))
    }
}

struct Body(Option<Actor>, Command);

impl<'de> Deserialize<'de> for Body {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Body, D::Error> {
        from.deserialize_enum("Command", &[], BodyVisitor)
    }
}

struct BodyVisitor;

impl<'de> Visitor<'de> for BodyVisitor {
    type Value = Body;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a command")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<Body, A::Error> {
        let (index, fields) = data.variant::<u32>()?;
        if index == WITH_ACTOR {
            return fields.newtype_variant().map(|(actor, command)| Body(Some(actor), command));
        }
        let command = Command::deserialize(EnumAccessDeserializer::new(Peeked { index, fields }))?;
        Ok(Body(None, command))
    }
}

/// A variant whose index was read already.
struct Peeked<V> {
    index: u32,
    fields: V,
}

impl<'de, V: VariantAccess<'de>> EnumAccess<'de> for Peeked<V> {
    type Error = V::Error;
    type Variant = V;

    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<(T::Value, V), V::Error> {
        Ok((seed.deserialize(U32Deserializer::<V::Error>::new(self.index))?, self.fields))
    }
}
