//! Reads the answers of `gluster --xml`.

use arcus_sdk::prelude::*;
use roxmltree::{Document, Node};

/// `None`: the output is no XML, or `read` finds nothing in it.
pub fn read<T>(output: &Output, read: impl FnOnce(Node<'_, '_>) -> Option<T>) -> Option<T> {
    read(Document::parse(&output.text()).ok()?.root())
}

/// The elements with this name, at any depth.
pub fn all<'a, 'i>(parent: Node<'a, 'i>, name: &'static str) -> impl Iterator<Item = Node<'a, 'i>> {
    parent.descendants().filter(move |it| it.has_tag_name(name))
}

/// The text of the first of them.
pub fn text<'a>(parent: Node<'a, '_>, name: &'static str) -> Option<&'a str> {
    Some(all(parent, name).next()?.text().unwrap_or_default().trim())
}
