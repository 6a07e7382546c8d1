//! An added overlay on a simulated peer.

use synod_dht::added::{AddedSearch, Message, OverlayType, Params};
use synod_dht::search::{Command, Event};
use synod_dht::{Node, gossip};
use synod_machine::registry::Tag;
use synod_machine::{Input, Key, Out, PeerId, Protocol, Rng, Time};

use super::{SearchProtocol, node};

/// Tells the overlay who is at the other end of a new connection, as the transport of a real peer
/// does.
pub(in crate::overlay) struct SimulatedOverlay {
    search: AddedSearch,
    seed: u64,
}

impl SimulatedOverlay {
    /// Returns what makes the parameters of each start of a peer.
    pub(in crate::overlay) fn params(
        overlay: &'static OverlayType,
        seed: u64,
    ) -> impl FnMut(Node) -> (Params, u64) {
        let mut starts = Rng::new(seed, 0, "starts");
        move |own| (Params { overlay, own, rng: Rng::new(starts.next_u64(), 0, "overlay") }, seed)
    }

    fn step(
        &mut self,
        out: &mut Out<Self>,
        act: impl FnOnce(&mut AddedSearch, &mut Out<AddedSearch>),
    ) {
        let mut effects = Out::new();
        act(&mut self.search, &mut effects);
        out.adopt(&mut effects, |event, out| out.emit(event));
    }
}

impl Protocol for SimulatedOverlay {
    /// With the seed of the run.
    type Params = (Params, u64);
    type Message = Message;
    type Timer = Tag;
    type Command = Command<()>;
    type Event = Event;
    type Record = gossip::Record;

    fn restore(
        (params, seed): Self::Params,
        disk: impl Iterator<Item = (Key, gossip::Record)>,
    ) -> Self {
        Self { search: AddedSearch::restore(params, disk), seed }
    }

    fn start(&mut self, now: Time, out: &mut Out<Self>) {
        self.step(out, |search, out| search.start(now, out));
    }

    fn handle(&mut self, now: Time, input: Input<Self>, out: &mut Out<Self>) {
        let input = match input {
            Input::Command(command) => Input::Command(command),
            Input::Message { from, message } => Input::Message { from, message },
            Input::PeerDown(peer) => Input::PeerDown(peer),
            Input::PeerUp(peer) => Input::Command(Command::Meet(node(self.seed, peer))),
            Input::Timer(timer) => Input::Timer(timer),
        };
        self.step(out, |search, out| search.handle(now, input, out));
    }
}

impl synod_machine::Parent<AddedSearch> for SimulatedOverlay {
    const KEYSPACE: u8 = 0;

    fn message(message: Message) -> Message {
        message
    }

    fn timer(timer: Tag) -> Tag {
        timer
    }

    fn record(record: gossip::Record) -> gossip::Record {
        record
    }
}

impl SearchProtocol for SimulatedOverlay {
    type Options = ();

    fn next_hops(&self) -> Vec<PeerId> {
        Vec::new()
    }

    fn serves(&self) -> bool {
        false
    }
}
