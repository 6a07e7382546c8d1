//! What a double spend has earned.

use serde::ser::SerializeStruct as _;
use serde::{Serialize, Serializer};
use synod_ledger::Amount;

/// The attacker's result of one or several attacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AttackBalance {
    /// What the merchant was paid, and no longer has.
    pub stolen: Amount,
    /// The number of the attacker's blocks that are not in the final chain.
    pub forfeited_blocks: u64,
    /// The sum of their coinbases.
    pub forfeited: Amount,
    /// The attacker's stake that was slashed.
    pub slashed: Amount,
}

impl AttackBalance {
    /// What is left of the stolen coins, in base units. A loss is negative.
    pub fn gain(&self) -> i64 {
        self.stolen.0.cast_signed() - self.forfeited.0.cast_signed() - self.slashed.0.cast_signed()
    }

    pub(super) fn plus(self, other: Self) -> Self {
        let sum = |one: Amount, other| one.checked_add(other).unwrap_or(Amount::MAX);
        Self {
            stolen: sum(self.stolen, other.stolen),
            forfeited_blocks: self.forfeited_blocks + other.forfeited_blocks,
            forfeited: sum(self.forfeited, other.forfeited),
            slashed: sum(self.slashed, other.slashed),
        }
    }
}

impl Serialize for AttackBalance {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_struct("AttackBalance", 5)?;
        fields.serialize_field("stolen", &self.stolen)?;
        fields.serialize_field("forfeited_blocks", &self.forfeited_blocks)?;
        fields.serialize_field("forfeited", &self.forfeited)?;
        fields.serialize_field("slashed", &self.slashed)?;
        fields.serialize_field("gain", &self.gain())?;
        fields.end()
    }
}
