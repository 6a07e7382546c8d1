//! Replace-by-fee, by the rules of Bitcoin Core 28 (`doc/policy/mempool-replacements.md`).
//!
//! The *originals* are the transactions that spend a UTXO of the replacement, and their
//! descendants. The relay fee of those rules is the chain's flat `fee_min`.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::fee::FeeRate;
use super::{Admission, Conflict, Mempool};
use crate::{Amount, Rules, State, Tx, TxError, TxId};

/// The maximum number of transactions that one replaces.
const ORIGINALS_MAX: usize = 100;

/// Why a transaction does not replace those with which it conflicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplacementError {
    /// It does not pay the fees of all originals and the relay fee.
    #[error("a replacement needs a fee of at least {expected}, but has {got}")]
    Fee {
        /// The fees of the originals, and the chain's minimum fee.
        expected: Amount,
        /// Its fee.
        got: Amount,
    },
    /// It does not pay more for each byte than a transaction with which it conflicts.
    #[error("a replacement needs a higher fee for each byte than transaction {original} has")]
    FeeRate {
        /// That transaction.
        original: TxId,
    },
    /// It spends an unconfirmed output that no conflicting transaction spends (rule 2 of BIP 125).
    #[error("a replacement may add only confirmed inputs, but transaction {parent} is pending")]
    NewUnconfirmedInput {
        /// The pending transaction that creates the output.
        parent: TxId,
    },
    /// The node keeps the transaction that it saw first.
    #[error("this node does not replace by fee")]
    Off,
    /// It spends an output of a transaction that it would replace.
    #[error("it spends an output of transaction {original}, which it would replace")]
    SpendsOriginal {
        /// That transaction.
        original: TxId,
    },
    /// The engine has taken an original from the mempool.
    #[error("transaction {original} is with the validators, and can no longer be recalled")]
    Taken {
        /// That transaction.
        original: TxId,
    },
    /// It would replace too many transactions.
    #[error("a transaction replaces at most {ORIGINALS_MAX} others, with their descendants")]
    TooMany,
}

impl Mempool {
    /// The same mempool with or without replace-by-fee, which is off at first.
    pub const fn with_replacement(mut self, replaces: bool) -> Self {
        self.replaces = replaces;
        self
    }

    /// Returns the transactions that [`insert`](Self::insert) would replace by `tx`. There are none
    /// if it conflicts with none, or is invalid.
    pub fn originals(
        &self,
        state: &State,
        rules: &Rules,
        tx: &Tx,
    ) -> Result<Vec<TxId>, ReplacementError> {
        if self.first_conflict(tx).is_none() || self.contains(&tx.id()) {
            return Ok(Vec::new());
        }
        match self.check_payment(state, rules, tx, Admission::New) {
            Ok((fee, _)) => self.check_replacement(rules, tx, fee),
            Err(_) => Ok(Vec::new()),
        }
    }

    /// Returns the transactions that `tx` replaces, or the conflict if it may not.
    pub(super) fn resolve_conflicts(
        &self,
        rules: &Rules,
        tx: &Tx,
        fee: Amount,
        admission: Admission,
    ) -> Result<Vec<TxId>, TxError> {
        let Some((coin, kept)) = self.first_conflict(tx) else { return Ok(Vec::new()) };
        match (admission, self.check_replacement(rules, tx, fee)) {
            (Admission::New, Ok(originals)) => Ok(originals),
            (Admission::Disconnected, _) | (_, Err(_)) => Err(TxError::Conflict { coin, kept }),
        }
    }

    /// Removes the `originals` of `tx`, and records the double spends.
    pub(super) fn remove_originals(&mut self, tx: &Tx, originals: &[TxId]) {
        if originals.is_empty() {
            return;
        }
        let mut recorded = BTreeSet::new();
        for coin in tx.inputs.iter().map(|input| input.coin) {
            if let Some(original) = self.spender(&coin).filter(|id| recorded.insert(*id)) {
                let seen = self.entry(&original).tx.clone();
                self.conflicts.push(Conflict { coin, kept: tx.id(), seen });
            }
        }
        for id in originals.iter().rev() {
            self.remove_entry(id);
        }
    }

    fn check_replacement(
        &self,
        rules: &Rules,
        tx: &Tx,
        fee: Amount,
    ) -> Result<Vec<TxId>, ReplacementError> {
        if !self.replaces {
            return Err(ReplacementError::Off);
        }
        let direct = BTreeSet::from_iter(tx.inputs.iter().filter_map(|it| self.spender(&it.coin)));
        let originals = self.with_all_descendants(&direct)?;
        if let Some(input) = tx.inputs.iter().find(|input| originals.contains(&input.coin.tx)) {
            return Err(ReplacementError::SpendsOriginal { original: input.coin.tx });
        }
        // A pending parent with a low fee could make the replacement worth less to a miner.
        let mut added = tx.inputs.iter().map(|it| it.coin).filter(|it| self.spender(it).is_none());
        if let Some(coin) = added.find(|coin| self.contains(&coin.tx)) {
            return Err(ReplacementError::NewUnconfirmedInput { parent: coin.tx });
        }
        let fees = originals.iter().map(|id| self.entry(id).rate.fee());
        let expected =
            Amount::checked_sum(fees.chain([rules.params.fee_min])).unwrap_or(Amount::MAX);
        if fee < expected {
            return Err(ReplacementError::Fee { expected, got: fee });
        }
        // Higher rates sort first, and of equal ones the earlier arrival.
        let rate = FeeRate::new(fee, tx.len(), self.arrivals);
        match direct.into_iter().find(|id| self.entry(id).rate < rate) {
            Some(original) => Err(ReplacementError::FeeRate { original }),
            None => Ok(originals),
        }
    }

    /// The search ends at the limit, so that a refused replacement costs little.
    fn with_all_descendants(&self, direct: &BTreeSet<TxId>) -> Result<Vec<TxId>, ReplacementError> {
        let mut found = direct.clone();
        let mut originals = Vec::from_iter(direct.iter().copied());
        let mut next = 0;
        while let Some(id) = originals.get(next).copied() {
            if originals.len() > ORIGINALS_MAX {
                return Err(ReplacementError::TooMany);
            }
            originals.extend(self.children(&self.entry(&id).tx).filter(|it| found.insert(*it)));
            next += 1;
        }
        Ok(originals)
    }
}

#[cfg(test)]
mod tests;
