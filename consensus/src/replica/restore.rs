//! Builds a replica from the records on its disk.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use synod_ledger::{BlockStatus, Mempool};
use synod_machine::{Key, Time};

use super::Replica;
use crate::chain::Params;
use crate::committee::Committee;
use crate::costs::Costs;
use crate::eras::is_engine_record;
use crate::headers::Headers;
use crate::pool::{LocalTxs, PaymentPool};
use crate::record::Record;
use crate::record::era::DiskEra;
use crate::store::ChainStore;
use crate::sync::{Announcements, BlockServer, Downloader};

impl Replica {
    pub(super) fn from_disk(params: Params, disk: impl Iterator<Item = (Key, Record)>) -> Self {
        let mut headers = Vec::new();
        let mut local_txs = LocalTxs::default();
        let mut engine_records = Vec::new();
        let mut snapshot = None;
        let mut stakes = None;
        let mut decided = Vec::new();
        let mut on_demand_time = Time::ZERO;
        let mut relayed = Vec::new();
        let mut era = DiskEra::default();
        for (key, record) in disk {
            era.read(&key, &record);
            match record {
                Record::Agreement(_)
                | Record::Other(_)
                | Record::Signed(_)
                | Record::StakeHistory(_) => {
                    if is_engine_record(&key, &record) {
                        engine_records.push((key, record));
                    }
                }
                Record::Header(stored) => headers.push(stored),
                Record::Decided(stored) => decided = stored,
                Record::Payment(tx) => {
                    if !Record::is_payment_key(&key) {
                        relayed.push(tx.clone());
                    }
                    local_txs.insert(tx);
                }
                Record::OnDemandTime(time) => on_demand_time = time,
                Record::Snapshot(stored) => snapshot = Some(*stored),
                Record::Stakes(stored) => stakes = Some(*stored),
                Record::Body(_) | Record::Coin(_) | Record::Undo(_) => {}
            }
        }
        local_txs.restore_decided(decided);
        let snapshot = snapshot.map(|snapshot| (snapshot, stakes));
        let is_followed = |status| status == BlockStatus::Valid;
        let headers = Headers::restore(params.chain.clone(), headers, &era, is_followed);
        let entrance = era.entrance(&params.chain);
        if entrance.is_some() {
            engine_records.clear();
        }
        let mut store = ChainStore::restore(headers, &params.limits, snapshot);
        store.on_demand_time = on_demand_time;
        let mempool = Mempool::new(params.limits.mempool)
            .with_bundling(params.chain.bundling())
            .with_replacement(params.chain.replaces_by_fee() && params.chain.can_replace());
        let mut pool = PaymentPool::restore(mempool, local_txs, relayed);
        // The host tells when transactions may go, and none may go before.
        pool.hold(params.chain.genesis().is_on_demand() && params.chain.about().is_final());
        Self {
            engine: params.chain.engine().restore(&params, store.tree(), engine_records),
            committee: Committee::new(&params).map(Box::new),
            costs: Costs::default(),
            store,
            downloader: Downloader::default(),
            announcements: Announcements::new(params.extra),
            pool,
            server: BlockServer::default(),
            miner: params.miner,
            signer: params.signer.map(Box::new),
            extra: params.extra,
            is_tree_gossip: false,
            more_follows: false,
            has_invalidated_header: false,
            delayed: VecDeque::new(),
            added: VecDeque::new(),
            entrance,
        }
    }
}
