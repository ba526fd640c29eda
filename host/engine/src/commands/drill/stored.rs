//! Data that a monitor wrote, in a file or through an application: reads it back and counts what is lost.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use arcus_contract::facts::Fact;
use arcus_node::{NodeRequest, NodeResponse, RECORD, record};

use crate::cluster::site::Site;
use crate::commands::drill::measure::LOCAL;
use crate::commands::drill::monitor::{Answer, body_of, request};

/// Maximum size of written data that is read back, in bytes.
const READ_BACK: u64 = 64 << 20;
/// How long an application may take until it returns all acknowledged numbers.
const RETURN_LIMIT: Duration = Duration::from_secs(30);
/// Sends the request $3 to the address $1 and port $2 from a node. Observers also need bash.
const REQUEST: &str = r#"exec 9<>"/dev/tcp/$1/$2" && printf %s "$3" >&9 && cat <&9"#;

/// Where a monitor's data is stored.
pub enum Stored {
    /// In a file, which these nodes read back.
    File {
        path: String,
        tag: String,
        readers: Vec<String>,
    },
    /// In an application with this address and path.
    Application(SocketAddr, String),
}

impl Stored {
    /// Number of acknowledged writes that are missing or different, and everything that went wrong.
    pub async fn read_back(
        &self,
        site: &Site,
        vantage: &str,
        answers: &[Answer],
    ) -> (Option<u64>, Vec<String>) {
        match self {
            Stored::File { path, tag, readers } => {
                read_file(site, path, tag, readers, answers).await
            }
            Stored::Application(address, path) => {
                ask_application(site, vantage, *address, path, answers).await
            }
        }
    }
}

/// Reads the file on each node. The number of lost writes is the highest that any of them found.
async fn read_file(
    site: &Site,
    path: &str,
    tag: &str,
    readers: &[String],
    answers: &[Answer],
) -> (Option<u64>, Vec<String>) {
    let look = NodeRequest::Content {
        path: path.to_owned(),
        limit: READ_BACK,
    };
    let seen = site.fleet.look_on_each(readers, &look).await;
    let (mut most, mut errors) = (None, Vec::new());
    for (node, answer) in readers.iter().zip(seen) {
        let lost = match answer {
            Ok(NodeResponse::Content(Some(content))) => {
                missing(content.bytes.reveal(), tag, answers)
            }
            Ok(_) => answers.iter().map(|answer| answer.number).collect(),
            Err(problem) => {
                errors.push(format!(
                    "{node} could not read the written data back: {}",
                    problem.message
                ));
                continue;
            }
        };
        errors.extend(complaint(&lost, answers, &format!("on {node}")));
        most = most.max(Some(lost.len() as u64));
    }
    if most.is_none() && errors.is_empty() {
        errors.push("no node read the written data back".into());
    }
    (most, errors)
}

/// Asks an application for the numbers that it has stored, until it returns all that it has acknowledged.
async fn ask_application(
    site: &Site,
    vantage: &str,
    address: SocketAddr,
    path: &str,
    answers: &[Answer],
) -> (Option<u64>, Vec<String>) {
    let until = Instant::now() + RETURN_LIMIT;
    loop {
        let answer = get(site, vantage, address, path).await;
        match answer.map(|text| not_stored(&text, answers)) {
            Ok(lost) if lost.is_empty() => return (Some(0), vec![]),
            Ok(lost) if Instant::now() > until => {
                let complaint = complaint(&lost, answers, "in the application");
                return (Some(lost.len() as u64), complaint.into_iter().collect());
            }
            Err(why) if Instant::now() > until => {
                let message = format!("the application does not return what it has stored: {why}");
                return (None, vec![message]);
            }
            _ => tokio::time::sleep(Duration::from_secs(1)).await,
        }
    }
}

/// Acknowledged numbers that are not in this list of an application, one on each line.
fn not_stored(list: &str, answers: &[Answer]) -> Vec<u64> {
    let lines = list.lines().map(str::trim);
    let stored: HashSet<u64> = lines.filter_map(|line| line.parse().ok()).collect();
    let numbers = answers.iter().map(|answer| answer.number);
    numbers.filter(|number| !stored.contains(number)).collect()
}

/// The body of the answer to an HTTP GET from this machine or a node.
async fn get(
    site: &Site,
    vantage: &str,
    address: SocketAddr,
    path: &str,
) -> Result<String, String> {
    let head = format!("GET {path} HTTP/1.0\r\nHost: {}\r\n\r\n", address.ip());
    let limit = Duration::from_secs(10);
    let answer = if vantage == LOCAL {
        tokio::time::timeout(limit, request(address, &head))
            .await
            .map_err(|_| format!("no answer within {} s", limit.as_secs()))?
            .map_err(|error| error.to_string())?
    } else {
        let (host, port) = (address.ip().to_string(), address.port().to_string());
        let argv = ["bash", "-c", REQUEST, "bash", &host, &port, &head];
        let command = NodeRequest::Command {
            argv: argv.map(str::to_owned).to_vec(),
            stdin: String::new(),
            timeout_s: limit.as_secs() as u32,
            limit: READ_BACK as u32,
        };
        match site.fleet.look_one(vantage, command).await {
            Ok(NodeResponse::Fact(Fact::Query(output))) => {
                String::from_utf8_lossy(&output.stdout).into_owned()
            }
            Ok(_) => return Err(format!("{vantage} did not answer")),
            Err(problem) => return Err(problem.message),
        }
    };
    match body_of(&answer) {
        Some(body) => Ok(body.to_owned()),
        None => Err(format!(
            "it answers {:?}",
            answer.lines().next().unwrap_or_default()
        )),
    }
}

/// Describes lost writes. `None`: there are none.
fn complaint(lost: &[u64], answers: &[Answer], place: &str) -> Option<String> {
    let first = lost.first()?;
    Some(format!(
        "{} of {} acknowledged writes are missing or different {place}; the first is number {first}",
        lost.len(),
        answers.len()
    ))
}

/// Numbers of the acknowledged records that these bytes do not contain at their position.
fn missing(bytes: &[u8], tag: &str, answers: &[Answer]) -> Vec<u64> {
    let is_there = |number: u64| {
        let at = number as usize * RECORD;
        bytes.get(at..at + RECORD) == Some(record(tag, number).as_slice())
    };
    answers
        .iter()
        .map(|answer| answer.number)
        .filter(|number| !is_there(*number))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TAG: &str = "0123456789abcdef0123456789abcdef";

    fn answers<const N: usize>(numbers: [u64; N]) -> [Answer; N] {
        let now = Instant::now();
        numbers.map(|number| Answer {
            number,
            begun: now,
            ended: now,
        })
    }

    #[test]
    fn only_missing_or_changed_acknowledged_writes_are_lost() {
        let mut bytes: Vec<u8> = (0..4).flat_map(|number| record(TAG, number)).collect();
        // Damages record 1, which counts only if it was acknowledged.
        bytes[RECORD + 40] = b'x';
        assert_eq!(missing(&bytes, TAG, &answers([0, 2, 3])), Vec::<u64>::new());
        assert_eq!(missing(&bytes, TAG, &answers([0, 1, 3, 4])), [1, 4]);
        assert_eq!(
            missing(&bytes[..3 * RECORD + 10], TAG, &answers([2, 3])),
            [3]
        );
        assert_eq!(missing(&bytes, "another", &answers([0])), [0]);
    }

    #[test]
    fn an_application_must_return_all_acknowledged_numbers() {
        let list = "   2\n\n3 \nan error\n17\n4";
        assert_eq!(not_stored(list, &answers([2, 3, 4])), Vec::<u64>::new());
        assert_eq!(not_stored(list, &answers([1, 2, 7])), [1, 7]);
    }
}
