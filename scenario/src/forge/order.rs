//! The amounts of a double spend's two transactions.

use synod_consensus::Chain;
use synod_ledger::{
    Address, Amount, ChainId, Coin, OutPoint, PaymentBuilder, PaymentError, SecretKey, Tx,
};

/// What the attacker pays the merchant, and the fees of its two transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Order {
    /// What the merchant is paid.
    pub amount: Amount,
    /// The fee of that payment.
    pub fee: Amount,
    /// The fee of the conflicting transaction, which is at least as high.
    pub conflicting_fee: Amount,
}

impl Order {
    /// One coin, with the chain's minimum fee for both transactions.
    pub fn on(chain: &Chain) -> Self {
        let fee = chain.rules().params.fee_min;
        Self { amount: Amount(Amount::COIN), fee, conflicting_fee: fee }
    }

    /// The same with the least fee by which the conflicting transaction replaces the payment.
    pub fn outbidding(self) -> Self {
        Self { conflicting_fee: Amount(self.fee.0.saturating_add(self.fee.0.max(1))), ..self }
    }

    /// What the attacker's UTXOs must add up to.
    pub fn cost(&self) -> Amount {
        self.amount.checked_add(self.conflicting_fee).unwrap_or(Amount::MAX)
    }

    /// Signs the payment and the conflicting transaction, which both spend all of these UTXOs. The
    /// second has one output, so that attacks combine UTXOs rather than divide them.
    pub fn sign(
        &self,
        chain: ChainId,
        coins: &[(OutPoint, Coin, &SecretKey)],
        merchant: Address,
    ) -> Result<[Tx; 2], PaymentError> {
        let attacker = coins.first().map_or(merchant, |(_, coin, _)| coin.output.to);
        let spend = |fee| {
            let mut builder = PaymentBuilder::new(chain).fee(fee);
            for (outpoint, coin, owner) in coins {
                builder = builder.spend(*outpoint, *coin, owner);
            }
            builder
        };
        let payment = spend(self.fee).pay(merchant, self.amount).build(attacker)?;
        Ok([payment, spend(self.conflicting_fee).build(attacker)?])
    }
}
