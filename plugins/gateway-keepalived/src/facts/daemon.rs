//! The file that keepalived reads: the one in the arguments with which systemd starts it.

use crate::config::paths;

/// Options that name the file.
const OPTIONS: [&str; 2] = ["--use-file", "-f"];

/// The file in `ExecStart`, as `systemctl show` prints it. `environment` has the lines of the files with its variables.
pub fn file(start: &str, environment: &str) -> String {
    let arguments = start
        .split_once("argv[]=")
        .and_then(|(_, rest)| rest.split(" ;").next())
        .unwrap_or_default();
    let words: Vec<&str> = arguments
        .split_whitespace()
        .flat_map(|word| {
            match word.strip_prefix('$') {
                Some(name) => value(environment, name.trim_matches(['{', '}'])),
                None => word,
            }
            .split_whitespace()
        })
        .collect();
    for (place, word) in words.iter().enumerate() {
        let Some(rest) = OPTIONS.iter().find_map(|option| word.strip_prefix(option)) else {
            continue;
        };
        let file = match rest.trim_start_matches('=') {
            "" => words.get(place + 1).copied().unwrap_or_default(),
            file => file,
        };
        if file.starts_with('/') {
            return file.to_owned();
        }
    }
    paths::PATH.to_owned()
}

/// The last value of a variable, without quotes.
fn value<'a>(environment: &'a str, name: &str) -> &'a str {
    let value = |line: &'a str| line.trim().strip_prefix(name)?.strip_prefix('=');
    environment
        .lines()
        .rev()
        .find_map(value)
        .unwrap_or_default()
        .trim_matches(['"', '\''])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_in_the_arguments_of_the_daemon() {
        let other = "/etc/keepalived/lb.conf";
        for (arguments, environment, wanted) in [
            ("", "", paths::PATH),
            ("--dont-fork", "", paths::PATH),
            ("--dont-fork -f /etc/keepalived/lb.conf", "", other),
            ("--dont-fork -f/etc/keepalived/lb.conf", "", other),
            ("--use-file=/etc/keepalived/lb.conf -D", "", other),
            ("--use-file /etc/keepalived/lb.conf", "", other),
            // Debian, then Red Hat.
            (
                "--dont-fork $DAEMON_ARGS",
                "DAEMON_ARGS=\"-D -f /etc/keepalived/lb.conf\"",
                other,
            ),
            (
                "${KEEPALIVED_OPTIONS}",
                "# KEEPALIVED_OPTIONS=-x\nKEEPALIVED_OPTIONS='-f /etc/keepalived/lb.conf'\n",
                other,
            ),
            (
                "$DAEMON_ARGS",
                "#DAEMON_ARGS=\"-f /etc/keepalived/lb.conf\"",
                paths::PATH,
            ),
            (
                "$DAEMON_ARGS",
                "DAEMON_ARGS=\"-f /a\"\nDAEMON_ARGS=\"\"",
                paths::PATH,
            ),
        ] {
            let start = format!(
                "ExecStart={{ path=/usr/sbin/keepalived ; argv[]=/usr/sbin/keepalived {arguments} ; ignore_errors=no ; pid=7 }}\n"
            );
            assert_eq!(
                file(&start, environment),
                wanted,
                "{arguments} {environment}"
            );
        }
        assert_eq!(file("", ""), paths::PATH);
    }
}
