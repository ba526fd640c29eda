//! Finds passwords that were typed into the cluster file, so that errors do not copy them to logs.

/// The end of keys such as `password`, `adminPassword` and `MYSQL_ROOT_PASSWORD`.
const KEY: &str = "password";
const QUOTES_AND_SPACES: [char; 4] = ['"', '\'', ' ', '\t'];

/// Whether the value at this JSON Pointer is a password.
pub fn is_password(pointer: &str) -> bool {
    pointer.to_ascii_lowercase().ends_with(KEY)
}

/// The byte at which the first password in a line begins. The line need not be valid YAML.
pub fn password_start(line: &str) -> Option<usize> {
    let line = line.to_ascii_lowercase();
    line.match_indices(KEY).find_map(|(at, _)| {
        let value = line[at + KEY.len()..]
            .trim_start_matches(QUOTES_AND_SPACES)
            .strip_prefix([':', '：'])?
            .trim_start();
        let text = value.trim_start_matches(QUOTES_AND_SPACES);
        (!text.is_empty() && !text.starts_with("<secret:")).then_some(line.len() - value.len())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_begins_after_its_key() {
        for before in [
            "  password: ",
            "login: { user: 张三, password：",
            "\"adminPassword\" : ",
            "{ password: <secret:db-password>, ROOT_PASSWORD: ",
        ] {
            let line = format!("{before}'hunter2'");
            assert_eq!(password_start(&line), Some(before.len()), "{line}");
        }
    }

    #[test]
    fn the_name_of_a_secret_is_no_password() {
        for line in [
            "password: \"<secret:db>\"",
            "password:\r",
            "password-file: a",
        ] {
            assert_eq!(password_start(line), None, "{line}");
        }
    }
}
