//! Answers the calls of the simulator: alarms, events, and what messages and records cost.

use synod_consensus::{Command as ReplicaCommand, PaymentRoute};
use synod_dht::gossip::{self, GossipItem};
use synod_ledger::{Payload, PublicKey, digest};
use synod_machine::{Effect, Input, Key, PeerId, Reject};
use synod_peer::{Command, Event, Gossip, GossipParams, Message, Params, Peer, Record};
use synod_sim::{Experiment, NetOf, Work};

use super::overlays::OverlayHost;
use super::{Alarm, Context, Trial, work};

impl Experiment for Trial {
    type Protocol = Peer;
    type Alarm = Alarm;

    /// Those of a full node with plain gossip. The simulator calls [`restore`](Self::restore).
    fn params(&mut self, _: &NetOf<Self>, peer: PeerId) -> Params {
        self.plain_params(peer)
    }

    fn restore(&mut self, net: &NetOf<Self>, peer: PeerId, disk: Vec<(Key, Record)>) -> Peer {
        Peer::assemble(self.node_parts(net, peer), disk.into_iter())
    }

    fn on_alarm(&mut self, net: &mut NetOf<Self>, alarm: Alarm) {
        let Self { plan, rng, clients, mining, faults, recorder, overlays, .. } = self;
        if matches!(alarm, Alarm::Arrival | Alarm::Client(_)) {
            recorder.on_load(net);
        }
        let is_load_over = mining.stopped_at().is_some();
        let context = &mut Context { net, plan, rng, recorder };
        match alarm {
            Alarm::Action(number) => self.on_action_due(net, number),
            Alarm::Arrival | Alarm::Client(_) if is_load_over => {}
            Alarm::Arrival => clients.on_arrival(context),
            Alarm::Churn(index, change) => faults.on_churn(context, index, change),
            Alarm::Client(client) => clients.on_client(context, client),
            Alarm::ClientTimeout(ticket) => {
                if let Some(client) = clients.give_up(ticket)
                    && !is_load_over
                {
                    clients.on_client(context, client);
                }
            }
            Alarm::Conflicting(tx) => {
                clients.submit(context, tx);
            }
            Alarm::Schedule(number) => faults.on_schedule_timer(context, number),
            Alarm::Seal(number) => mining.on_timer(net, number),
            Alarm::Search => {
                if let Some(overlays) = overlays {
                    overlays.on_search_due(net, faults.behaviours());
                    overlays.schedule_search(net);
                }
            }
        }
    }

    /// Tells the node the key of the other one, as the transport of a real node would prove it.
    /// Only votes and batches need that.
    fn on_connected(&mut self, net: &mut NetOf<Self>, peer: PeerId, other: PeerId) {
        self.overlays.iter().for_each(|overlays| overlays.on_connected(net, peer, other));
        let chain = &self.plan.chain;
        let id = self.plan.validators().id_of(self.faults.twins().original(other));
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
        self.recorder.on_reject(sender, reason);
    }

    #[inline]
    fn on_send(&mut self, peer: PeerId, to: &[PeerId], message: &Message) {
        if let (Message::Discovery(message), Some(overlays)) = (message, &mut self.overlays) {
            overlays.attribution.on_send(peer, to, message);
        } else {
            self.recorder.on_send(peer, to, message);
        }
    }

    #[inline]
    fn on_persist(&mut self, net: &NetOf<Self>, peer: PeerId, record: &Record) {
        self.recorder.on_persist(net, &self.plan, peer, record);
    }

    fn lost_to(&self, net: &NetOf<Self>, peer: PeerId, message: &Message) -> Vec<PeerId> {
        self.faults.lost_to(net, peer, message)
    }

    fn on_start(&mut self, net: &mut NetOf<Self>, peer: PeerId) {
        let Self { plan, rng, mining, faults, recorder, overlays, .. } = self;
        if faults.undo_cancelled_start(&mut Context { net, plan, rng, recorder }, peer) {
            return;
        }
        recorder.on_start(net, plan, peer, faults.take_wipe(peer));
        mining.on_start(net, peer);
        if let Some(overlays) = overlays {
            overlays.on_start(net, peer);
        }
        for action in faults.take_postponed(peer) {
            self.execute(net, &action);
        }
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
