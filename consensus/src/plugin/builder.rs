//! Blocks that every validator derives alike from an agreed list of transactions. Nothing here
//! depends on a replica's mempool or clock.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::Serialize;
use synod_ledger::{
    Amount, Block, Certificate, Coin, CoinView, ConnectedBlock, IdMap, OutPoint, Seal, Signatures,
    State, Tx, check_payment,
};
use synod_machine::{Time, wire};

use crate::chain::Selected;
use crate::contract::block_template::coinbase;
use crate::contract::plugin_state::Output;
use crate::contract::{BlockTemplate, Context, Request};
use crate::interface::EngineEvent;
use crate::validators::ValidatorId;

/// A block without a certificate, and the UTXOs after it.
#[derive(Clone, Debug)]
pub struct Executed {
    block: Block,
    connected: Arc<ConnectedBlock>,
}

/// The transactions of a list that go into the next block.
#[derive(Debug)]
pub struct Selection {
    parent: Option<Executed>,
    selected: Arc<Selected>,
}

/// What validators must agree on for a block, besides its transactions and its seal.
#[derive(Clone, Copy, Debug)]
pub struct Stamp {
    maker: ValidatorId,
    time: Time,
    extra: u64,
}

impl Executed {
    /// The block.
    pub const fn block(&self) -> &Block {
        &self.block
    }
}

impl Selection {
    /// Whether no transaction of the list is valid.
    pub fn is_empty(&self) -> bool {
        self.selected.payments.is_empty()
    }

    /// How many transactions at the beginning of the list are selected or dropped. The others did
    /// not fit.
    pub fn examined(&self) -> usize {
        self.selected.examined
    }
}

impl Stamp {
    /// The `maker` gets the reward, and `extra` is the coinbase's. A `time` that is too early for
    /// the parent is raised.
    pub const fn new(maker: ValidatorId, time: Time, extra: u64) -> Self {
        Self { maker, time, extra }
    }
}

impl Context<'_> {
    /// Selects the transactions that are valid one after the other, until a block is full. The
    /// block follows `parent`, which must descend from the tip, or else the tip. Returns `None`
    /// while UTXOs are read from disk: ask again at the next
    /// [`StepDone`](crate::engine::ChainEvent::StepDone).
    pub fn select(&mut self, parent: Option<&Executed>, payments: &[Tx]) -> Option<Selection> {
        let state = self.state_after(parent);
        // With UTXOs on disk, each validator must read its own.
        let shared = self.chain().selections().filter(|_| state.snapshot().is_none());
        let selected = shared.and_then(|it| it.get(state.tip(), payments)).or_else(|| {
            let selected = Arc::new(self.select_valid(&state, payments)?);
            if let Some(shared) = shared {
                shared.insert(state.tip(), payments, selected.clone());
            }
            Some(selected)
        })?;
        Some(Selection { parent: parent.cloned(), selected })
    }

    /// Makes and executes the block of a selection from the same event. The host learns that it is
    /// decided. Once it has a certificate, [add](Self::add_block) it.
    pub fn execute(
        &mut self,
        selection: Selection,
        stamp: Stamp,
        seal: &impl Serialize,
    ) -> Executed {
        let Selection { parent, selected } = selection;
        let rules = self.chain().rules();
        let state = self.state_after(parent.as_ref());
        let parent =
            parent.as_ref().map_or(self.tip().shared_header(), |it| it.block.shared_header());
        let maker = self.chain().genesis().engine.validators().get(usize::from(stamp.maker.0));
        let to = maker.map(|maker| maker.key.address());
        let coinbase = coinbase(rules, parent.height.next(), selected.fees, to, stamp.extra);
        let time = stamp.time.max(self.earliest_time_after(parent));
        let seal = Seal::Other { data: wire::encode(seal), certificate: Certificate::none() };
        let is_same = |known: &&Block| {
            let header = known.header();
            header.time == time && header.seal == seal && *known.coinbase() == coinbase
        };
        let known = selected.block.get().filter(is_same).cloned();
        let block = known.unwrap_or_else(|| {
            let payments = selected.payments.clone();
            BlockTemplate::new(parent, time, coinbase, payments, Vec::new(), seal).into_block()
        });
        selected.block.get_or_init(|| Box::new(block.clone()));
        let connected = block.connect(&state, rules, Signatures::Check);
        self.costs.add_payments(&block, self.pool.mempool());
        let event = EngineEvent::Decided(block.id());
        self.validator_mut().outputs.push(Output::Emit(event));
        Executed { block, connected: connected.expect("only valid transactions are selected") }
    }

    fn select_valid(&mut self, state: &State, payments: &[Tx]) -> Option<Selected> {
        let rules = self.chain().rules();
        let height = state.height().next();
        self.pool.mempool().mark_verified(payments);
        self.pool.mempool().check_signatures_ahead(state, rules, payments);
        let mut coins = Overlay { state, changed: IdMap::default() };
        let mut missing = BTreeSet::new();
        let mut room = rules.payload_bytes_max();
        let mut selected = Selected::default();
        for tx in payments {
            missing.extend(tx.inputs.iter().map(|it| it.coin).filter(|it| !coins.is_loaded(it)));
            // Once a UTXO is missing, all transactions pass, only to find the other missing ones.
            let checked = match missing.is_empty() {
                true => check_payment(&coins, rules, tx, height),
                false => Ok(Amount::ZERO),
            };
            if let Ok(fee) = checked {
                let Some(left) = room.checked_sub(tx.len()) else { break };
                room = left;
                coins.apply(tx);
                selected.fees = selected.fees.checked_add(fee).expect("the supply is limited");
                selected.payments.push(tx.clone());
            }
            selected.examined += 1;
        }
        if missing.is_empty() {
            return Some(selected);
        }
        self.requests.push(Request::LoadCoins(missing));
        None
    }

    fn state_after(&self, parent: Option<&Executed>) -> State {
        let mut state = parent.map_or(self.state(), |it| &it.connected.state).clone();
        state.build_on(self.state());
        state
    }
}

/// The UTXOs after a state and some transactions.
struct Overlay<'a> {
    state: &'a State,
    /// `None` for a spent output.
    changed: IdMap<OutPoint, Option<Coin>>,
}

impl Overlay<'_> {
    fn is_loaded(&self, coin: &OutPoint) -> bool {
        self.changed.contains_key(coin) || self.state.is_loaded(coin)
    }

    fn apply(&mut self, tx: &Tx) {
        let height = self.state.height().next();
        self.changed.extend(tx.inputs.iter().map(|input| (input.coin, None)));
        for (outpoint, output) in tx.created_outputs() {
            self.changed.insert(outpoint, Some(Coin { output, height, coinbase: false }));
        }
    }
}

impl CoinView for Overlay<'_> {
    fn coin(&self, outpoint: &OutPoint) -> Option<Coin> {
        self.changed.get(outpoint).copied().unwrap_or_else(|| self.state.coin(outpoint))
    }
}
