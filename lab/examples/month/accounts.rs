//! An account of the main chain that is kept apart from synod's ledger: which payments it has, and
//! whose coins they leave.

use std::collections::{BTreeMap, HashMap};

use synod_ledger::{Address, Amount, BlockId, OutPoint, TxId};
use synod_node::api::client::{Client, ClientError};
use synod_node::api::types::{BlockInfo, BlockRef, BlockSummary, ChainQuery, CoinRef, OutputInfo};

/// A copy of a peer's main chain.
#[derive(Debug, Default)]
pub(crate) struct ChainCopy {
    /// The blocks by height.
    blocks: Vec<CopiedBlock>,
    /// The accounts when they were last asked for. They are counted anew only after a
    /// reorganisation.
    accounts: Accounts,
}

#[derive(Clone, Debug)]
struct CopiedBlock {
    id: BlockId,
    /// The coinbase and the payments.
    transactions: Vec<CopiedTransaction>,
}

#[derive(Clone, Debug)]
struct CopiedTransaction {
    id: TxId,
    spent: Vec<OutPoint>,
    outputs: Vec<(Address, Amount)>,
}

/// What the chain says about payments and money.
#[derive(Debug, Default)]
pub(crate) struct Accounts {
    /// The height of the block with each transaction.
    pub(crate) heights: HashMap<TxId, u64>,
    /// The sum of each address's coins.
    pub(crate) balances: BTreeMap<Address, u64>,
    coins: HashMap<OutPoint, (Address, Amount)>,
    /// The height and id of the last block that was counted.
    last: Option<(u64, BlockId)>,
}

impl Accounts {
    /// The sum of all coins.
    pub(crate) fn supply(&self) -> u64 {
        self.balances.values().sum()
    }

    fn add(&mut self, height: u64, block: &CopiedBlock) -> Result<(), String> {
        for transaction in &block.transactions {
            let id = transaction.id;
            if let Some(before) = self.heights.insert(id, height) {
                return Err(format!(
                    "payment {id} is on the chain twice, in the blocks {before} and {height}"
                ));
            }
            for point in &transaction.spent {
                let Some((owner, amount)) = self.coins.remove(point) else {
                    let tx = point.tx;
                    let index = point.index;
                    return Err(format!(
                        "payment {id} in block {height} spends coin {index} of {tx} a second time"
                    ));
                };
                *self.balances.entry(owner).or_default() -= amount.0;
            }
            for (index, (owner, amount)) in (0..).zip(&transaction.outputs) {
                self.coins.insert(OutPoint { tx: id, index }, (*owner, *amount));
                *self.balances.entry(*owner).or_default() += amount.0;
            }
        }
        self.last = Some((height, block.id));
        Ok(())
    }
}

impl ChainCopy {
    /// The height of the last block.
    pub(crate) fn height(&self) -> u64 {
        self.blocks.len().saturating_sub(1) as u64
    }

    /// The block at a height.
    pub(crate) fn block(&self, height: u64) -> Option<BlockId> {
        self.blocks.get(height as usize).map(|block| block.id)
    }

    /// Reads what is new on the main chain of the peer.
    pub(crate) async fn update(&mut self, client: &Client) -> Result<(), ClientError> {
        let (common, new) = loop {
            // The chain changed between two pages if they do not fit together. Then the next
            // attempt reads it again.
            if let Some(found) = self.find_new(client).await? {
                break found;
            }
        };
        self.blocks.truncate(common);
        for block in new.into_iter().rev() {
            self.blocks.push(copy(client.block(BlockRef::Id(block.id)).await?));
        }
        Ok(())
    }

    /// The number of blocks that the copy and the peer's chain have in common, and the peer's other
    /// blocks, newest first.
    async fn find_new(
        &self,
        client: &Client,
    ) -> Result<Option<(usize, Vec<BlockSummary>)>, ClientError> {
        let mut new: Vec<BlockSummary> = Vec::new();
        loop {
            let before = new.last().map(|block| block.height.0);
            if before == Some(0) {
                return Ok(Some((0, new)));
            }
            for block in client.chain(ChainQuery { before, limit: Some(200) }).await? {
                if new.last().is_some_and(|child| child.parent != block.id) {
                    return Ok(None);
                }
                let height = block.height.0 as usize;
                if self.blocks.get(height).is_some_and(|copied| copied.id == block.id) {
                    return Ok(Some((height + 1, new)));
                }
                new.push(block);
            }
        }
    }

    /// The accounts after the last block. Fails if a payment is on the chain twice, or spends a
    /// coin that is not there.
    pub(crate) fn accounts(&mut self) -> Result<&Accounts, String> {
        // A failure leaves no accounts, so the next call begins at the genesis and finds it again.
        let mut accounts = std::mem::take(&mut self.accounts);
        if accounts.last.is_some_and(|(height, id)| self.block(height) != Some(id)) {
            accounts = Accounts::default();
        }
        let next = accounts.last.map_or(0, |(height, _)| height + 1);
        for (height, block) in (next..).zip(&self.blocks[next as usize..]) {
            accounts.add(height, block)?;
        }
        self.accounts = accounts;
        Ok(&self.accounts)
    }
}

fn copy(block: BlockInfo) -> CopiedBlock {
    let outputs =
        |outputs: &[OutputInfo]| outputs.iter().map(|output| (output.to, output.amount)).collect();
    let point = |coin: CoinRef| OutPoint { tx: coin.tx, index: coin.index };
    let coinbase = CopiedTransaction {
        id: block.coinbase.id,
        spent: Vec::new(),
        outputs: outputs(&block.coinbase.outputs),
    };
    let payments = block.transactions.iter().map(|transaction| CopiedTransaction {
        id: transaction.id,
        spent: transaction.payment.inputs.iter().map(|input| point(input.coin)).collect(),
        outputs: outputs(&transaction.payment.outputs),
    });
    let transactions = std::iter::once(coinbase).chain(payments).collect();
    CopiedBlock { id: block.summary.id, transactions }
}

#[cfg(test)]
mod tests {
    use synod_machine::Bytes;

    use super::*;

    const ALICE: Address = Address(Bytes([1; 20]));
    const BOB: Address = Address(Bytes([2; 20]));

    fn transaction(id: u8, spent: &[(u8, u32)], outputs: &[(Address, u64)]) -> CopiedTransaction {
        let point = |&(tx, index)| OutPoint { tx: TxId(Bytes([tx; 32])), index };
        CopiedTransaction {
            id: TxId(Bytes([id; 32])),
            spent: spent.iter().map(point).collect(),
            outputs: outputs.iter().map(|(owner, amount)| (*owner, Amount(*amount))).collect(),
        }
    }

    fn chain(blocks: Vec<Vec<CopiedTransaction>>) -> ChainCopy {
        let block = |(id, transactions)| CopiedBlock { id: BlockId(Bytes([id; 32])), transactions };
        ChainCopy { blocks: (0..).zip(blocks).map(block).collect(), ..ChainCopy::default() }
    }

    #[test]
    fn balances_are_what_payments_leave() {
        let mut chain = chain(vec![
            vec![transaction(1, &[], &[(ALICE, 10)])],
            vec![
                transaction(2, &[], &[(BOB, 5)]),
                transaction(3, &[(1, 0)], &[(BOB, 7), (ALICE, 3)]),
            ],
        ]);
        let accounts = chain.accounts().expect("a valid chain");
        assert_eq!(accounts.balances, BTreeMap::from([(ALICE, 3), (BOB, 12)]));
        assert_eq!((accounts.supply(), chain.height()), (15, 1));
        // A reorganisation takes the payment back.
        chain.blocks[1] = CopiedBlock { id: BlockId(Bytes([9; 32])), transactions: vec![] };
        assert_eq!(
            chain.accounts().expect("a valid chain").balances,
            BTreeMap::from([(ALICE, 10)])
        );
    }

    #[test]
    fn a_payment_that_is_on_the_chain_twice_is_found() {
        let coinbase = |id| transaction(id, &[], &[(ALICE, 10)]);
        let error = chain(vec![vec![coinbase(1)], vec![coinbase(1)]])
            .accounts()
            .expect_err("a repeated transaction");
        assert!(error.ends_with("is on the chain twice, in the blocks 0 and 1"), "{error}");
    }

    #[test]
    fn a_coin_that_is_spent_twice_is_found() {
        let pay = |id| transaction(id, &[(1, 0)], &[(BOB, 10)]);
        let blocks = vec![vec![transaction(1, &[], &[(ALICE, 10)]), pay(2)], vec![pay(3)]];
        let error = chain(blocks).accounts().expect_err("a double spend");
        assert!(error.contains("in block 1 spends coin 0 of 0101"), "{error}");
    }
}
