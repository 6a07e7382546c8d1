//! What a replica does only under work, stake or pBFT.

use core::any::Any;

use synod_ledger::{
    Address, Block, BlockTree, Coinbase, Evidence, Header, PublicKey, Seal, SecretKey, Signatures,
    Tx, TxId, U256,
};
use synod_machine::{Out, Time};

use super::Replica;
use super::on_demand::DraftError;
use crate::contract::{BuiltIn, ChainEvent};
use crate::interface::{Event, MiningJob};
use crate::pbft::{Agreement, View};
use crate::pbft_engine::{AcceptedReply, PbftEngine};
use crate::pos::{LastSigned, PosEngine};
use crate::pow::{PowEngine, PowRule};

impl Replica {
    /// The current mining job, as in the last [`Event::Mine`].
    pub fn job(&self) -> Option<&MiningJob> {
        self.engine_as::<PowEngine>()?.job.as_ref()
    }

    /// The header of the last block candidate.
    #[cfg(test)]
    pub(crate) fn last_candidate(&self) -> Option<synod_ledger::Header> {
        self.engine_as::<PowEngine>()?
            .candidates
            .back()
            .map(|(_, candidate)| candidate.header.clone())
    }

    /// What this replica's wallet has signed last, if it mints on a proof-of-stake chain.
    pub fn last_signed(&self) -> Option<LastSigned> {
        self.engine_as::<PosEngine>()?.minting.as_ref().map(|minting| minting.last_signed)
    }

    /// The evidence that waits for a block.
    pub fn offences(&self) -> impl Iterator<Item = &Evidence> + '_ {
        self.engine_as::<PosEngine>().into_iter().flat_map(|engine| engine.slashing.pending.iter())
    }

    /// The PBFT state machine, on a PBFT chain.
    pub fn agreement(&self) -> Option<&Agreement<Block>> {
        self.engine_as::<PbftEngine>().map(|engine| &engine.agreement)
    }

    /// The current view: the one in which the tip was decided, or a later one that this validator
    /// has entered.
    pub fn view(&self) -> View {
        self.engine_as::<PbftEngine>()
            .map_or(View::FIRST, |engine| engine.view(self.store.engine_tip()))
    }

    /// What f + 1 validators replied about a transaction of this node's user.
    pub fn accepted_reply(&self, id: &TxId) -> Option<&AcceptedReply> {
        self.engine_as::<PbftEngine>()?.replies.accepted.get(id)
    }

    pub(super) fn set_miner(&mut self, now: Time, miner: Option<Address>, out: &mut Out<Self>) {
        let engine: &mut dyn Any = &mut *self.engine;
        let Some(engine) = engine.downcast_mut::<PowEngine>() else { return };
        if self.miner == miner {
            return;
        }
        self.miner = miner;
        engine.address = miner;
        engine.candidates.clear();
        if engine.job.take().is_some() {
            out.emit(Event::Mine(None));
        }
        // Otherwise the job starts when the reorganisation is finished.
        if self.is_settled() {
            self.tell(now, ChainEvent::Build, out);
        }
    }

    /// Seals the header of a block on demand.
    pub(super) fn seal_draft(
        &self,
        header: Header,
        coinbase: &Coinbase,
        payments: &[Tx],
    ) -> Result<Header, DraftError> {
        if let Some(rule) = self.chain().pow() {
            return solve(rule, self.tree(), header).ok_or(DraftError::Work);
        }
        let rule = self.chain().pos().ok_or(DraftError::Votes)?;
        let signer = self.signer().ok_or(DraftError::Stake)?;
        check_unsigned(self.tree(), &header, signer)?;
        let seal = rule.unsigned_seal(signer, rule.difficulty_after(self.tree(), &header.parent));
        let header = Header { seal, ..header };
        // A wallet signs only one block of a height, so it should be valid. The UTXOs of other
        // branches are unknown.
        let unsigned = Block::new(header.clone(), coinbase.clone(), payments.to_vec());
        if header.parent == self.tip()
            && unsigned.connect(self.state(), self.chain().rules(), Signatures::Check).is_err()
        {
            return Err(DraftError::Invalid { height: header.height });
        }
        Ok(rule.sign_header(header, signer))
    }

    fn engine_as<E: BuiltIn>(&self) -> Option<&E> {
        let engine: &dyn Any = &*self.engine;
        engine.downcast_ref()
    }
}

/// Checks that there will be no evidence against `signer`.
fn check_unsigned(tree: &BlockTree, header: &Header, signer: &SecretKey) -> Result<(), DraftError> {
    let key = signer.public();
    let is_own =
        |seal: &Seal| matches!(seal, Seal::Stake { key: other, .. } if PublicKey::eq(other, &key));
    let contradicts = |other: &Header| {
        other.chain == header.chain && (other.height == header.height || other.time == header.time)
    };
    let is_signed =
        tree.iter().any(|node| is_own(&node.header().seal) && contradicts(node.header()));
    if is_signed { Err(DraftError::Signed { height: header.height }) } else { Ok(()) }
}

fn solve(rule: &PowRule, tree: &BlockTree, mut header: Header) -> Option<Header> {
    let target = rule.target_after(tree, &header.parent);
    let threshold = target.to_target()?;
    (0..NONCES_MAX).find_map(|nonce| {
        header.seal = Seal::Work { target, nonce };
        (U256::from_be_bytes(header.id().0.0) <= threshold).then(|| header.clone())
    })
}

/// How many nonces are tried. With the easiest target, each has a chance of almost one half.
const NONCES_MAX: u64 = 10_000;
