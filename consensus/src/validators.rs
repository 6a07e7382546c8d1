//! The validators of a chain: their ids, sets of them, their stakes and their signatures.

mod quorum;
mod set;
mod signatures;
mod stakes;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_ledger::{PublicKey, SecretKey, SharedHeader};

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

/// The validators whose signatures a header has. `None` unless all of these are valid.
pub(crate) fn signers(keys: &[PublicKey], header: &SharedHeader) -> Option<Vec<ValidatorId>> {
    let certificate = header.seal.certificate()?;
    let is_valid = certificate.verify(keys, 0, header.chain, header.height, header.id());
    is_valid.then(|| certificate.votes().iter().map(|(index, _)| ValidatorId(*index)).collect())
}
