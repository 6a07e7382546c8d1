//! Parses addresses.

use std::sync::LazyLock;

use synod_ledger::Address;

use crate::{check_display, samples};

static SAMPLE: LazyLock<String> = LazyLock::new(|| samples::address().to_string());

pub(super) fn run(data: &[u8]) {
    check_display::<Address>(data, &SAMPLE);
}
