//! The types of facts, and short functions to read them.

use arcus_contract::facts::{
    BlockDevice, BootLine, Clock, DirectoryFact, Fact, FileChange, FileFact, FileMatch, FileUser,
    Hardware, JobFact, Mounted, NetworkInterface, Os, Output, Reachability, Route, ServiceFact,
    Socket, Vrrp,
};
use serde::de::DeserializeOwned;

/// A type of fact. [`crate::probe`] shows which probe returns which type.
pub trait FactType: Sized + Clone {
    #[doc(hidden)]
    fn from_fact(fact: Fact) -> Option<Self>;
    #[doc(hidden)]
    fn in_fact(fact: &Fact) -> Option<&Self>;
}

macro_rules! fact_types {
    ($($held:ty: $($case:ident)|+),+ $(,)?) => {$(
        impl FactType for $held {
            fn from_fact(fact: Fact) -> Option<Self> {
                match fact {
                    $(Fact::$case(held))|+ => Some(held),
                    #[allow(unreachable_patterns, reason = "a fact may have one case only")]
                    _ => None,
                }
            }
            fn in_fact(fact: &Fact) -> Option<&Self> {
                match fact {
                    $(Fact::$case(held))|+ => Some(held),
                    #[allow(unreachable_patterns, reason = "a fact may have one case only")]
                    _ => None,
                }
            }
        }
    )+};
}
// The type of a fact, then the cases that have it.
fact_types! {
    Os: Os,
    Hardware: Hardware,
    Vec<Mounted>: Mounts,
    Vec<BlockDevice>: BlockDevices,
    Vec<NetworkInterface>: Interfaces,
    Vec<Route>: Routes,
    Vec<Socket>: Sockets,
    Clock: Clock,
    Option<FileFact>: File,
    FileMatch: FileIs,
    FileChange: FileChange,
    Option<DirectoryFact>: Directory,
    Option<String>: Package | Sysctl | Neighbour,
    Option<ServiceFact>: Service,
    bool: KernelModule,
    Vec<Vrrp>: VrrpHeard,
    Reachability: Reach,
    Option<JobFact>: Job,
    Vec<FileUser>: OpenFiles,
    Output: Query,
    Option<BootLine>: AtBoot,
}

/// Recognises a family of operating systems.
pub trait OsKind {
    /// True if os-release names this system in `ID` or `ID_LIKE`: `debian`, `rhel`, `fedora`.
    fn is_like(&self, id: &str) -> bool;
}
impl OsKind for Os {
    fn is_like(&self, id: &str) -> bool {
        self.id == id || self.like.iter().any(|like| like == id)
    }
}

/// Reads a file's content.
pub trait FileText {
    /// The content as text. Bytes that are not UTF-8 are replaced.
    fn text(&self) -> String;
    /// True if the fact holds only the beginning of the file.
    fn is_cut(&self) -> bool;
}
impl FileText for FileFact {
    fn text(&self) -> String {
        String::from_utf8_lossy(&self.content).into_owned()
    }
    fn is_cut(&self) -> bool {
        (self.content.len() as u64) < self.size_bytes
    }
}

/// Reads the output of a query.
pub trait OutputText {
    /// Standard output without ANSI escapes. Bytes that are not UTF-8 are replaced.
    fn text(&self) -> String;
    /// Standard error, likewise.
    fn error_text(&self) -> String;
    /// True if the exit status is 0 and the output is complete. Some programs fail with status 0.
    fn is_ok(&self) -> bool;
    /// Standard output parsed as JSON. `None`: it is not valid JSON of this type.
    fn json<T: DeserializeOwned>(&self) -> Option<T>;
}
impl OutputText for Output {
    fn text(&self) -> String {
        crate::ask::parse::strip_ansi(&String::from_utf8_lossy(&self.stdout))
    }
    fn error_text(&self) -> String {
        crate::ask::parse::strip_ansi(&String::from_utf8_lossy(&self.stderr))
    }
    fn is_ok(&self) -> bool {
        self.status == 0 && !self.truncated
    }
    fn json<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&self.stdout).ok()
    }
}

/// Reads the output of a job.
pub trait JobText {
    /// The end of its output without ANSI escapes. Bytes that are not UTF-8 are replaced.
    fn text(&self) -> String;
}
impl JobText for JobFact {
    fn text(&self) -> String {
        crate::ask::parse::strip_ansi(&String::from_utf8_lossy(&self.tail))
    }
}

/// Finds a mount.
pub trait Mounts {
    /// The mount at this mount point: the active mount, or else the line in fstab.
    fn at(&self, target: &str) -> Option<&Mounted>;
}
impl Mounts for [Mounted] {
    fn at(&self, target: &str) -> Option<&Mounted> {
        // A later mount on the same point hides earlier ones.
        let here = || self.iter().rev().filter(|mounted| mounted.target == target);
        here()
            .find(|mounted| mounted.live)
            .or_else(|| here().next())
    }
}

/// Finds network interfaces.
pub trait Interfaces {
    /// The interface with this address, given without prefix length.
    fn with_address(&self, address: &str) -> Option<&NetworkInterface>;
    /// The interface with this name.
    fn named(&self, name: &str) -> Option<&NetworkInterface>;
}
impl Interfaces for [NetworkInterface] {
    fn with_address(&self, address: &str) -> Option<&NetworkInterface> {
        let has = |cidr: &String| cidr.split('/').next() == Some(address);
        self.iter()
            .find(|interface| interface.addresses.iter().any(has))
    }
    fn named(&self, name: &str) -> Option<&NetworkInterface> {
        self.iter().find(|interface| interface.name == name)
    }
}

/// Finds listening sockets.
pub trait Sockets {
    /// The first socket that listens on this TCP port, on any address.
    fn tcp(&self, port: u16) -> Option<&Socket>;
}
impl Sockets for [Socket] {
    fn tcp(&self, port: u16) -> Option<&Socket> {
        self.iter().find(|socket| socket.tcp && socket.port == port)
    }
}
