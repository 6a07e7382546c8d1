//! The chain for a load of bundles, or of transactions of a chosen size.

use std::sync::Arc;

use synod_consensus::Chain;
use synod_ledger::Bundling;

use super::{ChainConfig, LoadConfig, Scenario, ScenarioError, SignatureCosts, SignatureScheme};

/// A run warns if bundles leave more than this share of a full block unused.
const UNUSED_SHARE_MAX: f64 = 0.05;

impl Scenario {
    /// The chain for a seed, with this many UTXOs in a wallet and transactions in a bundle.
    pub(crate) fn draw_chain(
        &self,
        seed: u64,
        coins: u32,
        bundle: u32,
    ) -> Result<Arc<Chain>, ScenarioError> {
        let config = ChainConfig { coins, ..self.chain.clone() };
        let mut chain = config.chain(self.peers, seed).map_err(|it| it.within("chain"))?;
        self.check_room(&chain, bundle)?;
        self.check_certificates()?;
        self.check_signatures()?;
        if let Some(bundling) = self.bundling(bundle) {
            chain = chain.with_bundling(bundling);
        }
        let lies = Vec::from_iter(self.schedule.iter().filter_map(super::Move::lie));
        if !lies.is_empty() {
            chain = chain.with_lies(lies);
        }
        Ok(self.chain.with_signatures(chain))
    }

    /// What each transaction stands for, if the load has bundles or a size.
    pub(crate) fn bundling(&self, bundle: u32) -> Option<Bundling> {
        self.weighed_load().map(|load| Bundling::new(bundle, load.transaction_bytes))
    }

    /// Checks that a bundle fits into a block of the chain.
    pub(super) fn check_room(&self, chain: &Chain, bundle: u32) -> Result<(), ScenarioError> {
        let scheme = self.chain.signatures;
        let of_scheme = if scheme == SignatureScheme::Ed25519 { None } else { self.load.as_ref() };
        let Some(load) = self.weighed_load().or(of_scheme) else { return Ok(()) };
        load.load(&self.stop).map_err(|error| error.within("load"))?;
        let bytes = self.transaction_len(load);
        let Room { transactions, field } = Room::of_block(chain, bytes);
        if transactions == 0 && load.transaction_bytes.is_none() && of_scheme.is_some() {
            let expected = format!(
                "a scheme whose transactions fit into a block; they have up to {bytes} bytes, so \
                 raise `{field}`, or lower `load.inputs`"
            );
            return Err(ScenarioError::field("chain.signatures", expected, scheme.costs().name));
        }
        if transactions == 0 {
            let expected = format!("a size that fits into a block; lower it, or raise `{field}`");
            return Err(ScenarioError::field("load.transaction-bytes", expected, bytes));
        }
        if bundle > transactions {
            let expected = format!("at most the {transactions} transactions that `{field}` allows");
            return Err(ScenarioError::field("load.bundle", expected, bundle));
        }
        Ok(())
    }

    /// The number of transactions in a bundle, as long as no file of rates is read.
    pub(super) fn bundle_size(&self) -> u32 {
        self.load.as_ref().map_or(1, LoadConfig::bundle_size)
    }

    /// Says so if the bundles are too large to fill a block.
    pub(crate) fn bundle_warning(&self, chain: &Chain) -> Option<String> {
        let load = self.weighed_load()?;
        let Room { transactions, field } = Room::of_block(chain, self.transaction_len(load));
        let bundle = chain.bundling().size();
        let unused = transactions % bundle;
        (f64::from(unused) > UNUSED_SHARE_MAX * f64::from(transactions)).then(|| {
            format!(
                "`{field}` allows {transactions} transactions in a proposal, but bundles of {} \
                 fill it with {}; if blocks get full, lower `load.bundle`",
                bundle,
                transactions - unused
            )
        })
    }

    /// The greatest size of the load's transactions, with the scheme's keys and signatures.
    fn transaction_len(&self, load: &LoadConfig) -> u32 {
        let SignatureCosts { key_bytes, signature_bytes, .. } = self.chain.signatures.costs();
        let each = Bundling::NONE.with_signatures(key_bytes, signature_bytes).further_input_bytes();
        load.transaction_bytes.unwrap_or_else(|| load.transaction_len() + load.inputs * each as u32)
    }

    pub(super) fn weighed_load(&self) -> Option<&LoadConfig> {
        self.load.as_ref().filter(|load| load.bundle.is_some() || load.transaction_bytes.is_some())
    }
}

/// The number of transactions that fit into a block, and the field that limits it.
struct Room {
    transactions: u32,
    field: &'static str,
}

impl Room {
    fn of_block(chain: &Chain, transaction_len: u32) -> Self {
        let transactions = chain.rules().payload_bytes_max() as u32 / transaction_len;
        match chain.batch_max() {
            Some(batch_max) if batch_max < transactions => {
                Self { transactions: batch_max, field: "chain.engine.batch-max" }
            }
            Some(_) | None => Self { transactions, field: "chain.block-bytes-max" },
        }
    }
}
