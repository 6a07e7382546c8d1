//! What happens to the network, and in which order.
//!
//! The schedule is a deck of cards: each round has every kind of event once, in an order and with
//! details that the seed determines. So a short run sees every kind, and a long one sees them in
//! many orders.

use std::fmt;

use serde::{Deserialize, Serialize};
use synod_machine::Rng;

/// A kind of event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Kind {
    /// The clock of a peer steps forward and back.
    Clock,
    /// Everything that some peers send is delayed.
    Delay,
    /// The disk of a peer is full for a while.
    FullDisk,
    /// Peers are killed with SIGKILL and started again.
    Kill,
    /// A new peer joins, reads the whole chain, and leaves.
    Newcomer,
    /// Some peers cannot reach the others.
    Partition,
    /// A peer's process is suspended, like that of a laptop.
    Pause,
    /// All peers are killed at once.
    PowerCut,
    /// A peer is restarted.
    Restart,
    /// The network is stopped and started.
    RestartAll,
    /// The network is stopped, and started with other settings.
    Settings,
    /// `synod up` runs in the foreground and is killed with SIGKILL.
    Supervisor,
}

impl Kind {
    /// All kinds.
    pub(crate) const ALL: [Self; 12] = [
        Self::Clock,
        Self::Delay,
        Self::FullDisk,
        Self::Kill,
        Self::Newcomer,
        Self::Partition,
        Self::Pause,
        Self::PowerCut,
        Self::Restart,
        Self::RestartAll,
        Self::Settings,
        Self::Supervisor,
    ];

    /// The event and what it needs, if it needs more than `synod`.
    pub(crate) const fn missing_tool(self) -> &'static str {
        match self {
            Self::Clock => "wrong clocks, which need Debian's package libfaketime",
            Self::FullDisk => "full disks, which need user name spaces",
            _ => "",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Clock => "wrong clock",
            Self::Delay => "delays",
            Self::FullDisk => "full disk",
            Self::Kill => "kill",
            Self::Newcomer => "new peer",
            Self::Partition => "partition",
            Self::Pause => "suspended peers",
            Self::PowerCut => "power cut",
            Self::Restart => "restart",
            Self::RestartAll => "restart of all",
            Self::Settings => "other settings",
            Self::Supervisor => "kill of `synod up`",
        })
    }
}

/// An event with its details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Event {
    pub(crate) kind: Kind,
    /// The indices of the peers that it concerns, in ascending order. Events of the whole network
    /// ignore them.
    pub(crate) peers: Vec<usize>,
    /// A random number for other details.
    pub(crate) detail: u64,
}

/// The events of a run.
#[derive(Clone, Debug)]
pub(crate) struct Schedule {
    pub(crate) seed: u64,
    /// The number of peers.
    pub(crate) peers: usize,
    /// The maximum number of peers that are away at once, so that the others can go on.
    pub(crate) away_max: usize,
}

impl Schedule {
    /// The event number `index`, from 0. Kinds that are not in `possible` are left out.
    pub(crate) fn event(&self, index: usize, possible: &[Kind]) -> Event {
        let round = index / possible.len();
        let position = index % possible.len();
        let mut deck = possible.to_vec();
        Rng::new(self.seed, round as u64, "month-deck").shuffle(&mut deck);
        let mut rng = Rng::new(self.seed, index as u64, "month-event");
        let mut peers: Vec<usize> = (0..self.peers).collect();
        rng.shuffle(&mut peers);
        peers.truncate(1 + rng.below(self.away_max as u64) as usize);
        peers.sort_unstable();
        Event { kind: deck[position], peers, detail: rng.next_u64() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCHEDULE: Schedule = Schedule { seed: 7, peers: 5, away_max: 2 };

    #[test]
    fn every_round_has_every_kind_once_in_another_order() {
        let round = |number: usize| -> Vec<Kind> {
            (0..12)
                .map(|position| SCHEDULE.event(12 * number + position, &Kind::ALL).kind)
                .collect()
        };
        for number in 0..20 {
            assert!(Kind::ALL.iter().all(|kind| round(number).contains(kind)), "round {number}");
        }
        assert_ne!(round(0), round(1));
    }

    #[test]
    fn a_seed_repeats_its_schedule() {
        let other = Schedule { seed: 8, ..SCHEDULE };
        let events = |schedule: &Schedule| -> Vec<Event> {
            (0..50).map(|index| schedule.event(index, &Kind::ALL)).collect()
        };
        assert_eq!(events(&SCHEDULE), events(&SCHEDULE));
        assert_ne!(events(&SCHEDULE), events(&other));
    }

    #[test]
    fn one_or_two_of_five_peers_are_away() {
        let events = (0..100).map(|index| SCHEDULE.event(index, &Kind::ALL));
        let mut sizes: Vec<usize> = events.map(|event| event.peers.len()).collect();
        sizes.sort_unstable();
        sizes.dedup();
        assert_eq!(sizes, [1, 2]);
    }
}
