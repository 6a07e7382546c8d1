//! Changes the messages of an honest validator according to its [`Behaviour`].

use alloc::collections::{BTreeSet, VecDeque};
use alloc::vec;
use alloc::vec::Vec;

use synod_ledger::{BlockId, Certificate, SecretKey, Signature};
use synod_machine::{PeerId, Rng, Time};

use super::Equivocable;
use crate::behaviour::Behaviour;
use crate::pbft::{
    Agreement, Commit, Message, NewView, Order, PrePrepare, Prepare, Signed, Statement, ViewChange,
    VotingRules, choose_orders,
};
use crate::validators::{ValidatorId, ValidatorIdentity};

/// The maximum number of messages that a replayer remembers, and of votes that a colluder
/// remembers.
const ARCHIVE_MAX: usize = 64;
/// The maximum number of proposals that a slow primary holds back. An honest validator never has
/// that many in flight.
const DELAYED_MAX: usize = 256;

/// Messages to send, each with its receivers.
pub(super) type Outgoing<P> = Vec<(Vec<PeerId>, Message<P>)>;

/// The state of a faulty validator.
#[derive(Debug)]
pub(super) struct MessageRewriter<P> {
    pub(super) behaviour: Behaviour,
    rules: VotingRules,
    identity: Option<ValidatorIdentity>,
    rng: Rng,
    /// Old messages for a replayer.
    archive: VecDeque<Message<P>>,
    /// The proposals that a slow primary holds back.
    delayed: VecDeque<DelayedProposal<P>>,
    /// The connected peers that are validators.
    peers: BTreeSet<PeerId>,
    /// The assignments for which a colluder has voted, each with the peer that got the votes.
    voted: BTreeSet<(Order, PeerId)>,
}

#[derive(Debug)]
struct DelayedProposal<P> {
    send_at: Time,
    to: Vec<PeerId>,
    message: Message<P>,
}

impl<P: Equivocable> MessageRewriter<P> {
    /// `seed` determines random choices, such as which messages to repeat.
    pub(super) fn new(
        behaviour: Behaviour,
        rules: VotingRules,
        secret: Option<&SecretKey>,
        seed: u64,
    ) -> Self {
        Self {
            behaviour,
            identity: secret
                .and_then(|secret| ValidatorIdentity::from_secret(secret, &rules.validators)),
            rules,
            rng: Rng::new(seed, 0, "adversary"),
            archive: VecDeque::new(),
            delayed: VecDeque::new(),
            peers: BTreeSet::new(),
            voted: BTreeSet::new(),
        }
    }

    /// Adds a connected validator.
    pub(super) fn add(&mut self, peer: PeerId) {
        self.peers.insert(peer);
    }

    /// Removes a peer whose connection closed.
    pub(super) fn remove(&mut self, peer: PeerId) {
        self.peers.remove(&peer);
    }

    /// When the next delayed proposal must be sent.
    pub(super) fn next_due(&self) -> Option<Time> {
        self.delayed.front().map(|delayed| delayed.send_at)
    }

    /// Removes and returns the delayed proposals that are due.
    pub(super) fn take_due(&mut self, now: Time) -> Outgoing<P> {
        let count = self.delayed.iter().take_while(|delayed| delayed.send_at <= now).count();
        self.delayed.drain(..count).map(|delayed| (delayed.to, delayed.message)).collect()
    }

    /// Returns the messages to send instead of `message`.
    pub(super) fn rewrite(
        &mut self,
        now: Time,
        honest: &Agreement<P>,
        to: Vec<PeerId>,
        message: Message<P>,
    ) -> Outgoing<P> {
        let is_proposal = matches!(message, Message::PrePrepare { .. });
        match self.behaviour {
            Behaviour::Slow(delay) if is_proposal && self.delayed.len() < DELAYED_MAX => {
                self.delayed.push_back(DelayedProposal { send_at: now + delay, to, message });
                Vec::new()
            }
            Behaviour::Honest | Behaviour::Other(_) | Behaviour::Slow(_) => vec![(to, message)],
            Behaviour::Silent => Vec::new(),
            Behaviour::Selective => {
                let middle = self.peers.iter().nth(self.peers.len() / 2).copied();
                let first_half =
                    to.into_iter().filter(|peer| middle.is_none_or(|middle| *peer < middle));
                vec![(first_half.collect(), message)]
            }
            Behaviour::Replayer => {
                self.archive_message(&message);
                let mut outgoing = vec![(to.clone(), message)];
                outgoing.extend(self.pick_archived().map(|old| (to, old)));
                outgoing
            }
            Behaviour::Forger => {
                let forged = self.forge(&message);
                let mut outgoing = vec![(to.clone(), message)];
                outgoing.extend(forged.map(|forged| (to, forged)));
                outgoing
            }
            Behaviour::Equivocator if is_proposal => self.equivocate_proposal(to, message),
            Behaviour::EquivocatingVoter | Behaviour::Equivocator => {
                self.equivocate_vote(to, message)
            }
            Behaviour::Colluder if matches!(message, Message::Prepare(_) | Message::Commit(_)) => {
                Vec::new()
            }
            Behaviour::EquivocatingPrimary | Behaviour::Colluder => {
                self.equivocate_proposal(to, message)
            }
            Behaviour::LyingChanger => self.equivocate_view_change(honest, to, message),
            Behaviour::LyingDonor => vec![(to, corrupt_transfer(message))],
        }
    }

    /// Returns the messages to send in response to `message`, besides the honest validator's
    /// response.
    pub(super) fn on_message(
        &mut self,
        honest: &Agreement<P>,
        from: PeerId,
        message: &Message<P>,
    ) -> Outgoing<P> {
        if let (Behaviour::Colluder, Message::Prepare(prepare)) = (self.behaviour, message) {
            return self.vote_with(from, prepare.body().0);
        }
        if let (Behaviour::LyingChanger, Message::ViewChange(change)) = (self.behaviour, message) {
            return self.equivocate_new_view(honest, change.body());
        }
        if self.behaviour == Behaviour::Replayer {
            self.archive_message(message);
        }
        Vec::new()
    }

    /// Signs a statement with the validator's own key.
    fn sign<T: Statement>(&self, body: T) -> Option<Signed<T>> {
        self.identity.as_ref().map(|identity| Signed::new(&self.rules, identity, body))
    }

    fn archive_message(&mut self, message: &Message<P>) {
        if self.archive.len() == ARCHIVE_MAX {
            let position = self.rng.below(ARCHIVE_MAX as u64) as usize;
            self.archive.remove(position);
        }
        self.archive.push_back(message.clone());
    }

    fn pick_archived(&mut self) -> Option<Message<P>> {
        let position = self.rng.below(self.archive.len().max(1) as u64) as usize;
        self.archive.get(position).cloned()
    }

    /// A copy of the message with one fault, if this kind of message can be forged.
    fn forge(&mut self, message: &Message<P>) -> Option<Message<P>> {
        let other = ValidatorId(self.rng.below(self.rules.validators.count() as u64 + 1) as u8);
        let kind = self.rng.below(3);
        Some(match message {
            Message::Checkpoint(signed) => Message::Checkpoint(corrupt(signed, kind, other)),
            Message::Commit(signed) => Message::Commit(corrupt(signed, kind, other)),
            Message::NewView(signed) => Message::NewView(corrupt(signed, kind, other)),
            Message::PrePrepare { order, proposal } if kind == 2 => {
                Message::PrePrepare { order: order.clone(), proposal: proposal.conflicting() }
            }
            Message::PrePrepare { order, proposal } => Message::PrePrepare {
                order: corrupt(order, kind, other),
                proposal: proposal.clone(),
            },
            Message::Prepare(signed) => Message::Prepare(corrupt(signed, kind, other)),
            Message::ViewChange(signed) => Message::ViewChange(corrupt(signed, kind, other)),
            Message::Decided { base, proposal } => {
                let mut base = base.clone();
                base.id.0.0[0] ^= 1;
                Message::Decided { base, proposal: proposal.clone() }
            }
            Message::Fetch { .. }
            | Message::Mark(_)
            | Message::Proposal(_)
            | Message::Recall { .. }
            | Message::RecoveryPoint(_)
            | Message::Status(_) => return None,
        })
    }

    /// Sends a vote to half of the receivers, and a vote for a block that does not exist to the
    /// others.
    fn equivocate_vote(&self, to: Vec<PeerId>, message: Message<P>) -> Outgoing<P> {
        let conflicting = if let Message::Prepare(prepare) = &message {
            let order = prepare.body().0;
            self.sign(Prepare(Order { id: fake_id(order.id), ..order })).map(Message::Prepare)
        } else if let Message::Commit(commit) = &message {
            self.sign(Commit { id: fake_id(commit.body().id), ..*commit.body() })
                .map(Message::Commit)
        } else {
            None
        };
        send_alternating(to, message, conflicting)
    }

    /// Sends a proposal to half of the receivers, and a conflicting proposal to the others.
    fn equivocate_proposal(&mut self, mut to: Vec<PeerId>, message: Message<P>) -> Outgoing<P> {
        let Message::PrePrepare { order, proposal } = &message else { return vec![(to, message)] };
        let conflicting = proposal.conflicting();
        let order = Order { id: conflicting.id(), ..order.body().0 };
        let Some(pre_prepare) = self.sign(PrePrepare(order)) else { return Vec::new() };
        // The halves change with each height. Otherwise all other faulty validators might always be
        // in the same half.
        let offset = order.height.0 % to.len().max(1) as u64;
        to.rotate_left(offset as usize);
        let conflicting = Message::PrePrepare { order: pre_prepare, proposal: conflicting };
        let mut outgoing = send_alternating(to, message, Some(conflicting));
        if self.behaviour != Behaviour::Colluder {
            let Order { view, height, id, .. } = order;
            let commit = self.sign(Commit { view, height, id });
            outgoing.extend(commit.map(|commit| (self.all_peers(), Message::Commit(commit))));
        }
        outgoing
    }

    /// Votes for the proposal that a peer has prepared. Only that peer gets the votes.
    fn vote_with(&mut self, peer: PeerId, order: Order) -> Outgoing<P> {
        if self.voted.len() == ARCHIVE_MAX {
            self.voted.pop_first();
        }
        if !self.voted.insert((order, peer)) {
            return Vec::new();
        }
        let Order { view, height, id, .. } = order;
        let is_primary =
            self.identity.as_ref().is_some_and(|own| own.id == self.rules.validators.primary(view));
        let prepare = self.sign(Prepare(order)).filter(|_| !is_primary).map(Message::Prepare);
        let commit = self.sign(Commit { view, height, id }).map(Message::Commit);
        prepare.into_iter().chain(commit).map(|vote| (vec![peer], vote)).collect()
    }

    /// Removes the prepared certificates from view changes for half of the receivers. Also starts
    /// view changes without need.
    fn equivocate_view_change(
        &self,
        honest: &Agreement<P>,
        to: Vec<PeerId>,
        message: Message<P>,
    ) -> Outgoing<P> {
        if let Message::ViewChange(change) = &message {
            let empty = ViewChange { prepared: Vec::new(), ..change.body().clone() };
            return send_alternating(to, message, self.sign(empty).map(Message::ViewChange));
        }
        if matches!(message, Message::NewView(_)) && to.len() > 1 {
            return Vec::new(); // `equivocate_new_view` sends it instead.
        }
        let Message::Commit(commit) = &message else { return vec![(to, message)] };
        // A view change is most harmful just after a proposal was prepared.
        let view = commit.body().view.next();
        let base = honest.decided().clone();
        let early =
            self.sign(ViewChange { view, base, prepared: Vec::new() }).map(Message::ViewChange);
        let mut outgoing = vec![(to.clone(), message)];
        outgoing.extend(early.map(|change| (to, change)));
        outgoing
    }

    /// Sends two new-view messages if this validator has started the view of `received` as its
    /// primary. In the second message, its own view change has no prepared certificates, which is
    /// valid, too.
    fn equivocate_new_view(&mut self, honest: &Agreement<P>, received: &ViewChange) -> Outgoing<P> {
        let Some(own_id) = self.identity.as_ref().map(|own| own.id) else { return Vec::new() };
        if self.rules.validators.primary(received.view) != own_id || honest.view() < received.view {
            return Vec::new();
        }
        let Some(first) =
            honest.new_view().filter(|new_view| new_view.body().view == received.view)
        else {
            return Vec::new();
        };
        let NewView { view, changes, orders: first_orders } = first.body().clone();
        let own = ViewChange { view, base: honest.decided().clone(), prepared: Vec::new() };
        let replace_own = |change: Signed<ViewChange>| {
            if change.by() == own_id { self.sign(own.clone()) } else { Some(change) }
        };
        let changes: Option<Vec<Signed<ViewChange>>> =
            changes.into_iter().map(replace_own).collect();
        let Some(changes) = changes else { return Vec::new() };
        let orders =
            choose_orders(view, &changes).into_iter().map(|order| self.sign(PrePrepare(order)));
        let Some(orders) = orders.collect::<Option<Vec<_>>>() else { return Vec::new() };
        let is_different = orders != first_orders;
        let second = self
            .sign(NewView { view, changes, orders })
            .filter(|_| is_different)
            .map(Message::NewView);
        send_alternating(self.all_peers(), Message::NewView(first.clone()), second)
    }

    fn all_peers(&self) -> Vec<PeerId> {
        self.peers.iter().copied().collect()
    }
}

/// Makes a decision's certificate invalid, or replaces a requested proposal by a conflicting one.
fn corrupt_transfer<P: Equivocable>(message: Message<P>) -> Message<P> {
    if let Message::Proposal(proposal) = message {
        return Message::Proposal(proposal.conflicting());
    }
    let Message::Decided { mut base, proposal } = message else { return message };
    let votes = base.certificate.votes().iter().map(|(validator, _)| (*validator, Signature::NONE));
    base.certificate = Certificate::new(base.certificate.view(), votes.collect());
    Message::Decided { base, proposal }
}

/// Sends `message` and `conflicting` to the receivers in turn. Without `conflicting`, all receivers
/// get `message`.
fn send_alternating<P>(
    to: Vec<PeerId>,
    message: Message<P>,
    conflicting: Option<Message<P>>,
) -> Outgoing<P> {
    let Some(conflicting) = conflicting else { return vec![(to, message)] };
    let half = |first: usize| to.iter().skip(first).step_by(2).copied().collect();
    vec![(half(0), message), (half(1), conflicting)]
}

/// The id of a block that does not exist.
fn fake_id(mut id: BlockId) -> BlockId {
    id.0.0[31] ^= 0x5a;
    id
}

/// A copy with another author (`kind` 0), without a signature (1), or with a wrong signature (2).
fn corrupt<T: Statement>(signed: &Signed<T>, kind: u64, other: ValidatorId) -> Signed<T> {
    let mut signature = signed.signature();
    match kind {
        0 => Signed::from_parts(signed.body().clone(), other, signature),
        1 => Signed::from_parts(signed.body().clone(), signed.by(), Signature::NONE),
        _ => {
            signature.0.0[7] ^= 1;
            Signed::from_parts(signed.body().clone(), signed.by(), signature)
        }
    }
}
