//! How a peer wraps the messages, timers and records of its parts. `gossip_router.rs` does this for
//! the gossip protocols.

use alloc::boxed::Box;

use synod_consensus::Replica;
use synod_consensus::light::{self, Light};
use synod_dht::{ContentRouting, Neighbours, content_routing, neighbours};
use synod_machine::Parent;

use crate::{Message, Peer, Record, Timer};

impl Parent<ContentRouting> for Peer {
    const KEYSPACE: u8 = 0x30;

    fn message(message: content_routing::Message) -> Message {
        Message::Discovery(Box::new(message))
    }

    fn timer(timer: content_routing::Timer) -> Timer {
        Timer::Discovery(timer)
    }

    fn record(record: content_routing::Record) -> Record {
        Record::Discovery(record)
    }
}

impl Parent<Light> for Peer {
    /// The same as for a replica, so that a light client can start from the disk of a full one, and
    /// the other way round.
    const KEYSPACE: u8 = <Self as Parent<Replica>>::KEYSPACE;

    fn message(message: synod_consensus::Message) -> Message {
        Message::Replica(message)
    }

    fn timer(timer: light::Timer) -> Timer {
        Timer::Light(timer)
    }

    fn record(record: synod_consensus::Record) -> Record {
        Record::Replica(record)
    }
}

impl Parent<Neighbours> for Peer {
    const KEYSPACE: u8 = 0x10;

    fn message(message: neighbours::Message) -> Message {
        match message {}
    }

    fn timer(timer: neighbours::Timer) -> Timer {
        Timer::Neighbours(timer)
    }

    fn record(record: synod_dht::Contact) -> Record {
        Record::Neighbours(record)
    }
}

impl Parent<Replica> for Peer {
    const KEYSPACE: u8 = 0x00;

    fn message(message: synod_consensus::Message) -> Message {
        Message::Replica(message)
    }

    fn timer(timer: synod_consensus::Timer) -> Timer {
        Timer::Replica(timer)
    }

    fn record(record: synod_consensus::Record) -> Record {
        Record::Replica(record)
    }
}
