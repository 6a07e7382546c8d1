//! Describes blocks by their headers, which light clients and pruned nodes have as well.

use futures::future::BoxFuture;
use synod_ledger::{BlockId, BlockNode, Height};

use super::error::Failure;
use super::forks::{self, ForkIndex};
use super::lookup::BlockPosition;
use super::types::{BlockRef, HeaderInfo};
use super::validity::EraRules;
use super::{Api, views};
use crate::handle::View;

/// The header with an id, or those at a height with the main chain's first.
pub fn find(api: &Api, block: BlockRef) -> BoxFuture<'_, Result<Vec<HeaderInfo>, Failure>> {
    Box::pin(async move {
        let index = api.forks.clone();
        let read_view = move |view: &View<'_>| {
            let ids = match block {
                BlockRef::Height(height) => at_height(view, &index, height),
                BlockRef::Id(id) => vec![id],
            };
            let nodes = ids.iter().filter_map(|id| view.tree.get(id));
            (view.chain.clone(), Vec::from_iter(nodes.map(|node| node.shared_header().clone())))
        };
        let (chain, headers) = api.handle.query(read_view).await?;
        let Some(height) = headers.first().map(|header| header.height) else {
            return Ok(Vec::new());
        };
        let cache = api.era_rules.clone();
        let with_rules = api.read(move || {
            let pairs = headers.iter().map(|header| (header.id(), cache.get(&chain, header.chain)));
            Ok(Vec::from_iter(pairs))
        });
        let with_rules = with_rules.await?;
        let index = api.forks.clone();
        let infos = api.handle.query(move |view| {
            let level = at_height(view, &index, height);
            with_rules.iter().filter_map(|(id, rules)| describe(view, *id, rules, &level)).collect()
        });
        Ok(infos.await?)
    })
}

/// Describes one of the blocks `level`, which have the same height.
fn describe(
    view: &View<'_>,
    id: BlockId,
    rules: &EraRules,
    level: &[BlockId],
) -> Option<HeaderInfo> {
    let node = view.tree.get(&id)?;
    let header = node.header();
    let position = BlockPosition::by_id(view, id)?;
    Some(HeaderInfo {
        id,
        parent: header.parent,
        height: header.height,
        time_unix_ms: view.chain.genesis().time_unix_ms.saturating_add(header.time.as_millis()),
        root: header.root,
        status: views::node_status(node),
        active: position.confirmations > 0,
        confirmations: position.confirmations,
        is_final: position.is_final,
        instead: active_at(view, header.height).filter(|active| *active != id),
        children: view.tree.children(&id).map(BlockNode::id).take(BRANCHES_MAX).collect(),
        siblings: level.iter().copied().filter(|other| *other != id).collect(),
        validity: rules.validity(view.tree, header),
        fork: forks::compare(view, node),
    })
}

/// The blocks at a height: that of the main chain, and then the others as they arrived.
fn at_height(view: &View<'_>, index: &ForkIndex, height: Height) -> Vec<BlockId> {
    let active = active_at(view, height);
    let all = index.at_height(view.tree, height).into_iter();
    active.into_iter().chain(all.filter(|id| Some(*id) != active)).take(BRANCHES_MAX).collect()
}

fn active_at(view: &View<'_>, height: Height) -> Option<BlockId> {
    BlockPosition::find(view, BlockRef::Height(height)).map(|position| position.id)
}

/// The maximum number of blocks of one height in an answer. A staker can sign any number of them.
const BRANCHES_MAX: usize = 100;
