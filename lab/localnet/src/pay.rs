//! Wallets, and the transactions that they sign and submit.

pub(crate) mod joint;
pub mod merchant;
pub mod minters;
pub mod payments;
pub(crate) mod spending;
pub mod stake;
pub mod sweep;
pub mod transaction_file;
