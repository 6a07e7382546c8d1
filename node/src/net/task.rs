//! The network task: a loop over swarm events, the driver's commands, sessions and a timer.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::OptionFuture;
use libp2p::gossipsub::{MessageAcceptance, MessageId, PublishError};
use libp2p::swarm::{ConnectionId, DialError};
use libp2p::{Multiaddr, PeerId, Stream, Swarm};
use libp2p_stream::{Control, IncomingStreams};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};

use super::behaviour::{Behaviour, ProtocolNames};
use super::event_queue::EventQueue;
use super::faults::Fate;
use super::lookups::Lookups;
use super::metrics::Metrics;
use super::peer_discovery::{Bootstrap, RandomWalks, dial, dial_only};
use super::peers::{Kind, Peer, Peers, is_dialable};
use super::provide::Publishers;
use super::session::{Session, SessionEnd, SessionHandle};
use super::shape::Links;
use super::swarm_events::{dial_error_text, is_over_limit};
use super::table::{PeerEntry, Table};
use super::transport::Event;
use super::{Faults, NetCommand, NetConfig, NetEvent, Topic};

/// A frame, with its receiver.
type HeldFrame = (PeerId, Arc<[u8]>);

/// The state of the network task.
pub(super) struct Task {
    pub(super) config: NetConfig,
    pub(super) names: ProtocolNames,
    pub(super) local: PeerId,
    pub(super) swarm: Swarm<Behaviour>,
    pub(super) links: Arc<Links>,
    pub(super) control: Control,
    pub(super) event_queue: EventQueue,
    pub(super) metrics: Metrics,
    pub(super) libp2p_metrics: libp2p::metrics::Metrics,
    pub(super) table: Table,
    pub(super) bootstrap: Bootstrap,
    pub(super) random_walks: RandomWalks,
    pub(super) peers: Peers,
    pub(super) sessions: JoinSet<(PeerId, SessionEnd)>,
    /// The channel through which a session notifies this task that its peer is up.
    pub(super) up_notifications: (mpsc::UnboundedSender<PeerId>, mpsc::UnboundedReceiver<PeerId>),
    /// Dials that the driver requested and dials of bootstrap addresses, as opposed to those of
    /// lookups.
    pub(super) requested_dials: BTreeSet<ConnectionId>,
    /// Peers that the driver has asked to dial, until the result is known.
    pub(super) requested_peers: BTreeSet<PeerId>,
    /// Peers that a cut keeps away, with the addresses to dial when the cut ends.
    pub(super) cut_off_peers: BTreeMap<PeerId, Vec<Multiaddr>>,
    /// Messages whose topic has no subscriber yet, oldest first.
    pub(super) queued_gossip: VecDeque<QueuedGossip>,
    /// See [`Network::may_have_strangers`](super::Network::may_have_strangers).
    pub(super) may_have_strangers: Arc<AtomicBool>,
    /// Frames that an emulated link holds back, by the time at which they are sent.
    pub(super) held_frames: BTreeMap<Instant, Vec<HeldFrame>>,
    /// The driver's lookups in Kademlia.
    pub(super) lookups: Lookups,
    pub(super) publishers: Publishers,
}

/// A message of this node that waits for the first subscriber to its topic.
pub(super) struct QueuedGossip {
    since: Instant,
    topic: Topic,
    bytes: Vec<u8>,
}

impl Task {
    /// Handles events that arrived while listening began, and reports the bootstrap peers.
    pub(super) fn begin(&mut self, events: Vec<Event>) {
        self.withhold_providers(self.config.faults.withholds_providers());
        for event in events {
            self.on_swarm_event(event);
        }
        for (peer, addresses) in self.bootstrap.with_peer_id().clone() {
            self.event_queue.push(NetEvent::Discovered { peer, addresses, is_hearsay: false });
        }
    }

    /// Runs until `stop` is dropped or the driver ends. All tasks that it started end with it.
    pub(super) async fn run(
        mut self,
        mut commands: mpsc::Receiver<NetCommand>,
        accepted: IncomingStreams,
        mut stop: oneshot::Receiver<()>,
    ) {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (streams_sender, mut streams) = mpsc::channel(ACCEPTED_MAX);
        let mut acceptor = JoinSet::new();
        acceptor.spawn(forward(accepted, streams_sender));
        loop {
            let held_until = self.held_frames.keys().next().copied();
            tokio::select! {
                _ = &mut stop => return,
                event = self.swarm.select_next_some() => self.on_swarm_event(event),
                // Once all senders are gone, `recv` returns `None`, which disables this branch.
                Some(command) = commands.recv() => self.on_command(command),
                Some((peer, stream)) = streams.recv() => self.on_stream(peer, stream),
                Some(peer) = self.up_notifications.1.recv() => self.on_up(&peer),
                Some(ended) = self.sessions.join_next() => self.on_session_end(ended),
                is_driver_running = self.event_queue.forward_next() => {
                    if !is_driver_running {
                        return;
                    }
                }
                Some(()) = OptionFuture::from(held_until.map(sleep_until)) => self.send_held(),
                _ = ticks.tick() => self.on_tick(Instant::now()),
            }
        }
    }

    fn on_command(&mut self, command: NetCommand) {
        match command {
            NetCommand::Ban { peer } => {
                self.swarm.behaviour_mut().bans.block_peer(peer);
                self.disconnect(&peer);
            }
            NetCommand::Dial { peer, addresses } => self.on_dial(peer, addresses),
            NetCommand::Disconnect { peer } => self.disconnect(&peer),
            NetCommand::Publish { topic, bytes } => self.on_publish(topic, bytes),
            NetCommand::PublishForStrangers { topic, messages } => {
                if self.has_stranger_on(topic) {
                    messages.into_iter().for_each(|bytes| self.on_publish(topic, bytes));
                }
            }
            NetCommand::Reconfigure { update, reply } => {
                self.on_update(*update);
                // The caller may be gone.
                let _ = reply.send(());
            }
            NetCommand::Send { to, frame } => self.on_send(&to, &frame),
            NetCommand::Shape(faults) => self.on_shape(&faults),
            NetCommand::Unban { peer } => {
                self.swarm.behaviour_mut().bans.unblock_peer(peer);
            }
            NetCommand::FindClosest { query, key } => self.on_find_closest(query, &key),
            NetCommand::FindProviders { query, key, is_complete } => {
                self.on_find_providers(query, &key, is_complete)
            }
            NetCommand::Provide { key, is_provided, is_ledger } => {
                self.on_provide(&key, is_provided, is_ledger)
            }
            NetCommand::Republish { key } => self.on_republish(key),
            NetCommand::Verdict { id, source, acceptance } => {
                self.on_verdict(&id, &source, acceptance)
            }
        }
    }

    fn on_dial(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        if self.peers.is_up(&peer) {
            return;
        }
        self.requested_peers.insert(peer);
        if peer == self.local {
            return self.report_dial_failure(&peer, "it is this node itself");
        }
        // If a lookup has already connected to the peer, that connection is sufficient.
        if self.peers.peers.contains_key(&peer) {
            self.make_persistent(&peer);
        }
        self.dial(peer, addresses);
    }

    /// Dials a peer to exchange frames with it.
    pub(super) fn dial(&mut self, peer: PeerId, mut addresses: Vec<Multiaddr>) {
        if self.links.is_cut(&peer) {
            // The dial fails, and the driver waits longer and longer. The cut's end does not.
            self.cut_off_peers.entry(peer).or_insert_with(|| addresses.clone());
            self.publishers.each(|it| it.on_lost(Instant::now(), peer));
        }
        addresses
            .retain(|address| is_dialable(address) && !self.links.bypasses_faults(&peer, address));
        // For links with faults, do not try other known addresses: a QUIC address could win the
        // race and then be refused.
        let options = if self.links.is_shaped(&peer) {
            dial_only(peer, addresses)
        } else {
            dial(peer, addresses)
        };
        let id = options.connection_id();
        match self.swarm.dial(options) {
            Ok(()) => {
                self.requested_dials.insert(id);
            }
            // A connection or dial exists already, and its result answers the command.
            Err(DialError::DialPeerConditionFalse(_)) => {}
            Err(error) => {
                self.report_dial_end(&peer, &dial_error_text(&error), is_over_limit(&error))
            }
        }
    }

    fn on_publish(&mut self, topic: Topic, bytes: Vec<u8>) {
        if bytes.len() > topic.bytes_max(&self.config) {
            tracing::error!(?topic, bytes = bytes.len(), "cannot publish: the message is too long");
            self.metrics.gossip_unpublished.inc();
            return;
        }
        let topic_hash = self.names.topic(topic).hash();
        let Some(gossipsub) = self.swarm.behaviour_mut().gossipsub.as_mut() else {
            tracing::error!(?topic, "cannot publish: gossipsub is off");
            self.metrics.gossip_unpublished.inc();
            return;
        };
        if !gossipsub.all_peers().any(|(_, topics)| topics.contains(&&topic_hash)) {
            if self.queued_gossip.len() >= QUEUED_GOSSIP_MAX {
                self.queued_gossip.pop_front();
                self.metrics.gossip_unpublished.inc();
            }
            return self.queued_gossip.push_back(QueuedGossip {
                since: Instant::now(),
                topic,
                bytes,
            });
        }
        if self.links.draw_sent_gossip_loss() {
            return;
        }
        match gossipsub.publish(topic_hash, bytes) {
            Ok(_) => _ = self.metrics.gossip_published.inc(),
            // The message is already being gossiped.
            Err(PublishError::Duplicate) => {}
            Err(error) => {
                tracing::debug!(?topic, %error, "not published");
                self.metrics.gossip_unpublished.inc();
            }
        }
    }

    pub(super) fn look_for_strangers(&self) {
        let is_any = [Topic::Blocks, Topic::Transactions].map(|it| self.has_stranger_on(it));
        self.may_have_strangers.store(is_any.contains(&true), Ordering::Relaxed);
    }

    /// Whether a program other than a synod node has subscribed to a topic.
    fn has_stranger_on(&self, topic: Topic) -> bool {
        let topic_hash = self.names.topic(topic).hash();
        let is_peer = |id| self.peers.peers.get(id).is_some_and(|peer| peer.kind == Kind::Peer);
        let is_node = |id| is_peer(id) || self.peers.is_refused(id);
        let gossipsub = self.swarm.behaviour().gossipsub.as_ref();
        let mut listeners = gossipsub.into_iter().flat_map(|gossipsub| gossipsub.all_peers());
        listeners.any(|(id, topics)| topics.contains(&&topic_hash) && !is_node(id))
    }

    /// Publishes the waiting messages of a topic, because a peer has subscribed to it. Drops all
    /// messages that have waited too long, whatever their topic.
    pub(super) fn publish_queued(&mut self, topic: Topic) {
        let now = Instant::now();
        let (ready_or_expired, waiting): (Vec<_>, Vec<_>) =
            self.queued_gossip.drain(..).partition(|message| {
                message.topic == topic || now - message.since > QUEUED_GOSSIP_TIMEOUT
            });
        self.queued_gossip = waiting.into();
        for message in ready_or_expired {
            if now - message.since <= QUEUED_GOSSIP_TIMEOUT {
                self.on_publish(message.topic, message.bytes);
            } else {
                self.metrics.gossip_unpublished.inc();
            }
        }
    }

    fn on_send(&mut self, to: &[PeerId], frame: &Arc<[u8]>) {
        // The driver may send to a peer as soon as it knows that the peer is up. Sessions notify
        // this task before the driver, so read their notifications first.
        while let Ok(peer) = self.up_notifications.1.try_recv() {
            self.on_up(&peer);
        }
        if frame.len() > self.config.frame_bytes_max {
            tracing::error!(bytes = frame.len(), "cannot send: the frame is too long");
            self.metrics.frames_dropped.inc_by(to.len() as u64);
            return;
        }
        for peer in to {
            let Fate { copies, held_for } = self.links.draw_fate(peer);
            for _ in 0..copies {
                if held_for.is_zero() {
                    self.send_frame(peer, frame);
                } else {
                    let held = self.held_frames.entry(Instant::now() + held_for).or_default();
                    held.push((*peer, frame.clone()));
                }
            }
        }
    }

    fn send_held(&mut self) {
        for (peer, frame) in self.held_frames.pop_first().into_iter().flat_map(|(_, held)| held) {
            self.send_frame(&peer, &frame);
        }
    }

    fn send_frame(&self, peer: &PeerId, frame: &Arc<[u8]>) {
        let session = self.peers.session(peer).filter(|session| session.is_up);
        if !session.is_some_and(|session| session.send(frame)) {
            self.metrics.frames_dropped.inc();
        }
    }

    fn on_shape(&mut self, faults: &Faults) {
        self.withhold_providers(faults.withholds_providers());
        let was_cut = BTreeSet::from_iter(
            self.peers.peers.keys().copied().filter(|peer| self.links.is_cut(peer)),
        );
        let old_faults = self.links.replace(faults.clone());
        let mut to_close = Vec::new();
        for (id, connection) in &mut self.peers.connections {
            if self.links.bypasses_faults(&connection.peer, &connection.address) {
                to_close.push(*id);
            }
            let is_cut = self.links.is_cut(&connection.peer);
            if is_cut && !was_cut.contains(&connection.peer) {
                let noticed_at = faults.notice.map(|notice| Instant::now() + notice);
                connection.close_at = connection.close_at.or(noticed_at);
            }
            let is_repaired = was_cut.contains(&connection.peer) && !is_cut;
            if is_repaired && old_faults.notice.is_some() {
                connection.close_at = None;
            }
        }
        for id in to_close {
            self.close(id);
        }
        self.dial_repaired();
    }

    /// Dials the peers that a cut has kept away, and no longer does.
    pub(super) fn dial_repaired(&mut self) {
        for (peer, addresses) in std::mem::take(&mut self.cut_off_peers) {
            if self.links.is_cut(&peer) {
                self.cut_off_peers.insert(peer, addresses);
            } else {
                self.dial(peer, addresses);
            }
        }
    }

    fn withhold_providers(&mut self, is_withheld: bool) {
        self.swarm.behaviour_mut().kad.store_mut().is_withheld = is_withheld;
    }

    pub(super) fn on_verdict(
        &mut self,
        id: &MessageId,
        source: &PeerId,
        acceptance: MessageAcceptance,
    ) {
        let acceptance = match acceptance {
            // Gossipsub forwards what is accepted.
            MessageAcceptance::Accept if self.links.draw_sent_gossip_loss() => {
                MessageAcceptance::Ignore
            }
            other => other,
        };
        let gossipsub = self.swarm.behaviour_mut().gossipsub.as_mut();
        if !gossipsub.is_some_and(|gossipsub| {
            gossipsub.report_message_validation_result(id, source, acceptance)
        }) {
            self.metrics.verdicts_late.inc();
        }
    }

    fn on_stream(&mut self, peer: PeerId, stream: Stream) {
        let Some(known) = self.peers.peers.get_mut(&peer) else { return };
        match &known.session {
            Some(session) => session.accept(stream),
            None => known.early_stream = Some(stream),
        }
        self.make_persistent(&peer);
    }

    /// Keeps the connection to a peer, because one side wants it for more than a lookup.
    pub(super) fn make_persistent(&mut self, peer: &PeerId) {
        let Some(known) = self.peers.peers.get_mut(peer) else { return };
        let was_persistent = std::mem::replace(&mut known.is_persistent, true);
        // Without discovery, the addresses of a peer that was identified first were held back.
        let is_unreported = !was_persistent && !self.config.discover && known.kind == Kind::Peer;
        if is_unreported && !known.listen_addresses.is_empty() {
            let addresses = known.listen_addresses.clone();
            self.event_queue.push(NetEvent::Discovered {
                peer: *peer,
                addresses,
                is_hearsay: false,
            });
        }
        if !matches!(known.kind, Kind::Refused(_)) {
            for connection in
                self.peers.connections.values_mut().filter(|connection| connection.peer == *peer)
            {
                connection.close_at = None;
            }
        }
        self.begin_session(peer);
    }

    /// Starts a session with a connected node, unless there is one already, if the node is an
    /// identified peer and one side wants the connection for more than a lookup.
    pub(super) fn begin_session(&mut self, peer: &PeerId) {
        let Some((_, connection)) = self
            .peers
            .connections_of(peer)
            .find(|(_, connection)| connection.closing_since.is_none())
        else {
            return;
        };
        let address = connection.address.clone();
        let outbound = connection.outbound;
        let known = self.peers.peers.get_mut(peer).expect("a connection's peer is known");
        if known.kind != Kind::Peer || !known.is_persistent || known.session_runs {
            return;
        }
        let entry = Arc::new(PeerEntry::new(*peer, address, outbound, known.agent.clone()));
        let (handle, channels) = SessionHandle::new(entry.clone());
        if let Some(stream) = known.early_stream.take() {
            handle.accept(stream);
        }
        known.session = Some(handle);
        known.session_runs = true;
        let session = Session {
            entry,
            protocol: self.names.frames.clone(),
            frame_bytes_max: self.config.frame_bytes_max,
            control: self.control.clone(),
            events: self.event_queue.sender().clone(),
            metrics: self.metrics.clone(),
            table: self.table.clone(),
            up_notifications: self.up_notifications.0.clone(),
            channels,
        };
        self.sessions.spawn(session.run());
    }

    fn on_up(&mut self, peer: &PeerId) {
        self.requested_peers.remove(peer);
        self.cut_off_peers.remove(peer);
        self.publishers.each(|it| it.on_up(Instant::now(), peer));
        let Some(session) = self.peers.peers.get_mut(peer).and_then(|known| known.session.as_mut())
        else {
            return;
        };
        session.is_up = true;
        self.bootstrap.reset_interval(Instant::now());
    }

    fn on_session_end(&mut self, ended: Result<(PeerId, SessionEnd), tokio::task::JoinError>) {
        let (peer, end) = ended.expect("sessions neither panic nor are aborted");
        self.peers.end_session(&peer);
        match end {
            // The peer may have reconnected in the meantime.
            SessionEnd::Closed => self.begin_session(&peer),
            SessionEnd::NoStream(reason) => {
                tracing::debug!(%peer, reason, "the session failed");
                self.report_dial_failure(&peer, reason);
                self.disconnect(&peer);
            }
        }
    }

    /// Reports a failed dial, if the driver has asked for the peer.
    pub(super) fn report_dial_failure(&mut self, peer: &PeerId, error: &str) {
        self.report_dial_end(peer, error, false);
    }

    /// Like [`report_dial_failure`](Self::report_dial_failure), also for a dial that a limit has
    /// refused.
    pub(super) fn report_dial_end(&mut self, peer: &PeerId, error: &str, is_refused: bool) {
        if self.requested_peers.remove(peer) {
            self.metrics.dial_failures.inc();
            self.event_queue.push(NetEvent::DialFailed {
                peer: *peer,
                error: error.to_owned(),
                is_refused,
            });
        }
    }

    /// Closes all connections to a peer.
    pub(super) fn disconnect(&mut self, peer: &PeerId) {
        for id in self.peers.connections_of(peer).map(|(id, _)| id).collect::<Vec<_>>() {
            self.close(id);
        }
    }

    /// Closes a connection. If its link is stopped, an orderly close would hang, so the link is
    /// killed first.
    pub(super) fn close(&mut self, id: ConnectionId) {
        let Some(connection) = self.peers.connections.get_mut(&id) else { return };
        if connection.closing_since.is_some() {
            return;
        }
        connection.closing_since = Some(Instant::now());
        if let Some(link) = connection.link.as_ref().filter(|link| link.is_stopped()) {
            link.kill();
        }
        self.swarm.close_connection(id);
    }

    fn on_tick(&mut self, now: Instant) {
        let mut expired = Vec::new();
        let silence_max = SILENT_PINGS_MAX * self.config.ping_interval;
        for (id, connection) in &self.peers.connections {
            let is_unresponsive = connection
                .last_pong_at
                .is_some_and(|last_pong_at| now - last_pong_at > silence_max);
            let is_stuck = connection
                .closing_since
                .is_some_and(|closing_since| now - closing_since > CLOSE_TIMEOUT);
            if let Some(link) = connection.link.as_ref().filter(|_| is_unresponsive || is_stuck) {
                link.kill();
            }
            let is_unidentified =
                !connection.received_identity && now - connection.since > IDENTIFY_TIMEOUT;
            if is_unidentified && connection.closing_since.is_none() {
                self.metrics.refuse("unidentified");
            }
            if is_unresponsive
                || is_unidentified
                || connection.close_at.is_some_and(|close_at| now >= close_at)
            {
                expired.push(*id);
            }
        }
        // Inbound connections may use three quarters of the limit, so room is made from there on.
        expired.extend(
            self.peers.spare(self.config.connections_max * 3 / 4, now - LOOKUP_REQUEST_TIME),
        );
        for id in expired {
            self.close(id);
        }
        self.look_for_strangers();
        self.discover_peers(now);
        self.publish_providers(now);
    }

    fn discover_peers(&mut self, now: Instant) {
        // Peers that are not identified yet count as well. Otherwise, bootstrap addresses without a
        // peer id would be dialled twice.
        let is_possible_peer =
            |known: &Peer| known.is_persistent && matches!(known.kind, Kind::Peer | Kind::Unknown);
        if !self.peers.peers.values().any(is_possible_peer) {
            for options in self.bootstrap.dials(now) {
                let id = options.connection_id();
                if self.swarm.dial(options).is_ok() {
                    self.requested_dials.insert(id);
                }
            }
        }
        let kad = &mut self.swarm.behaviour_mut().kad;
        let known_peer_count = kad.kbuckets().map(|bucket| bucket.num_entries()).sum();
        // The first walk finds this node's neighbours in the table, and they learn of it.
        let target = if self.random_walks.is_first() { self.local } else { PeerId::random() };
        if self.config.discover && self.random_walks.begin_if_due(now, known_peer_count) {
            kad.get_n_closest_peers(target, WALK_WIDTH);
        }
    }
}

/// Forwards accepted streams at once, because libp2p-stream drops new streams while an earlier one
/// waits.
async fn forward(mut accepted: IncomingStreams, streams: mpsc::Sender<(PeerId, Stream)>) {
    while let Some(next) = accepted.next().await {
        if streams.send(next).await.is_err() {
            return;
        }
    }
}

/// The number of closest peers that a walk must reach on each of its three disjoint paths.
const WALK_WIDTH: NonZeroUsize = NonZeroUsize::new(4).expect("4 is not 0");
/// The interval of the timer.
const TICK: Duration = Duration::from_millis(250);
/// A connection is dead after this many intervals of pings without an answer.
const SILENT_PINGS_MAX: u32 = 3;
/// A connection that was opened for a lookup is not closed to make room before this time.
const LOOKUP_REQUEST_TIME: Duration = Duration::from_secs(1);
/// The time limit for an orderly close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The time limit for identification: one and a half times libp2p's timeout for opening a stream.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(15);
/// The maximum number of accepted frame streams that wait for the network task, enough for a few
/// hundred peers.
const ACCEPTED_MAX: usize = 256;
/// The maximum number of messages that wait for a subscriber.
const QUEUED_GOSSIP_MAX: usize = 256;
/// How long messages wait for a subscriber. If they are dropped, the first peer still receives
/// their contents by synchronisation.
const QUEUED_GOSSIP_TIMEOUT: Duration = Duration::from_secs(30);
