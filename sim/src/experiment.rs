//! [`Experiment`]: the outside world of the simulated nodes.

use std::fmt::Debug;

use synod_machine::{Effect, Input, Key, PeerId, Protocol, Reject};

use crate::{Net, Work};

/// The network of an experiment.
pub type NetOf<E> = Net<<E as Experiment>::Protocol, <E as Experiment>::Alarm>;

/// The outside world of the simulated nodes.
///
/// It does what users and operators do for real nodes: it configures and starts them, handles their
/// events, gives them commands and injects faults.
pub trait Experiment: Sized {
    /// The protocol that every node runs.
    type Protocol: Protocol;
    /// A reminder that the experiment schedules for itself with [`Net::alarm`].
    type Alarm: Debug;

    /// The parameters of a node. Called at each start of the node.
    fn params(&mut self, net: &NetOf<Self>, peer: PeerId) -> <Self::Protocol as Protocol>::Params;

    /// Makes the protocol of a node that starts, by default from its [`params`](Self::params).
    fn restore(
        &mut self,
        net: &NetOf<Self>,
        peer: PeerId,
        disk: Vec<(Key, <Self::Protocol as Protocol>::Record)>,
    ) -> Self::Protocol {
        Self::Protocol::restore(self.params(net, peer), disk.into_iter())
    }

    /// Called when an alarm is due.
    fn on_alarm(&mut self, net: &mut NetOf<Self>, alarm: Self::Alarm);

    /// Called after each [`Input::PeerUp`] of `peer`. A real backend knows by then who the
    /// other node is.
    fn on_connected(&mut self, _net: &mut NetOf<Self>, _peer: PeerId, _other: PeerId) {}

    /// Called after each [`Input::PeerDown`] of `peer`.
    fn on_disconnected(&mut self, _net: &mut NetOf<Self>, _peer: PeerId, _other: PeerId) {}

    /// Called for each event that a node emits for its host.
    fn on_event(
        &mut self,
        net: &mut NetOf<Self>,
        peer: PeerId,
        event: <Self::Protocol as Protocol>::Event,
    );

    /// Called when `peer` rejects something that `sender` sent.
    fn on_reject(
        &mut self,
        _net: &mut NetOf<Self>,
        _peer: PeerId,
        _sender: PeerId,
        _reason: Reject,
    ) {
    }

    /// Called for each message that `peer` sends, whether or not it will arrive.
    fn on_send(
        &mut self,
        _peer: PeerId,
        _to: &[PeerId],
        _message: &<Self::Protocol as Protocol>::Message,
    ) {
    }

    /// Called for each record that `peer` writes to its disk.
    #[doc(hidden)]
    fn on_persist(
        &mut self,
        _net: &NetOf<Self>,
        _peer: PeerId,
        _record: &<Self::Protocol as Protocol>::Record,
    ) {
    }

    /// The nodes that do not get a message which `peer` sends now. Unlike a cut, this spares what
    /// is under way. It is asked only [once faults are expected](Net::expect_faults).
    #[doc(hidden)]
    fn lost_to(
        &self,
        _net: &NetOf<Self>,
        _peer: PeerId,
        _message: &<Self::Protocol as Protocol>::Message,
    ) -> Vec<PeerId> {
        Vec::new()
    }

    /// Called after each start of a node, before its connections open.
    fn on_start(&mut self, _net: &mut NetOf<Self>, _peer: PeerId) {}

    /// The id of the item that a broadcast floods, if every node that has received a message with
    /// this id ignores all others with it for a second. Such duplicates are counted, but not
    /// handled, unless a fault, a bandwidth limit or a processor can make a difference. They do not
    /// count towards the maximum number of events of [`World::run`](crate::World::run). Messages
    /// with the same id must be equal. By default, no message has an id.
    fn flooded_id(&self, _message: &<Self::Protocol as Protocol>::Message) -> Option<u64> {
        None
    }

    /// Whether a protocol cannot tell two records apart, not even by their caches. Nodes that write
    /// such records under the same key at about the same time share one copy. By default, none are
    /// shared.
    fn is_same_record(
        _one: &<Self::Protocol as Protocol>::Record,
        _other: &<Self::Protocol as Protocol>::Record,
    ) -> bool {
        false
    }

    /// Whether most nodes write the [same](Self::is_same_record) record under this key. They then
    /// share it, however many other writes lie between theirs.
    #[doc(hidden)]
    fn is_common_key(_key: &Key) -> bool {
        false
    }

    /// The work that an input causes a node in this state. The simulator adds that of messages and
    /// records.
    fn input_work(_protocol: &Self::Protocol, _input: &Input<Self::Protocol>) -> Work {
        Work::default()
    }

    /// The number of transactions in an input. If there are any, the input passes the node's
    /// [worker](crate::model::Worker) first. Called only for nodes that have one.
    fn carried_transactions(&self, _input: &Input<Self::Protocol>) -> u64 {
        0
    }

    /// The bytes that a worker hashes for a command that
    /// [carries transactions](Self::carried_transactions).
    fn command_bytes(&self, _command: &<Self::Protocol as Protocol>::Command) -> u64 {
        0
    }

    /// The work that a node has done for an effect. `protocol` is the state after the step.
    fn effect_work(_protocol: &Self::Protocol, _effect: &Effect<Self::Protocol>) -> Work {
        Work::default()
    }
}
