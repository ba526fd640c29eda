//! The names under which release 1 stored jobs on nodes.

use crate::layout::Layout;
use crate::tasks::job_folder;

/// The folder in which release 1 ran this job, if it is another one than today's.
pub fn former_job_folder(layout: &Layout, id: &str) -> Option<String> {
    let step = id.strip_prefix("platform-rainbond-5.")?;
    let former = match step.strip_prefix("disk-test:") {
        Some(node) => format!("platform-rainbond.trial:{node}"),
        None => format!("platform-rainbond.{step}"),
    };
    Some(job_folder(layout, &former))
}
