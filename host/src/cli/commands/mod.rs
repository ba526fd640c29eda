//! The commands, one file each.

mod adopt;
mod apply;
mod backup;
mod bundle;
pub mod completion;
mod drill;
mod help;
mod init;
mod kubeconfig;
mod log;
mod maintenance;
mod man;
mod migrate;
mod node;
mod plan;
pub mod plugin;
mod preflight;
mod reboot;
mod repair;
mod report;
mod reset;
mod restore;
mod schema;
mod status;
mod support_bundle;
mod task;
mod trust;
mod unlock;
mod validate;
pub mod verify;
mod volumes;

use arcus_engine::Error;

use crate::cli::Context;
use crate::cli::args::{Command, Node};
use crate::cli::session::block_on;

/// Runs a command. Commands without network access start faster, because they start no async runtime.
pub fn run(context: &Context, command: Command) -> Result<(), Error> {
    match command {
        Command::Init(args) => init::run(context, &args),
        Command::Adopt(args) => block_on(adopt::run(context, &args)),
        Command::Validate { path } => validate::run(context, path),
        Command::Trust(args) => block_on(trust::run(context, &args)),
        Command::Preflight => block_on(preflight::run(context)),
        Command::Plan(args) => block_on(plan::run(context, &args)),
        Command::Apply(args) => block_on(apply::run(context, &args)),
        Command::Verify(args) => block_on(verify::run(context, &args)),
        Command::Status(args) => block_on(status::run(context, &args)),
        Command::Kubeconfig(args) => block_on(kubeconfig::run(context, &args)),
        Command::Drill(args) => block_on(drill::run(context, &args)),
        Command::Repair(flags) => block_on(repair::run(context, &flags)),
        Command::Migrate(command) => block_on(migrate::run(context, &command)),
        Command::Node(Node::Remove { node, flags }) => {
            block_on(node::remove(context, &node, &flags))
        }
        Command::Node(Node::Fence { node, flags }) => block_on(node::fence(context, &node, &flags)),
        Command::Node(Node::Maintenance(args)) => block_on(maintenance::run(context, &args)),
        Command::Node(Node::Reboot {
            nodes,
            update,
            dry_run,
            yes,
            accept,
        }) => block_on(reboot::run(
            context,
            &reboot::Options {
                nodes,
                update,
                dry_run,
                yes,
                accept,
            },
        )),
        Command::Reset { delete_data, flags } => block_on(reset::run(context, delete_data, &flags)),
        Command::Bundle(super::args::Bundle::Create(args)) => {
            block_on(bundle::create(context, &args))
        }
        Command::Backup(args) => block_on(backup::run(context, &args)),
        Command::Volumes(args) => block_on(volumes::run(context, &args)),
        Command::Restore(args) => block_on(restore::run(context, &args)),
        Command::Unlock(args) => block_on(unlock::run(context, &args)),
        Command::Log(args) => log::run(context, &args),
        Command::Report(args) => block_on(report::run(context, &args)),
        Command::SupportBundle { out } => block_on(support_bundle::run(context, out)),
        Command::Plugin(command) => plugin::run(context, command),
        Command::Schema => schema::run(context),
        Command::Man { folder } => man::run(&folder),
        Command::Help { topic } => help::run(context, &topic),
        Command::Completion { shell } => completion::run(shell),
    }
}
