//! Chandy and Lamport's snapshot of the ledger's own transactions. The protocol is that of
//! `snapshot.rs`.
//!
//! Each bank is a wallet. It spends its UTXOs with signed transactions, as the wallets of a network
//! do, and hands each transaction straight to its receiver. The ledger audits the snapshot: it
//! validates all transactions that the wallets had made when they recorded, and the outputs that
//! are then unspent must be exactly those in the recorded wallets and on the recorded links.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use synod_ledger::{
    Amount, Balance, Coin, CompactTarget, Engine, Genesis, Height, LedgerParams, Mempool,
    MempoolLimits, OutPoint, PaymentBuilder, PowParams, Retarget, RulesVersion, SecretKey, State,
    Tx,
};

use super::snapshot::{self, Bank, Money};
use crate::prelude::*;

pub(crate) const CLASSIC: Classic = Classic {
    name: "ledger-snapshot",
    file: file!(),
    claim: "a snapshot of wallets that pay each other has exactly the ledger's unspent outputs \
            (UTXOs)",
    params: &[snapshot::STEPS],
    costs: &[],
    run: simulate::<Bank<Wallet>>,
    ..snapshot::CLASSIC
};

#[derive(Clone)]
struct Wallet {
    me: Id,
    genesis: Genesis,
    coins: BTreeMap<OutPoint, Coin>,
    paid: Vec<Tx>,
}

/// A transaction. Its first output is the receiver's, and its second the change.
#[derive(Clone)]
struct Payment(Tx);

impl Money for Wallet {
    type Transfer = Payment;

    fn new(me: Id, setup: &Setup) -> Self {
        let genesis = genesis(setup.nodes);
        let coins =
            State::genesis(&genesis).coins_of(&genesis.balances[me].address).into_iter().collect();
        Self { me, genesis, coins, paid: Vec::new() }
    }

    fn pay(&mut self, to: Id, amount: u64) -> Option<Payment> {
        let (&outpoint, &coin) = self.coins.iter().max_by_key(|(_, coin)| coin.output.amount)?;
        let key = key(self.me);
        let builder = PaymentBuilder::new(self.genesis.chain_id()).spend(outpoint, coin, &key);
        let tx = builder
            .pay(self.genesis.balances[to].address, Amount(amount))
            .fee(Amount(1))
            .build(key.address())
            .ok()?;
        self.coins.remove(&outpoint);
        self.coins.extend(coins_of(&tx).skip(1));
        self.paid.push(tx.clone());
        Some(Payment(tx))
    }

    fn receive(&mut self, Payment(tx): &Payment) {
        self.coins.extend(coins_of(tx).take(1));
    }

    fn audit(wallets: &[&Self], under_way: &[&Payment], _: &Setup) -> Result<String, String> {
        let state = State::genesis(&wallets[0].genesis);
        let rules = wallets[0].genesis.rules();
        let mut ledger =
            Mempool::new(MempoolLimits { ancestors_max: usize::MAX, ..MempoolLimits::default() });
        let mut payments: Vec<&Tx> = wallets.iter().flat_map(|wallet| &wallet.paid).collect();
        // A transaction is valid only after those whose outputs it spends.
        while let Some(valid) = payments
            .iter()
            .position(|tx| ledger.insert(&state, &rules, (*tx).clone(), false).is_ok())
        {
            payments.remove(valid);
        }
        ensure(payments.is_empty(), || {
            "a recorded transaction spends a UTXO that no recorded transaction has created".into()
        })?;
        let made = state
            .coins()
            .into_iter()
            .chain(ledger.iter().flat_map(coins_of))
            .map(|(outpoint, _)| outpoint);
        let unspent: BTreeSet<OutPoint> =
            made.filter(|coin| ledger.spender(coin).is_none()).collect();
        let moving = under_way
            .iter()
            .flat_map(|Payment(tx)| coins_of(tx).take(1))
            .map(|(outpoint, _)| outpoint);
        let recorded: Vec<OutPoint> =
            wallets.iter().flat_map(|wallet| wallet.coins.keys().copied()).chain(moving).collect();
        let lost = unspent.iter().filter(|coin| !recorded.contains(coin)).count();
        let surplus = recorded.len() + lost - unspent.len();
        ensure(lost + surplus == 0, || {
            format!(
                "the snapshot lacks {}, and has {surplus} that the ledger lacks",
                count(lost, "UTXO")
            )
        })?;
        let payments = count(ledger.len(), "transaction");
        Ok(format!(
            "after {payments}, the ledger's {} UTXOs are those of the snapshot, {} of them under \
             way",
            unspent.len(),
            under_way.len()
        ))
    }
}

fn key(wallet: Id) -> SecretKey {
    SecretKey::from_bytes([wallet as u8 + 1; 32])
}

fn coins_of(tx: &Tx) -> impl Iterator<Item = (OutPoint, Coin)> + '_ {
    tx.created_outputs()
        .map(|(outpoint, output)| (outpoint, Coin { output, height: Height(1), coinbase: false }))
}

/// Each wallet has one UTXO of 100 units. No block is ever made.
fn genesis(wallets: usize) -> Genesis {
    let balance = |wallet| {
        let name = format!("p{wallet}");
        let address = key(wallet).address();
        Balance { name, address, amount: Amount(100), coins: 1, stake: Amount::ZERO }
    };
    let work = PowParams {
        target: CompactTarget::MAX,
        block_time_ms: 1_000,
        retarget: Retarget::Off,
        declared: true,
    };
    let ledger = LedgerParams {
        subsidy: Amount(50),
        halving_interval: 1_000,
        maturity: 1,
        block_bytes_max: 20_000,
        fee_min: Amount(1),
    };
    let balances = (0..wallets).map(balance).collect();
    let engine = Engine::Pow(work);
    Genesis::new(RulesVersion::FIRST, "snapshot".into(), 0, engine, ledger, balances)
}

impl fmt::Debug for Wallet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let amounts: Vec<u64> = self.coins.values().map(|coin| coin.output.amount.0).collect();
        write!(f, "the UTXOs {amounts:?}")
    }
}

impl fmt::Debug for Payment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in {:.6}", self.0.outputs[0].amount.0, self.0.id().to_string())
    }
}
