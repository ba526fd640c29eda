//! The content of many files, from one `head`.
use std::collections::{BTreeSet, HashMap};
use std::path::Path;

use super::{Parts, ProbeScript, base64};
use crate::library::Piece;
use crate::quote;

/// How much of each file is read.
const BYTES: u32 = 64 << 10;
/// Most files, so that their content fits into a frame.
const MAX_FILES: usize = 256;

/// `limits`: each file, and how much of it is wanted. Returns the id of the first part.
pub fn render(all: &mut ProbeScript, limits: &[(&str, u32)]) -> Option<u32> {
    let fits = |&&(path, limit): &&(&str, u32)| {
        // `head` may quote other names, and `stat` does not know the size of the kernel's files.
        let is_plain = |it: u8| it.is_ascii_alphanumeric() || b"/._-".contains(&it);
        (1..=BYTES).contains(&limit)
            && path.bytes().all(is_plain)
            && !path.starts_with("/proc/")
            && !path.starts_with("/sys/")
    };
    let paths = Vec::from_iter(limits.iter().filter(fits).map(|it| it.0).take(MAX_FILES));
    if paths.is_empty() {
        return None;
    }
    let above = |path| Path::new(path).ancestors().skip(1).filter_map(Path::to_str);
    let folders = Vec::from_iter(BTreeSet::from_iter(paths.iter().flat_map(above)));
    let (id, folders) = (all.ids(2), quote::word(&folders.join("\n")));
    let call = format!("many_files {id} {BYTES} {folders} {}", quote::words(paths));
    all.line(Piece::Paths, &call);
    Some(id)
}

/// The beginning of each file that was read. `None`: it no longer had the size that `size` returns.
pub fn contents(
    parts: &Parts,
    id: u32,
    size: impl Fn(&str) -> Option<u64>,
) -> HashMap<String, Option<Vec<u8>>> {
    let list = parts.text(id).unwrap_or_default();
    let output = parts.get(id + 1).and_then(|it| base64(&it.bytes));
    let files = list.lines().skip(1).map(|path| (path, size(path)));
    split(&output.unwrap_or_default(), files)
}

/// Goes by the sizes, because a file can contain what looks like the heading of another.
fn split<'a>(
    output: &[u8],
    files: impl Iterator<Item = (&'a str, Option<u64>)>,
) -> HashMap<String, Option<Vec<u8>>> {
    let output = [b"\n", output].concat();
    let mut rest = &output[..];
    let mut next = |path: &str, size: Option<u64>| {
        let heading = format!("\n==> {path} <==\n").into_bytes();
        let at = rest.windows(heading.len()).position(|it| it == heading)?;
        rest = &rest[at + heading.len()..];
        let (content, after) = rest.split_at_checked(size?.min(BYTES.into()) as usize)?;
        (after.is_empty() || after.starts_with(b"\n==> ")).then(|| {
            rest = after;
            content.to_vec()
        })
    };
    HashMap::from_iter(files.map(|(path, size)| (path.into(), next(path, size))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_file_gets_the_content_of_another() {
        let output = b"==> /a <==\nx\n==> /b <==\ny\n==> /b <==\n\n==> /c <==\n\0\n";
        let read = |sizes: [u64; 3]| {
            let paths = ["/a", "/b", "/c"];
            let found = split(output, paths.into_iter().zip(sizes.map(Some)));
            paths.map(|it| Some(String::from_utf8(found[it].clone()?).unwrap()))
        };
        let [a, b, c] = ["x\n==> /b <==\ny", "", "\0\n"].map(|it| Some(it.to_owned()));
        assert_eq!(read([14, 0, 2]), [a.clone(), b.clone(), c.clone()]);
        assert_eq!(read([14, 0, 1]), [a.clone(), b, None]);
        assert_eq!(read([14, 1, 2]), [a, None, c]);
    }
}
