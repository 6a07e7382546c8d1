//! Invalid input to honest validators, some of it signed by a faulty validator. The honest
//! validators keep deciding and refuse each item with a specific reason.

use synod_consensus::pbft::{
    Commit, Decision, Message as Vote, NewView, Order, PrePrepare, Signed, ValidatorId,
    ValidatorIdentity, Validators, View, ViewChange, VotingRules,
};
use synod_consensus::{Message, PbftRule};
use synod_ledger::{
    Address, Amount, Block, BlockId, Certificate, Coinbase, Engine, Header, Height, PaymentBuilder,
    Seal, SecretKey, Signature, Tx, commit_digest,
};
use synod_localnet::description::NodeId;
use synod_localnet::description::settings::Consensus;
use synod_machine::{Bytes, Time, wire};
use synod_node::net::Topic;

use crate::bad_input::{
    Victim, alice, coins, send_invalid_requests, send_malformed_input, submit_invalid_payments,
};
use crate::support::{Net, wait};

const VALIDATORS: usize = 4;
/// The index of the faulty validator. Its node does not run; the attacker uses its key.
const FAULTY: u8 = 3;

/// A network of three running validators, and the key of the fourth, faulty one.
struct Chain {
    victim: Victim,
    rules: VotingRules,
    faulty: ValidatorIdentity,
}

impl Chain {
    async fn new() -> Self {
        let net = Net::create(VALIDATORS, |settings| settings.consensus = Consensus::of("pbft"));
        let config = net.network.config_path(NodeId(usize::from(FAULTY)));
        let key = config.parent().expect("a parent folder").join("data/identity.key");
        let key = synod_node::net::Identity::load_or_create(&key).expect("the peer's key");
        let victim = Victim::start(net, &[0, 1, 2]).await;
        let Engine::Pbft(params) = victim.genesis.engine.clone() else {
            panic!("expected a PBFT chain")
        };
        let validators =
            Validators::new(PbftRule::new(params).validators()).expect("a checked genesis");
        let faulty =
            ValidatorIdentity::from_secret(&SecretKey::from_bytes(*key.secret()), &validators)
                .expect("a validator's key");
        let rules = VotingRules {
            chain: victim.genesis.chain_id(),
            genesis: victim.genesis.block().id(),
            first_height: Height::GENESIS,
            validators,
        };
        assert_eq!(faulty.id, ValidatorId(FAULTY));
        Self { victim, rules, faulty }
    }

    fn signed<T: synod_consensus::pbft::Statement>(&self, body: T) -> Signed<T> {
        Signed::new(&self.rules, &self.faulty, body)
    }

    /// Makes a certificate that has only the faulty validator's vote.
    fn certificate(&self, height: Height, id: BlockId) -> Certificate {
        let vote =
            self.faulty.secret.sign(commit_digest(self.rules.chain, 0, height, id).as_slice());
        Certificate::new(0, vec![(FAULTY, vote)])
    }

    /// Makes a child of the genesis block, without a certificate, and applies `change` to its
    /// header.
    fn proposal(&self, change: impl Fn(&mut Header)) -> Block {
        let chain = self.rules.chain;
        let genesis = self.victim.genesis.block();
        let height = genesis.height().next();
        let coinbase = Coinbase { chain, height, extra: 1, outputs: Vec::new() };
        let root = Block::root_of(&coinbase, &[]);
        let seal = Seal::Agreed { certificate: Certificate::none() };
        let mut header =
            Header { chain, parent: genesis.id(), height, time: Time::from_millis(1), root, seal };
        change(&mut header);
        Block::new(header, coinbase, Vec::new())
    }

    /// Returns invalid votes with the expected reasons.
    fn invalid_votes(&self) -> Vec<(&'static str, Vote<Block>)> {
        let block = self.proposal(|_| {});
        let height = block.height();
        let id = block.id();
        let parent = block.header().parent;
        let order = |view| Order { view, height, id, parent };
        let commit = Commit { view: View(0), height, id };
        // Decisions and new views need a quorum, but here only the faulty validator has signed.
        let undecided = Decision { height, id, certificate: self.certificate(height, id) };
        let genesis = Decision::genesis(self.rules.genesis);
        // The faulty validator is the primary of view 3, but not of view 0.
        let invalid_change =
            ViewChange { view: View(3), base: undecided.clone(), prepared: Vec::new() };
        let valid_change = ViewChange { view: View(3), base: genesis, prepared: Vec::new() };
        let new_view =
            NewView { view: View(3), changes: vec![self.signed(valid_change)], orders: Vec::new() };
        let stranger = Signed::from_parts(commit, ValidatorId(200), Signature::NONE);
        let other_order = Order { id: BlockId(Bytes([8; 32])), ..order(View(3)) };
        vec![
            ("vote_stranger", Vote::Commit(stranger)),
            (
                "vote_signature",
                Vote::Commit(Signed::from_parts(
                    commit,
                    ValidatorId(1),
                    self.signed(commit).signature(),
                )),
            ),
            (
                "vote_primary",
                Vote::PrePrepare {
                    order: self.signed(PrePrepare(order(View(0)))),
                    proposal: block.clone(),
                },
            ),
            (
                "vote_proposal",
                Vote::PrePrepare { order: self.signed(PrePrepare(other_order)), proposal: block },
            ),
            ("vote_certificate", Vote::Decided { base: undecided, proposal: None }),
            ("vote_change", Vote::ViewChange(self.signed(invalid_change))),
            ("vote_new_view", Vote::NewView(self.signed(new_view))),
        ]
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_votes_are_refused_with_specific_reasons() {
    let chain = Chain::new().await;
    for (number, (reason, vote)) in (1..).zip(chain.invalid_votes()) {
        let attacker = chain.victim.attacker(number).await;
        let message = Message::Agreement(vote);
        chain
            .victim
            .repeat_until_rejected(reason, async || attacker.send(message.clone()).await)
            .await;
    }
    check_payment_is_confirmed(&chain.victim).await;
}

/// Sends blocks without a certificate, with the vote of a single validator, and with invalid
/// headers.
#[tokio::test(flavor = "multi_thread")]
async fn blocks_without_a_quorum_are_refused_with_specific_reasons() {
    let chain = Chain::new().await;
    let certified = |block: Block| {
        let certificate = chain.certificate(block.height(), block.id());
        block.with_certificate(certificate)
    };
    let blocks = [
        ("block_seal", chain.proposal(|_| {})),
        ("block_seal", certified(chain.proposal(|_| {}))),
        ("block_root", certified(chain.proposal(|header| header.root.0[0] ^= 1))),
        ("block_height", certified(chain.proposal(|header| header.height = header.height.next()))),
        ("block_time_past", certified(chain.proposal(|header| header.time = Time::ZERO))),
        ("block_foreign_chain", certified(chain.proposal(|header| header.chain.0.0[0] ^= 1))),
    ];
    for (number, (reason, block)) in (1..).zip(blocks) {
        let attacker = chain.victim.attacker(number).await;
        let bytes = wire::encode(&block);
        chain
            .victim
            .repeat_until_rejected(reason, async || {
                attacker.gossip(Topic::Blocks, bytes.clone()).await
            })
            .await;
    }
    check_payment_is_confirmed(&chain.victim).await;
}

/// Validators refuse invalid payments both from the API and in requests from peers.
#[tokio::test(flavor = "multi_thread")]
async fn validators_keep_deciding_after_invalid_messages_and_payments() {
    let chain = Chain::new().await;
    send_malformed_input(&chain.victim).await;
    send_invalid_requests(&chain.victim).await;
    submit_invalid_payments(&chain.victim).await;
    let alice = alice(&chain.victim.net);
    let (outpoint, coin) = *coins(&chain.victim, &alice).last().expect("alice has coins");
    let builder = PaymentBuilder::new(chain.rules.chain).spend(outpoint, coin, &alice);
    let builder = builder.pay(Address(Bytes([9; 20])), Amount(1_000)).fee(Amount(100_000));
    let mut payment =
        synod_ledger::Payment::clone(&builder.build(alice.address()).expect("enough money"));
    payment.inputs[0].signature = alice.sign(b"something else");
    let tx = Tx::from(payment);
    let attacker = chain.victim.attacker(50).await;
    chain
        .victim
        .repeat_until_rejected("tx_signature", async || {
            attacker.send(Message::Request(tx.clone())).await
        })
        .await;
    check_payment_is_confirmed(&chain.victim).await;
}

/// Checks that the validators still confirm a payment.
async fn check_payment_is_confirmed(victim: &Victim) {
    let args = ["tx", "send", "--from", "bob", "--to", "carol", "--amount", "1", "--peer", "peer2"];
    let sent = victim.net.synod_json(&args);
    let id = sent["id"].as_str().expect("an id").parse().expect("a transaction id");
    for index in 0..usize::from(FAULTY) {
        wait("the payment to be confirmed", async || {
            victim.net.client(index).transaction(id).await.is_ok_and(|info| info.confirmations > 0)
        })
        .await;
    }
}
