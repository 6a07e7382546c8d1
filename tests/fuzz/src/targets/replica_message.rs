//! Decodes messages between replicas.

use std::sync::LazyLock;

use synod_consensus::Message;

use crate::{check_wire, samples};

static MESSAGES: LazyLock<Vec<Message>> = LazyLock::new(samples::messages);

pub(super) fn run(data: &[u8]) {
    check_wire(data, &MESSAGES, |_| {});
}
