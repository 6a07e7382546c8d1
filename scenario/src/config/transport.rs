//! The transport of a scenario that names none.
//!
//! Links without a bandwidth never get a name. A bandwidth that is added to a saved scenario
//! therefore gets the default, too.

use synod_sim::model::Transport;

use super::Scenario;
use crate::network;

impl Scenario {
    /// Whether `links` or a place limits a bandwidth.
    pub fn has_bandwidth(&self) -> bool {
        let mut places = self.places.iter();
        network::has_bandwidth(&self.links)
            || places.any(|it| it.upload.is_some() || it.download.is_some())
    }

    /// Sets `links.transport`, if the scenario limits a bandwidth and names no transport.
    pub fn name_transport(&mut self, transport: Transport) {
        if self.has_bandwidth() {
            self.links.transport.get_or_insert(transport);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bundled;

    #[test]
    fn a_saved_scenario_names_the_transport_of_its_bandwidths() {
        let tcp = Some(Transport::default());
        let place = "places = [{ name = 'slow', peers = [0], download = '1 MB/s' }]";
        for (fields, expected) in [
            ("links.delay = '1 ms'", &None),
            ("links.regions = 'aws'", &None),
            ("links.regions = 'ours.csv#latency=p90'", &None),
            ("links = { delay = '1 ms', upload = '1 MB/s' }", &tcp),
            ("links = { regions = 'aws', download = '1 MB/s' }", &tcp),
            ("links.regions = 'bitcoin'", &tcp),
            ("links.regions = 'ours.toml'", &tcp),
            (&format!("links.delay = '1 ms'\n{place}"), &tcp),
            (
                "links = { regions = 'bitcoin', transport.kind = 'queue' }",
                &Some(Transport::Queue {}),
            ),
        ] {
            let text = format!(
                "name = 's'\npeers = 2\ntopology.kind = 'complete'\nstop.time = '1 s'\n{fields}"
            );
            let saved = Scenario::parse(&text).expect("the scenario is valid").to_toml();
            let read = Scenario::parse(&saved).expect("a saved scenario is valid");
            assert_eq!(&read.links.transport, expected, "{fields}");
        }
    }

    #[test]
    fn bundled_scenarios_with_a_bandwidth_name_their_transport() {
        for (name, text) in bundled::all() {
            let scenario = Scenario::parse(text).expect("a bundled scenario is valid");
            assert_eq!(scenario.has_bandwidth(), scenario.links.transport.is_some(), "{name}");
        }
    }
}
