//! Computing on many machines, in data centres and at the edge.

mod cartel;
mod collectives;
mod gaia;
mod map_reduce;
mod transactuations;

pub(crate) const ALL: &[&crate::Classic] = &[
    &collectives::CLASSIC,
    &map_reduce::CLASSIC,
    &transactuations::CLASSIC,
    &gaia::CLASSIC,
    &cartel::CLASSIC,
];

#[cfg(test)]
mod tests {
    use crate::storage::tests::seen;

    #[test]
    fn ones_own_text_is_counted_once_unless_a_backup_counts_too() {
        let options = "--nodes 3 --set maps=2 --set text=to,be,or,not,to,be --delay 10ms \
                       --pause p1@20ms+150ms";
        assert!(seen("map-reduce", options).starts_with("holds: the result is the sequential one"));
        assert_eq!(
            seen("map-reduce", &format!("{options} --set duplicates=kept")),
            "fails: the result is be 3, not 1, or 2, to 3, but the text has be 2, not 1, or 1, to 2"
        );
    }

    #[test]
    fn a_silent_sensor_fails_a_transactuation_unless_the_hub_trusts_it() {
        let options = "--set levels=1200,800 --crash sensor-1@300ms+forever";
        assert_eq!(
            seen("transactuations", options),
            "holds: 1 commit, each true to the sensors and the fans, and 1 failure that left the \
             state as it was"
        );
        let options = "--set levels=1200,800 --partition fan-1@0ms+300ms --crash sensor-1@300ms";
        assert_eq!(
            seen("transactuations", &format!("{options} --set trust=sensors")),
            "fails: the hub commits that the fans are on, with 0 fresh readings"
        );
    }

    #[test]
    fn a_barrier_does_not_replace_the_mirror_clock_on_links_with_a_long_delay() {
        let options = "--nodes 4 --delay 500ms";
        assert!(seen("gaia", options).starts_with("holds"));
        assert!(seen("gaia", &format!("{options} --set staleness=40")).starts_with("fails"));
    }
}
