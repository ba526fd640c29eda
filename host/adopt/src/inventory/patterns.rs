//! Host patterns of Ansible, such as `node[01:20]:2222`.

/// Most hosts of one pattern.
pub const MAX_HOSTS: usize = 10_000;
/// A host name has at most 253 characters.
const MAX_LENGTH: usize = 300;
const LETTERS: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

/// The names and the port.
pub fn expand(pattern: &str) -> Result<(Vec<String>, Option<&str>), &'static str> {
    if pattern.len() > MAX_LENGTH {
        return Err("this host name is too long");
    }
    let (mut rest, port) = split_port(pattern);
    let mut names = vec![String::new()];
    while let Some((head, tail)) = rest.split_once('[') {
        let (range, tail) = tail.split_once(']').ok_or("a `[` is not closed")?;
        let items = items(range).ok_or("write a range as [1:9], [01:20], [a:f] or [1:9:2]")?;
        if names.len() * items.len() > MAX_HOSTS {
            return Err("this range has more than 10,000 hosts");
        }
        let longer = |name| items.iter().map(move |it| format!("{name}{head}{it}"));
        (names, rest) = (names.iter().flat_map(longer).collect(), tail);
    }
    Ok((names.into_iter().map(|it| it + rest).collect(), port))
}

/// An IPv6 address has a port only if it is in brackets.
fn split_port(pattern: &str) -> (&str, Option<&str>) {
    let is_number = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_digit());
    let Some((host, port)) = pattern.rsplit_once(':').filter(|it| is_number(it.1)) else {
        return (pattern, None);
    };
    let mut outside_ranges = host.split(['[', ']']).step_by(2);
    match host.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(address) => (address, Some(port)),
        None if outside_ranges.any(|it| it.contains(':')) => (pattern, None),
        None => (host, Some(port)),
    }
}

/// At most one more than [`MAX_HOSTS`].
fn items(range: &str) -> Option<Vec<String>> {
    let (first, last, step) = match range.split(':').collect::<Vec<_>>()[..] {
        [first, last] => (first, last, 1),
        [first, last, step] => (first, last, step.parse().ok().filter(|it| *it > 0)?),
        _ => return None,
    };
    let letter = |it: &str| LETTERS.find(it).filter(|_| it.len() == 1);
    if let Some((first, last)) = letter(first).zip(letter(last)) {
        let letters = LETTERS.get(first..=last)?.chars();
        return Some(letters.step_by(step).map(String::from).collect());
    }
    let width = if first.starts_with('0') {
        first.len()
    } else {
        1
    };
    let numbers = format!("0{first}").parse::<u32>().ok()?..=last.parse().ok()?;
    let is_valid = !numbers.is_empty() && (width == 1 || width == last.len());
    let numbers = numbers.step_by(step).take(MAX_HOSTS + 1);
    is_valid.then(|| numbers.map(|it| format!("{it:0width$}")).collect())
}
