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

/// The two operations that bound the zone of a cluster.
struct Zone<'a> {
    /// `None` for the register's first value.
    ends_first: Option<&'a Operation>,
    begins_last: &'a Operation,
}

impl Zone<'_> {
    fn first_end(&self) -> f64 {
        self.ends_first.map_or(f64::NEG_INFINITY, |it| it.end)
    }

    /// `other` comes in the middle of this forward zone.
    fn violation(&self, other: &Self) -> Answer {
        let before = self.ends_first.map(|first| format!("{first}; after that, "));
        let between = other.ends_first.unwrap_or(other.begins_last);
        let also = if between == other.begins_last || self.ends_first.is_none() {
            String::new()
        } else {
            format!(", and {}", other.begins_last)
        };
        Answer::No(format!(
            "{}{between}{also}; and yet, later, {}",
            before.unwrap_or_default(),
            self.begins_last
        ))
    }
}

impl History {
    /// Whether each operation can take effect at one instant between its beginning and its end.
    /// Operations that touch in time count as concurrent, even within a process.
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
            let zone =
                zones.entry(source).or_insert(Zone { ends_first: write, begins_last: operation });
            // Operations come in the order of their beginnings.
            if operation.end < zone.first_end() {
                zone.ends_first = Some(operation);
            }
            zone.begins_last = operation;
        }
        let (mut forward, backward): (Vec<_>, Vec<_>) =
            zones.into_values().partition(|zone| zone.first_end() < zone.begins_last.begin);
        forward.sort_by(|one, other| one.first_end().total_cmp(&other.first_end()));
        if let Some(pair) =
            forward.windows(2).find(|pair| pair[1].first_end() < pair[0].begins_last.begin)
        {
            return Some(pair[0].violation(&pair[1]));
        }
        backward.iter().find_map(|inner| {
            let outer = forward
                [..forward.partition_point(|zone| zone.first_end() < inner.begins_last.begin)]
                .last()?;
            (inner.first_end() < outer.begins_last.begin).then(|| outer.violation(inner))
        })
    }
}
