//! The diagram of a history. An arrow leads from a write to each read that has seen it.

use super::{History, Operation, Times};
use crate::diagram::Diagram;

impl History {
    /// A diagram with a line for each process.
    pub fn diagram(&self) -> Diagram {
        let names: Vec<&String> = self.by(|it| &it.process).into_keys().collect();
        let lane = |operation: &Operation| names.partition_point(|it| **it < operation.process);
        // Where operations take time, their ends have rows of their own.
        let lasts =
            |operation: &Operation| self.times == Times::Given && operation.end > operation.begin;
        let mut rows = Vec::new();
        for (index, operation) in self.operations.iter().enumerate() {
            rows.push((operation.begin, index, false));
            if lasts(operation) && operation.end.is_finite() {
                rows.push((operation.end, index, true));
            }
        }
        rows.sort_by(|one, other| one.0.total_cmp(&other.0));

        let mut diagram = Diagram::of_example(names.iter().map(|name| (*name).clone()).collect());
        let mut has_begun = vec![false; self.operations.len()];
        for (time, index, is_end) in rows {
            let operation = &self.operations[index];
            let key = &operation.key;
            let value = operation.value.as_deref().unwrap_or("nothing");
            let is_open = lasts(operation) && !is_end;
            let text = match (operation.is_write, is_open) {
                (true, true) => format!("begins to write {key} = {value}"),
                (true, false) if is_end => format!("has written {key} = {value}"),
                (true, false) => format!("writes {key} = {value}"),
                (false, true) => format!("begins to read {key}"),
                (false, false) => format!("reads {key} = {value}"),
            };
            diagram.add_story(time, lane(operation), text);
            let source = self.sources[index].flatten().filter(|write| has_begun[*write]);
            let write = source.map(|write| &self.operations[write]);
            if let Some(write) = write.filter(|it| !is_open && it.process != operation.process) {
                diagram.add_arrow_from(lane(write), write.begin);
            }
            has_begun[index] = true;
        }
        diagram
    }
}
