//! Builders for the desired state of files and mounts.

use arcus_contract::actions::{MayReplace, Mount};
use arcus_contract::files::{Content, EncodedSecret, Encoding, File, Part, Piece};
use arcus_contract::types::Node;

/// A piece of [`text!`](crate::text): a string or a [`secret`].
pub trait IntoPiece {
    #[doc(hidden)]
    fn into_piece(self) -> Piece;
}
impl IntoPiece for &str {
    fn into_piece(self) -> Piece {
        Piece::Text(self.to_owned())
    }
}
impl IntoPiece for String {
    fn into_piece(self) -> Piece {
        Piece::Text(self)
    }
}
impl IntoPiece for Piece {
    fn into_piece(self) -> Piece {
        self
    }
}

/// Inserts the value of a secret, by its name in the manifest. The host inserts it; the plugin never sees it.
pub fn secret(name: impl Into<String>) -> Piece {
    Piece::Secret(name.into())
}

/// Inserts a secret as a string with double quotes, for JSON, YAML or TOML. The secret may have any characters.
pub fn quoted_secret(name: impl Into<String>) -> Piece {
    encoded(String::new(), name.into(), Encoding::Quoted)
}

/// Inserts `prefix` and a secret, together in Base64. With the prefix `USER:`, this is a login for HTTP.
pub fn base64_secret(prefix: impl Into<String>, name: impl Into<String>) -> Piece {
    encoded(prefix.into(), name.into(), Encoding::Base64)
}

fn encoded(prefix: String, name: String, encoding: Encoding) -> Piece {
    Piece::EncodedSecret(EncodedSecret {
        name,
        prefix,
        encoding,
        fallback: None,
    })
}

/// Content of a file or of a command's standard input. The pieces are joined without a separator:
/// `text!["auth_pass ", secret("vrrp"), "\n"]`.
#[macro_export]
macro_rules! text {
    ($($piece:expr),* $(,)?) => {
        ::std::vec![$($crate::IntoPiece::into_piece($piece)),*]
    };
}

/// The desired state of a file. Default: the whole file, empty, owner root, mode 0644.
#[derive(Debug, Clone)]
pub struct FileSpec(File);

/// A file at this absolute path.
pub fn file(path: impl Into<String>) -> FileSpec {
    FileSpec(File {
        path: path.into(),
        part: Part::Whole,
        content: Content::Pieces(Vec::new()),
        mode: 0o644,
        owner: "root".into(),
        group: "root".into(),
        keep_original: false,
    })
}

impl FileSpec {
    /// Sets the content: a string, or [`text!`](crate::text) with secrets.
    pub fn content(mut self, content: impl IntoContent) -> Self {
        self.0.content = content.into_content();
        self
    }
    /// Takes the content from an artifact of the operator, by its name in the manifest.
    pub fn artifact(mut self, name: impl Into<String>) -> Self {
        self.0.content = Content::Artifact(name.into());
        self
    }
    /// Takes the content from a file of this node. The host copies it; the plugin never sees it.
    pub fn from_node(mut self, node: &Node, path: impl Into<String>) -> Self {
        self.0.content = Content::NodeFile((node.name.clone(), path.into()));
        self
    }
    /// Sets the permission bits, such as `0o600`.
    pub fn mode(mut self, mode: u32) -> Self {
        self.0.mode = mode;
        self
    }
    /// Sets user and group.
    pub fn owner(mut self, owner: impl Into<String>, group: impl Into<String>) -> Self {
        self.0.owner = owner.into();
        self.0.group = group.into();
        self
    }
    /// Copies the existing file to `<path>.arcus-original` before the first change.
    pub fn keep_original(mut self) -> Self {
        self.0.keep_original = true;
        self
    }
    /// Manages only the lines between two comment lines with this marker.
    pub fn block(mut self, marker: impl Into<String>) -> Self {
        self.0.part = Part::Block(marker.into());
        self
    }
    /// Manages only the line that begins with this key.
    pub fn line(mut self, key: impl Into<String>) -> Self {
        self.0.part = Part::Line(key.into());
        self
    }
    /// Manages only the entries with these names in a file like `/etc/hosts`. Each line of the content is an address
    /// and names.
    pub fn hosts(mut self) -> Self {
        self.0.part = Part::Hosts;
        self
    }
}

impl From<FileSpec> for File {
    fn from(spec: FileSpec) -> File {
        spec.0
    }
}

/// Content for [`FileSpec::content`].
pub trait IntoContent {
    #[doc(hidden)]
    fn into_content(self) -> Content;
}
impl IntoContent for Vec<Piece> {
    fn into_content(self) -> Content {
        Content::Pieces(self)
    }
}
impl IntoContent for &str {
    fn into_content(self) -> Content {
        Content::Pieces(vec![Piece::Text(self.to_owned())])
    }
}
impl IntoContent for String {
    fn into_content(self) -> Content {
        Content::Pieces(vec![Piece::Text(self)])
    }
}

/// The desired state of a mount. Default: mounted now and listed in fstab.
#[derive(Debug, Clone)]
pub struct MountSpec(Mount);

/// Mounts `source` at `target`, without options. Fails if `target` has files or another mount.
pub fn mount(
    source: impl Into<String>,
    target: impl Into<String>,
    fstype: impl Into<String>,
) -> MountSpec {
    MountSpec(Mount {
        live: true,
        source: source.into(),
        target: target.into(),
        fstype: fstype.into(),
        options: Vec::new(),
        persist: true,
        may_replace: MayReplace::Nothing,
    })
}

/// Bind-mounts a directory. `target` may be the directory itself, with other [`MountSpec::options`] such as `ro`.
pub fn bind(directory: impl Into<String>, target: impl Into<String>) -> MountSpec {
    mount(directory, target, "none").options(["bind"])
}

impl MountSpec {
    /// Sets the options as in fstab, such as `["defaults", "_netdev"]`.
    pub fn options<S: Into<String>>(mut self, options: impl IntoIterator<Item = S>) -> Self {
        self.0.options = options.into_iter().map(Into::into).collect();
        self
    }
    /// Lists the mount in fstab only. It is unmounted if it is mounted now.
    pub fn not_now(mut self) -> Self {
        self.0.live = false;
        self
    }
    /// Mounts now, without a line in fstab.
    pub fn live_only(mut self) -> Self {
        self.0.persist = false;
        self
    }
    /// Allows to replace a mount of this source.
    pub fn over_mount(mut self, source: impl Into<String>) -> Self {
        self.0.may_replace = MayReplace::Mount(source.into());
        self
    }
    /// Allows to hide files below the mount point.
    pub fn over_files(mut self) -> Self {
        self.0.may_replace = MayReplace::Files;
        self
    }
}

impl From<MountSpec> for Mount {
    fn from(spec: MountSpec) -> Mount {
        spec.0
    }
}
