//! Finds archives that are not complete, such as an interrupted download of container images.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _};
use std::path::Path;

use ruzstd::decoding::StreamingDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};

/// Whether an archive ends too early, or is damaged. Its name must show its compression. Files that are no archives count
/// as complete.
pub fn is_cut(path: &Path) -> io::Result<bool> {
    let (file, name) = (File::open(path)?, path.to_string_lossy());
    let result = if name.ends_with(".tar.gz") || name.ends_with(".tgz") {
        io::copy(
            &mut flate2::read::MultiGzDecoder::new(file),
            &mut io::sink(),
        )
        .map(drop)
    } else if name.ends_with(".zst") {
        read_zstd(BufReader::new(file))
    } else {
        read_tar(file)
    };
    match result {
        Err(error) if error.raw_os_error().is_some() => Err(error),
        other => Ok(other.is_err()),
    }
}

fn read_zstd(mut file: BufReader<File>) -> io::Result<()> {
    loop {
        match StreamingDecoder::new(&mut file) {
            Ok(mut frame) => drop(io::copy(&mut frame, &mut io::sink())?),
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => {
                file.seek_relative(length.into())?;
                continue;
            }
            Err(error) => return Err(io::Error::other(error)),
        }
        if file.fill_buf()?.is_empty() {
            return Ok(());
        }
    }
}

/// Reads only the description of each file.
fn read_tar(mut file: File) -> io::Result<()> {
    let mut start = Vec::new();
    (&file).take(262).read_to_end(&mut start)?;
    if start.get(257..) != Some(b"ustar") {
        return Ok(());
    }
    file.rewind()?;
    let (size, mut end) = (file.metadata()?.len(), 0);
    for entry in tar::Archive::new(file).entries_with_seek()? {
        let entry = entry?;
        end = entry
            .raw_file_position()
            .saturating_add(entry.header().entry_size()?);
    }
    // An empty block follows the last file.
    match end.div_ceil(512) < size / 512 {
        true => Ok(()),
        false => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn an_archive_that_ends_too_early_is_noticed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("images.tar");
        for name in ["one", "two"] {
            std::fs::write(folder.path().join(name), vec![1; 5_000]).unwrap();
        }
        let mut tar = Command::new("tar");
        tar.current_dir(folder.path())
            .args(["-cf", "images.tar", "one", "two"]);
        assert!(tar.status().unwrap().success());
        let whole = std::fs::read(&path).unwrap();
        let cut = |bytes: &[u8]| {
            std::fs::write(&path, bytes).unwrap();
            is_cut(&path).unwrap()
        };
        assert!(!cut(&whole));
        // In the description, in the content, and between two files.
        for length in [700, 6_000, 5_632, 11_264] {
            assert!(cut(&whole[..length]), "{length}");
        }
        for other in [&b""[..], b"#!/bin/sh\n", &[7; 2_000]] {
            assert!(!cut(other));
        }
    }

    #[test]
    fn a_zstd_archive_ends_after_its_last_block() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("images.tar.zst");
        let skipped = b"\x50\x2a\x4d\x18\x02\0\0\0..";
        let frame = ruzstd::encoding::compress_to_vec(
            &[7; 300][..],
            ruzstd::encoding::CompressionLevel::Fastest,
        );
        let whole = [&skipped[..], &frame, &frame].concat();
        for length in 0..=whole.len() {
            std::fs::write(&path, &whole[..length]).unwrap();
            let is_complete = [whole.len() - frame.len(), whole.len()].contains(&length);
            assert_eq!(is_cut(&path).unwrap(), !is_complete, "{length}");
        }
    }
}
