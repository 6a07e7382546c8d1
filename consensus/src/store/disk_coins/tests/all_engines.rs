//! Random inputs for two replicas, one with its UTXOs in memory and one with its UTXOs on a disk
//! that answers late and in any order. Both must have the same chain, UTXOs, transactions and
//! evidence in the end, for all engines.

use core::time::Duration;
use std::println;
use std::string::String;
use std::sync::Arc;
use std::vec::Vec;

use synod_ledger::{Block, Certificate, Coin, OutPoint, OutputKind, Tx, TxId, U256};
use synod_machine::{Rng, wire};

use super::{assert_at_tip, payment, small_params};
use crate::pbft::tests::validators::{self, identity, rules, validator_key};
use crate::pbft::{self, Order, PrePrepare, Signed, View};
use crate::pos::tests::staking;
use crate::testing::test_peer::{P1, TestReplica};
use crate::testing::{
    Branch, USERS, address, chain, claim_with_work, headers, key, output_coin, pay,
};
use crate::{Chain, Message, Params, Record, Timer, TxStatus};

/// Both replicas, and everything that they were given.
struct Pair {
    chain: Arc<Chain>,
    in_memory: TestReplica,
    on_disk: TestReplica,
    blocks: Vec<Block>,
    submitted: Vec<Tx>,
    gossiped: Vec<Tx>,
    /// UTXOs of the genesis that no transaction spends, with their owners.
    coins: Vec<(u8, (OutPoint, Coin))>,
}

fn all_params(chain: &Arc<Chain>) -> Params {
    Params { signer: chain.pos().map(|_| key(3)), ..small_params(chain) }
}

impl Pair {
    fn new(chain: &Arc<Chain>) -> Self {
        let disk = Record::first_snapshot(chain).into_iter().collect();
        let coins_of =
            |user| chain.state().coins_of(&address(user)).into_iter().map(move |coin| (user, coin));
        let is_plain =
            |(_, (_, coin)): &(u8, (OutPoint, Coin))| coin.output.kind == OutputKind::Plain;
        Self {
            chain: chain.clone(),
            in_memory: TestReplica::new(all_params(chain)),
            on_disk: TestReplica::restored(all_params(chain), disk),
            blocks: Vec::new(),
            submitted: Vec::new(),
            gossiped: Vec::new(),
            coins: (1..=USERS).flat_map(coins_of).filter(is_plain).collect(),
        }
    }

    fn payment(&mut self, rng: &mut Rng) -> (u8, Tx) {
        let index = rng.below(self.coins.len() as u64) as usize;
        let (user, coin) = self.coins.swap_remove(index);
        (user, pay(&self.chain, user, coin, 2, 10))
    }

    fn deliver(&mut self, block: &Block) {
        for node in [&mut self.in_memory, &mut self.on_disk] {
            // Decoded as from another process: without the results of connecting it, which are
            // values in memory.
            let block = wire::decode(&wire::encode(block)).expect("a block can be decoded");
            node.gossip_block(P1, &block);
        }
        self.in_memory.answer_loads();
    }

    /// Answers some reads of the disk, in any order.
    fn answer_some(&mut self, rng: &mut Rng) {
        for _ in 0..rng.below(8) {
            rng.shuffle(&mut self.on_disk.pending_loads);
            if !self.on_disk.pending_loads.is_empty() {
                self.on_disk.answer_load();
            }
        }
    }

    fn restart(&mut self) {
        for node in [&mut self.in_memory, &mut self.on_disk] {
            *node = TestReplica::restored(all_params(&self.chain), node.disk.clone());
        }
        self.in_memory.answer_loads();
    }

    /// Gives everything again to both replicas, because a replica may ignore what it gets while it
    /// reads its disk. Neither takes blocks of stake from a long branch before it has requested
    /// them.
    fn finish(&mut self, best: &[Block]) {
        self.on_disk.answer_loads();
        if self.chain.pos().is_some()
            && let Some(last) = best.last()
        {
            for node in [&mut self.in_memory, &mut self.on_disk] {
                node.connect(P1);
                node.receive(P1, claim_with_work(last, U256::from(256 * last.height().0)));
                node.receive(P1, headers(best));
            }
        }
        for block in self.blocks.clone() {
            self.deliver(&block);
            self.on_disk.answer_loads();
        }
        for node in [&mut self.in_memory, &mut self.on_disk] {
            for tx in &self.submitted {
                node.submit(tx);
                node.answer_loads();
            }
            for tx in &self.gossiped {
                node.gossip_payment(P1, tx);
                node.answer_loads();
            }
        }
    }

    fn assert_equal(&self, best: &Branch) {
        let describe = |node: &TestReplica| {
            let mut payments: Vec<TxId> = node.peer.mempool().ids().collect();
            payments.sort_unstable();
            let status = self.submitted.iter().map(|tx| node.peer.tx_status(&tx.id()));
            let status: Vec<Option<TxStatus>> = status.collect();
            (node.peer.tip(), payments, status, node.peer.offences().cloned().collect::<Vec<_>>())
        };
        assert_eq!(describe(&self.on_disk), describe(&self.in_memory));
        assert!(*self.in_memory.peer.state() == best.state);
        assert_at_tip(&self.on_disk, best);
    }
}

/// Plays random steps on a chain. Only chains without validators have a second branch.
fn play(chain: &Arc<Chain>, seed: u64) {
    let mut rng = Rng::new(seed, 0, "coins on disk");
    let mut pair = Pair::new(chain);
    let [mut main, mut side] = [Branch::new(chain), Branch::new(chain).fork(1)];
    let mut main_blocks = Vec::new();
    for _ in 0..24 {
        match rng.below(8) {
            0..4 => {
                let is_side = chain.pbft().is_none() && rng.below(3) == 0;
                let branch = if is_side { &mut side } else { &mut main };
                let mut payments = Vec::new();
                for _ in 0..rng.below(3) {
                    let (user, first) = pair.payment(&mut rng);
                    // Spends the change in the same block.
                    let second = pay(chain, user, output_coin(&first, 1, &branch.state), 3, 10);
                    payments.extend([first, second]);
                }
                let block = branch.append(&payments);
                pair.deliver(&block);
                main_blocks.extend(Some(block.clone()).filter(|_| !is_side));
                pair.blocks.push(block);
                pair.gossiped.extend(payments);
            }
            4 => {
                let (_, tx) = pair.payment(&mut rng);
                pair.in_memory.submit(&tx);
                pair.on_disk.submit(&tx);
                pair.submitted.push(tx);
            }
            5 => {
                // Both replicas must have accepted a transaction before it is confirmed, or only
                // one knows its status.
                pair.on_disk.answer_loads();
                let nodes = [&pair.in_memory, &pair.on_disk];
                let is_open =
                    |tx: &&Tx| nodes.iter().all(|node| node.peer.mempool().contains(&tx.id()));
                let open = pair.submitted.iter().filter(is_open);
                let mut open = open.filter(|tx| main.state.coin(&tx.inputs[0].coin).is_some());
                if let Some(tx) = open.next().cloned() {
                    let block = main.append(&[tx]);
                    pair.deliver(&block);
                    main_blocks.push(block.clone());
                    pair.blocks.push(block);
                    pair.on_disk.answer_loads();
                }
            }
            6 => pair.answer_some(&mut rng),
            _ => pair.restart(),
        }
    }
    while main.state.height() <= side.state.height() {
        main_blocks.push(main.append(&[]));
        pair.blocks.extend(main_blocks.last().cloned());
    }
    pair.finish(&main_blocks);
    pair.assert_equal(&main);
    pair.restart();
    pair.finish(&main_blocks);
    pair.assert_equal(&main);
    if chain.pos().is_some() {
        let heights = [&mut pair.in_memory, &mut pair.on_disk].map(|node| {
            node.wait(Duration::from_secs(5));
            node.fire(Timer::Mint);
            node.answer_loads();
            node.peer.state().height()
        });
        assert_eq!(heights, [main.state.height().next(); 2], "both must mint a block");
    }
}

#[test]
fn a_replica_with_its_coins_on_disk_behaves_like_one_that_has_them_in_memory() {
    for (name, chain) in
        [("work", chain()), ("stake", staking::chain(true)), ("votes", validators::chain())]
    {
        for seed in 0..40 {
            println!("{name}, seed {seed}");
            play(&chain, seed);
        }
    }
}

#[test]
fn a_validator_reads_the_coins_of_a_proposal_before_it_votes() {
    let chain = validators::chain();
    let params = Params { signer: Some(validator_key(1)), ..small_params(&chain) };
    let mut node =
        TestReplica::restored(params, Record::first_snapshot(&chain).into_iter().collect());
    node.connect(P1);
    node.authenticate(P1, validator_key(0).public());
    let proposal = Branch::new(&chain).changed_block(&[payment(&chain, 0)], |_, _| {});
    let proposal = proposal.with_certificate(Certificate::none());
    let height = proposal.height();
    let id = proposal.id();
    let parent = proposal.header().parent;
    let order = PrePrepare(Order { view: View(0), height, id, parent });
    let order = Signed::new(&rules(&chain), &identity(0), order);
    let effects =
        node.receive(P1, Message::Agreement(pbft::Message::PrePrepare { order, proposal }));
    let is_vote = |text: &String| text.ends_with(": prepare");
    assert!(effects.iter().any(|text| text.starts_with("load 82")), "{effects:?}");
    assert!(!effects.iter().any(is_vote), "{effects:?}");
    assert!(node.answer_load().iter().any(is_vote));
}
