//! The load generator: makes, signs, submits and follows transactions on real nodes. [`ReadyPart`]
//! runs the clients of `synod load`, and [`scenario`] the users of a scenario.
//!
//! A load is an open loop: the schedule is fixed in advance, and latencies are measured from the
//! time at which a transaction was due. If a transaction was sent but not answered, its result is
//! unknown. A node that does not answer gets no more transactions for a short time.
//!
//! Without a rate, the loop is closed: a client sends a transaction whenever it has a UTXO and its
//! backlog is short.
//!
//! This crate holds only the code that runs for every transaction, because it is compiled for speed
//! and `synod-localnet` is not. Its entry points return boxed futures, because the body of an
//! `async fn` would be compiled in the crate that awaits it.

#![deny(clippy::print_stderr, clippy::print_stdout)]

mod batches;
mod client;
mod coins;
mod context;
mod counts;
mod endpoints;
mod eras;
mod follow;
mod part;
mod plan;
pub mod scenario;
mod schedule;
mod signing;
mod stop;
mod tally;
mod witness;

pub use batches::BATCH_MAX;
pub use coins::{CoinPool, CreatedCoins, DEPTH_MAX, OwnCoin, SelectedCoins, distribute, group};
pub use counts::{Acknowledged, Counts, EraCounts, LoadLimit, LoadProgress, Spending};
pub use endpoints::Endpoint;
pub use eras::ChangeProbe;
pub use part::{ClientCoins, ReadyPart, TICK};
pub use plan::{AMOUNT_DEFAULT, LoadPlan, PAYERS_MAX, coins_for, transaction_sizes};
pub use schedule::Schedule;
pub use stop::unless_stopped;
pub use witness::{ChainRank, Witness};
