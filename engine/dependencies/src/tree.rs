//! One tree with positions for JSON, TOML and YAML.

mod toml;
mod yaml;

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::HashMap;
use std::fmt;

use serde::de::{self, DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};

pub(crate) use self::toml::toml;
pub(crate) use self::yaml::yaml;
use crate::Unread;
use crate::reader::Pace;

/// The limit on YAML's nesting. The parsers of JSON and TOML have their own.
const MAX_DEPTH: usize = 64;
/// The limit on the values of a document, and so on the memory of its tree.
pub(crate) const MAX_NODES: usize = 1_000_000;
/// A longer text is cut, because readers may copy or compare it once for each entry.
const MAX_TEXT_BYTES: usize = 8192;

/// A value, with its key if it is a member of a table.
#[derive(Debug, Default)]
pub(crate) struct Node<'a> {
    pub key: Cow<'a, str>,
    /// The offset of the key, or else of the value.
    pub at: usize,
    text: Option<Cow<'a, str>>,
    pub children: Vec<Node<'a>>,
}

static ABSENT: Node<'static> =
    Node { key: Cow::Borrowed(""), at: 0, text: None, children: Vec::new() };

impl<'a> Node<'a> {
    /// The member with this key, or an empty node.
    pub(crate) fn get(&self, key: &str) -> &Node<'a> {
        self.children.iter().rfind(|child| child.key == key).unwrap_or(&ABSENT)
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        self.children.iter().any(|child| child.key == key)
    }

    pub(crate) fn text(&self) -> Option<&str> {
        self.text.as_deref().map(|text| &text[..text.floor_char_boundary(MAX_TEXT_BYTES)])
    }

    pub(crate) fn field(&self, key: &str) -> Option<&str> {
        self.get(key).text()
    }

    /// The children of the members that have one of these keys.
    pub(crate) fn within(&self, keys: &[&str]) -> impl Iterator<Item = &Node<'a>> {
        let members = self.children.iter().filter(|child| keys.contains(&&*child.key));
        members.flat_map(|member| &member.children)
    }

    /// The members by key, for repeated lookups.
    pub(crate) fn index(&self) -> HashMap<&str, &Node<'a>> {
        self.children.iter().map(|child| (&*child.key, child)).collect()
    }
}

/// The offset of `part`, which must be a slice of `text`.
pub(crate) fn offset(text: &str, part: &str) -> usize {
    part.as_ptr().addr().saturating_sub(text.as_ptr().addr())
}

/// Says, by depth and key, which members of objects are only checked for their syntax.
pub(crate) type Skip = fn(usize, &str) -> bool;

pub(crate) fn json<'a>(text: &'a str, skip: Skip, pace: &Pace<'_>) -> Result<Node<'a>, Unread> {
    let state = JsonState { text, skip, pace, end: Cell::new(0), nodes: Cell::new(0) };
    let mut parser = serde_json::Deserializer::from_str(text);
    let root = Json { state: &state, depth: 0 }.deserialize(&mut parser);
    pace.take(0)?;
    match root.and_then(|root| parser.end().map(|()| root)) {
        Ok(root) if text.trim_start().starts_with('{') => Ok(root),
        Ok(_) => Err(Unread::Damaged("not a JSON object".into())),
        Err(_) if state.nodes.get() > MAX_NODES => Err(Unread::TooLarge),
        Err(error) => Err(Unread::invalid("JSON", error.line())),
    }
}

struct JsonState<'s, 'a> {
    text: &'a str,
    skip: Skip,
    pace: &'s Pace<'s>,
    /// The end of the last string without escapes, which locates the strings that have some.
    end: Cell<usize>,
    nodes: Cell<usize>,
}

#[derive(Clone, Copy)]
struct Json<'s, 'a> {
    state: &'s JsonState<'s, 'a>,
    depth: usize,
}

impl<'a> DeserializeSeed<'a> for Json<'_, 'a> {
    type Value = Node<'a>;

    fn deserialize<D: de::Deserializer<'a>>(self, parser: D) -> Result<Node<'a>, D::Error> {
        parser.deserialize_any(Self { depth: self.depth + 1, ..self })
    }
}

impl<'a> Json<'_, 'a> {
    fn push<E: de::Error>(self, parent: &mut Node<'a>, child: Node<'a>) -> Result<(), E> {
        self.state.nodes.set(self.state.nodes.get() + 1);
        if self.state.nodes.get() > MAX_NODES || self.state.pace.take(1).is_err() {
            return Err(E::custom("too many values"));
        }
        parent.children.push(child);
        Ok(())
    }
}

impl<'a> Visitor<'a> for Json<'_, 'a> {
    type Value = Node<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_borrowed_str<E>(self, text: &'a str) -> Result<Node<'a>, E> {
        let at = offset(self.state.text, text);
        self.state.end.set(at + text.len());
        Ok(Node { at, text: Some(text.into()), ..Node::default() })
    }

    fn visit_str<E>(self, text: &str) -> Result<Node<'a>, E> {
        Ok(Node { at: self.state.end.get(), text: Some(text.to_owned().into()), ..Node::default() })
    }

    fn visit_unit<E>(self) -> Result<Node<'a>, E> {
        Ok(Node::default())
    }

    fn visit_bool<E>(self, _: bool) -> Result<Node<'a>, E> {
        Ok(Node::default())
    }

    fn visit_i64<E>(self, _: i64) -> Result<Node<'a>, E> {
        Ok(Node::default())
    }

    fn visit_u64<E>(self, _: u64) -> Result<Node<'a>, E> {
        Ok(Node::default())
    }

    fn visit_f64<E>(self, _: f64) -> Result<Node<'a>, E> {
        Ok(Node::default())
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut values: A) -> Result<Node<'a>, A::Error> {
        let mut list = Node::default();
        while let Some(value) = values.next_element_seed(self)? {
            self.push(&mut list, value)?;
        }
        list.children.shrink_to_fit();
        Ok(list)
    }

    fn visit_map<A: MapAccess<'a>>(self, mut members: A) -> Result<Node<'a>, A::Error> {
        let mut table = Node::default();
        while let Some(Node { text, at, .. }) = members.next_key_seed(self)? {
            let key = text.unwrap_or_default();
            if (self.state.skip)(self.depth, &key) {
                members.next_value::<IgnoredAny>()?;
            } else {
                self.push(&mut table, Node { key, at, ..members.next_value_seed(self)? })?;
            }
        }
        table.children.shrink_to_fit();
        Ok(table)
    }
}
