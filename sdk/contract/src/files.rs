//! The desired content of a file. An action writes it, a probe compares it. No functions.
//!
//! Generated from `wit/files.wit` by `cargo xtask contract`.

/// The part of a file that the plugin manages. Never use `whole` for a file that others also edit.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Part {
    /// The whole file.
    #[cfg_attr(feature = "host", component(name = "whole"))]
    Whole,
    /// The lines between two comment lines with this marker.
    #[cfg_attr(feature = "host", component(name = "block"))]
    Block(String),
    /// The line that begins with this key.
    #[cfg_attr(feature = "host", component(name = "line"))]
    Line(String),
    /// Entries of a hosts file. Each line of the content has an address and names. The host removes these names from all
    /// other lines, removes lines without names, and keeps the rest.
    #[cfg_attr(feature = "host", component(name = "hosts"))]
    Hosts,
}

impl Part {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::Block(_) => "block",
            Self::Line(_) => "line",
            Self::Hosts => "hosts",
        }
    }
}

/// How a secret is written.
#[derive(Debug, Clone, Copy, PartialOrd, Ord, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(enum)
)]
#[repr(u8)]
pub enum Encoding {
    /// A string with its double quotes, valid in JSON, YAML and TOML. The secret must be UTF-8.
    #[cfg_attr(feature = "host", component(name = "quoted"))]
    Quoted,
    /// Base64 with padding, on one line.
    #[cfg_attr(feature = "host", component(name = "base64"))]
    Base64,
}

impl Encoding {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Quoted => "quoted",
            Self::Base64 => "base64",
        }
    }

    /// Lifts a guest's value.
    ///
    /// # Safety
    /// The canonical ABI has checked the range.
    #[doc(hidden)]
    #[allow(unsafe_code, reason = "wit-bindgen expects an unsafe function")]
    pub unsafe fn _lift(value: u8) -> Self {
        match value {
            0 => Self::Quoted,
            1 => Self::Base64,
            _ => panic!("invalid enum discriminant"),
        }
    }
}

/// A secret that the host encodes when it inserts it. The host also redacts the encoded form.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct EncodedSecret {
    /// Its name in the manifest, or in the login of a registry.
    #[cfg_attr(feature = "host", component(name = "name"))]
    pub name: String,
    /// Text that is encoded with the secret, before it. For example `USER:` of a login.
    #[cfg_attr(feature = "host", component(name = "prefix"))]
    pub prefix: String,
    /// How both are written.
    #[cfg_attr(feature = "host", component(name = "encoding"))]
    pub encoding: crate::files::Encoding,
    /// A value that the cluster already uses for a generated secret of this plugin. If a file step names one and no node stores
    /// a value, all plugins get this one, and the host generates none. Not allowed in standard input.
    #[cfg_attr(feature = "host", component(name = "fallback"))]
    pub fallback: Option<String>,
}

/// Part of a text. Pieces are joined without separator.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Piece {
    /// Literal text.
    #[cfg_attr(feature = "host", component(name = "text"))]
    Text(String),
    /// A secret by its name in the manifest. The operator sets it, or the host generates it once and stores it on the nodes.
    /// The host inserts it when it writes the file, and redacts it in all output. The plugin never sees it.
    #[cfg_attr(feature = "host", component(name = "secret"))]
    Secret(String),
    /// A secret like `secret`, encoded for the format of the file. So the secret may have any characters.
    #[cfg_attr(feature = "host", component(name = "encoded-secret"))]
    EncodedSecret(crate::files::EncodedSecret),
}

impl Piece {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Text(_) => "text",
            Self::Secret(_) => "secret",
            Self::EncodedSecret(_) => "encoded-secret",
        }
    }
}

/// Content of a file.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(variant)
)]
pub enum Content {
    /// Text, with secrets where needed.
    #[cfg_attr(feature = "host", component(name = "pieces"))]
    Pieces(Vec<crate::files::Piece>),
    /// One of the operator's artifacts, by its name in the manifest. It may have several GB: the host compares digests, and sends it
    /// only to nodes that do not have it. Only with `whole`.
    #[cfg_attr(feature = "host", component(name = "artifact"))]
    Artifact(String),
    /// Content of this file on this node. The plugin never sees it. Only with `whole` or `block`.
    #[cfg_attr(feature = "host", component(name = "node-file"))]
    NodeFile((crate::types::NodeName, String)),
}

impl Content {
    /// Its name in the contract.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Pieces(_) => "pieces",
            Self::Artifact(_) => "artifact",
            Self::NodeFile(_) => "node-file",
        }
    }
}

/// A file in its desired state.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize, serde::Deserialize),
    serde(rename_all = "kebab-case")
)]
#[cfg_attr(
    feature = "host",
    derive(
        wasmtime::component::ComponentType,
        wasmtime::component::Lift,
        wasmtime::component::Lower
    ),
    component(record)
)]
pub struct File {
    /// Absolute.
    #[cfg_attr(feature = "host", component(name = "path"))]
    pub path: String,
    /// The part of the file that the plugin manages.
    #[cfg_attr(feature = "host", component(name = "part"))]
    pub part: crate::files::Part,
    /// Content of that part.
    #[cfg_attr(feature = "host", component(name = "content"))]
    pub content: crate::files::Content,
    /// Permission bits, for example 0o644.
    #[cfg_attr(feature = "host", component(name = "mode"))]
    pub mode: u32,
    /// Name of an existing user.
    #[cfg_attr(feature = "host", component(name = "owner"))]
    pub owner: String,
    /// Name of an existing group.
    #[cfg_attr(feature = "host", component(name = "group"))]
    pub group: String,
    /// Before the first change, copy the existing file to `<path>.arcus-original`. Done once.
    #[cfg_attr(feature = "host", component(name = "keep-original"))]
    pub keep_original: bool,
}
