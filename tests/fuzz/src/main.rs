//! Runs the target that `FUZZ_TARGET` names in libFuzzer. One program for all is linked only once.
#![no_main]

use std::sync::LazyLock;

use synod_fuzz::targets::{ALL, Target};

static TARGET: LazyLock<Target> = LazyLock::new(|| {
    let wanted = std::env::var("FUZZ_TARGET").unwrap_or_default();
    let target = ALL.iter().find(|(name, _)| *name == wanted);
    target.expect("FUZZ_TARGET must name a module of tests/fuzz/src/targets").1
});

libfuzzer_sys::fuzz_target!(|data: &[u8]| (*TARGET)(data));
