//! Linearizability (Herlihy and Wing 1990), by the zones of Gibbons and Korach ("Testing Shared
//! Memories", 1997, section 4).
//!
//! A write and the reads of its value are a cluster. If one of them ends before another begins, the
//! value must stay in the register all the time in between: a *forward* zone. Otherwise all of them
//! overlap for a while, a *backward* zone, in which the value needs the register for just an
//! instant. A history is linearizable if no read ends before its write begins, no two forward zones
//! overlap, and no backward zone lies within a forward zone.

use std::collections::BTreeMap;

use super::{Answer, History, Operation};

/// The operation of a cluster that ends first, which is none for the first value, and the one that
/// begins last.
struct Zone<'a>(Option<&'a Operation>, &'a Operation);

impl Zone<'_> {
    fn first_end(&self) -> f64 {
        self.0.map_or(f64::NEG_INFINITY, |it| it.end)
    }

    /// `other` comes in the middle of this forward zone.
    fn violation(&self, other: &Self) -> Answer {
        let before = self.0.map(|first| format!("{first}; after that, "));
        let between = other.0.unwrap_or(other.1);
        let also = if between == other.1 || self.0.is_none() {
            String::new()
        } else {
            format!(", and {}", other.1)
        };
        Answer::No(format!(
            "{}{between}{also}; and yet, later, {}",
            before.unwrap_or_default(),
            self.1
        ))
    }
}

impl History {
    /// Whether each operation can take effect at one instant between its beginning and its end.
    pub fn linearizable(&self) -> Answer {
        let mut keys = self.by(|it| &it.key).into_values();
        self.thin_air()
            .or_else(|| keys.find_map(|operations| self.violation_of_key(&operations)))
            .unwrap_or(Answer::Yes)
    }

    fn violation_of_key(&self, operations: &[usize]) -> Option<Answer> {
        let mut zones = BTreeMap::new();
        for (operation, source) in operations
            .iter()
            .map(|index| (&self.operations[*index], self.sources[*index].flatten()))
        {
            let write = source.map(|index| &self.operations[index]);
            if let Some(write) = write.filter(|write| operation.end < write.begin) {
                return Some(Answer::No(format!("{operation}, before {write}")));
            }
            let zone = zones.entry(source).or_insert(Zone(write, operation));
            // Operations come in the order of their beginnings.
            *zone = Zone(
                if operation.end < zone.first_end() { Some(operation) } else { zone.0 },
                operation,
            );
        }
        let (mut forward, backward): (Vec<_>, Vec<_>) =
            zones.into_values().partition(|zone| zone.first_end() < zone.1.begin);
        forward.sort_by(|one, other| one.first_end().total_cmp(&other.first_end()));
        if let Some(pair) = forward.windows(2).find(|pair| pair[1].first_end() < pair[0].1.begin) {
            return Some(pair[0].violation(&pair[1]));
        }
        backward.iter().find_map(|inner| {
            let outer = forward[..forward.partition_point(|zone| zone.first_end() < inner.1.begin)]
                .last()?;
            (inner.first_end() < outer.1.begin).then(|| outer.violation(inner))
        })
    }
}
