//! Checks that the SDK still has every public item of each release: `tests/fixtures/release-N/sdk-items.txt`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use syn::{Attribute, Fields, ImplItem, Item, TraitItem, UseTree, Visibility};

/// Name, folder, and the prefix of its items in the list. The SDK re-exports the contract, which therefore has none.
const CRATES: [(&str, &str, Option<&str>); 4] = [
    ("arcus_sdk", "sdk/src", Some("")),
    ("arcus_contract", "sdk/contract/src", None),
    (
        "arcus_kubernetes",
        "sdk/kubernetes/src",
        Some("arcus_kubernetes::"),
    ),
    ("arcus_network", "sdk/network/src", Some("arcus_network::")),
];

/// Fails if a stored item no longer exists.
pub fn check(root: &Path) -> Result<()> {
    let today = Items::read(root)?.public(true);
    let mut lists = 0;
    for release in fs::read_dir(root.join("tests/fixtures"))? {
        let path = release?.path().join("sdk-items.txt");
        if !path.is_file() {
            continue;
        }
        lists += 1;
        let stored = fs::read_to_string(&path).with_context(|| path.display().to_string())?;
        let lost: Vec<&str> = stored
            .lines()
            .filter(|item| !today.contains(*item))
            .collect();
        ensure!(
            lost.is_empty(),
            "the SDK no longer has these items of {}; keep the old names, with `#[deprecated]` if you like:\n{}",
            path.display(),
            lost.join("\n")
        );
    }
    ensure!(lists > 0, "tests/fixtures/ has no sdk-items.txt");
    Ok(())
}

/// The public items of the SDK in a checkout, one per line.
pub fn list(root: &Path) -> Result<String> {
    let items = Items::read(root)?.public(false);
    Ok(items.into_iter().map(|item| item + "\n").collect())
}

/// A path, beginning with the name of a crate.
type Name = Vec<String>;

/// A name in a module.
struct Entry {
    /// For a glob, `*`.
    name: String,
    public: bool,
    /// None: the item is defined here. Otherwise the path in `use`.
    from: Option<Name>,
}

#[derive(Default)]
struct Items {
    modules: BTreeMap<Name, Vec<Entry>>,
    /// Fields, cases, methods and implemented traits: the module, the type as it is named there, and the members.
    members: Vec<(Name, Name, Vec<String>)>,
}

impl Items {
    fn read(root: &Path) -> Result<Self> {
        let mut items = Self::default();
        for (name, folder, _) in CRATES {
            let folder = root.join(folder);
            items.module(&[name.to_owned()], &parse(&folder.join("lib.rs"))?, &folder)?;
        }
        Ok(items)
    }

    /// `folder` has the files of the module's submodules.
    fn module(&mut self, module: &[String], items: &[Item], folder: &Path) -> Result<()> {
        let mut entries = Vec::new();
        for item in items {
            let (name, vis, attributes, members) = match item {
                Item::Const(it) => (&it.ident, &it.vis, &it.attrs, Vec::new()),
                Item::Static(it) => (&it.ident, &it.vis, &it.attrs, Vec::new()),
                Item::Type(it) => (&it.ident, &it.vis, &it.attrs, Vec::new()),
                Item::Fn(it) => (&it.sig.ident, &it.vis, &it.attrs, Vec::new()),
                Item::Struct(it) => (&it.ident, &it.vis, &it.attrs, fields(&it.fields)),
                Item::Enum(it) => {
                    let cases = it.variants.iter().map(|case| case.ident.to_string());
                    (&it.ident, &it.vis, &it.attrs, cases.collect())
                }
                Item::Trait(it) => (&it.ident, &it.vis, &it.attrs, of_trait(&it.items)),
                Item::Mod(it) => {
                    self.submodule(module, it, folder)?;
                    (&it.ident, &it.vis, &it.attrs, Vec::new())
                }
                Item::Use(it) => {
                    uses(&it.tree, &[], is_public(&it.vis, &it.attrs), &mut entries);
                    continue;
                }
                Item::Impl(it) => {
                    if let syn::Type::Path(own) = &*it.self_ty {
                        let members = (module.to_vec(), segments(&own.path), of_impl(it));
                        self.members.push(members);
                    }
                    continue;
                }
                Item::Macro(it) => {
                    self.exported_macro(module, it);
                    continue;
                }
                _ => continue,
            };
            entries.push(Entry {
                name: name.to_string(),
                public: is_public(vis, attributes),
                from: None,
            });
            self.members
                .push((module.to_vec(), vec![name.to_string()], members));
        }
        let known = self.modules.entry(module.to_vec()).or_default();
        known.extend(entries);
        Ok(())
    }

    fn submodule(&mut self, parent: &[String], item: &syn::ItemMod, folder: &Path) -> Result<()> {
        if has(&item.attrs, "cfg", "test") {
            return Ok(());
        }
        let name = item.ident.to_string();
        let (module, inner) = (join(parent, &name), folder.join(&name));
        if let Some((_, items)) = &item.content {
            return self.module(&module, items, &inner);
        }
        let file = folder.join(format!("{name}.rs"));
        let file = if file.exists() {
            file
        } else {
            inner.join("mod.rs")
        };
        self.module(&module, &parse(&file)?, &inner)
    }

    /// Exported macros are items of the crate's root.
    fn exported_macro(&mut self, module: &[String], item: &syn::ItemMacro) {
        if let Some(name) = &item.ident
            && item
                .attrs
                .iter()
                .any(|one| one.path().is_ident("macro_export"))
            && !has(&item.attrs, "doc", "hidden")
        {
            let root = self.modules.entry(module[..1].to_vec()).or_default();
            root.push(Entry {
                name: format!("{name}!"),
                public: true,
                from: None,
            });
        }
    }

    /// Where the item with this path in a module is defined. None: in another crate, or by a macro.
    fn resolve(&self, module: &[String], path: &[String]) -> Option<Name> {
        let (first, rest) = path.split_first()?;
        let mut found = match first.as_str() {
            "crate" => module[..1].to_vec(),
            "self" => module.to_vec(),
            "super" => module[..module.len() - 1].to_vec(),
            name if CRATES.iter().any(|(own, ..)| *own == name) => vec![first.clone()],
            name => self.find(module, name, !rest.is_empty())?,
        };
        for (place, name) in rest.iter().enumerate() {
            found = self.find(&found, name, place + 1 < rest.len())?;
        }
        Some(found)
    }

    /// A function and a module can have the same name: the module comes first if `is_parent`, otherwise last.
    fn find(&self, module: &[String], name: &str, is_parent: bool) -> Option<Name> {
        let own = join(module, name);
        if is_parent && self.modules.contains_key(&own) {
            return Some(own);
        }
        let entries = self.modules.get(module)?.iter();
        let entry = entries
            .filter(|entry| entry.name == name)
            .max_by_key(|entry| entry.public)?;
        match &entry.from {
            None => Some(own),
            Some(from) => self.resolve(module, from),
        }
    }

    /// All public paths, without the name of the SDK. With `every_path`, the members of a type are listed under each
    /// of its paths; otherwise only under the first.
    fn public(&self, every_path: bool) -> BTreeSet<String> {
        let mut paths = BTreeMap::new();
        for (name, _, prefix) in CRATES {
            if let Some(prefix) = prefix {
                self.walk(&[name.to_owned()], prefix, &mut paths);
            }
        }
        let mut members: BTreeMap<Name, Vec<&String>> = BTreeMap::new();
        for (module, own, names) in &self.members {
            if let Some(own) = self.resolve(module, own) {
                members.entry(own).or_default().extend(names);
            }
        }
        let mut all = BTreeSet::new();
        for (path, target) in paths {
            let names = target.and_then(|target| match every_path {
                true => members.get(&target).cloned(),
                false => members.remove(&target),
            });
            all.extend(
                names
                    .into_iter()
                    .flatten()
                    .map(|name| format!("{path}::{name}")),
            );
            all.insert(path);
        }
        all
    }

    fn walk(&self, module: &[String], prefix: &str, paths: &mut BTreeMap<String, Option<Name>>) {
        let entries = self.modules.get(module).into_iter().flatten();
        for entry in entries.filter(|entry| entry.public) {
            let target = match &entry.from {
                None => Some(join(module, &entry.name)),
                Some(from) => self.resolve(module, from),
            };
            let path = format!("{prefix}{}", entry.name);
            match &target {
                Some(target) if entry.name == "*" => {
                    self.walk(target, prefix, paths);
                    continue;
                }
                Some(target) => self.walk(target, &format!("{path}::"), paths),
                None => {}
            }
            paths.insert(path, target);
        }
    }
}

fn parse(file: &Path) -> Result<Vec<Item>> {
    let context = || file.display().to_string();
    let text = fs::read_to_string(file).with_context(context)?;
    Ok(syn::parse_file(&text).with_context(context)?.items)
}

fn join(path: &[String], name: &str) -> Name {
    [path, &[name.to_owned()]].concat()
}

fn segments(path: &syn::Path) -> Name {
    let segments = path.segments.iter();
    segments.map(|segment| segment.ident.to_string()).collect()
}

/// Whether there is an attribute such as `#[doc(hidden)]`.
fn has(attributes: &[Attribute], name: &str, argument: &str) -> bool {
    let mut lists = attributes
        .iter()
        .filter_map(|one| one.meta.require_list().ok());
    lists.any(|list| list.path.is_ident(name) && list.tokens.to_string() == argument)
}

fn is_public(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    matches!(visibility, Visibility::Public(_)) && !has(attributes, "doc", "hidden")
}

fn uses(tree: &UseTree, path: &[String], public: bool, entries: &mut Vec<Entry>) {
    let (name, from) = match tree {
        UseTree::Path(part) => {
            return uses(
                &part.tree,
                &join(path, &part.ident.to_string()),
                public,
                entries,
            );
        }
        UseTree::Group(group) => {
            return group
                .items
                .iter()
                .for_each(|tree| uses(tree, path, public, entries));
        }
        UseTree::Name(one) if one.ident == "self" => {
            (path.last().cloned().unwrap_or_default(), path.to_vec())
        }
        UseTree::Name(one) => (one.ident.to_string(), join(path, &one.ident.to_string())),
        UseTree::Rename(one) => (one.rename.to_string(), join(path, &one.ident.to_string())),
        UseTree::Glob(_) => ("*".to_owned(), path.to_vec()),
    };
    let from = Some(from);
    entries.push(Entry { name, public, from });
}

fn fields(fields: &Fields) -> Vec<String> {
    let fields = fields.iter().enumerate();
    fields
        .filter(|(_, field)| is_public(&field.vis, &field.attrs))
        .map(|(place, field)| {
            field
                .ident
                .as_ref()
                .map_or(place.to_string(), ToString::to_string)
        })
        .collect()
}

fn of_trait(items: &[TraitItem]) -> Vec<String> {
    let name = |item: &TraitItem| match item {
        TraitItem::Const(it) => Some(it.ident.to_string()),
        TraitItem::Fn(it) => Some(format!("{}()", it.sig.ident)),
        TraitItem::Type(it) => Some(it.ident.to_string()),
        _ => None,
    };
    items.iter().filter_map(name).collect()
}

fn of_impl(block: &syn::ItemImpl) -> Vec<String> {
    if let Some((_, implemented, _)) = &block.trait_ {
        let name = segments(implemented).pop();
        return name
            .map(|name| format!("<impl {name}>"))
            .into_iter()
            .collect();
    }
    let name = |item: &ImplItem| match item {
        ImplItem::Const(it) if is_public(&it.vis, &it.attrs) => Some(it.ident.to_string()),
        ImplItem::Fn(it) if is_public(&it.vis, &it.attrs) => Some(format!("{}()", it.sig.ident)),
        _ => None,
    };
    block.items.iter().filter_map(name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SDK: &str = "
        mod plan {
            pub struct Plan { pub steps: u8 }
            pub trait Storage { fn offer(); }
        }
        mod more {
            use crate::Plan;
            impl Plan { pub fn mount() {} }
        }
        pub use arcus_contract as contract;
        pub use plan::{Plan, Storage};
        pub mod prelude { pub use crate::Plan; }
        #[macro_export] macro_rules! text { () => {} }
    ";
    const CONTRACT: &str = "
        pub mod files { pub enum Piece { Text } }
        pub mod prelude { pub use crate::files::*; }
    ";
    const LIBRARY: &str = "pub fn drain() {}";

    /// The error after a text of the sources is replaced.
    fn after(from: &str, to: &str) -> Option<String> {
        let root = tempfile::tempdir().unwrap();
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        write("sdk/src/lib.rs", SDK);
        write("sdk/contract/src/lib.rs", CONTRACT);
        write("sdk/kubernetes/src/lib.rs", LIBRARY);
        write("sdk/network/src/lib.rs", "");
        let stored = list(root.path()).unwrap();
        write("tests/fixtures/release-9/sdk-items.txt", &stored);
        write("sdk/src/lib.rs", &SDK.replace(from, to));
        write("sdk/contract/src/lib.rs", &CONTRACT.replace(from, to));
        write("sdk/kubernetes/src/lib.rs", &LIBRARY.replace(from, to));
        check(root.path()).err().map(|error| error.to_string())
    }

    #[test]
    fn removed_and_renamed_items_are_refused() {
        for (from, to, lost) in [
            ("pub steps", "steps", "Plan::steps"),
            ("fn mount", "fn attach", "Plan::mount()"),
            ("fn offer();", "", "Storage::offer()"),
            ("pub use crate::Plan;", "", "prelude::Plan"),
            ("fn drain", "fn empty", "arcus_kubernetes::drain"),
            ("! text", "! words", "text!"),
            ("{ Text }", "{ Plain }", "contract::files::Piece::Text"),
            ("pub use crate::files::*;", "", "contract::prelude::Piece"),
        ] {
            let error = after(from, to).unwrap_or_else(|| panic!("{from} is not missed"));
            assert_eq!(error.lines().skip(1).collect::<Vec<_>>(), [lost]);
        }
    }

    #[test]
    fn additions_and_moves_are_accepted() {
        assert_eq!(after("{ Text }", "{ Text, Secret }"), None);
        assert_eq!(after(" plan", " planning"), None);
    }
}
