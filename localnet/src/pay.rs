//! Wallets, and the transactions that they sign and submit.

pub mod merchant;
pub mod payments;
pub mod reservations;
pub(crate) mod spending;
pub mod stake;
pub mod transaction_file;
pub mod wallets;
