//! Injects faults into a running network, and repairs them: partitions, slow or lossy links, paused
//! and killed peers.

mod peer_list;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

use futures::future::{join_all, try_join_all};
use nix::sys::signal::Signal;
use serde::Serialize;
use synod_node::api::types::{Faults, Shape};
use synod_node::play::FAULTS_FILE;

use crate::error::LocalnetError;
use crate::files;
use crate::manifest::PeerEntry;
use crate::network::{Network, POLL, PeerState};
use crate::settings::Transport;

pub use self::peer_list::PeerListError;

/// A fault, or its repair.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fault {
    /// Limit what a peer sends, in bytes per second; 0 removes the limit.
    Bandwidth(u64),
    /// Delay what a peer sends. Zero removes the delay.
    Delay {
        /// The added delay.
        delay: Duration,
        /// The maximum random deviation from the delay, longer or shorter.
        jitter: Duration,
    },
    /// Remove every partition, delay, loss and bandwidth limit, and resume mining.
    Heal,
    /// Kill the process (SIGKILL).
    Kill,
    /// Lose this share of the packets that a peer sends. TCP retransmits lost packets, so each loss
    /// appears as a delay.
    Loss(f64),
    /// Suspend the process (SIGSTOP).
    Pause,
    /// Suspend the miner; the peer still follows the chain.
    PauseMining,
    /// Resume a paused process (SIGCONT).
    Resume,
}

/// The faults that a peer reports.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct PeerFaults {
    /// The peer's name.
    pub peer: String,
    /// The faults of the peer and its links.
    pub faults: Faults,
}

impl Network {
    /// The indices of the peers in a list, such as `peer1,peer3` or `all`.
    pub fn parse_peers(&self, text: &str) -> Result<Vec<usize>, LocalnetError> {
        Ok(peer_list::parse_peers(text, &self.names())?)
    }

    /// The side of each peer in a partition, such as `peer1,peer2|peer3|rest`. If the text is a
    /// single list, all peers that are not in the list form the second side.
    pub fn parse_sides(&self, text: &str) -> Result<Vec<usize>, LocalnetError> {
        Ok(peer_list::parse_sides(text, &self.names())?)
    }

    /// Applies a fault to the peers at `indices`. Returns the indices of the peers that the fault
    /// was applied to: `Heal` and `PauseMining` skip peers that are not running.
    pub async fn apply(
        &mut self,
        fault: Fault,
        indices: &[usize],
    ) -> Result<Vec<usize>, LocalnetError> {
        let millis = |span: Duration| u64::try_from(span.as_millis()).unwrap_or(u64::MAX);
        match fault {
            Fault::Bandwidth(rate) => {
                self.shape(indices, |link| link.bandwidth_bytes_per_s = rate).await?
            }
            Fault::Delay { delay, jitter } => {
                let set = |link: &mut Shape| {
                    link.delay_ms = millis(delay);
                    link.jitter_ms = millis(jitter);
                };
                self.shape(indices, set).await?;
            }
            Fault::Heal => {
                return self.change_ready(indices, |_, faults| *faults = Faults::default()).await;
            }
            Fault::Kill => {
                for &index in indices {
                    self.kill(index).await?;
                }
            }
            Fault::Loss(share) => self.shape(indices, |link| link.loss = share).await?,
            Fault::Pause => {
                self.signal_all(indices, Signal::SIGSTOP)?;
                self.wait_paused(indices).await?;
            }
            Fault::PauseMining => {
                return self.change_ready(indices, |_, faults| faults.resting = true).await;
            }
            Fault::Resume => self.signal_all(indices, Signal::SIGCONT)?,
        }
        Ok(indices.to_vec())
    }

    /// Cuts all links between peers on different sides. `sides` has the side of each peer; see
    /// [`Network::parse_sides`].
    pub async fn partition(&self, sides: &[usize]) -> Result<(), LocalnetError> {
        // Both ends of a link cut it. So a peer that is not running now stays cut off when it
        // starts later.
        let cut = |index: usize, faults: &mut Faults| {
            let others = self.peers().iter().zip(sides).filter(|(_, side)| **side != sides[index]);
            faults.cut = others.map(|(entry, _)| entry.peer_id.clone()).collect();
        };
        self.change_ready(&self.indices(), cut).await.map(|_| ())
    }

    /// Cuts the link between two peers, or gives it this delay and loss in both directions. Without
    /// any, the link is repaired.
    pub async fn set_link(
        &self,
        ends: [usize; 2],
        is_cut: bool,
        shape: Shape,
    ) -> Result<(), LocalnetError> {
        self.check_shapeable(&ends)?;
        let set = |index: usize, faults: &mut Faults| {
            let other = &self.peers()[if index == ends[0] { ends[1] } else { ends[0] }].peer_id;
            faults.cut.retain(|peer| peer != other);
            faults.cut.extend(is_cut.then(|| other.clone()));
            faults.links.remove(other);
            faults.links.extend((shape != Shape::default()).then(|| (other.clone(), shape)));
        };
        self.change_faults(&ends, set).await
    }

    /// The faults of all running peers.
    pub async fn faults(&self) -> Result<Vec<PeerFaults>, LocalnetError> {
        let requests = self.ready(&self.indices()).into_iter().map(async |index| {
            let peer = self.peers()[index].name.clone();
            match self.client(index).faults().await {
                Ok(faults) => Ok(PeerFaults { peer, faults }),
                Err(error) => Err(LocalnetError::api(&peer, error)),
            }
        });
        try_join_all(requests).await
    }

    /// Gives peers that have started from a snapshot its delays, losses and bandwidth limits. They
    /// have cut their links themselves, and should be connected by now.
    pub(crate) async fn restore_faults(&self, indices: &[usize]) -> Result<(), LocalnetError> {
        let mut saved = BTreeMap::new();
        for &index in indices {
            saved.insert(index, read(&self.data_path(index).join(FAULTS_FILE))?);
        }
        saved.retain(|_, faults| *faults != Faults::default());
        let indices: Vec<usize> = saved.keys().copied().collect();
        self.change_faults(&indices, |index, faults| faults.clone_from(&saved[&index])).await
    }

    /// Waits until the system has suspended the processes that were sent SIGSTOP.
    pub(crate) async fn wait_paused(&self, indices: &[usize]) -> Result<(), LocalnetError> {
        let deadline = Instant::now() + SUSPEND_TIME_MAX;
        while indices.iter().any(|index| self.state(*index).is_active()) {
            if Instant::now() > deadline {
                let what = "suspending the peers".to_owned();
                let limit = SUSPEND_TIME_MAX;
                return Err(LocalnetError::TimedOut { what, limit, log: Vec::new() });
            }
            tokio::time::sleep(POLL / 10).await;
        }
        Ok(())
    }

    /// The peers in `indices` whose API is ready.
    fn ready(&self, indices: &[usize]) -> Vec<usize> {
        indices
            .iter()
            .copied()
            .filter(|index| matches!(self.state(*index), PeerState::Ready(_)))
            .collect()
    }

    /// Changes the faults of those peers in `indices` whose API is ready. Returns their indices.
    async fn change_ready(
        &self,
        indices: &[usize],
        set: impl Fn(usize, &mut Faults),
    ) -> Result<Vec<usize>, LocalnetError> {
        let ready = self.ready(indices);
        self.change_faults(&ready, set).await?;
        Ok(ready)
    }

    /// Changes the link properties of these peers, which must be running.
    async fn shape(
        &self,
        indices: &[usize],
        set: impl Fn(&mut Shape),
    ) -> Result<(), LocalnetError> {
        self.check_shapeable(indices)?;
        self.change_faults(indices, |_, faults| set(&mut faults.default)).await
    }

    async fn change_faults(
        &self,
        indices: &[usize],
        set: impl Fn(usize, &mut Faults),
    ) -> Result<(), LocalnetError> {
        let changes = indices.iter().map(async |&index| {
            let client = self.client(index);
            let api_error = |error| LocalnetError::api(&self.peers()[index].name, error);
            let mut faults = client.faults().await.map_err(api_error)?;
            set(index, &mut faults);
            client.set_faults(&faults).await.map_err(api_error)
        });
        // Apply the fault to all peers, even if one of them fails.
        join_all(changes).await.into_iter().try_for_each(|changed| changed.map(|_| ()))
    }

    fn check_shapeable(&self, indices: &[usize]) -> Result<(), LocalnetError> {
        // A peer cannot delay or limit QUIC connections, so it closes them. In a network that uses
        // only QUIC, this would cut all links.
        if self.manifest().settings.transport == Transport::Quic {
            return Err(LocalnetError::FaultsNeedTcp);
        }
        for &index in indices {
            let peer = || self.peers()[index].name.clone();
            match self.state(index) {
                PeerState::Ready(_) => {}
                PeerState::Paused { .. } => return Err(LocalnetError::Paused { peer: peer() }),
                PeerState::Starting { .. } | PeerState::Stopped => {
                    return Err(LocalnetError::NotRunning { peer: peer() });
                }
            }
        }
        Ok(())
    }

    fn signal_all(&self, indices: &[usize], signal: Signal) -> Result<(), LocalnetError> {
        for &index in indices {
            if !self.signal(index, signal)? {
                return Err(LocalnetError::NotRunning { peer: self.peers()[index].name.clone() });
            }
        }
        Ok(())
    }
}

/// How long the system may take to suspend a process.
const SUSPEND_TIME_MAX: Duration = Duration::from_secs(10);

/// The faults in a file of a peer's data folder. Without the file, there are none.
pub(crate) fn read(path: &Path) -> Result<Faults, LocalnetError> {
    if !path.exists() {
        return Ok(Faults::default());
    }
    serde_json::from_str(&files::read(path)?).map_err(|error| LocalnetError::io(path, error.into()))
}

/// Those peers in `faults` whose link to the peer at `index` neither end has cut. `faults` has
/// peers by their indices in `peers`.
pub(crate) fn linked<'a>(
    peers: &'a [PeerEntry],
    faults: &'a BTreeMap<usize, Faults>,
    index: usize,
) -> impl Iterator<Item = usize> + 'a {
    let cuts = move |one: usize, other: usize| faults[&one].cut.contains(&peers[other].peer_id);
    let others = faults.keys().copied();
    others.filter(move |&other| other != index && !cuts(index, other) && !cuts(other, index))
}

/// Groups the peers in `faults` by who can reach whom, directly or over others of them. The sides
/// and their peers are in the order of `peers`.
pub(crate) fn sides(peers: &[PeerEntry], faults: &BTreeMap<usize, Faults>) -> Vec<Vec<usize>> {
    let mut rest: BTreeSet<usize> = faults.keys().copied().collect();
    let mut sides = Vec::new();
    while let Some(first) = rest.pop_first() {
        let mut side = vec![first];
        let mut visited = 0;
        while let Some(&index) = side.get(visited).filter(|_| !rest.is_empty()) {
            side.extend(linked(peers, faults, index).filter(|other| rest.remove(other)));
            visited += 1;
        }
        side.sort_unstable();
        sides.push(side);
    }
    sides
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;

    #[test]
    fn a_side_ends_where_either_end_has_cut_every_way() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { nodes: 3, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, "unused".as_ref())
            .expect("the directory is new");
        let peers = network.peers();
        let sides_with = |cuts: &[(usize, &[usize])]| {
            let faults = cuts.iter().map(|(index, cut)| {
                let cut = cut.iter().map(|other| peers[*other].peer_id.clone()).collect();
                (*index, Faults { cut, ..Faults::default() })
            });
            sides(peers, &faults.collect())
        };
        assert_eq!(sides_with(&[(0, &[1]), (1, &[0]), (2, &[])]), [[0, 1, 2]], "over the third");
        assert_eq!(sides_with(&[(0, &[1]), (1, &[0])]), [[0], [1]], "the third does not run");
        let restarted = sides_with(&[(0, &[]), (1, &[0]), (2, &[0])]);
        assert_eq!(restarted, [vec![0], vec![1, 2]], "the first has lost its cuts");
    }

    #[test]
    fn links_over_quic_cannot_be_shaped() {
        let base = tempfile::tempdir().expect("a directory");
        let settings = Settings { transport: Transport::Quic, ..Settings::default() };
        let network = Network::create(&base.path().join("net"), &settings, "unused".as_ref())
            .expect("the directory is new");
        let error = network.check_shapeable(&[0]).expect_err("the network uses only QUIC");
        assert!(matches!(error, LocalnetError::FaultsNeedTcp), "{error}");
    }
}
