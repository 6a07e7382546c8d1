//! The messages that exchange content, their encoding, and the records that a peer stores on disk.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Wire};

use super::PIECE_BYTES;
use crate::search::{HITS_MAX, Item, Question};

/// A message between peers. Each request has a number, which its answer repeats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum Message {
    /// Requests the receiver's items that answer a question.
    Ask { request: u32, question: Question },
    /// Requests the piece with this index of an item's content.
    Get { request: u32, hash: Bytes<32>, piece: u32 },
    /// Answers `Ask` with at most [`HITS_MAX`] items.
    Have { request: u32, items: Vec<Item> },
    /// Answers `Get`. There are no bytes if the sender does not have the piece.
    Piece {
        request: u32,
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
}

const NUMBER_BYTES_MAX: usize = 5;

const _: () = assert!(
    HITS_MAX * Item::BYTES_MAX < PIECE_BYTES,
    "a piece must be longer than any list of items"
);

impl Wire for Message {
    // The tag, the request's number, and the piece after its length.
    const BYTES_MAX: usize = 1 + NUMBER_BYTES_MAX + NUMBER_BYTES_MAX + PIECE_BYTES;

    fn kind(&self) -> &'static str {
        match self {
            Self::Ask { .. } => "content_ask",
            Self::Get { .. } => "content_get",
            Self::Have { .. } => "content_have",
            Self::Piece { .. } => "content_piece",
        }
    }
}

/// A record on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// A shared item, under a digest of its hash and name. Earlier releases used the hash alone.
    Item(Item),
    /// A piece of an item's content, in a cold keyspace ([`Key::COLD`](synod_machine::Key::COLD)).
    Piece(#[serde(with = "serde_bytes")] Vec<u8>),
}

impl Wire for Record {
    // The tag, and the piece after its length.
    const BYTES_MAX: usize = 1 + NUMBER_BYTES_MAX + PIECE_BYTES;

    fn kind(&self) -> &'static str {
        match self {
            Self::Item(_) => "content_item",
            Self::Piece(_) => "content_piece",
        }
    }
}
