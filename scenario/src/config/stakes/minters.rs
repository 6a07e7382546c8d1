//! Under proof of stake, `stakes` gives the proportions of the minters' coins. A real chain's own
//! amounts would exceed the supply.

use synod_ledger::{Amount, EngineFields, FieldValue};

use super::{ChainConfig, EngineConfig, FORMS, STAKES, ScenarioError};

/// The coins that each of `count` minters stakes. The largest of the parameter `stakes` becomes
/// `largest`. Without that list, all get as much.
pub fn staked_coins(
    params: &EngineFields,
    count: usize,
    largest: Amount,
) -> Result<Vec<Amount>, ScenarioError> {
    let list = match params.get(STAKES) {
        Some(FieldValue::Array(list)) if !list.is_empty() => list,
        Some(FieldValue::Array(_)) | None => return Ok(vec![largest; count]),
        Some(other) => return Err(ScenarioError::field(FIELD, FORMS, other)),
    };
    if list.len() != count {
        let expected = format!(
            "one stake for each of the {count} minters (change their number, or cut a table with \
             `#largest=N` behind its path)"
        );
        return Err(ScenarioError::field(FIELD, expected, list.len()));
    }
    let mut weights = Vec::new();
    for item in list {
        let wrong = || ScenarioError::field(FIELD, "whole numbers above 0", item);
        weights.push(u128::from(item.as_u64().filter(|weight| *weight > 0).ok_or_else(wrong)?));
    }
    let max = weights.iter().copied().max().unwrap_or(1);
    let coins = |weight: u128| Amount((u128::from(largest.0) * weight).div_ceil(max) as u64);
    Ok(weights.into_iter().map(coins).collect())
}

const FIELD: &str = "params.stakes";

impl ChainConfig {
    /// The nodes that have a stake in the genesis, with their coins.
    pub fn minter_stakes(&self) -> Result<Vec<(u32, Amount)>, ScenarioError> {
        let EngineConfig::Pos { minters, stake, shares, .. } = &self.engine else {
            return Ok(Vec::new());
        };
        if !shares.is_empty() && self.params.contains_key(STAKES) {
            return Err(ScenarioError::field(FIELD, "either this or `engine.shares`", "both"));
        }
        let with_share = |(peer, coins): (u32, Amount)| {
            let share = shares.get(peer as usize).copied().unwrap_or(1);
            (share > 0).then(|| (peer, Amount(coins.0.saturating_mul(share.into()))))
        };
        let coins = staked_coins(&self.params, *minters as usize, stake.0)?;
        Ok((0..).zip(coins).filter_map(with_share).collect())
    }
}

impl EngineConfig {
    /// The number of minters, under proof of stake.
    pub(super) const fn minter_count(&self) -> Option<u32> {
        if let Self::Pos { minters, .. } = self { Some(*minters) } else { None }
    }
}
