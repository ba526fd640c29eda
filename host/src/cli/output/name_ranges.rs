//! Shortens lists of node names to a number of columns: `compute[01-20]`, the notation of ClusterShell and Slurm.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use crate::cli::console::count;
use crate::cli::safe::Safe;
use crate::cli::untrusted::Untrusted;

/// This many nodes with the same problem get a line each.
pub const FEW: usize = 5;

/// Lists distinct names in their order. If they do not fit, as ranges; if those do not fit, only the number of nodes.
pub fn names(nodes: &[&str], columns: usize) -> Safe {
    let mut distinct: Vec<Safe> = Vec::new();
    for node in nodes {
        let name = Safe::of(&Untrusted::word(node));
        if !distinct.contains(&name) {
            distinct.push(name);
        }
    }
    let full = Safe::join(&distinct, " ");
    if full.width() <= columns {
        return full;
    }
    let ranges = ranges(&distinct);
    if ranges.width() <= columns {
        return ranges;
    }
    count(distinct.len(), "node", "nodes")
}

/// The number of these distinct nodes, and their names if they are short: `20 nodes (compute[01-20])`.
pub fn counted(nodes: &[&str]) -> Safe {
    let (number, names) = (count(nodes.len(), "node", "nodes"), names(nodes, 60));
    match names == number {
        true => number,
        false => crate::safe!("{} ({})", number, names),
    }
}

/// A text about a node without its name and without addresses, so that it is the same for other nodes.
pub fn for_any_node(text: &str, node: &str) -> String {
    let is_between = |it: char| !it.is_alphanumeric() && !"-_.".contains(it);
    let mut general = String::new();
    for part in text.split_inclusive(is_between) {
        let word = part.trim_end_matches(is_between);
        general += match word {
            _ if word == node => "NODE",
            _ if word.parse::<Ipv4Addr>().is_ok() => "ADDRESS",
            _ => word,
        };
        general += &part[word.len()..];
    }
    general
}

/// Names that differ only in the number at their end.
struct Series<'a> {
    prefix: &'a str,
    digits: usize,
    numbers: BTreeSet<u32>,
}

fn ranges(names: &[Safe]) -> Safe {
    let mut all: Vec<Series> = Vec::new();
    for name in names.iter().map(Safe::as_str) {
        let prefix = name.trim_end_matches(|character: char| character.is_ascii_digit());
        let digits = name.len() - prefix.len();
        let number = name[prefix.len()..].parse().ok();
        // A name without a number is a series of its own.
        let prefix = if number.is_some() { prefix } else { name };
        let digits = if number.is_some() { digits } else { 0 };
        match all
            .iter_mut()
            .find(|series| (series.prefix, series.digits) == (prefix, digits))
        {
            Some(series) => series.numbers.extend(number),
            None => all.push(Series {
                prefix,
                digits,
                numbers: number.into_iter().collect(),
            }),
        }
    }
    let parts: Vec<Safe> = all.iter().map(Series::shown).collect();
    Safe::join(&parts, " ")
}

impl Series<'_> {
    fn shown(&self) -> Safe {
        let digits = self.digits;
        let number = |number: u32| format!("{number:0digits$}");
        let mut runs: Vec<(u32, u32)> = Vec::new();
        for &next in &self.numbers {
            match runs.last_mut() {
                Some((_, last)) if last.checked_add(1) == Some(next) => *last = next,
                _ => runs.push((next, next)),
            }
        }
        let shown = match runs.as_slice() {
            [] => self.prefix.to_owned(),
            [(one, last)] if one == last => format!("{}{}", self.prefix, number(*one)),
            runs => {
                let runs: Vec<String> = runs
                    .iter()
                    .map(|&(first, last)| match last - first {
                        0 => number(first),
                        _ => format!("{}-{}", number(first), number(last)),
                    })
                    .collect();
                format!("{}[{}]", self.prefix, runs.join(","))
            }
        };
        // Safe: parts of safe names, and numbers.
        Safe::vouched(shown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(nodes: &[&str], columns: usize) -> String {
        names(nodes, columns).as_str().to_owned()
    }

    #[test]
    fn names_that_do_not_fit_become_ranges() {
        let nodes = [
            "manage01", "manage02", "manage03", "edge", "node9", "node10", "manage05", "manage01",
        ];
        assert_eq!(
            shown(&nodes, 80),
            "manage01 manage02 manage03 edge node9 node10 manage05"
        );
        assert_eq!(shown(&nodes, 40), "manage[01-03,05] edge node9 node10");
        assert_eq!(shown(&nodes, 10), "7 nodes");
        let hundred: Vec<String> = (1..=100).map(|number| format!("n{number:03}")).collect();
        let hundred: Vec<&str> = hundred.iter().map(String::as_str).collect();
        assert_eq!(shown(&hundred, 20), "n[001-100]");
    }

    #[test]
    fn a_number_above_32_bits_is_part_of_the_name() {
        assert_eq!(
            shown(&["a99999999999", "a1", "a2", "a3", "a4"], 20),
            "a99999999999 a[1-4]"
        );
    }
}
