//! The records that a replica stores on disk. With them, a restarted replica never votes for two
//! proposals at the same height in one view, and never loses a prepared certificate.

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, Height};
use synod_machine::{Bytes, Key, Wire};

use super::message::PROOFS_BYTES_MAX;
use super::new_view::NewView;
use super::pre_prepare::PrePrepare;
use super::prepare::PreparedCertificate;
use super::recovery::RecoveryPoint;
use super::signed::Signed;
use super::types::{Decision, Proposal};
use super::view_change::ViewChange;
use crate::validators::ValidatorId;

const KEYSPACE_VIEW: u8 = 0;
const KEYSPACE_STABLE: u8 = 1;
const KEYSPACE_EXECUTED: u8 = 2;
const KEYSPACE_DECIDED: u8 = 3;
const KEYSPACE_PROPOSAL: u8 = 4;
const KEYSPACE_VOTED: u8 = 5;
const KEYSPACE_PREPARED: u8 = 6;
const KEYSPACE_REJOINING: u8 = 7;

/// The number of keyspaces that the replica uses, starting from 0. The host stores its own records
/// in higher keyspaces.
pub const KEYSPACES: u8 = 8;

/// A record of a replica.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Record<P> {
    /// The message that started the current view. Stored under [`VIEW`](Self::VIEW).
    Active(Signed<NewView>),
    /// The replica's own view change, while it waits for the new view. Stored under
    /// [`VIEW`](Self::VIEW).
    Changing(Signed<ViewChange>),
    /// The decision at a height.
    Decided(Decision),
    /// The last decision that the host has executed.
    Executed(Decision),
    /// The prepared certificate with the highest view at a height.
    Prepared(PreparedCertificate),
    /// A proposal that the replica voted for, or that is decided.
    Proposal(P),
    /// The replica lost its disk, and does not vote until this height is decided. `None` while the
    /// height is unknown.
    Rejoining(Option<Height>),
    /// The height and block id of the last stable checkpoint.
    Stable(Height, BlockId),
    /// For one height: the last pre-prepare that the replica voted for, or that it sent as the
    /// primary.
    Voted(Signed<PrePrepare>),
    /// The highest recovery point of a validator that has lost its disk.
    RecoveryPoint(Signed<RecoveryPoint>),
}

impl<P> Record<P> {
    /// The key of the [`Active`](Self::Active) or [`Changing`](Self::Changing) record.
    pub const VIEW: Key = Key::new(KEYSPACE_VIEW, Bytes::ZERO);
    /// The key of the [`Stable`](Self::Stable) record.
    pub(crate) const STABLE: Key = Key::new(KEYSPACE_STABLE, Bytes::ZERO);
    /// The key of the [`Executed`](Self::Executed) record.
    pub(crate) const EXECUTED: Key = Key::new(KEYSPACE_EXECUTED, Bytes::ZERO);
    /// The key of the [`Rejoining`](Self::Rejoining) record.
    pub(crate) const REJOINING: Key = Key::new(KEYSPACE_REJOINING, Bytes::ZERO);

    /// The key of the decision at a height.
    pub(crate) fn decided_key(height: Height) -> Key {
        Key::new(KEYSPACE_DECIDED, height_name(height))
    }

    /// The key of a proposal.
    pub const fn proposal_key(id: BlockId) -> Key {
        Key::new(KEYSPACE_PROPOSAL, id.0)
    }

    /// The key of the last vote at a height.
    pub fn voted_key(height: Height) -> Key {
        Key::new(KEYSPACE_VOTED, height_name(height))
    }

    /// The key of a validator's recovery point.
    pub fn recovery_point_key(by: ValidatorId) -> Key {
        // The replica's own state has the name 0.
        Key::new(KEYSPACE_REJOINING, height_name(Height(u64::from(by.0) + 1)))
    }

    /// The key of the prepared certificate at a height.
    pub(crate) fn prepared_key(height: Height) -> Key {
        Key::new(KEYSPACE_PREPARED, height_name(height))
    }
}

/// The name of a height's record. It starts with the height in big-endian form, so that records
/// sort by height.
fn height_name(height: Height) -> Bytes<32> {
    let mut name = Bytes::ZERO;
    name.0[..8].copy_from_slice(&height.0.to_be_bytes());
    name
}

impl<P: Proposal> Wire for Record<P> {
    const BYTES_MAX: usize = P::BYTES_MAX + PROOFS_BYTES_MAX;

    fn kind(&self) -> &'static str {
        match self {
            Self::Active(_) => "active",
            Self::Changing(_) => "changing",
            Self::Decided(_) => "decided",
            Self::Executed(_) => "executed",
            Self::Prepared(_) => "prepared",
            Self::Proposal(_) => "proposal",
            Self::RecoveryPoint(_) => "recovery_point",
            Self::Rejoining(_) => "rejoining",
            Self::Stable(..) => "stable",
            Self::Voted(_) => "voted",
        }
    }
}
