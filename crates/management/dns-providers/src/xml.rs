//! The elements of an XML response, without attributes and namespaces.

use quick_xml::Reader;
use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::Event;

/// Route 53's deepest value has five ancestors.
const DEPTH_MAX: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct Element {
    name: String,
    pub(crate) text: String,
    children: Vec<Element>,
}

impl Element {
    /// The root of a complete document.
    pub(crate) fn parse(body: &[u8]) -> Option<Element> {
        let mut reader = Reader::from_str(std::str::from_utf8(body).ok()?);
        reader.config_mut().expand_empty_elements = true;
        let mut open = Vec::<Element>::new();
        while open.len() <= DEPTH_MAX {
            match (reader.read_event().ok()?, open.last_mut()) {
                (Event::Start(start), _) => {
                    open.push(Element {
                        name: start.local_name().to_string(),
                        ..Element::default()
                    });
                }
                (Event::Text(text), Some(element)) => element.text += &text,
                (Event::GeneralRef(entity), Some(element)) => {
                    match entity.resolve_char_ref().ok()? {
                        Some(character) => element.text.push(character),
                        None => element.text += resolve_xml_entity(&entity)?,
                    }
                }
                (Event::End(_), _) => {
                    let ended = open.pop()?;
                    let Some(parent) = open.last_mut() else { return Some(ended) };
                    parent.children.push(ended);
                }
                (Event::Eof, _) => break,
                _ => {}
            }
        }
        None
    }

    /// The elements with this name below it, at any depth.
    pub(crate) fn all(&self, name: &str) -> Vec<&Element> {
        let nested = self.children.iter();
        nested.flat_map(|it| if it.name == name { vec![it] } else { it.all(name) }).collect()
    }

    /// The text of the first of these.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.all(name).first().map(|it| it.text.trim())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entities_are_resolved_and_a_cut_document_is_none() {
        let xml = "<?xml version='1.0'?><a xmlns='x'><b><c>&quot;1&#34;</c></b><c>2</c><d/></a>";
        let root = Element::parse(xml.as_bytes()).unwrap();
        assert_eq!(Vec::from_iter(root.all("c").iter().map(|it| &it.text)), ["\"1\"", "2"]);
        assert_eq!((root.get("d"), root.get("e")), (Some(""), None));
        assert!(Element::parse(&xml.as_bytes()[..xml.len() - 4]).is_none());
        assert!(Element::parse(("<a>".repeat(99) + &"</a>".repeat(99)).as_bytes()).is_none());
    }
}
