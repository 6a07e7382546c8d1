//! Sharing: adds and removes items, and answers the requests of other peers.

use alloc::vec::Vec;

use sha2::{Digest, Sha256};
use synod_machine::{Bytes, Key, Out, PeerId, Reject};

use super::{
    AddError, CONTENT_BYTES_MAX, ContentExchange, Event, LOADS_MAX, Message, PIECE_BYTES, Record,
    SharedItem, Source,
};
use crate::search::{HITS_MAX, ITEMS_MAX, Item, Question};

/// The keyspace of the shared items' descriptions.
pub const KEYSPACE_ITEM: u8 = 0x00;
const KEYSPACE_PIECE: u8 = Key::COLD;

/// Some content that the host reads for another peer.
#[derive(Debug)]
pub(super) struct Load {
    ticket: u32,
    to: PeerId,
    /// The number of the peer's request.
    request: u32,
    /// The index of the requested piece in the bytes that the host returns: 0 if the host reads
    /// only this piece from disk.
    piece: u32,
}

/// Returns the number of pieces of content with this length.
pub(super) const fn piece_count(content_len: u64) -> u32 {
    content_len.div_ceil(PIECE_BYTES as u64) as u32
}

/// Returns the key of a piece on disk.
pub(super) fn piece_key(hash: &Bytes<32>, piece: u32) -> Key {
    let mut name = Sha256::new_with_prefix(hash);
    name.update(piece.to_be_bytes());
    Key::new(KEYSPACE_PIECE, Bytes(name.finalize().into()))
}

/// Returns the key of an item on disk.
fn item_key(item: &Item) -> Key {
    let mut name = Sha256::new_with_prefix(item.hash);
    name.update(item.name.as_str());
    Key::new(KEYSPACE_ITEM, Bytes(name.finalize().into()))
}

impl ContentExchange {
    pub(super) fn add(
        &mut self,
        item: Item,
        bytes: &[u8],
        out: &mut Out<Self>,
    ) -> Result<(), AddError> {
        if bytes.is_empty() {
            return Err(AddError::Empty);
        }
        if bytes.len() as u64 > CONTENT_BYTES_MAX {
            return Err(AddError::TooLong);
        }
        assert!(bytes.len() as u64 == item.bytes, "an item must have the length of its content");
        let hash = item.hash;
        let shared = SharedItem { item: item.clone(), is_on_disk: true };
        match self.position(&item) {
            Ok(index) => self.shared[index] = shared,
            Err(_) if self.shared.len() >= ITEMS_MAX => return Err(AddError::Full),
            Err(index) => self.shared.insert(index, shared),
        }
        for (piece, bytes) in (0..).zip(bytes.chunks(PIECE_BYTES)) {
            out.persist(piece_key(&hash, piece), Record::Piece(bytes.to_vec()));
        }
        // The item is written last: if it is on disk, so are all its pieces.
        out.persist(item_key(&item), Record::Item(item));
        Ok(())
    }

    /// Shares an item whose content the host provides. Does nothing if the item is shared already,
    /// or if this peer already shares [`ITEMS_MAX`] items.
    pub(super) fn offer(&mut self, item: Item) {
        if let Err(index) = self.position(&item)
            && self.shared.len() < ITEMS_MAX
        {
            self.shared.insert(index, SharedItem { item, is_on_disk: false });
        }
    }

    pub(super) fn remove(&mut self, hash: &Bytes<32>, out: &mut Out<Self>) {
        let range = self.range(hash);
        let mut stored_bytes = None;
        for SharedItem { item, .. } in self.shared.drain(range).filter(|it| it.is_on_disk) {
            out.forget(item_key(&item));
            stored_bytes = Some(item.bytes);
        }
        if let Some(bytes) = stored_bytes {
            // An earlier release may have stored an item under its bare hash.
            out.forget(Key::new(KEYSPACE_ITEM, *hash));
            (0..piece_count(bytes)).for_each(|piece| out.forget(piece_key(hash, piece)));
        }
    }

    pub(super) fn on_ask(
        &self,
        from: PeerId,
        request: u32,
        question: &Question,
        out: &mut Out<Self>,
    ) {
        let items = self
            .items()
            .filter(|item| question.is_answered_by(item))
            .take(HITS_MAX)
            .cloned()
            .collect();
        out.send(from, Message::Have { request, items });
    }

    pub(super) fn on_get(
        &mut self,
        from: PeerId,
        request: u32,
        hash: Bytes<32>,
        piece: u32,
        out: &mut Out<Self>,
    ) {
        let has_room = self.loads.len() < LOADS_MAX;
        let (Some(shared), true) = (self.with_content(&hash), has_room) else {
            return out.send(from, Message::Piece { request, bytes: Vec::new() });
        };
        if piece >= piece_count(shared.item.bytes) {
            return out.reject(from, Reject::QueryList);
        }
        let (source, piece) = if shared.is_on_disk {
            (Source::Disk(piece_key(&hash, piece)), 0)
        } else {
            (Source::Owner(shared.item.clone()), piece)
        };
        let ticket = self.next_number();
        self.loads.push(Load { ticket, to: from, request, piece });
        out.emit(Event::Load { ticket, source });
    }

    pub(super) fn on_loaded(&mut self, ticket: u32, bytes: Option<Vec<u8>>, out: &mut Out<Self>) {
        let Some(index) = self.loads.iter().position(|load| load.ticket == ticket) else { return };
        let Load { to, request, piece, .. } = self.loads.swap_remove(index);
        let bytes = bytes.unwrap_or_default();
        let bytes = bytes.chunks(PIECE_BYTES).nth(piece as usize).unwrap_or_default().to_vec();
        out.send(to, Message::Piece { request, bytes });
    }

    /// Forgets the loads for a peer that cannot be reached any more.
    pub(super) fn forget_loads(&mut self, peer: PeerId) {
        self.loads.retain(|load| load.to != peer);
    }
}
