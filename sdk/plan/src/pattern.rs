//! Command templates: a manifest names the allowed arguments with typed placeholders.
//!
//! Each word of a template is literal text, or one placeholder for the whole argument: `<address>`, `<addresses>`
//! (addresses or ranges, with commas), `<ident>`, `<uint>`, `<uuid>`, `<cidr>`, `<path:/prefix>`, `<brick:/prefix>` (`address:path`), `<url>` (http or https, without
//! a login), `<enum:a|b>`, `<fstab:/prefix>` (a line of fstab with its mount point below the prefix). `...` after a
//! placeholder allows several arguments. A value never begins with `-` and has no control characters, quotes or blanks.
//! Only a line of fstab has blanks.

use std::net::IpAddr;

/// The type of a placeholder.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    Address,
    Addresses,
    Ident,
    Uint,
    Uuid,
    Cidr,
    Path(String),
    Brick(String),
    Url,
    Fstab(String),
    Enum(Vec<String>),
}

/// One word of a template.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Word {
    Literal(String),
    Placeholder { kind: Kind, repeats: bool },
}

/// An invalid placeholder.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("invalid placeholder `{word}`: {reason}")]
pub struct PatternError {
    /// The word of the template.
    pub word: String,
    /// Why it is invalid.
    pub reason: &'static str,
}

fn word(text: &str) -> Result<Word, PatternError> {
    let error = |reason| PatternError {
        word: text.to_owned(),
        reason,
    };
    let (inner, repeats) = match text.strip_suffix("...") {
        Some(inner) if inner.starts_with('<') => (inner, true),
        _ => (text, false),
    };
    let Some(placeholder) = inner
        .strip_prefix('<')
        .and_then(|rest| rest.strip_suffix('>'))
    else {
        return Ok(Word::Literal(text.to_owned()));
    };
    let (name, argument) = placeholder
        .split_once(':')
        .map_or((placeholder, None), |(name, argument)| {
            (name, Some(argument))
        });
    let prefix = || match argument {
        Some(prefix) if prefix.starts_with('/') => Ok(prefix.to_owned()),
        _ => Err(error(
            "it needs an absolute path prefix, such as `<path:/data>`",
        )),
    };
    let kind = match name {
        "address" => Kind::Address,
        "addresses" => Kind::Addresses,
        "ident" => Kind::Ident,
        "uint" => Kind::Uint,
        "uuid" => Kind::Uuid,
        "cidr" => Kind::Cidr,
        "path" => Kind::Path(prefix()?),
        "brick" => Kind::Brick(prefix()?),
        "url" => Kind::Url,
        "fstab" => Kind::Fstab(prefix()?),
        "enum" => match argument {
            Some(cases) if !cases.is_empty() => {
                Kind::Enum(cases.split('|').map(str::to_owned).collect())
            }
            _ => return Err(error("it needs its values, such as `<enum:a|b>`")),
        },
        _ => {
            return Err(error(
                "use one of address, addresses, ident, uint, uuid, cidr, url, path:/prefix, brick:/prefix, fstab:/prefix, enum:a|b",
            ));
        }
    };
    if argument.is_some()
        && matches!(
            kind,
            Kind::Address
                | Kind::Addresses
                | Kind::Ident
                | Kind::Uint
                | Kind::Uuid
                | Kind::Cidr
                | Kind::Url
        )
    {
        return Err(error("it takes no argument"));
    }
    Ok(Word::Placeholder { kind, repeats })
}

/// True if a shell or a configuration file reads the text as one plain word that is not an option.
pub(crate) fn is_plain(text: &str) -> bool {
    !text.is_empty()
        && text.len() <= 4096
        && !text.starts_with('-')
        && !text
            .chars()
            .any(|c| c.is_control() || c.is_whitespace() || "'\"`$\\;&|<>(){}*?!#".contains(c))
}

fn accepts(kind: &Kind, text: &str) -> bool {
    // fstab lines are the only values with blanks, so each field is checked by itself.
    if let Kind::Fstab(prefix) = kind {
        let fields: Vec<&str> = text.split(' ').collect();
        return fields.iter().all(|field| is_plain(field))
            && matches!(fields.as_slice(), [_, target, fstype, _, dump, pass]
                if is_under(target, prefix) && is_ident(fstype) && [dump, pass].iter().all(|flag| matches!(**flag, "0" | "1" | "2")));
    }
    if !is_plain(text) {
        return false;
    }
    match kind {
        Kind::Address => is_address(text),
        Kind::Addresses => text
            .split(',')
            .all(|it| is_address(it) || accepts(&Kind::Cidr, it)),
        Kind::Ident => is_ident(text),
        Kind::Uint => text.parse::<u64>().is_ok() && text.bytes().all(|b| b.is_ascii_digit()),
        Kind::Uuid => {
            text.len() == 36
                && text.bytes().enumerate().all(|(place, b)| match place {
                    8 | 13 | 18 | 23 => b == b'-',
                    _ => b.is_ascii_hexdigit(),
                })
        }
        Kind::Cidr => text.parse::<ipnet::IpNet>().is_ok(),
        Kind::Path(prefix) => is_under(text, prefix),
        Kind::Brick(prefix) => text
            .split_once(':')
            .is_some_and(|(address, path)| is_address(address) && is_under(path, prefix)),
        Kind::Url => is_url(text),
        Kind::Fstab(_) => unreachable!("handled above"),
        Kind::Enum(cases) => cases.iter().any(|case| case == text),
    }
}

/// `http(s)://host[:port]/path`. A login is refused, because it would show a secret on a command line.
pub(crate) fn is_url(text: &str) -> bool {
    let rest = text
        .strip_prefix("https://")
        .or_else(|| text.strip_prefix("http://"));
    let Some((authority, path)) = rest.and_then(|rest| rest.split_once('/')) else {
        return false;
    };
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !host.ends_with(':') && !port.ends_with(']') => (host, Some(port)),
        _ => (authority, None),
    };
    let host = host
        .strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
        .unwrap_or(host);
    is_address(host)
        && port.is_none_or(|port| port.parse::<u16>().is_ok())
        && path
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-~%/+=,:".contains(&b))
}

fn is_ident(text: &str) -> bool {
    text.len() <= 128
        && text
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || b"._-".contains(&b))
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
}

fn is_address(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || is_ident(text)
}

/// Whether an absolute path is `prefix` or below it. Paths with `.`, `..` or `//` are refused, not resolved.
pub fn is_under(path: &str, prefix: &str) -> bool {
    if !path.starts_with('/') || path.contains('\0') {
        return false;
    }
    let normal = path == "/"
        || path[1..]
            .split('/')
            .all(|part| !part.is_empty() && part != "." && part != "..");
    let prefix = prefix.trim_end_matches('/');
    normal
        && (path == prefix
            || path
                .strip_prefix(prefix)
                .is_some_and(|rest| rest.starts_with('/')))
}

/// Checks a template.
///
/// # Errors
/// The first invalid placeholder.
pub fn check(template: &[String]) -> Result<(), PatternError> {
    template.iter().try_for_each(|text| word(text).map(drop))
}

/// Whether `argv` matches the template, followed by any of the `options`, each complete and at most once.
pub fn matches(template: &[String], options: &[Vec<String>], argv: &[String]) -> bool {
    let Some(mut rest) = prefix(template, argv) else {
        return false;
    };
    let mut unused: Vec<&Vec<String>> = options.iter().collect();
    while !rest.is_empty() {
        let Some((place, after)) = unused
            .iter()
            .enumerate()
            .find_map(|(place, option)| prefix(option, rest).map(|after| (place, after)))
        else {
            return false;
        };
        unused.swap_remove(place);
        rest = after;
    }
    true
}

/// The rest of `argv` after the words that match the template.
fn prefix<'a>(template: &[String], argv: &'a [String]) -> Option<&'a [String]> {
    let mut rest = argv;
    for text in template {
        match word(text).ok()? {
            Word::Literal(literal) => {
                let (head, tail) = rest.split_first()?;
                if *head != literal {
                    return None;
                }
                rest = tail;
            }
            Word::Placeholder { kind, repeats } => {
                let (head, tail) = rest.split_first()?;
                if !accepts(&kind, head) {
                    return None;
                }
                rest = tail;
                while repeats && rest.first().is_some_and(|next| accepts(&kind, next)) {
                    rest = &rest[1..];
                }
            }
        }
    }
    Some(rest)
}

/// Replaces the placeholders of a query with `args`, in order. A repeating placeholder takes all remaining arguments.
///
/// # Errors
/// Why the arguments do not fit.
pub fn fill(template: &[String], args: &[String]) -> Result<Vec<String>, String> {
    let mut args = args.iter();
    let mut argv = Vec::with_capacity(template.len());
    for text in template {
        match word(text).map_err(|error| error.to_string())? {
            Word::Literal(literal) => argv.push(literal),
            Word::Placeholder { kind, repeats } => {
                let mut filled = 0;
                while filled == 0 || repeats {
                    let Some(value) = args.next() else { break };
                    if !accepts(&kind, value) {
                        return Err(format!("{value:?} is not valid for {text}"));
                    }
                    argv.push(value.clone());
                    filled += 1;
                }
                if filled == 0 {
                    return Err(format!("no argument for {text}"));
                }
            }
        }
    }
    match args.next() {
        Some(extra) => Err(format!("too many arguments: {extra:?}")),
        None => Ok(argv),
    }
}

/// Whether `text` matches the template of a standard input. Placeholders can be inside of text here (`'<address>'`);
/// each value ends where the text after the placeholder begins.
pub fn matches_text(template: &str, text: &str) -> bool {
    let mut rest = text;
    let mut template = template;
    loop {
        let Some(start) = template.find('<') else {
            return rest == template;
        };
        let Some(length) = template[start..].find('>') else {
            return rest == template;
        };
        let (literal, placeholder) = (&template[..start], &template[start..=start + length]);
        template = &template[start + length + 1..];
        let Some(after) = rest.strip_prefix(literal) else {
            return false;
        };
        let Ok(Word::Placeholder { kind, .. }) = word(placeholder) else {
            return false;
        };
        let literal_end = template.find('<').unwrap_or(template.len());
        let end = if literal_end == 0 {
            after.len()
        } else {
            after.find(&template[..literal_end]).unwrap_or(after.len())
        };
        if !accepts(&kind, &after[..end]) {
            return false;
        }
        rest = &after[end..];
    }
}

/// Replaces the placeholders of a query's standard input with `args`, in order.
///
/// # Errors
/// Why the arguments do not fit.
pub fn fill_text(template: &str, args: &[String]) -> Result<String, String> {
    let mut out = String::new();
    let mut rest = template;
    let mut args = args.iter();
    while let Some(start) = rest.find('<') {
        let Some(length) = rest[start..].find('>') else {
            break;
        };
        let placeholder = &rest[start..=start + length];
        let Word::Placeholder { kind, .. } =
            word(placeholder).map_err(|error| error.to_string())?
        else {
            break;
        };
        let value = args
            .next()
            .ok_or_else(|| format!("no argument for {placeholder}"))?;
        if !accepts(&kind, value) {
            return Err(format!("{value:?} is not valid for {placeholder}"));
        }
        out.push_str(&rest[..start]);
        out.push_str(value);
        rest = &rest[start + length + 1..];
    }
    out.push_str(rest);
    Ok(out)
}

/// Number of placeholders, to split a query's arguments between `argv` and standard input.
pub fn holes(template: &[String]) -> usize {
    template
        .iter()
        .filter(|text| matches!(word(text), Ok(Word::Placeholder { .. })))
        .count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(text: &str) -> Vec<String> {
        text.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn literal_words_must_be_equal() {
        assert!(matches(
            &words("gluster pool list"),
            &[],
            &words("gluster pool list")
        ));
        assert!(!matches(
            &words("gluster pool list"),
            &[],
            &words("gluster pool stop")
        ));
        assert!(!matches(
            &words("gluster pool list"),
            &[],
            &words("gluster pool list now")
        ));
    }

    #[test]
    fn a_placeholder_accepts_one_argument_of_its_type() {
        let probe = words("gluster peer probe <address>");
        assert!(matches(&probe, &[], &words("gluster peer probe 10.0.0.1")));
        for bad in ["--all", "a;b", "$(x)", "a'b", "", "a\nb"] {
            let argv = ["gluster", "peer", "probe", bad].map(str::to_owned);
            assert!(!matches(&probe, &[], &argv), "{bad:?}");
        }
        let create = words("gluster volume create <ident> replica <uint> <brick:/data>...");
        assert!(matches(
            &create,
            &[],
            &words("gluster volume create v replica 3 a:/data/b c:/data/b d:/data")
        ));
        assert!(!matches(
            &create,
            &[],
            &words("gluster volume create v replica 3 a:/data/b force")
        ));
        assert!(!matches(
            &create,
            &[],
            &words("gluster volume create v replica 3 a:/data/../etc")
        ));
    }

    #[test]
    fn options_match_in_any_order_but_only_once() {
        let options = [
            words("--vip <address>"),
            words("--network <enum:calico|flannel>"),
        ];
        assert!(matches(
            &words("grctl init"),
            &options,
            &words("grctl init --network calico --vip 10.0.0.9")
        ));
        assert!(!matches(
            &words("grctl init"),
            &options,
            &words("grctl init --vip 10.0.0.9 --vip 10.0.0.8")
        ));
        assert!(!matches(
            &words("grctl init"),
            &options,
            &words("grctl init --test")
        ));
    }

    #[test]
    fn placeholders_can_be_inside_of_stdin_text() {
        let sql = "UPDATE region_info SET tcpdomain='<address>' WHERE region_name='<ident>';\n";
        assert!(matches_text(
            sql,
            "UPDATE region_info SET tcpdomain='10.0.0.1' WHERE region_name='rainbond';\n"
        ));
        assert!(!matches_text(
            sql,
            "UPDATE region_info SET tcpdomain='x' OR '1'='1' WHERE region_name='rainbond';\n"
        ));
        assert!(!matches_text(sql, "DROP TABLE region_info;\n"));
        assert_eq!(
            fill_text("SELECT '<ident>';", &["a".into()]).unwrap(),
            "SELECT 'a';"
        );
        assert!(fill_text("SELECT '<ident>';", &["a'b".into()]).is_err());
    }

    #[test]
    fn a_url_is_http_without_a_login() {
        let get = words("curl --output /opt/x <url>");
        for good in [
            "https://example.org/a/b-1.2.tar",
            "http://10.0.0.1:8080/grctl",
            "http://[fd00::1]:80/x",
            "https://h/",
            "https://pkgs.k8s.io/core:/stable:/v1.34/deb/",
        ] {
            assert!(
                matches(&get, &[], &words(&format!("curl --output /opt/x {good}"))),
                "{good}"
            );
        }
        for bad in [
            "file:///etc/shadow",
            "https://u:p@h/x",
            "https://h",
            "https:///x",
            "--data",
            "http://h/x?y",
            "http://h:99999/x",
        ] {
            assert!(
                !matches(&get, &[], &words(&format!("curl --output /opt/x {bad}"))),
                "{bad}"
            );
        }
    }

    #[test]
    fn an_fstab_line_has_six_plain_fields() {
        let template = words("init --storage-args <fstab:/srv/shared>");
        let fits = |line: &str| {
            matches(
                &template,
                &[],
                &["init", "--storage-args", line].map(str::to_owned),
            )
        };
        assert!(fits(
            "10.0.0.1:/data /srv/shared glusterfs backupvolfile-server=10.0.0.2,log-level=WARNING,log-file=/var/log/gluster.log 0 0"
        ));
        for bad in [
            "a:/d /etc nfs rw 0 0",
            "a:/d /srv/shared nfs rw 0",
            "a:/d /srv/shared nfs rw 0 0 x",
            "a:/d /srv/shared nfs $(x) 0 0",
            "a:/d  /srv/shared nfs rw 0 0",
            "a:/d /srv/shared nfs rw 0 0\n",
        ] {
            assert!(!fits(bad), "{bad}");
        }
    }

    #[test]
    fn a_path_must_be_below_its_prefix() {
        assert!(is_under("/data/brick", "/data"));
        assert!(is_under("/data", "/data/"));
        for bad in ["/database", "/data/../etc", "/data//x", "data", "/data/."] {
            assert!(!is_under(bad, "/data"), "{bad}");
        }
    }

    #[test]
    fn arguments_fill_a_query_in_order() {
        assert_eq!(
            fill(
                &words("grctl node get <uuid> -o json"),
                &["11111111-aaaa-4aaa-8aaa-000000000001".into()]
            )
            .unwrap()
            .len(),
            6
        );
        assert!(fill(&words("ls <path:/data>"), &["/etc".into()]).is_err());
        assert!(fill(&words("ls"), &["/etc".into()]).is_err());
    }
}
