//! Sets the overlays' parameters, using the names that they have in a scenario.

use serde_json::Value;
use synod_node::config::Defence;

use super::Settings;

impl Settings {
    /// Sets a parameter, or resets it if `value` is `None`. The value must have passed
    /// [`check_overlay_param`](crate::description::overlay_params::check_overlay_param).
    pub fn set_overlay_param(&mut self, name: &str, value: Option<&Value>) {
        if name == "replicas" {
            self.replicas = value.and_then(|count| count.as_u64()?.try_into().ok());
        } else if let Some(defence) = Defence::ALL.into_iter().find(|it| it.name() == name) {
            self.defences.retain(|other| *other != defence);
            if value == Some(&Value::Bool(true)) {
                self.defences.push(defence);
                self.defences.sort();
            }
        } else if let Some(value) = value {
            self.overlay.insert(name.to_owned(), value.clone());
        } else {
            self.overlay.remove(name);
        }
    }

    /// Removes the parameters of overlays that do not run.
    pub fn drop_idle_overlay_params(&mut self) {
        let overlays = self.overlays();
        let gossip = self.gossip;
        let is_read = |name: &str| overlays.missing_reader(name, gossip).is_none();
        self.overlay.retain(|name, _| is_read(name));
        self.replicas = self.replicas.filter(|_| is_read("replicas"));
    }
}
