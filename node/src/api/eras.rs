//! Describes a chain's eras, and what depends on the era of a block.

use synod_consensus::Chain;
use synod_ledger::{Amount, Block, Era, Header};

use super::types::EraInfo;

/// All eras, oldest first.
pub fn all(chain: &Chain) -> Vec<EraInfo> {
    let later = chain.genesis().eras().iter().map(Era::block);
    std::iter::once(chain.block()).chain(later).map(|first| describe(chain, first)).collect()
}

/// The current era, unless it is the first.
pub(super) fn current(chain: &Chain) -> Option<EraInfo> {
    chain.genesis().era().map(|era| describe(chain, era.block()))
}

/// The supply after the block `tip`, if every block has claimed its reward and nothing was slashed.
pub(super) fn scheduled_supply(chain: &Chain, tip: &Header) -> Amount {
    let rules = chain.rules();
    let reached = chain.genesis().era_number_of(tip.chain);
    let mut supply = chain.state().supply().0 + rules.issued(tip.height).0;
    for era in chain.genesis().eras().iter().filter(|era| era.number() <= reached) {
        // An era block has stakes in place of a subsidy.
        supply -= rules.subsidy(era.height()).0;
        supply += era.created_stake().0;
    }
    Amount(supply)
}

/// Describes the era that begins with the block `first`.
fn describe(chain: &Chain, first: &Block) -> EraInfo {
    let genesis = chain.genesis();
    let header = first.header();
    let engine = genesis.engine_of(header.chain);
    EraInfo {
        number: genesis.era_number_of(header.chain),
        id: header.chain,
        engine: engine.as_str().to_owned(),
        block: first.id(),
        height: header.height,
        time_unix_ms: genesis.time_unix_ms.saturating_add(header.time.as_millis()),
        validators: engine.validators().iter().map(|validator| validator.name.clone()).collect(),
        created_stake: genesis.find_era(header.chain).map_or(Amount::ZERO, Era::created_stake),
    }
}
