//! The files of the repository's `scenarios` folder, compiled in so that an installed program has
//! them.

use crate::Scenario;

/// The name and the text of each scenario that needs no plugin.
const BUILT_IN: &[(&str, &str)] = &[
    ("bitcoin", include_str!("../scenarios/bitcoin.toml")),
    ("byzantine", include_str!("../scenarios/byzantine.toml")),
    ("chord-100k", include_str!("../scenarios/chord-100k.toml")),
    ("churn", include_str!("../scenarios/churn.toml")),
    ("crash-recovery", include_str!("../scenarios/crash-recovery.toml")),
    ("flood", include_str!("../scenarios/flood.toml")),
    ("flood-10k", include_str!("../scenarios/flood-10k.toml")),
    ("forks", include_str!("../scenarios/forks.toml")),
    ("grinding", include_str!("../scenarios/grinding.toml")),
    ("kademlia-10k", include_str!("../scenarios/kademlia-10k.toml")),
    ("large-messages", include_str!("../scenarios/large-messages.toml")),
    ("overlays", include_str!("../scenarios/overlays.toml")),
    ("partition", include_str!("../scenarios/partition.toml")),
    ("pbft", include_str!("../scenarios/pbft.toml")),
    ("pbft-64", include_str!("../scenarios/pbft-64.toml")),
    ("pbft-adversaries", include_str!("../scenarios/pbft-adversaries.toml")),
    ("pbft-colluders", include_str!("../scenarios/pbft-colluders.toml")),
    ("pbft-faults", include_str!("../scenarios/pbft-faults.toml")),
    ("pos", include_str!("../scenarios/pos.toml")),
    ("pow-10k", include_str!("../scenarios/pow-10k.toml")),
    ("pow-small", include_str!("../scenarios/pow-small.toml")),
    ("pow-speed", include_str!("../scenarios/pow-speed.toml")),
    ("rumour", include_str!("../scenarios/rumour.toml")),
    ("searches", include_str!("../scenarios/searches.toml")),
    ("slasher", include_str!("../scenarios/slasher.toml")),
    ("switch", include_str!("../scenarios/switch.toml")),
];

/// The scenarios that need a plugin.
const OF_PLUGINS: [(&str, &str); 3] = [
    ("cosmos", include_str!("../scenarios/cosmos.toml")),
    ("ethereum", include_str!("../scenarios/ethereum.toml")),
    ("sui", include_str!("../scenarios/sui.toml")),
];

/// The name and the text of every bundled scenario whose engine the program has, sorted by name.
pub fn all() -> Vec<(&'static str, &'static str)> {
    let mut all = BUILT_IN.to_vec();
    all.extend(OF_PLUGINS.into_iter().filter(|(_, text)| has_its_engine(text)));
    all.sort_unstable();
    all
}

/// The text of the bundled scenario with this name, such as `pow-small`.
pub fn text(name: &str) -> Option<&'static str> {
    let find = |list: &[(&str, &'static str)]| list.iter().find(|it| it.0 == name).map(|it| it.1);
    find(BUILT_IN).or(find(&OF_PLUGINS).filter(|text| has_its_engine(text)))
}

fn has_its_engine(text: &str) -> bool {
    Scenario::parse(text).is_ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    use super::*;

    #[test]
    fn every_file_of_the_folder_is_bundled_under_the_name_of_its_scenario() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
        let files = fs::read_dir(folder).expect("the folder exists").map(|entry| {
            let path = entry.expect("the folder is readable").path();
            path.file_stem().expect("a file has a name").to_string_lossy().into_owned()
        });
        let bundled = all().into_iter().chain(OF_PLUGINS);
        let names: BTreeSet<String> = bundled.map(|(name, _)| name.to_owned()).collect();
        assert_eq!(files.collect::<BTreeSet<_>>(), names);
        for (name, text) in all() {
            assert_eq!(Scenario::parse(text).expect("a bundled scenario is valid").name, name);
        }
    }

    #[test]
    fn unknown_names_have_no_text() {
        assert!(text("pow-small").is_some_and(|text| text.contains("peers = 12")));
        assert_eq!(text("pow-small.toml"), None);
    }
}
