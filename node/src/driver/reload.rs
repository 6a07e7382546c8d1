//! Applies reloaded files to the driver, its peer and its miner.

use synod_consensus::Command as ReplicaCommand;
use synod_peer::Command;

use super::Driver;
use crate::reload::{DriverUpdate, mining_address};

impl Driver {
    pub(super) fn reconfigure(&mut self, DriverUpdate { config, removed, topology }: DriverUpdate) {
        let (threads, hash_rate) =
            config.mining.as_ref().map_or((0, 0), |mining| (mining.threads, mining.hash_rate));
        self.parts.miner.set_hash_rate(threads, hash_rate);
        let miner = mining_address(&config, self.host.protocol().chain_node().chain());
        self.command(Command::Replica(ReplicaCommand::SetMiner(miner)));
        self.parts.play.reconfigure(&config);
        self.parts.is_first = config.bootstrap.is_empty();
        self.set_topology(topology);
        self.dialler.set_connections_max(config.network.connections_max);
        if self.parts.overlays.index != config.overlays.index {
            self.parts.overlays.index.clone_from(&config.overlays.index);
            self.on_index_changed();
        }
        let before = std::mem::replace(&mut self.parts.removed, removed.clone());
        for peer in removed.difference(&before) {
            self.on_removed(*peer);
        }
    }
}
