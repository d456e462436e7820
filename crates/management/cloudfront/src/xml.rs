//! Converts between XML and the JSON that aws-cli would print for it, with all values as text.

use quick_xml::Reader;
use quick_xml::escape::{escape, resolve_xml_entity};
use quick_xml::events::{BytesRef, Event};
use serde_json::{Map, Value};

use crate::error::{Error, Result};

const NAMESPACE: &str = "http://cloudfront.amazonaws.com/doc/2020-05-31/";
/// The deepest value of a distribution has 11 ancestors.
const DEPTH_MAX: usize = 24;
/// The elements whose children are a list.
const LISTS: [&str; 3] = ["Items", "EndPoints", "Fields"];
/// The elements whose `Items` have no `Quantity`.
const UNCOUNTED: [&str; 3] = ["KeyGroupConfig", "RealtimeLogConfigs", "Tags"];

/// An element that has not ended yet.
struct Element {
    name: String,
    text: String,
    children: Vec<(String, Value)>,
}

/// The content of the root element of `body`. Attributes and namespaces are ignored.
pub fn parse(body: &[u8]) -> Result<Value> {
    let text = std::str::from_utf8(body).map_err(malformed)?;
    let (mut reader, mut open, mut root) = (Reader::from_str(text), Vec::<Element>::new(), None);
    reader.config_mut().expand_empty_elements = true;
    loop {
        // The parser's message would quote what follows a `<` in a secret.
        let event = reader.read_event();
        let event =
            event.map_err(|_| malformed(format!("see byte {}", reader.error_position())))?;
        match (event, open.last_mut()) {
            (Event::DocType(_), _) => return Err(malformed("a DOCTYPE is not allowed")),
            (Event::Start(start), _) if root.is_none() => {
                Error::at_most("MalformedXML", "nested elements", open.len() + 1, DEPTH_MAX)?;
                let name = start.local_name().to_string();
                open.push(Element { name, text: String::new(), children: Vec::new() });
            }
            (Event::End(_), Some(_)) => {
                let ended = open.pop().map(Element::end).transpose()?;
                match open.last_mut() {
                    Some(parent) => parent.children.extend(ended),
                    None => root = ended,
                }
            }
            (Event::Text(text), Some(element)) => element.text += &text.xml10_content(),
            (Event::CData(text), Some(element)) => element.text += &text.xml10_content(),
            (Event::GeneralRef(name), Some(element)) => element.text += &resolve(&name)?,
            (Event::Text(text), None) if text.trim().is_empty() => {}
            (Event::Comment(_) | Event::Decl(_) | Event::PI(_), _) => {}
            (Event::Eof, None) => {
                let missing = || Error::new("MissingBody", "this operation needs an XML body");
                return root.map(|(_, value)| value).ok_or_else(missing);
            }
            _ => return Err(malformed("expected one complete root element")),
        }
    }
}

/// The document with the element `root`. Null is left out.
pub(crate) fn write(root: &str, content: &Value) -> String {
    let mut out = format!("<?xml version=\"1.0\"?>\n<{root} xmlns=\"{NAMESPACE}\">");
    write_content(&mut out, root, content);
    out + &format!("</{root}>")
}

impl Element {
    fn end(self) -> Result<(String, Value)> {
        let Element { name, text, children } = self;
        if LISTS.contains(&name.as_str()) {
            return Ok((name, children.into_iter().map(|(_, value)| value).collect()));
        } else if children.is_empty() {
            return Ok((name, text.into()));
        }
        let mut members = Map::new();
        for (child, value) in children {
            if members.insert(child.clone(), value).is_some() {
                return Err(malformed(format!("{name} has {child} twice")));
            }
        }
        Ok((name, members.into()))
    }
}

fn resolve(reference: &BytesRef<'_>) -> Result<String> {
    let letter = reference.resolve_char_ref().map_err(malformed)?.map(String::from);
    let entity = || resolve_xml_entity(reference).map(str::to_owned);
    letter.or_else(entity).ok_or_else(|| malformed("only XML's own entities are allowed"))
}

fn malformed(cause: impl std::fmt::Display) -> Error {
    Error::new("MalformedXML", format!("the body is not valid XML: {cause}"))
}

fn write_content(out: &mut String, name: &str, value: &Value) {
    match value {
        Value::Object(members) => {
            members.iter().for_each(|(key, value)| write_member(out, name, key, value));
        }
        Value::String(text) => {
            // XML 1.0 cannot express the other control characters.
            let is_illegal = |it: char| {
                it < ' ' && !matches!(it, '\t' | '\n' | '\r')
                    || matches!(it, '\u{fffe}' | '\u{ffff}')
            };
            *out += &escape(text.replace(is_illegal, "\u{fffd}")).replace('\r', "&#13;");
        }
        other => *out += &other.to_string(),
    }
}

fn write_member(out: &mut String, parent: &str, name: &str, value: &Value) {
    let Value::Array(items) = value else { return write_element(out, name, value) };
    let list = if name == "Items" { parent } else { name };
    if name == "Items" && !UNCOUNTED.contains(&parent) {
        write_element(out, "Quantity", &items.len().into());
    }
    // Clients refuse to send these without their `Items`.
    if !items.is_empty() || parent.starts_with("AccessControlAllow") {
        *out += &format!("<{name}>");
        items.iter().for_each(|item| write_element(out, &item_name(list), item));
        *out += &format!("</{name}>");
    }
}

fn write_element(out: &mut String, name: &str, value: &Value) {
    if !value.is_null() {
        *out += &format!("<{name}>");
        write_content(out, name, value);
        *out += &format!("</{name}>");
    }
}

/// The name of each item of `list`.
fn item_name(list: &str) -> String {
    let name = match list {
        "AccessControlAllowHeaders" | "AccessControlExposeHeaders" => "Header",
        "AccessControlAllowMethods" | "AllowedMethods" | "CachedMethods" => "Method",
        "AccessControlAllowOrigins" => "Origin",
        "ActiveTrustedKeyGroups" | "TrustedKeyGroups" => "KeyGroup",
        "Aliases" => "CNAME",
        "ConflictingAliasesList" => "ConflictingAlias",
        "Cookies" | "Headers" | "QueryStrings" | "QueryStringCacheKeys" | "WhitelistedNames" => {
            "Name"
        }
        "CustomHeaders" => "OriginCustomHeader",
        "CustomHeadersConfig" => "ResponseHeadersPolicyCustomHeader",
        "DistributionIdList" => "DistributionId",
        "EncryptionEntities" => "EncryptionEntity",
        "EndPoints" | "FunctionExecutionLogs" | "RealtimeLogConfigs" => "member",
        "GeoRestriction" => "Location",
        "KeyGroupConfig" => "PublicKey",
        "Members" => "OriginGroupMember",
        "OriginSslProtocols" => "SslProtocol",
        "RemoveHeadersConfig" => "ResponseHeadersPolicyRemoveHeader",
        _ => match list.strip_suffix("List") {
            Some(resource) => return format!("{resource}Summary"),
            None => list.trim_end_matches('s'),
        },
    };
    name.to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn text_survives_writing_and_parsing() {
        let text = " <a> & \"ü\"\r\n";
        let written = write("Root", &json!({ "Paths": { "Items": [text] }, "Unset": null }));
        let expected = json!({ "Paths": { "Quantity": "1", "Items": [text] } });
        assert_eq!(parse(written.as_bytes()), Ok(expected));
    }

    #[test]
    fn broken_and_dangerous_documents_are_refused() {
        let nested = |depth| "<a>".repeat(depth) + &"</a>".repeat(depth);
        assert!(parse(nested(DEPTH_MAX).as_bytes()).is_ok());
        for body in [
            "<!DOCTYPE a [<!ENTITY e SYSTEM 'file:///dev/null'>]><a>&e;</a>",
            "<a>&e;</a>",
            "<a><b></a>",
            "<a>",
            "<a/><a/>",
            "<a><b/><b/></a>",
            "{}",
            &nested(DEPTH_MAX + 1),
        ] {
            assert_eq!(parse(body.as_bytes()).unwrap_err().code, "MalformedXML", "{body}");
        }
    }
}
