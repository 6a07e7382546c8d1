//! Reads the history of an address bit by bit, so that no payment is missed, however long a
//! merchant has not polled.

use synod_ledger::{Address, BlockId, Height};
use synod_node::api::types::{HistoryEntry, HistoryQuery};

use crate::error::LocalnetError;
use crate::query::reach::ReachablePeer;

/// The transactions that pay an address.
#[derive(Debug)]
pub(super) struct Arrivals {
    address: Address,
    /// The tip at the last reading.
    read_up_to: Option<(Height, BlockId)>,
}

impl Arrivals {
    pub(super) const fn to(address: Address) -> Self {
        Self { address, read_up_to: None }
    }

    /// The pending transactions, and those that were confirmed since the last reading. After a
    /// reorganisation, these are all confirmed ones again. Block rewards are left out.
    pub(super) async fn read(
        &mut self,
        peer: &ReachablePeer,
    ) -> Result<Vec<HistoryEntry>, LocalnetError> {
        let mut query = HistoryQuery { limit: Some(FIRST_PAGE), before: None };
        let mut page = peer.history_page(self.address, &query).await?;
        let tip = (page.height, page.tip);
        let known_height = match self.read_up_to {
            Some((height, id)) if id == page.tip || peer.has_followed(id).await? => Some(height),
            Some(_) | None => None,
        };
        let is_new = |entry: &HistoryEntry| entry.height.is_none() || entry.height > known_height;
        let mut entries = Vec::new();
        loop {
            let has_more = page.next.is_some() && page.transactions.iter().all(is_new);
            entries.extend(page.transactions.into_iter().filter(is_new));
            if !has_more {
                break;
            }
            query = HistoryQuery { limit: Some(LATER_PAGE), before: page.next };
            page = peer.history_page(self.address, &query).await?;
        }
        self.read_up_to = Some(tip);
        entries.retain(|entry| !entry.coinbase && entry.amount > 0);
        Ok(entries)
    }
}

/// Most polls find nothing new, so the first page is short.
const FIRST_PAGE: u32 = 20;
const LATER_PAGE: u32 = 1_000;
