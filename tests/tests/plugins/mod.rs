//! Plugins of third parties: writing, adding and running them.

mod author;
mod hostile;
mod third_party;
