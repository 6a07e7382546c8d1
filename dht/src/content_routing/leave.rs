//! Peers that leave for good.
//!
//! A Chord node hands its records to its successor, and a superpeer sends its leaves to other
//! superpeers. Kademlia, floods and the index have no message for leaving.

use synod_machine::{Input, Out, Time};

use super::{ContentRouting, Witness, step};
use crate::chord;
use crate::overlay::Node;

impl ContentRouting {
    pub(super) fn leave(&mut self, now: Time, out: &mut Out<Self>) {
        self.joining.stay_out_of_chord();
        self.step_chord(now, Input::Command(chord::Command::Leave), out);
        // The component is dropped, because its next heartbeat would attach it again.
        let events = step(self.superpeer.take().as_deref_mut(), out, |it, out| it.leave(out));
        self.on_search_events(now, events, Witness::ThirdParty, out);
    }

    /// Removes a peer from the routing tables, whether it has left in order or not.
    pub(super) fn on_left(&mut self, now: Time, node: Node, out: &mut Out<Self>) {
        if node.id == self.own.id {
            return;
        }
        self.joining.forget(node);
        self.with_kademlia(now, out, |kademlia, _| kademlia.forget(node));
        self.on_unreachable(now, node.peer, out);
        self.with_chord(now, out, |chord, out| chord.forget(now, node, out));
        for index in 0..self.added.len() {
            let events = step(self.added.get_mut(index), out, |it, out| it.on_left(now, node, out));
            self.on_search_events(now, events, Witness::ThirdParty, out);
        }
    }
}
