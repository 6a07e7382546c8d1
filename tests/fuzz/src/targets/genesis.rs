//! Parses genesis files. A valid genesis has a state with the right supply.

use std::path::Path;
use std::sync::LazyLock;

use synod_ledger::Genesis;
use synod_node_config::parse_genesis;

use crate::{check_text, samples};

/// The supply is checked only if the genesis has at most this number of coins. A genesis may have
/// millions, which would take too long, and far fewer suffice to find errors in sums.
const COINS_MAX: u64 = 10_000;

static SAMPLE: LazyLock<String> = LazyLock::new(|| samples::with_address(samples::GENESIS));

pub(super) fn run(data: &[u8]) {
    let parse = |text: &str| parse_genesis(text, Path::new("genesis.toml")).ok();
    check_text(data, &SAMPLE, parse, write);
}

/// Returns the text of the genesis file, after checking the supply.
fn write(genesis: &Genesis) -> String {
    let coins: u64 = genesis.balances.iter().map(|balance| u64::from(balance.coins)).sum();
    if coins <= COINS_MAX {
        let total: u64 = genesis.balances.iter().map(|balance| balance.amount.0).sum();
        assert_eq!(
            synod_ledger::State::genesis(genesis).supply().0,
            total,
            "the supply must equal the balances"
        );
    }
    toml::to_string(genesis).expect("a genesis can be serialised")
}
