//! Verifies the transaction that a node returns: its id, its Merkle leaf and its proof.

use synod_ledger::{ChainId, Coinbase, OutPoint, Output, Payment, Tx, TxId, TxInput, merkle};
use synod_machine::Bytes;
use synod_node::api::client::ClientError;
use synod_node::api::types::{
    BlockRef, CoinbaseInfo, OutputInfo, PaymentInfo, TransactionInfo, TransactionStatus,
};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

/// Why a transaction is not proven.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// The transaction has no content, or it is confirmed but has no proof.
    #[error("the node returned no proof of the transaction")]
    Missing,
    /// The content has a different id.
    #[error("the transaction's content has id {got}, not {expected}")]
    Id {
        /// The requested id.
        expected: String,
        /// The id of the content.
        got: String,
    },
    /// The proof belongs to another leaf.
    #[error("the proof is for leaf {got}, but the transaction has leaf {expected}")]
    Leaf {
        /// The leaf of the content.
        expected: Bytes<32>,
        /// The leaf of the proof.
        got: Bytes<32>,
    },
    /// The proof does not lead to the block's root.
    #[error("the Merkle proof does not lead to the block's root {root}")]
    Root {
        /// The root.
        root: Bytes<32>,
    },
}

/// A transaction whose content matches its id.
#[derive(Clone, Debug)]
pub(crate) struct Verified {
    pub(crate) info: TransactionInfo,
    /// The root to which its Merkle proof leads, if it is confirmed.
    pub(crate) root: Option<Bytes<32>>,
}

impl ReachablePeer {
    /// Requests a transaction and checks its id and content. If it is confirmed, its Merkle proof
    /// is checked against the block's root.
    pub(crate) async fn verified_transaction(&self, id: TxId) -> Result<Verified, LocalnetError> {
        let info = self.client.transaction(id).await.map_err(|error| self.error(error))?;
        if info.id != id {
            let what = format!("{} returned transaction {} instead of {id}", self.name, info.id);
            return Err(LocalnetError::Check { what });
        }
        let root = match info.block {
            Some(block) if info.status == TransactionStatus::Confirmed => Some(
                self.merkle_root(BlockRef::Id(block)).await.map_err(|error| self.error(error))?,
            ),
            _ => None,
        };
        check(&info, self.status.chain.id, root)
            .map_err(|error| LocalnetError::Check { what: error.to_string() })?;
        Ok(Verified { info, root })
    }

    async fn merkle_root(&self, block: BlockRef) -> Result<Bytes<32>, ClientError> {
        match self.client.headers(block).await?.first() {
            Some(header) => Ok(header.root),
            // The node answers for the block with the reason why it has no header.
            None => Ok(self.client.block_summary(block).await?.root),
        }
    }
}

/// Checks that a transaction's content matches its id. With `root`, also checks the proof that the
/// transaction is in the block with this Merkle root.
pub fn check(
    info: &TransactionInfo,
    chain: ChainId,
    root: Option<Bytes<32>>,
) -> Result<(), ProofError> {
    let (id, leaf) = match (&info.payment, &info.coinbase) {
        (Some(payment), _) => {
            let tx = rebuild(payment, chain);
            (tx.id(), tx.leaf())
        }
        (None, Some(coinbase)) => {
            let coinbase = rebuild_coinbase(coinbase, chain);
            (coinbase.id(), coinbase.leaf())
        }
        (None, None) => return Err(ProofError::Missing),
    };
    if id != info.id {
        return Err(ProofError::Id { expected: info.id.to_string(), got: id.to_string() });
    }
    let Some(root) = root else { return Ok(()) };
    let proof = info.proof.as_ref().ok_or(ProofError::Missing)?;
    if proof.leaf != leaf {
        return Err(ProofError::Leaf { expected: leaf, got: proof.leaf });
    }
    let path = merkle::Proof {
        index: proof.index,
        leaves: proof.leaves,
        siblings: proof.siblings.clone(),
    };
    if path.verify(&leaf, &root) { Ok(()) } else { Err(ProofError::Root { root }) }
}

/// Rebuilds a transaction from its JSON.
pub fn rebuild(payment: &PaymentInfo, chain: ChainId) -> Tx {
    let inputs = payment.inputs.iter().map(|input| TxInput {
        coin: OutPoint { tx: input.coin.tx, index: input.coin.index },
        key: input.key,
        signature: input.signature,
    });
    Tx::from(Payment { chain, inputs: inputs.collect(), outputs: outputs(&payment.outputs) })
}

fn rebuild_coinbase(coinbase: &CoinbaseInfo, chain: ChainId) -> Coinbase {
    Coinbase {
        chain,
        height: coinbase.height,
        extra: coinbase.extra,
        outputs: outputs(&coinbase.outputs),
    }
}

fn outputs(infos: &[OutputInfo]) -> Vec<Output> {
    infos
        .iter()
        .map(|output| Output { amount: output.amount, to: output.to, kind: output.kind })
        .collect()
}

#[cfg(test)]
mod tests {
    use synod_ledger::{Address, Amount, Height};
    use synod_node::api::types::{ProofInfo, TransactionStatus};

    use super::*;

    fn coinbase(extra: u64) -> Coinbase {
        let to = Address(Bytes([3; 20]));
        let outputs = vec![Output::plain(Amount(5), to)];
        Coinbase { chain: ChainId::default(), height: Height(1), extra, outputs }
    }

    /// The second of three coinbases in one tree, and the tree's root.
    fn proven() -> (TransactionInfo, Bytes<32>) {
        let leaves: Vec<Bytes<32>> = (0..3).map(|extra| coinbase(extra).leaf()).collect();
        let proof = merkle::Proof::new(&leaves, 1);
        let second = coinbase(1);
        let info = CoinbaseInfo {
            id: second.id(),
            height: second.height,
            extra: second.extra,
            extra_text: second.extra.to_string(),
            outputs: second
                .outputs
                .iter()
                .map(|output| OutputInfo {
                    amount: output.amount,
                    to: output.to,
                    kind: output.kind,
                })
                .collect(),
        };
        let proof = ProofInfo { index: 1, leaves: 3, siblings: proof.siblings, leaf: leaves[1] };
        let info = TransactionInfo {
            id: second.id(),
            status: TransactionStatus::Confirmed,
            outcome: synod_node::api::types::TransactionOutcome::Confirmed,
            confirmations: 1,
            is_final: false,
            decided: false,
            replies: None,
            block: None,
            height: None,
            index: Some(1),
            proof: Some(proof),
            payment: None,
            coinbase: Some(info),
            fee: None,
            bytes: 0,
            taken_back: Vec::new(),
            conflicts: Vec::new(),
            conflicts_with: None,
            conflicted_parent: None,
        };
        (info, merkle::root(&leaves))
    }

    #[test]
    fn a_valid_proof_is_accepted() {
        let (info, root) = proven();
        assert_eq!(check(&info, ChainId::default(), Some(root)), Ok(()));
        assert_eq!(
            check(&info, ChainId::default(), None),
            Ok(()),
            "a pending transaction must not need a proof"
        );
    }

    #[test]
    fn a_wrong_root_leaf_content_or_chain_is_detected() {
        let (info, root) = proven();
        let chain = ChainId::default();
        let other = Bytes([9; 32]);
        assert_eq!(check(&info, chain, Some(other)), Err(ProofError::Root { root: other }));
        let mut changed = info.clone();
        changed.proof.as_mut().expect("the transaction has a proof").leaf = other;
        assert!(matches!(check(&changed, chain, Some(root)), Err(ProofError::Leaf { .. })));
        let mut changed = info.clone();
        changed.coinbase.as_mut().expect("the transaction is a coinbase").outputs[0].amount =
            Amount(6);
        assert!(matches!(check(&changed, chain, Some(root)), Err(ProofError::Id { .. })));
        let mut changed = info.clone();
        changed.proof = None;
        assert_eq!(check(&changed, chain, Some(root)), Err(ProofError::Missing));
        assert!(check(&info, ChainId(Bytes([1; 8])), Some(root)).is_err());
    }
}
