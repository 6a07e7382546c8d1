//! A faulty validator: an honest replica whose messages are changed on their way out.

use alloc::vec::Vec;

use synod_ledger::{Block, Certificate, Coinbase, Header, Seal, SharedHeader, Signature};
use synod_machine::{Effect, Input, Out, PeerId, Protocol, Time};

use super::Equivocable;
use super::rewriter::MessageRewriter;
use crate::behaviour::Behaviour;
use crate::chain::Params;
use crate::interface::{Command, Timer, ValidatorTimer};
use crate::message::Message;
use crate::replica::Replica;

/// Blocks of an equivocating primary have the same transactions, but different numbers in the
/// coinbase.
impl Equivocable for Block {
    fn conflicting(&self) -> Self {
        let mut coinbase = Coinbase::clone(self.coinbase());
        coinbase.extra ^= 1;
        let root = Self::root_with_evidence(&coinbase, self.payments(), self.evidence());
        let header = Header { root, ..self.header().clone() };
        Self::with_evidence(header, coinbase, self.payments().to_vec(), self.evidence().to_vec())
    }
}

/// Lets the replica of a validator misbehave. The host passes it the replica's inputs, and gets the
/// changed effects.
#[derive(Debug)]
pub struct FaultyValidator {
    rewriter: MessageRewriter<Block>,
}

impl FaultyValidator {
    /// `None` if a replica with these parameters follows the protocol.
    pub fn new(params: &Params) -> Option<Self> {
        let behaviour = params.behaviour;
        let rules = params.chain.voting_rules().filter(|_| behaviour != Behaviour::Honest)?;
        let rewriter = MessageRewriter::new(behaviour, rules, params.signer.as_ref(), params.extra);
        Some(Self { rewriter })
    }

    /// Starts the replica.
    pub fn start(&mut self, replica: &mut Replica, now: Time, out: &mut Out<Replica>) {
        let mut honest_effects = Out::new();
        replica.start(now, &mut honest_effects);
        self.change_messages(replica, now, &mut honest_effects, out);
    }

    /// Lets the replica handle an input.
    pub fn handle(
        &mut self,
        replica: &mut Replica,
        now: Time,
        input: Input<Replica>,
        out: &mut Out<Replica>,
    ) {
        if let Input::Command(Command::Misbehave(behaviour)) = input {
            self.rewriter.behaviour = behaviour;
        }
        self.on_input(replica, now, &input, out);
        let mut honest_effects = Out::new();
        replica.handle(now, input, &mut honest_effects);
        self.change_messages(replica, now, &mut honest_effects, out);
    }

    /// Sends the messages with which this validator reacts to an input before the honest replica
    /// does.
    fn on_input(
        &mut self,
        replica: &Replica,
        now: Time,
        input: &Input<Replica>,
        out: &mut Out<Replica>,
    ) {
        let Some(agreement) = replica.agreement().filter(|_| replica.violation().is_none()) else {
            return;
        };
        let is_neighbour = |peer: &PeerId| replica.peers().contains(peer);
        let messages = match input {
            Input::Command(Command::Authenticated { peer, key }) if is_neighbour(peer) => {
                if agreement.rules().validators.find(key).is_some() {
                    self.rewriter.add(*peer);
                }
                return;
            }
            Input::Message { from, message: Message::Agreement(message) } if is_neighbour(from) => {
                self.rewriter.on_message(agreement, *from, message)
            }
            Input::Timer(Timer::Agreement(ValidatorTimer::Late)) => self.rewriter.take_due(now),
            Input::PeerDown(peer) => return self.rewriter.remove(*peer),
            Input::Command(_) | Input::Message { .. } | Input::PeerUp(_) | Input::Timer(_) => {
                return;
            }
        };
        for (to, message) in messages {
            out.broadcast(to, Message::Agreement(message));
        }
    }

    fn change_messages(
        &mut self,
        replica: &Replica,
        now: Time,
        honest_effects: &mut Out<Replica>,
        out: &mut Out<Replica>,
    ) {
        for effect in honest_effects.drain() {
            match effect {
                Effect::Broadcast { to, message } => self.send(replica, now, to, message, out),
                Effect::Send { to, message } => {
                    self.send(replica, now, Vec::from([to]), message, out)
                }
                other => out.add(other),
            }
        }
        // After a safety violation, nobody would take the delayed messages, and the timer would be
        // due for ever.
        if let Some(at) = self.rewriter.next_due().filter(|_| replica.violation().is_none()) {
            out.set(Timer::Agreement(ValidatorTimer::Late), at);
        }
    }

    fn send(
        &mut self,
        replica: &Replica,
        now: Time,
        to: Vec<PeerId>,
        message: Message,
        out: &mut Out<Replica>,
    ) {
        let is_lying_donor = self.rewriter.behaviour == Behaviour::LyingDonor;
        match (message, replica.agreement()) {
            (Message::Agreement(message), Some(agreement)) => {
                for (to, message) in self.rewriter.rewrite(now, agreement, to, message) {
                    out.broadcast(to, Message::Agreement(message));
                }
            }
            (Message::Block(block), _) if is_lying_donor => {
                out.broadcast(to, corrupt_block(&block))
            }
            (Message::Headers(headers), _) if is_lying_donor => {
                out.broadcast(to, corrupt_headers(headers))
            }
            (message, _) => out.broadcast(to, message),
        }
    }
}

/// The answer of a Byzantine donor instead of a block. The block's id selects one of three faults:
/// the certificate has an invalid vote, the body does not belong to the header, or the validator
/// claims not to have the block. None of them misleads the receiver: it checks certificates and
/// Merkle roots, and asks another peer for what it still needs.
fn corrupt_block(block: &Block) -> Message {
    let mut header = block.header().clone();
    let mut coinbase = block.coinbase().clone();
    match block.id().0.0[31] % 3 {
        0 => header.seal = corrupt_certificate(&header.seal),
        1 => coinbase.extra ^= 1,
        _ => return Message::Missing(Vec::from([block.id()])),
    }
    Message::Block(Block::with_evidence(
        header,
        coinbase,
        block.payments().to_vec(),
        block.evidence().to_vec(),
    ))
}

/// The answer of a Byzantine donor instead of headers. In half of the cases, the last header has an
/// invalid vote.
fn corrupt_headers(mut headers: Vec<SharedHeader>) -> Message {
    if let Some(last) = headers.last_mut()
        && last.id().0.0[30].is_multiple_of(2)
    {
        *last = Header { seal: corrupt_certificate(&last.seal), ..Header::clone(last) }.into();
    }
    Message::Headers(headers)
}

/// The same seal, but with an invalid signature in its certificate.
fn corrupt_certificate(seal: &Seal) -> Seal {
    let Seal::Agreed { certificate } = seal else { return seal.clone() };
    let mut votes = certificate.votes().to_vec();
    if let Some((_, signature)) = votes.last_mut() {
        *signature = Signature::NONE;
    }
    Seal::Agreed { certificate: Certificate::new(certificate.view(), votes) }
}
