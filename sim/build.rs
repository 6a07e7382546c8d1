//! Tells the crate at which level it is optimised. No `cfg` says that.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let level = std::env::var("OPT_LEVEL").expect("cargo sets it");
    println!("cargo::rustc-env=SYNOD_OPT_LEVEL={level}");
}
