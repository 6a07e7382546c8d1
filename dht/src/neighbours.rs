//! Connection management: keeps at least `neighbours_min` connections open, to peers chosen at
//! random among the known ones. Peers that have been connected are stored on disk, so that this
//! peer finds the network again after a restart.
//!
//! Random choice makes the topology a random graph. Its diameter is logarithmic, and with a degree
//! of about ln n or more it is connected with high probability (Erdős and Rényi 1960). This module
//! does not discover peers: the host reports them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Input, Key, Out, Protocol, Rng, Time, Wire};

use crate::overlay::Id;

/// A peer's public key, which identifies it at any address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Identity(pub Bytes<32>);

impl Identity {
    /// Returns the peer's position in the overlays: the hash of its public key.
    pub fn id(self) -> Id {
        Id::of(self.0.as_slice())
    }
}

/// An address in the format of the transport (a binary multiaddress). It is not interpreted here.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Address(#[serde(with = "serde_bytes")] pub Vec<u8>);

/// A peer and its known addresses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// The peer's public key.
    pub identity: Identity,
    /// The peer's addresses, the most recently reported first.
    pub addresses: Vec<Address>,
}

/// The maximum number of addresses of one contact.
pub const ADDRESSES_MAX: usize = 8;
/// The maximum length of an address, in bytes. Longer addresses are ignored.
pub const ADDRESS_BYTES_MAX: usize = 256;
/// The maximum number of known peers. If there are more, the unconnected peer with the most failed
/// dials is forgotten, first among those that were never connected: any peer can invent those.
pub(crate) const CONTACTS_MAX: usize = 1_000;

/// A dial without a result after this time counts as failed.
const DIAL_TIME_MAX: Duration = Duration::from_secs(15);
/// The delay before a peer is dialled again after its first failure. It doubles with each failure,
/// up to [`RETRY_MAX`].
const RETRY_MIN: Duration = Duration::from_secs(1);
/// The longest delay before a peer is dialled again.
const RETRY_MAX: Duration = Duration::from_secs(32);

const KEYSPACE_CONTACT: u8 = 0x00;

/// The configuration.
#[derive(Clone, Debug)]
pub struct Params {
    /// This peer's public key. A peer never dials itself.
    pub own: Identity,
    /// Peers to stay connected to regardless of `neighbours_min`, such as the validators of a
    /// chain.
    pub kept: BTreeSet<Identity>,
    /// The number of connections below which more peers are dialled.
    pub neighbours_min: usize,
    /// The source of random choices.
    pub rng: Rng,
}

/// A command from the host.
#[derive(Clone, Debug)]
pub enum Command {
    /// A connection to this peer has opened.
    Connected(Contact),
    /// The last connection to this peer has closed.
    Disconnected(Identity),
    /// The host has learnt of this peer.
    Discovered(Contact),
    /// The dial requested by [`Event::Dial`] has failed.
    Failed(Identity),
    /// This peer must not be dialled again, for example because it is on another chain.
    Refused(Identity),
}

/// An event for the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// Connect to this peer, and report [`Command::Connected`] or [`Command::Failed`].
    Dial(Contact),
}

/// The timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// Check whether more peers must be dialled.
    Seek,
}

/// This protocol sends no messages.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {}

impl Wire for Message {
    const BYTES_MAX: usize = 0;

    fn kind(&self) -> &'static str {
        match *self {}
    }
}

impl Wire for Contact {
    const BYTES_MAX: usize = 33 + 1 + ADDRESSES_MAX * (ADDRESS_BYTES_MAX + 3);

    fn kind(&self) -> &'static str {
        "contact"
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Connected,
    Dialling { since: Time },
    Idle { not_before: Time },
}

#[derive(Clone, Debug)]
struct KnownPeer {
    addresses: Vec<Address>,
    /// Failed dials since the last connection.
    failures: u32,
    state: State,
    /// Whether a record of the peer is on disk.
    stored: bool,
}

/// The state machine that manages connections.
#[derive(Debug)]
pub struct Neighbours {
    params: Params,
    known: BTreeMap<Identity, KnownPeer>,
}

impl Neighbours {
    /// Returns the number of connected peers.
    pub fn connected(&self) -> usize {
        self.known.values().filter(|known| known.state == State::Connected).count()
    }

    /// Returns the number of known peers, connected or not.
    pub fn known(&self) -> usize {
        self.known.len()
    }

    fn on_command(&mut self, now: Time, command: Command, out: &mut Out<Self>) {
        match command {
            Command::Connected(contact) => self.on_connected(now, contact, out),
            Command::Disconnected(identity) => self.on_disconnected(now, identity),
            // Reports may be false, so they cannot displace the addresses at which a peer was
            // reached last.
            Command::Discovered(contact) => {
                self.add_addresses(now, contact, ADDRESSES_MAX / 2, out)
            }
            Command::Failed(identity) => self.on_failed(now, identity),
            Command::Refused(identity) => {
                if self.known.remove(&identity).is_some_and(|known| known.stored) {
                    out.forget(key(identity));
                }
            }
        }
        self.evict(out);
        self.dial_more(now, out);
    }

    fn on_connected(&mut self, now: Time, contact: Contact, out: &mut Out<Self>) {
        let identity = contact.identity;
        self.add_addresses(now, contact, 0, out);
        let Some(known) = self.known.get_mut(&identity) else { return };
        known.state = State::Connected;
        known.failures = 0;
        if !known.stored && !known.addresses.is_empty() {
            known.stored = true;
            out.persist(key(identity), Contact { identity, addresses: known.addresses.clone() });
        }
    }

    /// Adds new addresses in front, but keeps the first `kept` of a peer whose record is on disk.
    /// If its addresses changed, the record is written again.
    fn add_addresses(&mut self, now: Time, contact: Contact, kept: usize, out: &mut Out<Self>) {
        let Contact { identity, mut addresses } = contact;
        if identity == self.params.own {
            return;
        }
        addresses.retain(|address| address.0.len() <= ADDRESS_BYTES_MAX);
        let known = self.known.entry(identity).or_insert_with(|| KnownPeer {
            addresses: Vec::new(),
            failures: 0,
            state: State::Idle { not_before: now },
            stored: false,
        });
        let (first, others) = known.addresses.split_at(if known.stored {
            kept.min(known.addresses.len())
        } else {
            0
        });
        let mut seen = BTreeSet::new();
        let mut addresses = [first, &addresses, others].concat();
        addresses.retain(|address| seen.insert(address.clone()));
        addresses.truncate(ADDRESSES_MAX);
        if known.addresses != addresses {
            known.addresses = addresses;
            if known.stored {
                out.persist(
                    key(identity),
                    Contact { identity, addresses: known.addresses.clone() },
                );
            }
        }
    }

    fn on_failed(&mut self, now: Time, identity: Identity) {
        let Some(known) = self.known.get_mut(&identity) else { return };
        if known.state == State::Connected {
            return;
        }
        let wait = RETRY_MIN.saturating_mul(1 << known.failures.min(16)).min(RETRY_MAX);
        known.failures = known.failures.saturating_add(1);
        known.state = State::Idle { not_before: now + wait };
    }

    fn on_disconnected(&mut self, now: Time, identity: Identity) {
        if let Some(known) = self.known.get_mut(&identity) {
            known.state = State::Idle { not_before: now + RETRY_MIN };
        }
    }

    fn evict(&mut self, out: &mut Out<Self>) {
        while self.known.len() > CONTACTS_MAX {
            let evicted = self
                .known
                .iter()
                .filter(|(identity, known)| {
                    matches!(known.state, State::Idle { .. }) && !self.is_permanent(identity)
                })
                .max_by_key(|(_, known)| (!known.stored, known.failures))
                .map(|(&identity, known)| (identity, known.stored));
            let Some((identity, stored)) = evicted else { return };
            self.known.remove(&identity);
            if stored {
                out.forget(key(identity));
            }
        }
    }

    /// Dials peers until enough are connected or being dialled, and sets the timer for the next
    /// attempt.
    fn dial_more(&mut self, now: Time, out: &mut Out<Self>) {
        let overdue: Vec<Identity> = self
            .known
            .iter()
            .filter(|(_, known)| {
                matches!(
                    known.state,
                    State::Dialling { since } if now.since(since) >= DIAL_TIME_MAX
                )
            })
            .map(|(&identity, _)| identity)
            .collect();
        for identity in overdue {
            self.on_failed(now, identity);
        }
        let permanent: Vec<Identity> =
            self.dialable(now).filter(|identity| self.is_permanent(identity)).collect();
        for identity in permanent {
            self.dial(now, identity, out);
        }
        let mut missing = self.params.neighbours_min.saturating_sub(self.connected_or_dialled());
        while missing > 0 {
            let dialable: Vec<Identity> = self.dialable(now).collect();
            let Some(&identity) = self.params.rng.pick(&dialable) else { break };
            self.dial(now, identity, out);
            missing -= 1;
        }
        if let Some(at) = self.next_attempt(missing > 0) {
            out.set(Timer::Seek, at.max(now + Duration::from_millis(1)));
        }
    }

    /// Returns the peers that may be dialled now.
    fn dialable(&self, now: Time) -> impl Iterator<Item = Identity> {
        self.known
            .iter()
            .filter(move |(_, known)| {
                matches!(known.state, State::Idle { not_before } if not_before <= now)
            })
            .filter(|(_, known)| !known.addresses.is_empty())
            .map(|(&identity, _)| identity)
    }

    fn dial(&mut self, now: Time, identity: Identity, out: &mut Out<Self>) {
        let known = self.known.get_mut(&identity).expect("only known peers are dialled");
        known.state = State::Dialling { since: now };
        out.emit(Event::Dial(Contact { identity, addresses: known.addresses.clone() }));
    }

    fn is_permanent(&self, identity: &Identity) -> bool {
        self.params.kept.contains(identity)
    }

    fn connected_or_dialled(&self) -> usize {
        self.known.values().filter(|known| !matches!(known.state, State::Idle { .. })).count()
    }

    /// Returns when the next peer may be dialled or the next dial times out. Peers that are not
    /// permanent may be dialled only while connections are missing.
    fn next_attempt(&self, needs_more: bool) -> Option<Time> {
        self.known
            .iter()
            .filter_map(|(identity, known)| match known.state {
                State::Connected => None,
                State::Dialling { since } => Some(since + DIAL_TIME_MAX),
                State::Idle { not_before } => {
                    let is_wanted = needs_more || self.is_permanent(identity);
                    (is_wanted && !known.addresses.is_empty()).then_some(not_before)
                }
            })
            .min()
    }
}

impl Protocol for Neighbours {
    type Params = Params;
    type Message = Message;
    type Timer = Timer;
    type Command = Command;
    type Event = Event;
    type Record = Contact;

    fn restore(params: Params, disk: impl Iterator<Item = (Key, Contact)>) -> Self {
        let known = disk
            .map(|(_, contact)| {
                let state = State::Idle { not_before: Time::ZERO };
                (
                    contact.identity,
                    KnownPeer { addresses: contact.addresses, failures: 0, state, stored: true },
                )
            })
            .collect::<BTreeMap<_, _>>();
        Self { params, known }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        self.dial_more(now, out);
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        match input {
            Input::Command(command) => self.on_command(now, command, out),
            Input::Message { message, .. } => match message {},
            // The host reports connections by public key, with commands.
            Input::PeerDown(_) | Input::PeerUp(_) => {}
            Input::Timer(Timer::Seek) => self.dial_more(now, out),
        }
    }

    /// Asserts that this peer does not know itself as a peer.
    fn check(&self) {
        assert!(!self.known.contains_key(&self.params.own), "a peer must not be its own neighbour");
    }
}

fn key(identity: Identity) -> Key {
    Key::new(KEYSPACE_CONTACT, identity.0)
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use synod_machine::{Effect, Host};

    use super::*;

    fn contact(number: u8) -> Contact {
        Contact { identity: Identity(Bytes([number; 32])), addresses: vec![Address(vec![number])] }
    }

    fn params(kept: &[u8], neighbours_min: usize) -> Params {
        let kept = kept.iter().map(|&number| contact(number).identity).collect();
        Params { own: contact(0).identity, kept, neighbours_min, rng: Rng::new(1, 0, "neighbours") }
    }

    fn host(neighbours_min: usize) -> Host<Neighbours> {
        Host::start(
            Neighbours::restore(params(&[], neighbours_min), core::iter::empty()),
            Time::ZERO,
            |_| {},
        )
    }

    /// Gives the host a command, and returns the numbers of the peers that are dialled.
    fn dials(host: &mut Host<Neighbours>, secs: u64, command: Command) -> Vec<u8> {
        let mut dials = vec![];
        host.step(Time::from_secs(secs), Input::Command(command), |effect| {
            dials.extend(dialled(&effect))
        });
        dials
    }

    fn dialled(effect: &Effect<Neighbours>) -> Option<u8> {
        match effect {
            Effect::Emit(Event::Dial(contact)) => Some(contact.identity.0.0[0]),
            _ => None,
        }
    }

    #[test]
    fn peers_are_dialled_until_enough_are_connected_and_again_when_a_peer_disconnects() {
        let mut host = host(2);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(1))), [1]);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(2))), [2]);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(3))), []);
        assert_eq!(dials(&mut host, 1, Command::Connected(contact(1))), []);
        assert_eq!(dials(&mut host, 1, Command::Connected(contact(2))), []);
        // The timer for the time limit of the first dial is still set.
        assert_eq!(host.next_deadline(), Some(Time::from_secs(15)));
        assert_eq!(dials(&mut host, 2, Command::Disconnected(contact(1).identity)), [3]);
    }

    #[test]
    fn invented_peers_and_addresses_do_not_displace_those_that_were_reached() {
        let mut host = host(0);
        dials(&mut host, 0, Command::Connected(contact(255)));
        dials(&mut host, 0, Command::Disconnected(contact(255).identity));
        let addresses: Vec<Address> =
            (0..ADDRESSES_MAX as u8).map(|byte| Address(vec![byte])).collect();
        dials(&mut host, 0, Command::Discovered(Contact { addresses, ..contact(255) }));
        for number in 1..=CONTACTS_MAX {
            let identity = Identity(crate::testing::numbered_id(number).into());
            dials(&mut host, 0, Command::Discovered(Contact { identity, ..contact(1) }));
        }
        assert_eq!(host.protocol().known[&contact(255).identity].addresses[0], Address(vec![255]));
    }

    #[test]
    fn permanent_neighbours_are_dialled_even_if_enough_others_are_connected() {
        let peer = Neighbours::restore(params(&[2, 3], 1), core::iter::empty());
        let mut host = Host::start(peer, Time::ZERO, |_| {});
        assert_eq!(dials(&mut host, 0, Command::Connected(contact(1))), []);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(2))), [2]);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(4))), []);
        assert_eq!(dials(&mut host, 1, Command::Connected(contact(2))), []);
        assert_eq!(dials(&mut host, 1, Command::Discovered(contact(3))), [3]);
        assert_eq!(dials(&mut host, 1, Command::Failed(contact(3).identity)), []);
        let mut redialled = vec![];
        host.fire(Time::from_secs(2), |effect| redialled.extend(dialled(&effect)));
        assert_eq!(redialled, [3]);
    }

    #[test]
    fn a_peer_dials_neither_itself_nor_a_refused_peer() {
        let mut host = host(2);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(0))), []);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(1))), [1]);
        assert_eq!(dials(&mut host, 0, Command::Refused(contact(1).identity)), []);
        let mut redialled = vec![];
        host.fire(Time::from_secs(60), |effect| redialled.extend(dialled(&effect)));
        assert_eq!(redialled, []);
    }

    #[test]
    fn the_delay_before_a_failed_peer_is_dialled_again_doubles() {
        let mut host = host(1);
        assert_eq!(dials(&mut host, 0, Command::Discovered(contact(1))), [1]);
        let mut now = 0;
        for wait in [1, 2, 4, 8, 16, 32, 32] {
            assert_eq!(dials(&mut host, now, Command::Failed(contact(1).identity)), []);
            assert_eq!(host.next_deadline(), Some(Time::from_secs(now + wait)));
            now += wait;
            let mut redialled = vec![];
            host.fire(Time::from_secs(now), |effect| redialled.extend(dialled(&effect)));
            assert_eq!(redialled, [1]);
        }
    }

    #[test]
    fn a_peer_that_was_connected_is_stored_and_dialled_after_a_restart() {
        let mut host = host(1);
        let mut disk = vec![];
        for command in [
            Command::Discovered(contact(1)),
            Command::Discovered(contact(2)),
            Command::Connected(contact(1)),
        ] {
            host.step(Time::ZERO, Input::Command(command), |effect| {
                if let Effect::Persist { key, record } = effect {
                    disk.push((key, record));
                }
            });
        }
        assert_eq!(disk, [(key(contact(1).identity), contact(1))]);
        let mut redialled = vec![];
        Host::start(Neighbours::restore(params(&[], 1), disk.into_iter()), Time::ZERO, |effect| {
            redialled.extend(dialled(&effect))
        });
        assert_eq!(redialled, [1]);
    }

    #[test]
    fn the_peer_with_the_most_failed_dials_is_forgotten_when_too_many_are_known() {
        let mut host = host(1);
        dials(&mut host, 0, Command::Discovered(contact(1)));
        dials(&mut host, 0, Command::Failed(contact(1).identity));
        for number in 0..CONTACTS_MAX as u64 {
            let mut public_key = [9; 32];
            public_key[..8].copy_from_slice(&number.to_le_bytes());
            let identity = Identity(Bytes(public_key));
            dials(&mut host, 0, Command::Discovered(Contact { identity, addresses: vec![] }));
        }
        assert_eq!(host.protocol().known(), CONTACTS_MAX);
        assert!(!host.protocol().known.contains_key(&contact(1).identity));
    }
}
