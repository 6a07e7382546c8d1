//! Counts the messages of the overlays.

use std::collections::{BTreeMap, VecDeque};

use synod_dht::content_routing::Message;
use synod_dht::{Id, chord};
use synod_machine::{MessageCount, Wire};

/// The maximum number of steps whose answers are expected: one for each search that may be open.
const OPEN_STEPS_MAX: usize = 256;

/// What a node has sent for its overlays.
#[derive(Debug, Default)]
pub struct OverlayTraffic {
    /// The messages that this node has sent, by kind.
    pub sent: BTreeMap<&'static str, MessageCount>,
    /// The steps of the lookups in Chord for this node's searches, and their answers. Maintenance
    /// uses the same kinds of message, and only the searching node can tell them apart.
    pub chord_search_steps: MessageCount,
    /// The numbers of the latest such steps.
    open_steps: VecDeque<u32>,
}

impl OverlayTraffic {
    /// Counts a message of `bytes` bytes to some receivers. `is_searched` tells whether a search in
    /// Chord reads a key.
    pub(super) fn on_sent<N: Wire>(
        &mut self,
        message: &Message<N>,
        receivers: usize,
        bytes: usize,
        is_searched: impl Fn(Id) -> bool,
    ) {
        self.sent
            .entry(message.kind())
            .or_default()
            .add(receivers as u64, (receivers * bytes) as u64);
        if let Message::Chord(chord::Message::Step { number, key, .. }) = message
            && is_searched(*key)
        {
            self.chord_search_steps.add(1, bytes as u64);
            self.open_steps.truncate(OPEN_STEPS_MAX - 1);
            self.open_steps.push_front(*number);
        }
    }

    pub(super) fn on_received<N>(&mut self, message: &Message<N>, bytes: usize) {
        use chord::Message::{Helpless, Next, Owner};
        if let Message::Chord(Helpless { number } | Next { number, .. } | Owner { number, .. }) =
            message
            && let Some(index) = self.open_steps.iter().position(|open| open == number)
        {
            self.open_steps.remove(index);
            self.chord_search_steps.add(1, bytes as u64);
        }
    }
}

#[cfg(test)]
mod tests {
    use synod_dht::Node;

    use super::*;

    #[test]
    fn only_the_steps_of_searches_and_their_answers_count_as_their_cost() {
        let mut traffic = OverlayTraffic::default();
        for (number, key) in [(1, Id::ZERO), (2, Id::MAX)] {
            let step = Message::<Node>::Chord(chord::Message::Step {
                number,
                key,
                count: 3,
                avoid: Vec::new(),
            });
            traffic.on_sent(&step, 1, 40, |key| key == Id::MAX);
            traffic.on_received(&Message::<Node>::Chord(chord::Message::Helpless { number }), 4);
        }
        assert_eq!(traffic.sent["chord_step"], MessageCount { messages: 2, bytes: 80 });
        assert_eq!(traffic.chord_search_steps, MessageCount { messages: 2, bytes: 44 });
    }
}
