//! Replaces a pending transaction by one with a higher fee, which pays the same or nobody.

use std::collections::BTreeSet;

use synod_ledger::{Address, Amount, OutPoint, Output, OutputKind, PaymentBuilder, Tx, TxId};
use synod_node::api::types::{CoinInfo, IdBeginning, TransactionInfo, TransactionStatus};

use crate::error::LocalnetError;
use crate::folder::reservations::{Reservations, outpoint};
use crate::folder::wallets::UnlockedWallet;
use crate::pay::spending::{is_spendable, spent_coins, take_until, to_coin};
use crate::query::reach::ReachablePeer;

/// What a replacement is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// It pays the same recipients, and takes the higher fee from the change.
    Bump,
    /// It returns the UTXOs to their owners.
    Cancel,
}

/// A pending transaction, and those that spend its outputs.
#[derive(Clone, Debug)]
pub struct Original {
    /// The transaction.
    pub tx: Tx,
    /// Its descendants, which a replacement drops too.
    descendants: Vec<Tx>,
    /// Its own fee.
    fee: Amount,
    /// The fees of them all.
    fees: Amount,
}

impl Original {
    /// Finds a transaction, which must be pending at `peer`.
    pub async fn find(peer: &ReachablePeer, id: &IdBeginning) -> Result<Self, LocalnetError> {
        let mut ids = vec![peer.transaction_id(id).await?];
        let mut txs = Vec::new();
        let mut fees = Vec::new();
        while let Some(&id) = ids.get(txs.len()) {
            let info = peer.client.transaction(id).await.map_err(|error| peer.error(error))?;
            txs.push(pending(peer, &info)?);
            fees.push(info.fee.unwrap_or_default());
            let spenders = peer.client.spenders(id).await.map_err(|error| peer.error(error))?;
            let children = BTreeSet::from_iter(spenders.spenders.iter().map(|it| it.tx));
            let new = Vec::from_iter(children.into_iter().filter(|child| !ids.contains(child)));
            ids.extend(new);
        }
        Ok(Self {
            tx: txs.remove(0),
            descendants: txs,
            fee: fees[0],
            fees: Amount::checked_sum(fees).unwrap_or(Amount::MAX),
        })
    }

    /// The owners of its UTXOs, whose wallets must sign a replacement.
    pub fn payers(&self) -> Vec<Address> {
        let mut seen = BTreeSet::new();
        let owners = self.tx.inputs.iter().map(|input| input.key.address());
        owners.filter(|owner| seen.insert(*owner)).collect()
    }

    /// Signs a replacement, by default with the least fee that the rules allow. `wallets` are those
    /// of the [`payers`](Self::payers). If the change cannot pay the fee, its owner adds a UTXO.
    pub async fn sign_replacement(
        &self,
        peer: &ReachablePeer,
        wallets: &[UnlockedWallet],
        reservations: &Reservations,
        purpose: Purpose,
        fee: Option<Amount>,
    ) -> Result<Tx, LocalnetError> {
        let mut least = Amount(self.fees.0.saturating_add(peer.status.chain.fee_min.0.max(1)));
        loop {
            let tx = self.sign(peer, wallets, reservations, purpose, fee.unwrap_or(least)).await?;
            // A longer transaction must also pay more for each byte.
            let at_same_rate = u128::from(self.fee.0) * tx.len() as u128 / self.tx.len() as u128;
            if fee.is_some() || u128::from(least.0) > at_same_rate {
                return Ok(tx);
            }
            least = Amount(at_same_rate as u64 + 1);
        }
    }

    async fn sign(
        &self,
        peer: &ReachablePeer,
        wallets: &[UnlockedWallet],
        reservations: &Reservations,
        purpose: Purpose,
        fee: Amount,
    ) -> Result<Tx, LocalnetError> {
        let payers = self.payers();
        let mut kept = if purpose == Purpose::Bump { self.tx.outputs.clone() } else { Vec::new() };
        let change =
            kept.iter().rposition(|it| it.kind == OutputKind::Plain && payers.contains(&it.to));
        let change_to = change.map_or(payers[0], |index| kept.remove(index).to);

        let spent = spent_coins(&self.tx);
        let reserved = reservations.current().await?;
        let mut coins: Vec<(&UnlockedWallet, CoinInfo)> = Vec::new();
        let mut further = Vec::new();
        for wallet in wallets {
            let owner = wallet.secret.address();
            for coin in peer.utxos(owner, usize::MAX).await?.utxos {
                if spent.contains(&outpoint(&coin)) {
                    coins.push((wallet, coin));
                } else if owner == change_to
                    && is_spendable(&coin)
                    && !coin.pending
                    && reserved.is_free(&owner, &coin)
                {
                    further.push((wallet, coin));
                }
            }
        }
        if coins.len() < spent.len() {
            return Err(too_late(self.tx.id(), "has left the mempool"));
        }
        // With the same first input, a second bump still pays the same as the original.
        coins.sort_by_key(|(_, coin)| spent.iter().position(|it| *it == outpoint(coin)));
        if purpose == Purpose::Cancel {
            let others = coins.iter().filter(|(wallet, _)| wallet.secret.address() != change_to);
            kept.extend(others.map(|(wallet, coin)| Output {
                amount: coin.amount,
                to: wallet.secret.address(),
                kind: OutputKind::Plain,
            }));
        }
        coins.extend(further);
        // A transaction needs an output, so at least one unit must be left.
        let paid = kept.iter().map(|it| it.amount).chain([fee, Amount(kept.is_empty().into())]);
        let expected = Amount::checked_sum(paid).unwrap_or(Amount::MAX);
        let lack = |_| LocalnetError::Check {
            what: format!(
                "{} has too little change and no other UTXO for a fee of {fee}; fund the wallet, \
                 or use `synod tx cancel`",
                wallets[0].name
            ),
        };
        let count = take_until(coins.iter().map(|(_, coin)| coin), expected).map_err(lack)?.len();
        let mut builder = PaymentBuilder::new(self.tx.chain).fee(fee);
        for output in &kept {
            builder = match output.kind {
                OutputKind::Plain => builder.pay(output.to, output.amount),
                OutputKind::Stake => builder.lock(output.to, output.amount),
                OutputKind::Unbonding => builder.unlock(output.to, output.amount),
            };
        }
        for (wallet, coin) in &coins[..count.max(spent.len())] {
            let owner = &wallet.secret;
            builder = builder.spend(outpoint(coin), to_coin(coin, owner.address()), owner);
        }
        Ok(builder.build(change_to)?)
    }

    /// Frees the UTXOs that only the dropped descendants have spent.
    pub async fn release(&self, reservations: &Reservations) {
        let coins: Vec<OutPoint> = self.descendants.iter().flat_map(spent_coins).collect();
        // If this fails, the reservations expire by themselves.
        let _ = reservations.release(&coins).await;
    }
}

fn pending(peer: &ReachablePeer, info: &TransactionInfo) -> Result<Tx, LocalnetError> {
    match (info.status, &info.payment, info.conflicts_with) {
        (TransactionStatus::Pending, Some(payment), _) => Ok(payment.to_tx(peer.status.chain.id)),
        (TransactionStatus::Confirmed, ..) => Err(too_late(info.id, "is confirmed")),
        (_, _, Some(other)) => Err(too_late(info.id, &format!("has lost to {}", other.id))),
        (_, _, None) => Err(too_late(info.id, "is conflicted")),
    }
}

fn too_late(id: TxId, state: &str) -> LocalnetError {
    LocalnetError::Check {
        what: format!("{id} {state}; only a pending transaction can be replaced"),
    }
}
