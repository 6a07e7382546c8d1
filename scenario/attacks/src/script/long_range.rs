//! Keys that have sold their stake sign another history (Buterin 2014).

use super::{Family, Script, Strategy};
use crate::Model;

pub(super) static STRATEGY: Strategy = Strategy {
    name: "long-range",
    about: "Sell stake, and sign another history with its keys for a new node; with --sim",
    family: Family::DoubleSpend,
    confirmations: None,
    models: &[Model::LONG_RANGE],
    script: Script::None {
        reason: "`--strategy long-range` needs `--sim`, because a real stake takes hundreds of \
                 blocks to sell",
    },
};
