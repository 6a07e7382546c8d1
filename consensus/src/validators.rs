//! The validators of a chain: their ids, sets of them, their stakes and their signatures.

mod quorum;
mod set;
mod signatures;
mod stakes;

use serde::{Deserialize, Serialize};
use synod_ledger::SecretKey;

pub use self::quorum::PlannedQuorum;
pub use self::set::ValidatorSet;
pub use self::signatures::SignatureList;
pub use self::stakes::Stakes;
pub(crate) use self::stakes::turns::{ROUND_ROBIN, TURNS_VERSION};

/// A validator's position in the genesis's list of validators. It identifies a validator, not a
/// connection.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ValidatorId(pub u8);

/// A validator's id and secret key.
#[derive(Clone, Debug)]
pub struct ValidatorIdentity {
    /// The validator's id.
    pub id: ValidatorId,
    /// The key that it signs with.
    pub secret: SecretKey,
}
