//! The messages that exchange content, their encoding, and the records that a peer stores on disk.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use synod_machine::{Bytes, Wire};

use super::PIECE_BYTES;
use crate::gossip::{list_len, varint_len};
use crate::search::{HITS_MAX, Item, Question};

/// A message between peers. Each request has a number, which its answer repeats.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Message {
    /// Requests the receiver's items that answer a question.
    Ask {
        /// The request's number.
        request: u32,
        /// The question.
        question: Question,
    },
    /// Requests a piece of an item's content.
    Get {
        /// The request's number.
        request: u32,
        /// The item's hash.
        hash: Bytes<32>,
        /// The index of the piece.
        piece: u32,
    },
    /// Answers `Ask`.
    Have {
        /// The request's number.
        request: u32,
        /// The items that answer the question, at most [`HITS_MAX`].
        items: Vec<Item>,
    },
    /// Answers `Get`.
    Piece {
        /// The request's number.
        request: u32,
        /// The bytes of the piece. Empty if the sender does not have the piece.
        #[serde(with = "serde_bytes")]
        bytes: Vec<u8>,
    },
}

/// The length of an encoded hash: its own length, and 32 bytes.
const HASH_BYTES: usize = 1 + 32;
const NUMBER_BYTES_MAX: usize = 5;

const _: () = assert!(HITS_MAX * Item::BYTES_MAX < PIECE_BYTES, "a piece must be longer than any list of items");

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

    fn encoded_len(&self) -> usize {
        let int = |number: &u32| varint_len(u64::from(*number));
        1 + match self {
            Self::Ask { request, question } => int(request) + question.encoded_len(),
            Self::Get { request, piece, .. } => int(request) + HASH_BYTES + int(piece),
            Self::Have { request, items } => int(request) + list_len(items),
            Self::Piece { request, bytes } => int(request) + varint_len(bytes.len() as u64) + bytes.len(),
        }
    }
}

/// A record on disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// A shared item, under its hash.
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

    fn encoded_len(&self) -> usize {
        1 + match self {
            Self::Item(item) => item.encoded_len(),
            Self::Piece(bytes) => varint_len(bytes.len() as u64) + bytes.len(),
        }
    }
}
