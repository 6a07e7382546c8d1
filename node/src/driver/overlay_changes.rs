//! What the overlays do when nodes are added to the network or removed from it.

use synod_dht::Chord;
use synod_dht::content_routing::{Command as DiscoveryCommand, provider_keys};
use synod_dht::search::Item;
use synod_machine::Bytes;
use synod_peer::Command;
use tokio::sync::oneshot;

use super::Driver;
use super::overlays::index_server;
use crate::net::{NetCommand, PeerId};

impl Driver {
    /// The configuration names other servers of the index.
    pub(super) fn on_index_changed(&mut self) {
        let setup = self.parts.params.overlays.as_mut();
        let Some(index) = setup.and_then(|setup| setup.parts.index.as_mut()) else { return };
        let addresses = self.parts.overlays.index.iter();
        index.servers = addresses.filter_map(|it| index_server(it, &mut self.peer_table)).collect();
        let servers = index.servers.clone();
        self.command(Command::Discovery(DiscoveryCommand::SetIndexServers(servers)));
    }

    /// Another node has been removed from the network.
    pub(super) fn on_removed(&mut self, peer: PeerId) {
        let handle = self.peer_table.handle_for(peer);
        if let Some(node) = self.peer_table.node(handle) {
            self.command(Command::Discovery(DiscoveryCommand::Left(node)));
        }
    }

    pub(super) fn on_republish(&mut self, hashes: &[Bytes<32>], reply: oneshot::Sender<Vec<Item>>) {
        let mut items: Vec<Item> = Vec::new();
        for &hash in hashes {
            // A request for several names of one content repeats its hash.
            if items.iter().all(|item| item.hash != hash) {
                items.extend(self.shared_items(hash));
                self.command(Command::Discovery(DiscoveryCommand::Republish(hash)));
            }
        }
        for item in &items {
            self.provide_now(item);
        }
        // The caller may be gone, here and below.
        let _ = reply.send(items);
    }

    pub(super) fn on_offer(&mut self, items: Vec<Item>, reply: oneshot::Sender<Vec<Item>>) {
        let items = if self.parts.overlays.ledger { items } else { Vec::new() };
        for item in &items {
            self.offer(item.clone());
            self.provide_now(item);
        }
        let _ = reply.send(items);
    }

    /// Has libp2p's Kademlia publish an item's records before all others.
    fn provide_now(&mut self, item: &Item) {
        let commands = provider_keys(item).map(|key| NetCommand::Republish { key: key.into() });
        self.peer_table.commands.extend(commands);
    }

    /// A node that is only stopped keeps its place, because it is expected back.
    pub(super) fn leave_overlays(&mut self, reply: oneshot::Sender<()>) {
        if self.is_drained && self.parts.overlays.is_on() {
            self.command(Command::Discovery(DiscoveryCommand::Leave));
            self.leave_reply = Some(reply);
        } else {
            let _ = reply.send(());
        }
    }

    /// Lets a node that leaves end, once Chord has handed its records over.
    pub(super) fn report_leave(&mut self) {
        let chord = self.host.protocol().content_routing().and_then(|routing| routing.chord());
        if let Some(reply) = self.leave_reply.take_if(|_| !chord.is_some_and(Chord::is_member)) {
            tracing::info!("left the overlays");
            let _ = reply.send(());
        }
    }
}
