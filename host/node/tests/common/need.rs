//! Fails a test if a program that it needs is missing.

/// Each program is given with its Debian package, which must be essential or listed in `tests/lab/src/machine.rs`.
pub fn need(programs: &[(&str, &str)]) {
    for (program, package) in programs {
        let mut folders = std::env::split_paths("/usr/sbin:/usr/bin:/sbin:/bin");
        assert!(
            folders.any(|folder| folder.join(program).exists()),
            "this test needs {program}; run it with `cargo xtask test --lab`, or install the package {package}"
        );
    }
}

/// The shells that the scripts must support.
pub fn shells() {
    need(&[("dash", "dash"), ("bash", "bash"), ("busybox", "busybox")]);
}
