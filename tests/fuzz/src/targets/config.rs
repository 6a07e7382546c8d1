//! Parses configuration files of nodes.

use std::path::Path;
use std::sync::LazyLock;

use synod_node_config::Config;

use crate::{check_text, samples};

static SAMPLE: LazyLock<String> = LazyLock::new(|| samples::with_address(samples::CONFIG));

pub(super) fn run(data: &[u8]) {
    let parse = |text: &str| Config::parse(text, Path::new("node.toml")).ok();
    let write =
        |config: &Config| toml::to_string(config).expect("a configuration can be serialised");
    check_text(data, &SAMPLE, parse, write);
}
