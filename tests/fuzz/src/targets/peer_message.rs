//! Decodes messages between peers: the content of frames.

use std::sync::LazyLock;

use synod_dht::Contact;
use synod_peer::Message;

use crate::{check_wire, peers};

static MESSAGES: LazyLock<Vec<Message<Contact>>> = LazyLock::new(peers::messages);

pub(super) fn run(data: &[u8]) {
    check_wire(data, &MESSAGES, |_| {});
}
