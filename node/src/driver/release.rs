//! Carries out the effects of a step once earlier records are durable.

use std::sync::Arc;

use synod_consensus::engine::{EngineEvent, ValidatorId};
use synod_consensus::{
    Command as ReplicaCommand, Event as ReplicaEvent, GossipItem, GossipVerdict,
    Message as ReplicaMessage, Record as ReplicaRecord, SafetyViolation,
};
use synod_dht::neighbours;
use synod_ledger::{Block, BlockId, Height, Tx, TxId};
use synod_machine::{Effect, Key, PeerId as Handle, Reject, wire};
use synod_peer::{ChainNode, Command, Event, Message, Peer, Record, codec};

use super::peer_table::Verdict;
use super::{Driver, DriverError, peer_table};
use crate::api::types::ApiEvent;
use crate::miner::Job;
use crate::net::{MessageAcceptance, NetCommand, Topic};
use crate::store::Write;

/// The number of blocks that validators can decide while one is written to disk.
const NEW_BLOCKS: u64 = 16;

/// Whether an effect changes records on disk.
pub(super) const fn is_write(effect: &Effect<Peer>) -> bool {
    matches!(effect, Effect::Forget(_) | Effect::Persist { .. })
}

/// The changes that an effect makes to the store. A block and the index entries of its transactions
/// are written together.
pub fn writes(effect: &Effect<Peer>) -> impl Iterator<Item = Write> {
    let change = match effect {
        Effect::Forget(key) => Some(Write::Delete { key: *key }),
        Effect::Persist { key, record } => {
            // Most records are UTXOs or transactions, which fit.
            let mut bytes = Vec::with_capacity(256);
            wire::encode_into(record, &mut bytes);
            Some(Write::Put { key: *key, bytes })
        }
        _ => None,
    };
    let block = match effect {
        Effect::Persist { record: Record::Replica(ReplicaRecord::Body(block)), .. } => Some(block),
        _ => None,
    };
    change.into_iter().chain(block.into_iter().flat_map(index_entries))
}

fn index_entries(block: &Block) -> impl Iterator<Item = Write> + '_ {
    let ids = std::iter::once(block.coinbase().id()).chain(block.payments().iter().map(Tx::id));
    ids.zip(0..).map(|(tx, position)| Write::Index { tx: tx.0, block: block.id().0, position })
}

impl Driver {
    /// Carries out an effect. All earlier records must be durable.
    pub(super) async fn release(&mut self, effect: Effect<Peer>) -> Result<(), DriverError> {
        self.observe_effect(&effect);
        match effect {
            Effect::Broadcast { to, message } => self.send_message(&to, message).await?,
            Effect::Emit(Event::Neighbours(neighbours::Event::Dial(contact))) => {
                let identity = contact.identity;
                match peer_table::dial_target(contact) {
                    Some((peer, addresses)) if self.is_link(&peer) => {
                        self.send(NetCommand::Dial { peer, addresses }).await?;
                    }
                    // A stored contact may be no neighbour in the topology.
                    Some(_) => {
                        let refused = neighbours::Command::Refused(identity);
                        self.follow_up.push_back(Command::Neighbours(refused));
                    }
                    None => {}
                }
            }
            Effect::Emit(Event::Discovery(event)) => self.on_discovery(event)?,
            Effect::Emit(Event::Replica(event)) => self.on_replica_event(event).await?,
            Effect::Reject { peer, reason } => {
                if let Some(peer) = self.peer_table.connected_peer(peer) {
                    self.count_fault(peer, reason);
                }
            }
            Effect::Send { to, message: Message::Replica(ReplicaMessage::Block(block)) } => {
                self.upload(to, block).await?;
            }
            Effect::Send { to, message } => self.send_message(&[to], message).await?,
            // The disk thread has written the records, and `Host` keeps the timers.
            Effect::Persist { record: Record::Replica(ReplicaRecord::OnDemandTime(_)), .. } => {
                self.parts.play.on_time_stored();
            }
            Effect::Persist { key, record } => {
                self.early_reads.on_durable(&key);
                if let Record::Replica(ReplicaRecord::Body(block)) = record {
                    self.parts.play.on_stored(&block.id());
                    self.show_to_strangers(&block).await?;
                }
            }
            Effect::Forget(_) | Effect::Cancel(_) | Effect::Set { .. } => {}
        }
        Ok(())
    }

    async fn send_message(&mut self, to: &[Handle], message: Message) -> Result<(), DriverError> {
        let frame = |message: Message| -> Arc<[u8]> {
            let message = message.map(&mut |_| unreachable!("only overlays name nodes"));
            Arc::from(codec::encode_message(&message))
        };
        let command = match message {
            Message::Discovery(message) => self.send_to_nodes(to, *message),
            Message::Gossip(synod_dht::gossip::Message::Cast { .. }) => {
                self.send_dialling(to, frame(message))
            }
            Message::Gossip(_) | Message::Relay(_) | Message::Replica(_) => {
                let connected = to.iter().filter_map(|&it| self.peer_table.connected_peer(it));
                let to: Vec<_> = connected.collect();
                (!to.is_empty()).then(|| NetCommand::Send { to, frame: frame(message) })
            }
        };
        match command {
            Some(command) => self.send(command).await,
            None => Ok(()),
        }
    }

    async fn on_replica_event(&mut self, event: ReplicaEvent) -> Result<(), DriverError> {
        match event {
            ReplicaEvent::Conflict(conflict) => {
                let conflict = crate::api::views::conflict(&conflict);
                self.parts.handle.publish(ApiEvent::Conflict(conflict));
            }
            ReplicaEvent::Evidence(evidence) => {
                tracing::warn!(
                    validator = %self.validator_name(evidence.by()),
                    ?evidence,
                    "a validator signed contradicting votes"
                );
            }
            ReplicaEvent::Load(key) => self.load(vec![key])?,
            ReplicaEvent::Mine(job) => self.parts.miner.set_job(job.and_then(|job| {
                let target = job.target.to_target()?.to_be_bytes();
                Some(Job { id: job.id, preimage: job.preimage?, target })
            })),
            ReplicaEvent::Offence(evidence) => {
                let owner = evidence.key().map(|key| key.address().to_string());
                tracing::warn!(
                    owner,
                    height = evidence.height().0,
                    "a wallet signed two blocks of one height"
                );
            }
            ReplicaEvent::Other(event) => self.on_engine_event(&event),
            ReplicaEvent::Pooled(id) => {
                self.parts.play.on_pooled(id);
                self.parts.handle.publish(ApiEvent::Transaction { id });
            }
            ReplicaEvent::Primary { view, validator } => {
                let validator = self.validator_name(validator);
                tracing::info!(%view, %validator, "a view has started");
            }
            ReplicaEvent::Publish(item) => self.on_publish(item).await?,
            ReplicaEvent::Replied { id, height, block } => {
                let height = height.0;
                tracing::debug!(%id, height, %block, "f + 1 validators executed a transaction");
            }
            ReplicaEvent::Stuck { height, reason } => self.on_stuck(height, reason),
            ReplicaEvent::Submitted { ticket, result } => self.submissions.answer(ticket, result),
            ReplicaEvent::Tip { tip, height, depth } => self.on_tip(tip, height, depth)?,
            ReplicaEvent::Violation(violation) => self.on_violation(&violation),
            ReplicaEvent::Verdict { id, verdict } => {
                if let Some((id, source)) = self.gossip.remove(&id) {
                    let acceptance = match verdict {
                        GossipVerdict::Accept => MessageAcceptance::Accept,
                        GossipVerdict::Ignore => MessageAcceptance::Ignore,
                        GossipVerdict::Reject => MessageAcceptance::Reject,
                    };
                    self.send(NetCommand::Verdict { id, source, acceptance }).await?;
                }
            }
        }
        Ok(())
    }

    async fn on_publish(&mut self, item: GossipItem) -> Result<(), DriverError> {
        let (topic, bytes) = match item {
            GossipItem::Block(block) => (Topic::Blocks, wire::encode(&block)),
            GossipItem::Payment(tx) => (Topic::Transactions, wire::encode(&tx)),
        };
        self.send(NetCommand::Publish { topic, bytes }).await
    }

    /// Blocks that voters decide are not gossiped, but other libp2p programs still read them on the
    /// topic. They need none of those with which this node catches up.
    async fn show_to_strangers(&self, block: &Block) -> Result<(), DriverError> {
        let chain_node = self.host.protocol().chain_node();
        let best = chain_node.tree().best_header().height();
        let is_new = block.height().0 + NEW_BLOCKS >= best.0
            && block.height() > chain_node.chain().genesis().era_height();
        let is_heard = self.parts.network.may_have_strangers();
        if !chain_node.chain().rule().voters_decide() || !is_new || !is_heard {
            return Ok(());
        }
        let messages = vec![wire::encode(block)];
        self.send(NetCommand::PublishForStrangers { topic: Topic::Blocks, messages }).await
    }

    /// Batched and announced transactions are not gossiped either, so other libp2p programs get
    /// those that have entered the mempool.
    pub(super) async fn show_payments_to_strangers(&self, ids: &[TxId]) -> Result<(), DriverError> {
        let ChainNode::Full(replica) = self.host.protocol().chain_node() else { return Ok(()) };
        let is_heard = !ids.is_empty() && self.parts.network.may_have_strangers();
        if !is_heard || !replica.chain().payment_route().is_by_neighbours() {
            return Ok(());
        }
        // A devnet may hold back the transactions of this node's user.
        let may_hold =
            replica.chain().genesis().is_on_demand() && replica.chain().about().is_final();
        let shown = ids.iter().filter(|id| !may_hold || replica.tx_status(id).is_none());
        let payments = shown.filter_map(|id| replica.mempool().get(id));
        let messages = payments.map(wire::encode).collect();
        self.send(NetCommand::PublishForStrangers { topic: Topic::Transactions, messages }).await
    }

    fn validator_name(&self, validator: ValidatorId) -> String {
        crate::api::views::validator_name(self.host.protocol().chain_node().chain(), validator)
    }

    fn on_stuck(&self, height: Height, reason: Reject) {
        let height = height.0;
        let genesis = self.host.protocol().chain_node().chain().genesis();
        if height <= genesis.era_height().0 {
            tracing::error!(
                height,
                "this node cannot leave its branch for the one that leads to the current era, \
                 because it has pruned the blocks to undo. Remove its store, so that it fetches \
                 the chain again"
            );
        } else if genesis.engine.validators().is_empty() {
            tracing::warn!(
                height,
                "a peer offers a branch that begins too far below the tip to be checked; it is \
                 ignored. If the peers that you trust follow it, remove this node's store to join \
                 them"
            );
        } else {
            tracing::error!(height, %reason, "validators certified an invalid block");
        }
    }

    fn on_tip(&mut self, tip: BlockId, height: Height, depth: u64) -> Result<(), DriverError> {
        if depth > 0 {
            self.parts.chain_metrics.reorganisation_depth.observe(depth as f64);
        }
        self.event_log.on_tip(tip, height, depth);
        self.log_chain();
        self.parts.play.on_tip();
        self.answer_released();
        self.share_ledger(tip, height)?;
        self.prune()?;
        self.parts.handle.publish(ApiEvent::Tip { id: tip, height, reorg_depth: depth });
        Ok(())
    }

    fn on_violation(&self, violation: &SafetyViolation) {
        let chain_node = self.host.protocol().chain_node();
        let info = crate::api::views::violation(chain_node.chain(), chain_node.tree(), violation);
        let height = violation.height.0;
        let blocks = &info.blocks;
        tracing::error!(height, ?blocks, "two blocks of one height are final");
        self.parts.handle.publish(ApiEvent::Violation(info));
    }

    fn on_engine_event(&self, event: &EngineEvent) {
        match event {
            EngineEvent::Count(name) => {
                self.parts.chain_metrics.engine_events.get_or_create(&[("event", *name)]).inc();
            }
            EngineEvent::Conflict(sentence) => {
                tracing::error!(
                    "safety is violated by conflicting commits: {}",
                    sentence.escape_debug()
                );
            }
            EngineEvent::Decided(id) => self.parts.handle.publish(ApiEvent::Decided { id: *id }),
            EngineEvent::Warning(line) => tracing::warn!("{}", line.escape_debug()),
            EngineEvent::Note(line) => tracing::info!("{line}"),
            EngineEvent::Retired => tracing::warn!(
                "this validator has lost its records or cannot read them; it follows the chain, \
                 but signs nothing"
            ),
            _ => {}
        }
    }

    /// Reads records for the replica. All earlier records must be durable.
    pub(super) fn load(&mut self, keys: Vec<Key>) -> Result<(), DriverError> {
        if keys.is_empty() {
            return Ok(());
        }
        let records = self.parts.store.records(&keys)?;
        let answers = keys.into_iter().zip(records).map(|(key, record)| {
            let record = match record {
                Some(Record::Replica(record)) => Some(record),
                Some(Record::Discovery(_) | Record::Neighbours(_)) | None => None,
            };
            Command::Replica(ReplicaCommand::Loaded { key, record })
        });
        self.follow_up.extend(answers);
        Ok(())
    }

    /// Sends the commands that the driver itself has queued for the network.
    pub(super) async fn release_queued(&mut self) -> Result<(), DriverError> {
        for Verdict { id, source, acceptance } in std::mem::take(&mut self.peer_table.verdicts) {
            self.send(NetCommand::Verdict { id, source, acceptance }).await?;
        }
        for command in std::mem::take(&mut self.peer_table.commands) {
            self.send(command).await?;
        }
        for peer in std::mem::take(&mut self.peer_table.to_disconnect) {
            self.send(NetCommand::Disconnect { peer }).await?;
        }
        if let Some(faults) = self.peer_table.shape.take() {
            self.send(NetCommand::Shape(Box::new(faults))).await?;
        }
        for reply in std::mem::take(&mut self.peer_table.shape_replies) {
            let _ = reply.send(());
        }
        Ok(())
    }
}
