//! Offers the module for paths without the server and its dependencies.
pub mod davpath;

pub enum DavError {
    InvalidPath,
    IllegalPath,
    ForbiddenPath,
}
