//! A second implementation of evidence and slashing.

use std::collections::BTreeMap;

use synod_consensus::engine::Makers;
use synod_ledger::{BlockId, Evidence, Header, OutputKind, PosParams, PublicKey, Seal};
use synod_machine::{Bytes, PeerId, Time};
use synod_peer::Peer;
use synod_sim::World;

use super::coins::{CoinHistory, Draft};
use super::{CheckResult, Oracles, Verdict};
use crate::Trial;

impl Oracles {
    /// Checks that a node stores no blocks that cost nothing.
    ///
    /// With proof of work, these are headers of branches with much less work than the chain. With
    /// proof of stake, they are blocks by a signer without stake, and further blocks for a second
    /// that a stake has won. Each neighbour may have another one of the latter.
    pub(super) fn check_free_blocks(
        &self,
        world: &World<Trial>,
        peer: PeerId,
        host: &Peer,
    ) -> CheckResult {
        let mut cheap = world
            .experiment()
            .observed()
            .cheap_branches
            .iter()
            .filter(|branch| branch.peer == peer);
        if let Some(id) = cheap.find_map(|branch| branch.stored_header(host.replica())) {
            let reason = format!(
                "node {} stores the header {:?}, whose branch has too little work",
                peer.0, id.0
            );
            return Err(Verdict::OverBounds(reason));
        }
        if self.plan.chain.makers() != Makers::Stakers {
            return Ok(());
        }
        let mut wins: BTreeMap<Win, usize> = BTreeMap::new();
        for header in self.blocks_in_scope(peer, host).map(synod_ledger::BlockNode::header) {
            let Seal::Stake { key, .. } = header.seal else { continue };
            let id = header.id().0;
            if !self.signers.contains(&key) {
                let reason =
                    format!("node {} stores block {id:?}, whose signer has no stake", peer.0);
                return Err(Verdict::OverBounds(reason));
            }
            let blocks =
                wins.entry(Win { parent: header.parent, time: header.time, key }).or_default();
            *blocks += 1;
            if *blocks > self.peers.len() {
                let reason = format!(
                    "node {} stores {blocks} blocks for one win, among them {id:?}",
                    peer.0
                );
                return Err(Verdict::OverBounds(reason));
            }
        }
        Ok(())
    }
}

/// A key's right to one block on a parent at a time.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Win {
    parent: BlockId,
    time: Time,
    key: PublicKey,
}

/// Checks evidence of double signing in a block at `height`. Returns the owner that signed twice,
/// and the height of the offence.
pub(super) fn offender(
    params: &PosParams,
    chain: Bytes<8>,
    evidence: &Evidence,
    height: u64,
) -> Result<(Bytes<20>, u64), String> {
    let Evidence { first, second } = evidence;
    let offence_height = first.height.max(second.height).0;
    if !params.slasher {
        return Err("this chain has no slashing".to_string());
    }
    if offence_height > height || height > offence_height + params.unbonding {
        return Err(format!(
            "the offence at height {offence_height} cannot be punished at {height}"
        ));
    }
    if first.chain.0 != chain || second.chain.0 != chain {
        return Err("a header belongs to another chain".to_string());
    }
    let (Seal::Stake { key, .. }, Seal::Stake { key: second_key, .. }) =
        (&first.seal, &second.seal)
    else {
        return Err("a header has no proof of stake".to_string());
    };
    let have_same_height_or_time = first.height == second.height || first.time == second.time;
    if key != second_key
        || !have_same_height_or_time
        || first.stake_digest() >= second.stake_digest()
    {
        return Err("the headers do not conflict, or are in the wrong order".to_string());
    }
    if !is_signed(first) || !is_signed(second) {
        return Err("a header has an invalid signature".to_string());
    }
    Ok((key.address().0, offence_height))
}

/// Removes the UTXOs that `owner` loses if it is slashed in a block at `height`, and returns their
/// sum.
pub(super) fn slash(
    history: &CoinHistory,
    coins: &mut Draft,
    params: &PosParams,
    owner: Bytes<20>,
    height: u64,
) -> u64 {
    let mut lost = 0;
    for (outpoint, coin) in coins.locked(history, owner) {
        if coin.kind == OutputKind::Stake || coin.height + params.unbonding > height {
            coins.remove(history, outpoint);
            lost += coin.amount;
        }
    }
    lost
}

/// Whether a proof-of-stake header has a valid signature of its producer.
pub(super) fn is_signed(header: &Header) -> bool {
    let (Seal::Stake { key, signature, .. }, Some(digest)) = (&header.seal, header.stake_digest())
    else {
        return false;
    };
    super::signatures::is_signed(key, digest.as_slice(), signature)
}
