//! The proposals, validators and settings of all tests.

use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_ledger::{BlockId, ChainId, Height, SecretKey, digest};
use synod_machine::{Bytes, Wire};

use crate::adversary::Equivocable;
use crate::pbft::{Proposal, Settings, Validators, VotingRules};

/// A proposal with numbered requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TestProposal {
    pub(crate) height: Height,
    pub(crate) parent: BlockId,
    pub(crate) requests: Vec<u32>,
    /// Tells apart proposals with the same parent and requests.
    pub(crate) salt: u32,
    /// The answer to [`Event::Validate`](crate::pbft::Event::Validate).
    pub(crate) is_valid: bool,
}

impl Wire for TestProposal {
    const BYTES_MAX: usize = 10_000;

    fn kind(&self) -> &'static str {
        "test_proposal"
    }
}

impl Proposal for TestProposal {
    fn id(&self) -> BlockId {
        BlockId(digest("toy", self))
    }

    fn parent(&self) -> BlockId {
        self.parent
    }

    fn height(&self) -> Height {
        self.height
    }

    fn matches_id(&self) -> bool {
        true
    }
}

impl Equivocable for TestProposal {
    fn conflicting(&self) -> Self {
        Self { salt: self.salt + 1, ..self.clone() }
    }
}

pub(crate) const GENESIS: BlockId = BlockId(Bytes([0xaa; 32]));

/// The secret key of a validator.
pub(crate) fn secret(validator: usize) -> SecretKey {
    SecretKey::from_bytes([validator as u8 + 1; 32]).simulated()
}

/// The rules of a chain with `count` validators.
pub(crate) fn rules(count: usize) -> VotingRules {
    let keys: Vec<_> = (0..count).map(|validator| secret(validator).public()).collect();
    let validators = Validators::new(&keys).expect("a valid number of validators");
    VotingRules {
        chain: ChainId(Bytes([7; 8])),
        genesis: GENESIS,
        first_height: Height::GENESIS,
        validators,
    }
}

pub(crate) fn settings() -> Settings {
    Settings {
        view_timeout: Duration::from_millis(500),
        batch_delay: Duration::from_millis(2),
        batch_max: 3,
        checkpoint_interval: 4,
        window: 16,
        in_flight_max: 3,
        is_rejoining: false,
        resend: Duration::from_millis(100),
    }
}
