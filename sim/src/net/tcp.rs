//! Connections that behave like TCP without losses.
//!
//! A connection is a sender, a receiver and a lane, and keeps the order of its messages. A message
//! arrives one link delay after the latest of three times: when it has passed the sender's uplink,
//! the receiver's downlink, and the connection's window. All three begin when it is sent.

mod shared_link;
mod window;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use synod_machine::{Protocol, Time, Wire};

use self::shared_link::SharedLink;
use self::window::Window;
use super::transmit::Outgoing;
use super::{Action, EntryKind, Net};
use crate::model::{Line, Tcp};
use crate::queue::Entry;
use crate::slab::Slab;
use crate::trace::LossCause;

/// The connections of all peers.
pub(crate) struct Connections {
    tcp: Tcp,
    /// For each sender, its connections by their receiver and lane.
    outgoing: Vec<BTreeMap<(u32, u8), Connection>>,
    /// For each receiver, the peers that have had a connection to it since it started.
    senders: Vec<BTreeSet<u32>>,
    /// The uplinks and downlinks by [`LinkId`]. `None` where they have no limit.
    links: Vec<Option<SharedLink>>,
    flights: Slab<Flight>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ConnectionId {
    from: u32,
    to: u32,
    lane: u8,
}

struct Connection {
    window: Window,
    /// The number of its messages on an uplink or a downlink.
    waiting: u32,
    /// When its last message left, or will leave.
    last_sent: Time,
    last_arrival: Time,
}

/// An uplink or downlink.
#[derive(Clone, Copy)]
pub(crate) struct LinkId(usize);

/// A message on its way through the uplink and the downlink.
struct Flight {
    connection: ConnectionId,
    copy: Outgoing,
    /// When the window lets its last byte leave.
    window_at: Time,
    /// The number of links that it has yet to pass.
    links_left: u8,
}

impl ConnectionId {
    /// The sender's uplink and the receiver's downlink.
    const fn links(self) -> [LinkId; 2] {
        [LinkId(2 * self.from as usize), LinkId(2 * self.to as usize + 1)]
    }
}

impl Connections {
    /// `lines` is empty if no peer has a limit.
    pub(super) fn new(tcp: Tcp, peers: usize, lines: &[Line]) -> Self {
        let rates = lines.iter().flat_map(|line| [line.upload, line.download]);
        let mut links: Vec<_> = rates.map(|rate| rate.map(SharedLink::new)).collect();
        links.resize_with(2 * peers, || None);
        Self {
            tcp,
            outgoing: (0..peers).map(|_| BTreeMap::new()).collect(),
            senders: vec![BTreeSet::new(); peers],
            links,
            flights: Slab::new(),
        }
    }

    /// Passes a message through the window of its connection, which is opened if necessary.
    fn write(&mut self, id: ConnectionId, now: Time, len: u32, round_trip: Duration) -> Time {
        let connection =
            self.outgoing[id.from as usize].entry((id.to, id.lane)).or_insert_with(|| {
                self.senders[id.to as usize].insert(id.from);
                let window = Window::new(&self.tcp);
                Connection { window, waiting: 0, last_sent: now, last_arrival: Time::ZERO }
            });
        let idle =
            if connection.waiting > 0 { Duration::ZERO } else { now.since(connection.last_sent) };
        connection.waiting += 1;
        connection.window.pass(&self.tcp, now, len.into(), round_trip, idle)
    }

    fn connection(&mut self, id: ConnectionId) -> &mut Connection {
        let connection = self.outgoing[id.from as usize].get_mut(&(id.to, id.lane));
        connection.expect("a connection with a message is open")
    }
}

impl<P: Protocol, A> Net<P, A> {
    /// Sends a copy of a message over its connection.
    #[inline(never)]
    pub(super) fn send_over_tcp(&mut self, from: u32, to: u32, copy: Outgoing) {
        let now = self.now;
        let kind = self.envelopes.message(copy.envelope).kind();
        let len = self.envelopes.header(copy.envelope).len;
        let round_trip = self.one_way(from, to) + self.one_way(to, from);
        self.envelopes.add_delivery(copy.envelope);
        let all = self.connections();
        let connection = ConnectionId { from, to, lane: all.tcp.lane(kind) };
        let window_at = all.write(connection, now, len, round_trip);
        let limited = connection.links().map(|id| all.links[id.0].is_some().then_some(id));
        let links_left = limited.iter().flatten().count() as u8;
        let flight = Flight { connection, copy, window_at, links_left };
        if links_left == 0 {
            return self.depart(&flight);
        }
        let flight = all.flights.insert(flight);
        for id in limited.into_iter().flatten() {
            self.link(id).add(now, connection, len, flight);
            self.set_link_timer(id);
        }
    }

    /// Moves the messages on that have passed a link by now.
    pub(crate) fn on_link_timer(&mut self, id: LinkId) {
        let now = self.now;
        // An earlier timer has replaced this one.
        if self.link(id).timer_at != now {
            return;
        }
        self.link(id).timer_at = Time::MAX;
        while let Some(index) = self.link(id).pop(now) {
            let flights = &mut self.connections().flights;
            flights.get_mut(index).links_left -= 1;
            if flights.get_mut(index).links_left == 0 {
                let flight = flights.remove(index);
                self.depart(&flight);
            }
        }
        self.set_link_timer(id);
    }

    /// A timer that is too early, because more connections share the link now, sets the next one.
    fn set_link_timer(&mut self, id: LinkId) {
        let now = self.now;
        let link = self.link(id);
        let Some(at) = link.next_at().map(|at| at.max(now)).filter(|at| *at < link.timer_at) else {
            return;
        };
        link.timer_at = at;
        self.schedule(at, (id.0 / 2) as u32, Action::LinkTimer(id));
    }

    /// Schedules the delivery of a message that has passed both links.
    fn depart(&mut self, flight: &Flight) {
        let ConnectionId { from, to, .. } = flight.connection;
        let Outgoing { envelope, sequence, jitter, is_reordered, is_duplicated } = flight.copy;
        let left_at = flight.window_at.max(self.now);
        let len = self.envelopes.header(envelope).len;
        let sent_at =
            if self.shaped.is_empty() { left_at } else { self.pass_shapes(from, to, len, left_at) };
        let latency = self.link_model.base_latency(self.link_end(from), self.link_end(to));
        let mut at = Time(sent_at.0 + latency + jitter);
        let connection = self.connections().connection(flight.connection);
        connection.waiting -= 1;
        connection.last_sent = connection.last_sent.max(left_at);
        if !is_reordered {
            at = at.max(connection.last_arrival);
            connection.last_arrival = at;
        }
        // The entry has the number from when the message was sent, by which the receiver tells
        // those of earlier connections.
        let kind = EntryKind::Delivery(envelope).pack();
        let entry = Entry { at, sequence, peer: to, kind };
        self.queue.push_again(at, entry, kind);
        if is_duplicated {
            self.envelopes.add_delivery(envelope);
            self.queue.push_again(Time(at.0 + 1), entry, kind);
        }
    }

    /// Ends all connections from and to a peer that has crashed.
    pub(super) fn reset_connections_of(&mut self, peer: u32) {
        let Some(all) = &mut self.tcp else { return };
        let mut others = std::mem::take(&mut all.senders[peer as usize]);
        others.extend(all.outgoing[peer as usize].keys().map(|(to, _)| *to));
        for other in others {
            self.reset_connections(peer, other);
        }
    }

    /// Ends the connections between two peers. What waits for a link is lost, and new connections
    /// start slowly.
    pub(super) fn reset_connections(&mut self, one: u32, other: u32) {
        for (from, to) in [(one, other), (other, one)] {
            let Some(all) = &mut self.tcp else { return };
            let lanes =
                all.outgoing[from as usize].extract_if((to, 0)..=(to, u8::MAX), |_, _| true);
            for ((_, lane), _) in lanes.collect::<Vec<_>>() {
                self.drop_flights(ConnectionId { from, to, lane });
            }
        }
    }

    fn drop_flights(&mut self, connection: ConnectionId) {
        let now = self.now;
        let mut flights = BTreeSet::new();
        for id in connection.links() {
            if let Some(link) = &mut self.connections().links[id.0] {
                flights.extend(link.remove(now, connection));
                self.set_link_timer(id);
            }
        }
        for index in flights {
            let envelope = self.connections().flights.remove(index).copy.envelope;
            self.count_loss(connection.from, connection.to, envelope, LossCause::Closed);
            self.finish_delivery(envelope);
        }
    }

    /// The delay from one peer to another, with that of a fault and without jitter.
    fn one_way(&self, from: u32, to: u32) -> Duration {
        let latency = self.link_model.base_latency(self.link_end(from), self.link_end(to));
        Duration::from_nanos(latency) + self.shape_of(from, to).delay
    }

    fn connections(&mut self) -> &mut Connections {
        self.tcp.as_mut().expect("the transport is TCP")
    }

    fn link(&mut self, id: LinkId) -> &mut SharedLink {
        self.connections().links[id.0].as_mut().expect("the link has a limit")
    }
}
