//! Lends the wallets' money to temporary keys, so that a load has many payers, and takes back the
//! remainder. The number of payers matters because a batch of signatures is cheaper to check if few
//! keys have made them.
//!
//! Each wallet's share is [recorded](crate::folder::loans) first, so that a later command can
//! [return](mod@super::repay) it if the load is killed.

use std::pin::pin;
use std::time::Duration;

use synod_ledger::{Amount, OutPoint, PaymentBuilder, SecretKey, Tx};
use synod_load::{DEPTH_MAX, LoadPlan, OwnCoin};
use synod_node::api::types::CoinInfo;
use tokio::sync::watch;

use crate::error::LocalnetError;
use crate::folder::loans::Loans;
use crate::folder::reservations::{Reservations, outpoint};
use crate::folder::wallets::UnlockedWallet;
use crate::load::prepare::{COINS_PER_CLIENT, await_block, stopped};
use crate::load::repay::{self, Debt, Repayment};
use crate::load::targets::Targets;
use crate::pay::payments::{ConfirmationWait, wait_unless_interrupted};
use crate::pay::spending::{Need, Spender, is_spendable, take_until, to_coin};
use crate::query::reach::ReachablePeer;

/// The temporary keys of a load. In [`OwnCoin::wallet`], they are numbered after the wallets.
pub(super) struct Loan<'a> {
    plan: &'a LoadPlan,
    keys: Vec<SecretKey>,
    debts: Vec<Debt>,
    wallets: &'a [UnlockedWallet],
    peer: &'a ReachablePeer,
    targets: &'a Targets,
    stop: watch::Receiver<bool>,
}

/// The result of [`Loan::pay_back`].
pub(super) struct PaidBack {
    /// The sum of the repayments that no node has accepted.
    pub(super) unreturned: Amount,
    /// Whether the last of the accepted ones is in a block.
    pub(super) is_confirmed: bool,
}

impl<'a> Loan<'a> {
    /// Makes `payers` keys, and records the loan. The wallets take turns as their lenders.
    pub(super) fn new(
        loans: &Loans,
        plan: &'a LoadPlan,
        payers: usize,
        wallets: &'a [UnlockedWallet],
        peer: &'a ReachablePeer,
        targets: &'a Targets,
        stop: watch::Receiver<bool>,
    ) -> Result<Self, LocalnetError> {
        let keys_each = u16::try_from(payers.div_ceil(wallets.len())).expect("payers are bounded");
        let mut debts = Vec::new();
        let mut shares = Vec::new();
        for wallet in wallets {
            let record = loans.open(peer.status.chain.id, wallet, keys_each)?;
            shares.push(record.keys(&wallet.secret));
            debts.push(Debt { record, lender: wallet.secret.clone() });
        }
        synod_crash::point("load/loan-recorded");
        let key = |number: usize| shares[number % wallets.len()][number / wallets.len()].clone();
        let keys = (0..payers).map(key).collect();
        Ok(Self { plan, keys, debts, wallets, peer, targets, stop })
    }

    pub(super) fn keys(&self) -> &[SecretKey] {
        &self.keys
    }

    /// Gives the keys confirmed UTXOs. Returns the UTXOs in round-robin order of their keys.
    pub(super) async fn pay_out(
        &mut self,
        reservations: &Reservations,
    ) -> Result<Vec<OwnCoin>, LocalnetError> {
        let mut numbered = Vec::new();
        let result = self.lend_all(reservations, &mut numbered).await;
        numbered.sort_unstable_by_key(|(number, _)| *number);
        let coins: Vec<OwnCoin> = numbered.into_iter().map(|(_, coin)| coin).collect();
        match result {
            Ok(()) => {}
            Err(LocalnetError::UnknownResult { .. }) => _ = self.recover().await,
            Err(_) => _ = self.pay_back(&coins).await,
        }
        result.map(|()| coins)
    }

    /// Pays these UTXOs back to their lenders.
    pub(super) async fn pay_back(&self, coins: &[OwnCoin]) -> PaidBack {
        let mut owed: Vec<Tx> = coins.iter().filter_map(|coin| self.repayment(coin)).collect();
        let mut last = None;
        // After a reset, the wallets have their money again.
        let Ok(targets) = self.targets.now() else {
            return PaidBack { unreturned: Amount::ZERO, is_confirmed: true };
        };
        for target in &targets.present {
            let (mut accepted, others) = repay::submit(&target.client, owed).await;
            last = accepted.pop().or(last);
            owed = others;
        }
        let mut is_confirmed = true;
        if let Some(tx) = last {
            let wait = ConfirmationWait { confirmations: 1, timeout: self.plan.settle };
            let stopped = pin!(stopped(self.stop.clone()));
            let waiting = wait_unless_interrupted(self.peer, &tx, Some(wait), stopped, |_, _| {});
            is_confirmed = waiting.await.is_ok();
        }
        PaidBack { unreturned: repay::sum(&owed), is_confirmed }
    }

    /// Like [`pay_back`](Self::pay_back), for a load that has lost track of its UTXOs. Asks a node
    /// about each key, which is slow. Returns `None` if no node answers.
    pub(super) async fn recover(&mut self) -> Option<Amount> {
        let witness = self.targets.witness().await.ok()?;
        let repaid = repay::repay(&mut self.debts, &witness, self.targets, Duration::ZERO).await;
        Some(repaid.ok()?.unreturned)
    }

    /// Records that all UTXOs are returned.
    pub(super) fn close(mut self) {
        self.debts.iter_mut().for_each(|debt| debt.record.close());
    }

    /// Creates all UTXOs of the loan and adds them to `lent`. UTXO number `n` belongs to key `n`,
    /// modulo the number of keys.
    async fn lend_all(
        &self,
        reservations: &Reservations,
        lent: &mut Vec<(usize, OwnCoin)>,
    ) -> Result<(), LocalnetError> {
        let mut sent = Vec::new();
        for (index, wallet) in self.wallets.iter().enumerate() {
            let is_own = |number: &usize| number % self.keys.len() % self.wallets.len() == index;
            let numbers: Vec<usize> = (0..self.coin_count()).filter(is_own).collect();
            let spender = Spender { peer: self.peer, wallet, reservations, fee: self.plan.fee };
            for chunk in numbers.chunks(OUTPUTS_PER_TX) {
                let build = |coins: &[CoinInfo]| self.lending(wallet, coins, chunk, numbers.len());
                let tx =
                    spender.spend(Need::Enough, build, pin!(stopped(self.stop.clone()))).await?.tx;
                for (index, &number) in chunk.iter().enumerate() {
                    let coin = OwnCoin {
                        point: OutPoint { tx: tx.id(), index: index as u32 },
                        amount: tx.outputs[index].amount,
                        wallet: self.wallets.len() + number % self.keys.len(),
                    };
                    lent.push((number, coin));
                }
                sent.push(tx);
                synod_crash::point("load/lent");
            }
        }
        for tx in &sent {
            await_block(self.peer, tx, self.stop.clone()).await?;
        }
        Ok(())
    }

    /// Builds the transaction that creates the UTXOs with these `numbers`. The wallet funds `total`
    /// UTXOs in all, with at most half its money unless the schedule needs more.
    fn lending(
        &self,
        wallet: &UnlockedWallet,
        coins: &[CoinInfo],
        numbers: &[usize],
        total: usize,
    ) -> Result<Tx, LocalnetError> {
        let spendable = || coins.iter().filter(|coin| is_spendable(coin));
        let sum: u64 = spendable().map(|coin| coin.amount.0).sum();
        let cost = self.plan.cost_max().0;
        let wanted = cost.saturating_mul(self.transactions_per_coin());
        // Fund the whole schedule, or fail.
        let scheduled = self.plan.schedule().map_or(1, |schedule| schedule.count());
        let per_client = scheduled.div_ceil(self.plan.clients as u64);
        let least = per_client.div_ceil((self.coin_count() / self.plan.clients) as u64);
        let each =
            wanted.min(sum / 2 / total as u64).max(cost.saturating_mul(least).saturating_add(1));
        let expected =
            Amount(each.saturating_mul(numbers.len() as u64).saturating_add(self.plan.fee.0));
        let chosen = take_until(spendable(), expected).map_err(|got| LocalnetError::Funds {
            wallet: wallet.name.clone(),
            expected,
            got,
        })?;
        let owner = wallet.secret.address();
        let mut builder = PaymentBuilder::new(self.peer.status.chain.id).fee(self.plan.fee);
        for coin in chosen {
            builder = builder.spend(outpoint(coin), to_coin(coin, owner), &wallet.secret);
        }
        for number in numbers {
            builder = builder.pay(self.keys[number % self.keys.len()].address(), Amount(each));
        }
        Ok(builder.build(owner)?)
    }

    /// The transaction that pays a UTXO back to its lender; `None` if the fee would take all of it.
    fn repayment(&self, coin: &OwnCoin) -> Option<Tx> {
        let number = coin.wallet.checked_sub(self.wallets.len())?;
        let lender = self.debts[number % self.wallets.len()].record.lender();
        let terms = Repayment { chain: self.peer.status.chain.id, fee: self.plan.fee, lender };
        terms.of(self.keys.get(number)?, coin.point, coin.amount)
    }

    fn coin_count(&self) -> usize {
        self.plan.coins.max(self.keys.len()).max(self.plan.clients * COINS_PER_CLIENT)
    }

    /// The number of transactions that each UTXO is funded for. UTXOs are not spent equally often,
    /// so this is twice the mean, plus one full chain of unconfirmed transactions.
    fn transactions_per_coin(&self) -> u64 {
        let count = self.plan.rate.unwrap_or(RATE_MAX) * self.plan.duration.as_secs_f64();
        (2.0 * count / self.coin_count() as f64 + f64::from(DEPTH_MAX)).ceil() as u64
    }
}

/// A transaction with this many outputs has about 7 kB, so it also fits into small blocks.
const OUTPUTS_PER_TX: usize = 250;
/// The throughput, in tx/s, that is assumed to size the loan of a load without a rate.
const RATE_MAX: f64 = 100_000.0;
