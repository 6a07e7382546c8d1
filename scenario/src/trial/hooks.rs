//! Answers the calls of the simulator: alarms, events, and what messages and records cost.

use synod_consensus::{Command as ReplicaCommand, PaymentRoute};
use synod_dht::gossip::{self, GossipItem};
use synod_ledger::{Payload, PublicKey, digest};
use synod_machine::{Effect, Input, Key, PeerId, Reject, Wire};
use synod_peer::{Command, Event, Gossip, GossipParams, Message, Params, Peer, Record};
use synod_sim::{Experiment, NetOf, Work};

use super::overlays::OverlayHost;
use super::recorder::check_disk_loss;
use super::{Alarm, Trial, work};

impl Experiment for Trial {
    type Protocol = Peer;
    type Alarm = Alarm;

    /// Those of a full node with plain gossip. The simulator calls [`restore`](Self::restore).
    fn params(&mut self, _: &NetOf<Self>, peer: PeerId) -> Params {
        self.plain_params(peer)
    }

    fn restore(&mut self, net: &NetOf<Self>, peer: PeerId, disk: Vec<(Key, Record)>) -> Peer {
        Peer::assemble(self.parts(net, peer), disk.into_iter())
    }

    fn on_alarm(&mut self, net: &mut NetOf<Self>, alarm: Alarm) {
        if matches!(alarm, Alarm::Client(_) | Alarm::Pay) {
            self.load_samples.on_load(net, &self.limits);
        }
        match alarm {
            Alarm::Churn(index, change) => self.on_churn(net, index, change),
            Alarm::Client(client) => self.on_client(net, client),
            Alarm::Search => {
                if let Some(overlays) = &mut self.overlays {
                    overlays.on_search_due(net, &self.dishonest);
                }
                self.schedule_search(net);
            }
            Alarm::Action(number) => self.on_action_due(net, number),
            Alarm::Pay => self.on_pay(net),
            Alarm::Rival(tx) => {
                self.submit(net, tx);
            }
            Alarm::Schedule(number) => self.on_schedule_timer(net, number),
            Alarm::Seal(seal_timer) => {
                if seal_timer == self.seal_timer {
                    self.on_seal(net);
                }
            }
            Alarm::Unheard(ticket) => self.on_client_timeout(net, ticket),
        }
    }

    /// Tells the node the key of the other one, as the transport of a real node would prove it.
    /// Only votes and batches need that.
    fn on_connected(&mut self, net: &mut NetOf<Self>, peer: PeerId, other: PeerId) {
        self.overlays.iter().for_each(|overlays| overlays.on_connected(net, peer, other));
        let chain = &self.plan.chain;
        let id = self.plan.validators().id_of(self.twins.original(other));
        let validator = id.map(|id| &chain.genesis().engine.validators()[usize::from(id.0)]);
        let has_batches = chain.payment_route() == PaymentRoute::Batches;
        let made_up = || PublicKey(digest("transport key", &other.0));
        if let Some(key) = validator.map(|it| it.key).or_else(|| has_batches.then(made_up)) {
            net.command(
                net.now(),
                peer,
                Command::Replica(ReplicaCommand::Authenticated { peer: other, key }),
            );
        }
    }

    fn on_disconnected(&mut self, net: &mut NetOf<Self>, peer: PeerId, other: PeerId) {
        if self.overlays.is_some() {
            OverlayHost::on_disconnected(net, peer, other);
        }
    }

    fn on_event(&mut self, net: &mut NetOf<Self>, peer: PeerId, event: Event) {
        match event {
            Event::Discovery(event) => {
                let overlays = self.overlays.as_mut().expect("only overlays have these events");
                overlays.on_event(net, peer, event);
            }
            Event::Neighbours(_) => {} // The scenario sets the links.
            Event::Replica(event) => self.on_replica(net, peer, event),
        }
    }

    fn on_reject(&mut self, _: &mut NetOf<Self>, _: PeerId, sender: PeerId, reason: Reject) {
        *self.rejects.entry((sender, reason)).or_default() += 1;
    }

    #[inline]
    fn on_send(&mut self, peer: PeerId, to: &[PeerId], message: &Message) {
        if let (Message::Discovery(message), Some(overlays)) = (message, &mut self.overlays) {
            overlays.attribution.on_send(peer, to, message);
        } else if let Some(reach) = &mut self.reach {
            reach.on_send(peer, to, message);
        }
    }

    #[inline]
    fn on_persist(&mut self, net: &NetOf<Self>, peer: PeerId, record: &Record) {
        if let Record::Replica(synod_consensus::Record::Body(block)) = record {
            self.observed.stored(net.now(), peer, &block.id());
        }
        if let Some(bytes) = self.written_bytes.get_mut(peer.0 as usize) {
            *bytes += work::stored_len(record, self.plan.chain.bundling()) as u64;
        }
    }

    fn lost_to(&self, net: &NetOf<Self>, peer: PeerId, message: &Message) -> Vec<PeerId> {
        let round = self.sending_round(net, peer);
        round.map_or_else(Vec::new, |round| self.deaf_to(net, peer, Wire::kind(message), round))
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        if self.undo_cancelled_start(net, peer) {
            return;
        }
        if self.starts.wiped.remove(&peer) == Some(self.chain().era_id())
            && let Err(reason) = check_disk_loss(net, &self.plan, peer)
        {
            self.engine_log.violation.get_or_insert(reason);
        }
        if self.plan.is_full(peer) {
            self.observed.started(peer);
        }
        if self.resting.contains(&peer) {
            net.command(net.now(), peer, Command::Replica(ReplicaCommand::SuspendMinting(true)));
        }
        self.overlays.iter_mut().for_each(|overlays| overlays.on_start(net, peer));
        self.execute_waiting(net, peer);
    }

    /// Rumours and trees answer a duplicate.
    #[inline]
    fn flooded_id(&self, message: &Message) -> Option<u64> {
        let is_flood = matches!(
            self.plan.gossip,
            Gossip::Plain(GossipParams::Flood(_) | GossipParams::Mesh(_))
        );
        let Message::Gossip(gossip::Message::Push(item)) = message else { return None };
        let [a, b, c, d, e, f, g, h, ..] = item.fingerprint().0;
        is_flood.then(|| u64::from_le_bytes([a, b, c, d, e, f, g, h]))
    }

    /// Equal blocks that are no clones of each other have different caches, which decide whether a
    /// replica reads undo data.
    fn is_same_record(one: &Record, other: &Record) -> bool {
        use synod_consensus::Record::{Body, Header, Other, Undo};
        match (one, other) {
            (Record::Replica(Body(one)), Record::Replica(Body(other))) => {
                std::ptr::eq(one.coinbase(), other.coinbase())
            }
            (Record::Replica(Header(_) | Other(_) | Undo(_)), _) => one == other,
            _ => false,
        }
    }

    fn is_common_key(key: &Key) -> bool {
        synod_consensus::Record::is_common_key(key)
    }

    fn input_work(peer: &Peer, input: &Input<Peer>) -> Work {
        work::of_input(peer.full_replica(), input)
    }

    fn carried_transactions(&self, input: &Input<Peer>) -> u64 {
        let payments = match input {
            Input::Command(Command::Replica(ReplicaCommand::Submit { .. })) => 1,
            Input::Message { message, .. } => message.payload().payments,
            Input::Command(_) | Input::PeerDown(_) | Input::PeerUp(_) | Input::Timer(_) => 0,
        };
        self.plan.chain.bundling().transactions(payments) as u64
    }

    fn command_bytes(&self, command: &Command) -> u64 {
        let Command::Replica(ReplicaCommand::Submit { tx, .. }) = command else { return 0 };
        self.plan.chain.bundling().weigh(tx.len(), || Payload::of(tx)) as u64
    }

    fn effect_work(peer: &Peer, effect: &Effect<Peer>) -> Work {
        work::of_effect(peer.full_replica(), effect)
    }
}
