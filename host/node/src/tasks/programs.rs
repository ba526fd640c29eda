//! Programs that continue on the node without a connection: jobs, timers and observers.
use arcus_contract::types::Problem;

use super::call::{Call, bad, command};
use crate::library::{COPY_TREE, JOB_WRAPPER, OBSERVER, PATH};
use crate::quote;
use crate::watch::{Watch, WatchBeat};

/// A job that runs one command.
pub fn job(argv: &[String], direct: &[String]) -> Result<String, Problem> {
    let mut bypass = Call::default();
    bypass.plain("bypass_proxies").word(&direct.join(","));
    Ok(wrapped(&format!(
        "{}\nlaunch {}",
        bypass.as_str(),
        command(argv)?
    )))
}

/// A job that copies a directory tree.
pub struct TreeCopy<'a> {
    pub source: &'a str,
    pub target: &'a str,
    pub mirror: bool,
    pub compare: bool,
    pub receipt: &'a str,
}

impl TreeCopy<'_> {
    /// `kept` is the folder for what is known of both trees from one copy to the next.
    pub fn program(&self, kept: &str) -> Result<String, Problem> {
        let mut call = Call::default();
        call.plain("copy_tree")
            .path(self.source)?
            .path(self.target)?
            .flag(self.mirror)
            .flag(self.compare)
            .path(self.receipt)?
            .word(kept);
        // In a subshell, which the function may end.
        Ok(wrapped(&format!("(\n{}{}\n)", *COPY_TREE, call.as_str())))
    }
}

/// A command in the wrapper of a job, which records its exit status when its changes are on the disk.
fn wrapped(command: &str) -> String {
    format!(
        r#"{}{command} <"$1/stdin" >"$1/output" 2>&1 9>&-
status=$?
printf '%s\n' "$status" >"$1/status.new" && flush "$1" && mv "$1/status.new" "$1/status" && flush "$1"
exit 0
"#,
        *JOB_WRAPPER
    )
}

/// What a timer runs.
pub fn timer(argv: &[String]) -> Result<String, Problem> {
    Ok(format!(
        "PATH={PATH}\nexport PATH\n{} || exit\n",
        command(argv)?
    ))
}

/// An observer: what it measures, then `observer.sh`, which explains the variables.
pub fn observer(watch: &Watch) -> Result<String, Problem> {
    let interval = watch.every.as_millis().clamp(5, 60_000) as u64;
    let pending = |ms: u64| ms / interval + 1;
    let address = |text: &str| {
        text.parse::<std::net::IpAddr>()
            .map(|_| quote::word(text))
            .map_err(|_| bad(&format!("{text:?} is not an IP address")))
    };
    let measured = match &watch.beat {
        WatchBeat::Connect {
            address: host,
            port,
        } => format!(
            "KIND=connect HOST={} PORT={port} MAX_PENDING={}",
            address(host)?,
            pending(250)
        ),
        WatchBeat::Ping { address: host } => format!(
            "KIND=ping HOST={} MAX_PENDING={}",
            address(host)?,
            pending(1000)
        ),
        WatchBeat::Post {
            address: host,
            port,
            path,
        }
        | WatchBeat::Get {
            address: host,
            port,
            path,
        } => format!(
            "KIND={} HOST={} PORT={port} URL_PATH={} MAX_PENDING={}",
            match watch.beat {
                WatchBeat::Get { .. } => "get",
                _ => "post",
            },
            address(host)?,
            quote::word(path),
            pending(2000)
        ),
        WatchBeat::Write { path, tag } => {
            if tag.len() != 32
                || !tag.bytes().all(|b| b.is_ascii_alphanumeric())
                || !quote::is_clean_path(path)
                || path == "/"
            {
                return Err(bad(&format!(
                    "{path:?} and {tag:?} are not what an observer can write"
                )));
            }
            format!("KIND=write TAG={tag} RECORDS={}", quote::word(path))
        }
        WatchBeat::Command { argv } => format!(
            "KIND=command\nrun_command() {{ timeout -k 2 5 {}; }}",
            command(argv)?
        ),
    };
    Ok(format!(
        "{measured}\nINTERVAL={}.{:03} DURATION={}\n{}",
        interval / 1000,
        interval % 1000,
        watch.lasts.as_secs().max(1),
        *OBSERVER
    ))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::{Read as _, Write as _};
    use std::net::{TcpListener, TcpStream};
    use std::time::Duration;

    use super::*;

    /// Reads the number in the body of a request.
    fn number(stream: &mut TcpStream) -> u64 {
        let mut text = String::new();
        loop {
            let mut bytes = [0; 500];
            let length = stream.read(&mut bytes).unwrap();
            assert_ne!(length, 0, "the request ends early: {text}");
            text.push_str(std::str::from_utf8(&bytes[..length]).unwrap());
            if let Some((_, body)) = text.split_once("\r\n\r\n")
                && let Some(number) = body.strip_suffix('\n')
            {
                return number.parse().unwrap();
            }
        }
    }

    #[test]
    fn an_observer_records_the_numbers_that_an_application_has_stored() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let program = observer(&Watch {
            id: "app".into(),
            beat: WatchBeat::Post {
                address: "127.0.0.1".into(),
                port: listener.local_addr().unwrap().port(),
                path: "/numbers".into(),
            },
            every: Duration::from_millis(20),
            lasts: Duration::from_secs(60),
        });
        fs::write(at("run"), program.unwrap()).unwrap();
        let mut bash = std::process::Command::new("bash")
            .args([at("run"), folder.path().into()])
            .spawn()
            .unwrap();
        let mut stored = Vec::new();
        for _ in 0..20 {
            let (mut stream, _) = listener.accept().unwrap();
            let number = number(&mut stream);
            let is_stored = !number.is_multiple_of(3);
            let status = if is_stored { "200 OK" } else { "503 Busy" };
            write!(stream, "HTTP/1.1 {status}\r\n\r\n").unwrap();
            stored.extend(is_stored.then_some(number));
        }
        fs::write(at("stop"), "").unwrap();
        assert!(bash.wait().unwrap().success());
        stored.sort_unstable();
        // The last attempts end after the observer.
        let mut recorded: Vec<u64> = Vec::new();
        for _ in 0..100 {
            let log = fs::read_to_string(at("log")).unwrap();
            let numbers = log.lines().filter_map(|line| line.split(' ').next());
            recorded = numbers.map(|number| number.parse().unwrap()).collect();
            recorded.sort_unstable();
            if recorded.len() == stored.len() {
                break;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        assert_eq!(recorded, stored);
    }
}
