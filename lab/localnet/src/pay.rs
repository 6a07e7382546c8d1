//! Wallets, and the transactions that they sign and submit.

pub(crate) mod joint;
pub mod merchant;
pub mod minters;
pub mod order;
pub mod payments;
pub mod replace;
pub(crate) mod spending;
pub mod stake;
pub mod sweep;
pub mod transaction_file;
