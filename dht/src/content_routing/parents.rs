//! Wraps the messages, timers and records of the components in those of content routing.

use synod_machine::Parent;
use synod_machine::registry::Tag;

use super::{ContentRouting, Message, Record, Timer};
use crate::plugin::{self, PluginSearch};
use crate::search::{FloodSearch, Index, Superpeer, flood, index, superpeer};
use crate::{Chord, ContentExchange, Kademlia, chord, content, gossip, kademlia};

impl Parent<ContentExchange> for ContentRouting {
    const KEYSPACE: u8 = 0x00;

    fn message(message: content::Message) -> Message {
        Message::Content(message)
    }

    fn timer(timer: content::Timer) -> Timer {
        Timer::Content(timer)
    }

    fn record(record: content::Record) -> Record {
        Record::Content(record)
    }
}

impl Parent<Chord> for ContentRouting {
    const KEYSPACE: u8 = KEYSPACE_UNUSED;

    fn message(message: chord::Message) -> Message {
        Message::Chord(message)
    }

    fn timer(timer: chord::Timer) -> Timer {
        Timer::Chord(timer)
    }

    fn record(record: gossip::Record) -> Record {
        match record {}
    }
}

impl Parent<Kademlia> for ContentRouting {
    const KEYSPACE: u8 = KEYSPACE_UNUSED;

    fn message(message: kademlia::Message) -> Message {
        Message::Kademlia(message)
    }

    fn timer(timer: kademlia::Timer) -> Timer {
        Timer::Kademlia(timer)
    }

    fn record(record: gossip::Record) -> Record {
        match record {}
    }
}

/// The keyspace of the DHTs and searches, which store no records.
const KEYSPACE_UNUSED: u8 = 0x03;

impl Parent<FloodSearch> for ContentRouting {
    const KEYSPACE: u8 = KEYSPACE_UNUSED;

    fn message(message: flood::Message) -> Message {
        Message::Flood(message)
    }

    fn timer(timer: flood::Timer) -> Timer {
        Timer::Flood(timer)
    }

    fn record(record: gossip::Record) -> Record {
        match record {}
    }
}

impl Parent<Index> for ContentRouting {
    const KEYSPACE: u8 = KEYSPACE_UNUSED;

    fn message(message: index::Message) -> Message {
        Message::Index(message)
    }

    fn timer(timer: index::Timer) -> Timer {
        Timer::Index(timer)
    }

    fn record(record: gossip::Record) -> Record {
        match record {}
    }
}

impl Parent<Superpeer> for ContentRouting {
    const KEYSPACE: u8 = KEYSPACE_UNUSED;

    fn message(message: superpeer::Message) -> Message {
        Message::Superpeer(message)
    }

    fn timer(timer: superpeer::Timer) -> Timer {
        Timer::Superpeer(timer)
    }

    fn record(record: gossip::Record) -> Record {
        match record {}
    }
}

impl Parent<PluginSearch> for ContentRouting {
    const KEYSPACE: u8 = KEYSPACE_UNUSED;

    fn message(message: plugin::Message) -> Message {
        Message::Other(message)
    }

    fn timer(tag: Tag) -> Timer {
        Timer::Other(tag)
    }

    fn record(record: gossip::Record) -> Record {
        match record {}
    }
}
