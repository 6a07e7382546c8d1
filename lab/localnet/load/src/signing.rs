//! Makes the transactions of a load, and signs them before the load starts. Making a signature
//! takes as long as several nodes take to verify it, and the nodes may run on the load's cores.
//!
//! A transaction is determined by its UTXO alone. So the chain of transactions that spends a UTXO,
//! then its change, and so on, is known in advance. Only the signatures are stored.

use std::collections::VecDeque;
use std::time::Instant;

use synod_ledger::{
    Amount, ChainId, IdMap, OutPoint, Output, Payment, SecretKey, Signature, Tx, TxId, TxInput,
};
use synod_scenario::padding;
use tokio::sync::watch;

use crate::LoadPlan;
use crate::coins::{CreatedCoins, OwnCoin};

/// Up to this rate in tx/s, signing takes too little time to matter, so nothing is signed ahead.
pub(crate) const RATE_MIN: f64 = 1_000.0;
/// The maximum number of signatures made in advance. They take 256 MB.
const SIGNATURES_MAX: usize = 4_000_000;
/// Signing stops after this fraction of the load's duration. By then about as many transactions are
/// signed as four nodes on the same cores can process.
const TIME_SHARE_MAX: f64 = 0.3;
/// UTXOs are not spent equally often, so sign a tenth more transactions than are scheduled.
const RESERVE: f64 = 1.1;

/// The wallets of a load, and what they pay.
pub(crate) struct Payers {
    chain: ChainId,
    /// The user's wallets, and then the temporary keys.
    wallets: Vec<(Output, SecretKey)>,
    /// The number of the user's wallets. Temporary keys are never recipients.
    recipients: usize,
    /// Whether the load spends what it has paid to a wallet.
    spends_received: bool,
    fee: Amount,
    /// The size to which transactions are padded.
    bytes: Option<u32>,
}

/// The signatures of each chain of transactions, keyed by the UTXO that the chain spends next.
#[derive(Default)]
pub(crate) struct SignedAhead(IdMap<OutPoint, VecDeque<Signature>>);

impl Payers {
    pub(crate) fn new(chain: ChainId, keys: Vec<SecretKey>, plan: &LoadPlan) -> Self {
        let with_output = |key: SecretKey| (Output::plain(plan.amount, key.address()), key);
        Self {
            chain,
            recipients: keys.len() - plan.payers.unwrap_or(0),
            spends_received: plan.payers.is_none() && !plan.is_dust(plan.amount),
            wallets: keys.into_iter().map(with_output).collect(),
            fee: plan.fee,
            bytes: plan.transaction_bytes,
        }
    }

    /// The transaction that spends these UTXOs of one wallet, and its outputs. The UTXOs must cover
    /// its cost.
    pub(crate) fn pay(&self, coins: &[OwnCoin], ahead: &mut SignedAhead) -> (Tx, CreatedCoins) {
        let (mut payment, created) = self.unsigned(coins).expect("the UTXOs suffice");
        let signed = (coins.len() == 1).then(|| ahead.take(coins[0].point, created.change.point));
        let signature = signed.flatten().unwrap_or_else(|| self.sign(&created));
        payment.inputs.iter_mut().for_each(|input| input.signature = signature);
        (payment.into(), created)
    }

    /// Signs transactions for the UTXOs of each client on all cores, as many as the plan needs.
    pub(crate) fn sign_ahead(
        &self,
        clients: &[Vec<OwnCoin>],
        plan: &LoadPlan,
        stop: &watch::Receiver<bool>,
    ) -> Vec<SignedAhead> {
        let wanted = match plan.rate {
            Some(rate) if rate <= RATE_MIN => 0,
            Some(rate) => (RESERVE * rate * plan.duration.as_secs_f64()) as usize,
            None => SIGNATURES_MAX,
        };
        let mut chains: Vec<Chain> = clients.iter().flatten().map(Chain::new).collect();
        let length = wanted.min(SIGNATURES_MAX).div_ceil(chains.len().max(1));
        let start = Instant::now();
        let time_max = plan.duration.mul_f64(TIME_SHARE_MAX);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let share = chains.len().div_ceil(cores).max(1);
        let goes_on =
            || start.elapsed() < time_max && !*stop.borrow() && stop.has_changed().is_ok();
        std::thread::scope(|scope| {
            for chains in chains.chunks_mut(share) {
                scope.spawn(|| {
                    for _ in (0..length).take_while(|_| goes_on()) {
                        chains.iter_mut().for_each(|chain| self.extend(chain));
                    }
                });
            }
        });
        let mut signed = chains.into_iter().map(|chain| (chain.first, chain.signatures));
        let of_client =
            |coins: &Vec<OwnCoin>| SignedAhead(signed.by_ref().take(coins.len()).collect());
        clients.iter().map(of_client).collect()
    }

    fn extend(&self, chain: &mut Chain) {
        if let Some((_, created)) = self.unsigned(&[chain.last]) {
            chain.signatures.push_back(self.sign(&created));
            chain.last = created.change;
        }
    }

    /// Returns `None` if the UTXOs do not suffice.
    fn unsigned(&self, coins: &[OwnCoin]) -> Option<(Payment, CreatedCoins)> {
        let payer = coins[0].wallet;
        let (own, secret) = &self.wallets[payer];
        // The first UTXO's id selects one of the other wallets. A single wallet pays itself.
        let TxId(draw) = coins[0].point.tx;
        let draw =
            usize::from(u16::from_le_bytes([draw.0[0], draw.0[1]])) + coins[0].point.index as usize;
        let offset = draw.checked_rem(self.recipients - 1).map_or(0, |other| other + 1);
        let recipient = (payer + offset) % self.recipients;
        let (paid, _) = self.wallets[recipient];
        let sum = Amount::checked_sum(coins.iter().map(|coin| coin.amount))?;
        let mut change = sum.checked_sub(paid.amount)?.checked_sub(self.fee)?;
        let input = |coin: &OwnCoin| TxInput {
            coin: coin.point,
            key: secret.public(),
            signature: Signature::NONE,
        };
        let outputs = [paid, Output { amount: change, ..*own }];
        let mut payment = Payment {
            chain: self.chain,
            inputs: coins.iter().map(input).collect(),
            outputs: outputs.into_iter().filter(|output| output.amount > Amount::ZERO).collect(),
        };
        if let Some(bytes) = self.bytes {
            // Without change, the recipient would pay for the padding.
            change = padding::pad(&mut payment, bytes).filter(|_| change > Amount::ZERO)?;
        }
        let tx = payment.digest();
        let coin =
            |index, amount, wallet| OwnCoin { point: OutPoint { tx, index }, amount, wallet };
        let received = if self.spends_received { paid.amount } else { Amount::ZERO };
        let created =
            CreatedCoins { received: coin(0, received, recipient), change: coin(1, change, payer) };
        Some((payment, created))
    }

    /// The signature of the transaction that has created these UTXOs.
    fn sign(&self, created: &CreatedCoins) -> Signature {
        let (_, secret) = &self.wallets[created.change.wallet];
        secret.sign(created.change.point.tx.0.as_slice())
    }
}

impl SignedAhead {
    /// The signature of the transaction that spends `coin` and leaves `change`.
    fn take(&mut self, coin: OutPoint, change: OutPoint) -> Option<Signature> {
        let mut signatures = self.0.remove(&coin)?;
        let signature = signatures.pop_front()?;
        self.0.insert(change, signatures);
        Some(signature)
    }
}

/// A chain of transactions that is being signed.
struct Chain {
    first: OutPoint,
    last: OwnCoin,
    signatures: VecDeque<Signature>,
}

impl Chain {
    const fn new(coin: &OwnCoin) -> Self {
        Self { first: coin.point, last: *coin, signatures: VecDeque::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payments_are_the_same_whether_they_were_signed_ahead_or_not() {
        let wallet = |seed| {
            let secret = SecretKey::from_bytes([seed; 32]);
            (Output::plain(Amount(5), secret.address()), secret)
        };
        let payers = Payers {
            chain: ChainId::default(),
            wallets: vec![wallet(1), wallet(2)],
            recipients: 2,
            spends_received: true,
            fee: Amount(1),
            bytes: None,
        };
        let mut coin = OwnCoin { point: OutPoint::default(), amount: Amount(18), wallet: 1 };
        let mut chain = Chain::new(&coin);
        (0..5).for_each(|_| payers.extend(&mut chain));
        assert_eq!(chain.signatures.len(), 3, "the coin suffices for three payments");
        let mut ahead = SignedAhead([(chain.first, chain.signatures)].into_iter().collect());
        for outputs in [2, 2, 1] {
            let (tx, created) = payers.pay(&[coin], &mut ahead);
            assert_eq!(tx, payers.pay(&[coin], &mut SignedAhead::default()).0);
            assert!(tx.inputs[0].key.verify(tx.id().0.as_slice(), &tx.inputs[0].signature));
            assert_eq!((tx.outputs.len(), created.received.wallet), (outputs, 0));
            coin = created.change;
        }
        assert_eq!(ahead.0[&coin.point], [], "all signatures must have been used");
    }
}
