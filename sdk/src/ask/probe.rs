//! All probes, with the type of their facts. A probe never changes a node.

use crate::ask::answers::Ask;
use crate::ask::objects::{Get, List, Object};
use arcus_contract::facts::{
    BlockDevice, BootLine, Clock, DirectoryFact, FileChange, FileFact, FileMatch, FileProbe,
    FileUser, Hardware, JobFact, Mounted, NetworkInterface, Os, Output, Probe, Query, Reachability,
    Route, ServiceFact, ServiceProbe, Socket, Vrrp,
};
use arcus_contract::files::File;

/// The operating system, kernel, host name, machine and boot id.
pub fn os() -> Ask<Os> {
    Ask::new(Probe::Os)
}
/// CPUs and memory.
pub fn hardware() -> Ask<Hardware> {
    Ask::new(Probe::Hardware)
}
/// Live mounts and lines of fstab; see [`crate::Mounts`].
pub fn mounts() -> Ask<Vec<Mounted>> {
    Ask::new(Probe::Mounts)
}
/// Block devices.
pub fn block_devices() -> Ask<Vec<BlockDevice>> {
    Ask::new(Probe::BlockDevices)
}
/// Network interfaces with their addresses (CIDR).
pub fn interfaces() -> Ask<Vec<NetworkInterface>> {
    Ask::new(Probe::Interfaces)
}
/// The routing table.
pub fn routes() -> Ask<Vec<Route>> {
    Ask::new(Probe::Routes)
}
/// Listening sockets.
pub fn sockets() -> Ask<Vec<Socket>> {
    Ask::new(Probe::Sockets)
}
/// The difference between the clocks of the node and the local machine.
pub fn clock() -> Ask<Clock> {
    Ask::new(Probe::Clock)
}
/// A file's metadata. `None`: it does not exist.
pub fn file(path: impl Into<String>) -> Ask<Option<FileFact>> {
    content(path, 0)
}
/// A file with its first `limit` bytes, at most 65536. `None`: it does not exist.
pub fn content(path: impl Into<String>, limit: u32) -> Ask<Option<FileFact>> {
    Ask::new(Probe::File(FileProbe {
        path: path.into(),
        content: limit,
    }))
}
/// Compares a file with its desired content. The host compares, including secrets; the plugin does not see the content.
pub fn file_is(file: impl Into<File>) -> Ask<FileMatch> {
    Ask::new(Probe::FileIs(file.into()))
}
/// What a change of a part of this file runs into.
pub fn file_change(path: impl Into<String>) -> Ask<FileChange> {
    Ask::new(Probe::FileChange((path.into(), false)))
}
/// A directory. `None`: it does not exist.
pub fn directory(path: impl Into<String>) -> Ask<Option<DirectoryFact>> {
    Ask::new(Probe::Directory(path.into()))
}
/// The installed version of a package. `None`: it is not installed.
pub fn package(name: impl Into<String>) -> Ask<Option<String>> {
    Ask::new(Probe::Package(name.into()))
}
/// A systemd unit by its full name. `None`: it does not exist.
pub fn service(unit: impl Into<String>) -> Ask<Option<ServiceFact>> {
    service_with(unit, Vec::<String>::new())
}
/// As [`service`]; `stale` is also true if one of these files has changed since the unit started.
pub fn service_with<S: Into<String>>(
    unit: impl Into<String>,
    newer_than: impl IntoIterator<Item = S>,
) -> Ask<Option<ServiceFact>> {
    let newer_than = newer_than.into_iter().map(Into::into).collect();
    Ask::new(Probe::Service(ServiceProbe {
        name: unit.into(),
        newer_than,
    }))
}
/// Whether the module is loaded or built in.
pub fn kernel_module(name: impl Into<String>) -> Ask<bool> {
    Ask::new(Probe::KernelModule(name.into()))
}
/// A kernel setting by its dotted key. `None`: it does not exist.
pub fn sysctl(key: impl Into<String>) -> Ask<Option<String>> {
    Ask::new(Probe::Sysctl(key.into()))
}
/// The line that sets this kernel parameter last at boot, or that keeps this module from loading. `None`: there is none.
pub fn at_boot(name: impl Into<String>) -> Ask<Option<BootLine>> {
    Ask::new(Probe::AtBoot(name.into()))
}

/// The MAC address that answers for this IP address on the node's network segment. `None`: no answer.
pub fn neighbour(address: impl Into<String>) -> Ask<Option<String>> {
    Ask::new(Probe::Neighbour(address.into()))
}
/// VRRP routers that advertise on this interface. Listens for 2 seconds.
pub fn vrrp_heard(interface: impl Into<String>) -> Ask<Vec<Vrrp>> {
    Ask::new(Probe::VrrpHeard(interface.into()))
}
/// Opens a TCP connection from the node to this address and port. Times out after 3 seconds.
pub fn reach(address: impl Into<String>, port: u16) -> Ask<Reachability> {
    Ask::new(Probe::Reach((address.into(), port)))
}
/// A job by the id of its step. `None`: it never ran on this node.
pub fn job(step: impl Into<String>) -> Ask<Option<JobFact>> {
    Ask::new(Probe::Job(step.into()))
}
/// Processes with open files below this directory or mount point.
pub fn open_files(path: impl Into<String>) -> Ask<Vec<FileUser>> {
    Ask::new(Probe::OpenFiles(path.into()))
}
/// Objects of Kubernetes in all namespaces; see [`crate::object!`]. The node needs `kubectl` and the kubeconfig.
pub fn list<T: Object>() -> List<T> {
    List::new::<T>()
}
/// The object of Kubernetes with this name. `None`: it does not exist.
pub fn get<T: Object>(name: impl AsRef<str>) -> Get<T> {
    Get::new::<T>().matching(format!("metadata.name={}", name.as_ref()))
}
/// Runs a read-only command listed in the manifest, by its id. `args` are the values of its placeholders.
pub fn query<'a>(id: impl Into<String>, args: impl IntoIterator<Item = &'a str>) -> Ask<Output> {
    let args = args.into_iter().map(Into::into).collect();
    Ask::new(Probe::Query(Query {
        id: id.into(),
        args,
    }))
}
