//! `synod files`: lists the files that the running nodes share.

use futures::future::try_join_all;
use serde::Serialize;
use serde_json::json;
use synod_node::api::types::ItemInfo;
use synod_text::escape;

use super::context::Context;
use crate::error::CommandError;
use crate::shell::{render, short, write_remark};

#[derive(Serialize)]
struct SharedFile {
    #[serde(flatten)]
    item: ItemInfo,
    holders: Vec<String>,
}

pub(super) async fn run(context: &Context) -> Result<(), CommandError> {
    let mut peers = Vec::new();
    let mut left_out = Vec::new();
    for answer in context.reach_all().await? {
        match answer {
            Ok(peer) => peers.push(peer),
            Err(unreachable) => left_out.push(unreachable),
        }
    }
    let lists =
        peers.iter().map(async |peer| peer.client.files().await.map_err(|it| peer.error(it)));
    let mut copies = Vec::new();
    for (peer, items) in peers.iter().zip(try_join_all(lists).await?) {
        copies.extend(items.into_iter().map(|item| (item, &peer.name)));
    }
    copies.sort_by_key(|(item, _)| (item.name.clone(), item.hash, item.keywords.clone()));
    let file = |copies: &[(ItemInfo, &String)]| SharedFile {
        item: copies[0].0.clone(),
        holders: copies.iter().map(|(_, holder)| (*holder).clone()).collect(),
    };
    let files = Vec::from_iter(copies.chunk_by(|one, next| one.0 == next.0).map(file));
    if !left_out.is_empty() {
        let names = Vec::from_iter(left_out.iter().map(|it| it.peer.as_str())).join(", ");
        write_remark(
            "note",
            &format!("the files of nodes that do not answer are missing: {names}"),
        );
    }
    context
        .shell
        .result(&json!({ "files": files, "left_out": left_out }), || table(context, &files));
    Ok(())
}

fn table(context: &Context, files: &[SharedFile]) -> String {
    if files.is_empty() {
        return "no node shares a file; `synod put FILE` shares one".to_owned();
    }
    let mut table = context.shell.table(&["NAME", "HASH", "#BYTES", "KEYWORDS", "HOLDERS"]);
    for SharedFile { item, holders } in files {
        table.add_row([
            escape::line(&item.name).into_owned(),
            short(item.hash),
            item.bytes.to_string(),
            escape::line(&item.keywords).into_owned(),
            holders.join(", "),
        ]);
    }
    render(&table)
}
