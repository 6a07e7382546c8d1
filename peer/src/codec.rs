//! Encodes and decodes what nodes exchange.
//!
//! These functions are not generic, so they are compiled with this crate, which the release profile
//! builds for speed. Some of their callers are not optimised.

use alloc::vec::Vec;

use synod_dht::Contact;
use synod_ledger::{Block, Tx};
use synod_machine::{WireError, wire};

use crate::Message;

/// Decodes a block.
#[inline(never)]
pub fn decode_block(bytes: &[u8]) -> Result<Block, WireError> {
    wire::decode(bytes)
}

/// Decodes a message from another node.
#[inline(never)]
pub fn decode_message(bytes: &[u8]) -> Result<Message<Contact>, WireError> {
    wire::decode(bytes)
}

/// Decodes a transaction.
#[inline(never)]
pub fn decode_payment(bytes: &[u8]) -> Result<Tx, WireError> {
    wire::decode(bytes)
}

/// Encodes a block.
#[inline(never)]
pub fn encode_block(block: &Block) -> Vec<u8> {
    wire::encode(block)
}

/// Encodes a message to another node.
#[inline(never)]
pub fn encode_message(message: &Message<Contact>) -> Vec<u8> {
    wire::encode(message)
}
