//! Keeps the files that release 1 wrote. Only their comments differ, and that is no reason to reload keepalived.

use crate::facts::gateways::GatewayState;

/// Parts of today's comments, with those of release 1.
const COMMENTS: [(&str, &str); 6] = [
    (
        "Arcus overwrites manual changes.\n# The original file is ",
        "What is changed here by hand is written over; what was here\n# before is in ",
    ),
    (
        "Short advertisement intervals need real-time priority. By default, the kernel kills a real-time process that runs for 10 ms\n    \
         # without a pause. On a slow machine, keepalived would then stop for a minute and leave the address behind.",
        "With signs of life this close together, keepalived must not wait for the processor. By default the kernel kills it then after\n    \
         # 10 ms without a pause, which a slow or shared machine does take: it would be away for a minute and leave the address behind.",
    ),
    (
        "A failed check lowers the priority below that of every healthy gateway. If all fail, their order stays the same.",
        "Lowers the priority below that of every healthy gateway; when all are unwell, the order is as before.",
    ),
    (
        "keepalived runs this health check. Exit status 0: this gateway can serve traffic.",
        "keepalived asks it whether this gateway can serve: 0 is yes.",
    ),
    (
        "A gateway without the unit cannot serve traffic, so it must not take the address from one that is starting.",
        "Where what serves is not installed yet, nothing can be served: no reason to take the address from where it is starting.",
    ),
    (
        "Without curl, HTTPS cannot be checked.",
        "Without a program that speaks TLS it cannot be told.",
    ),
];

/// The desired content of a file: `text`, or the same with the former comments if the gateway has exactly that.
pub fn desired(gateway: &GatewayState, path: &str, text: String) -> String {
    let mut former = text.clone();
    for (today, comment) in COMMENTS {
        former = former.replace(today, comment);
    }
    let current = gateway.configuration.known();
    if current.and_then(|files| files.file(path)) == Some(former.as_str()) {
        former
    } else {
        text
    }
}
