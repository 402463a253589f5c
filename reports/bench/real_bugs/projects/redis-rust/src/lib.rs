//! Offers the parser without the client and its dependencies.
#[macro_use]
mod macros;
pub mod parser;
pub mod types;
