//! Decodes undo data of blocks.

use std::sync::LazyLock;

use synod_ledger::Undo;

use crate::{check_wire, samples};

static UNDOS: LazyLock<[Undo; 1]> = LazyLock::new(|| [samples::undo()]);

pub(super) fn run(data: &[u8]) {
    check_wire(data, &*UNDOS, |_| {});
}
