//! Inventories in Ansible's INI format. No error shows a line, because it can have a password.

use std::collections::BTreeSet;

use super::{Inventory, UNGROUPED, Variables};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Hosts,
    Children,
    Variables,
}

pub fn read(inventory: &mut Inventory, name: &str, text: &str) -> Result<(), String> {
    let (mut group, mut part) = (UNGROUPED, Part::Hosts);
    let mut declared = BTreeSet::from([0, group]);
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        let place = format!("{name}:{number}");
        let wrong = |why: &str| format!("{place}: {why}");
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let bare = without_comment(line).trim_end();
        if let Some(head) = bare.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            let (title, kind) = head.split_once(':').unwrap_or((head, "hosts"));
            part = match kind {
                "hosts" if is_group(title) => Part::Hosts,
                "children" if is_group(title) => Part::Children,
                "vars" if is_group(title) => Part::Variables,
                _ => return Err(wrong("write [GROUP], [GROUP:vars] or [GROUP:children]")),
            };
            group = inventory.group(title, &place);
            declared.extend((part != Part::Variables).then_some(group));
            continue;
        }
        match part {
            Part::Children if is_group(bare) => {
                let child = inventory.group(bare, &place);
                inventory.groups[child].parents.insert(group);
            }
            Part::Children => return Err(wrong("write one group in each line")),
            Part::Variables => {
                let (key, text) = line.split_once('=').ok_or(wrong("write KEY=VALUE"))?;
                inventory.groups[group].variables[0].set(key.trim(), value(text.trim()), place);
            }
            Part::Hosts => {
                let words = shlex::split(bare).ok_or(wrong("a quote is not closed"))?;
                let mut own = Variables::default();
                for word in words.iter().skip(1) {
                    let why = "after a host, write only KEY=VALUE, without spaces around `=`";
                    let (key, text) = word.split_once('=').ok_or(wrong(why))?;
                    own.set(key, value(text), place.clone());
                }
                let pattern = words.first().map_or("", String::as_str);
                inventory.add_hosts(group, pattern, &own, &place)?;
            }
        }
    }
    let mut all = inventory.groups.iter().enumerate();
    match all.find(|it| !declared.contains(&it.0)) {
        Some((_, (name, it))) => Err(format!("{}: there is no section [{name}]", it.place)),
        None => Ok(()),
    }
}

fn is_group(name: &str) -> bool {
    !name.is_empty() && !name.contains(|it: char| it.is_whitespace() || ":]".contains(it))
}

/// As in Python, a comment can also begin inside a word.
fn without_comment(line: &str) -> &str {
    let (mut quote, mut chars) = (None, line.char_indices());
    while let Some((at, it)) = chars.next() {
        match (quote, it) {
            (None, '#') => return &line[..at],
            (None | Some('"'), '\\') => drop(chars.next()),
            (None, '"' | '\'') => quote = Some(it),
            _ if quote == Some(it) => quote = None,
            _ => {}
        }
    }
    line
}

/// A number or a quoted text can have a comment. Everything else is text to the end of its line.
fn value(text: &str) -> &str {
    let bare = without_comment(text).trim_end();
    let unquoted = |quote| bare.strip_prefix(quote)?.strip_suffix(quote);
    (unquoted('"').or(unquoted('\'')))
        .or(bare.parse::<i64>().ok().map(|_| bare))
        .unwrap_or(text)
}
