//! Causal consistency, by the bad patterns of Bouajjani, Enea, Guerraoui and Hamza ("On Verifying
//! Causal Consistency", 2017, where it is CC, the weakest of three kinds).
//!
//! The causal order is that of each process, and from a write to its reads. It must have no cycle,
//! and no write to a key may lie between a read and the write that this read sees. Vector clocks
//! hold the order.

use std::collections::BTreeMap;

use super::{Answer, History};

impl History {
    /// Whether no read sees a value that a write in its causal past has replaced.
    pub fn causal(&self) -> Answer {
        self.thin_air().unwrap_or_else(|| self.causal_violation().map_or(Answer::Yes, Answer::No))
    }

    fn causal_violation(&self) -> Option<String> {
        let operations = &self.operations;
        let chains = self.chains();
        let places = self.places(&chains);
        let pasts = match self.pasts(chains.len(), &places) {
            Ok(pasts) => pasts,
            Err(index) => {
                return Some(format!("{}, which depends on a cycle of causes", operations[index]));
            }
        };
        let is_before = |one: usize, other: usize| places[one].1 < pasts[other][places[one].0];
        let mut writes: BTreeMap<(&String, usize), Vec<usize>> = BTreeMap::new();
        for (index, write) in operations.iter().enumerate().filter(|(_, it)| it.is_write) {
            writes.entry((&write.key, places[index].0)).or_default().push(index);
        }
        for (index, read) in operations.iter().enumerate().filter(|(_, it)| !it.is_write) {
            let source = self.sources[index].flatten();
            for (_, own) in writes.range((&read.key, 0)..=(&read.key, usize::MAX)) {
                // If any write of this chain lies in between, its last one in the read's past does.
                let Some(&last) =
                    own[..own.partition_point(|write| is_before(*write, index))].last()
                else {
                    continue;
                };
                if source.is_none_or(|seen| seen != last && is_before(seen, last)) {
                    return Some(format!(
                        "{read}, although before that, by cause and effect, {}",
                        operations[last]
                    ));
                }
            }
        }
        None
    }

    /// For each operation, how many of each chain are in its causal past. The error is an operation
    /// after a cycle.
    fn pasts(&self, chains: usize, places: &[(usize, usize)]) -> Result<Vec<Vec<usize>>, usize> {
        let count = self.operations.len();
        let predecessors = self.predecessors();
        let causes = |index: usize| {
            predecessors[index]
                .into_iter()
                .chain(self.sources[index].flatten().filter(move |it| *it != index))
        };
        let mut waiting = vec![0; count];
        let mut effects = vec![Vec::new(); count];
        for (index, cause) in
            (0..count).flat_map(|index| causes(index).map(move |cause| (index, cause)))
        {
            waiting[index] += 1;
            effects[cause].push(index);
        }
        let mut ready: Vec<usize> = (0..count).filter(|index| waiting[*index] == 0).collect();
        let mut pasts = vec![vec![0; chains]; count];
        while let Some(index) = ready.pop() {
            pasts[index][places[index].0] = places[index].1 + 1;
            let past = pasts[index].clone();
            for &effect in &effects[index] {
                pasts[effect]
                    .iter_mut()
                    .zip(&past)
                    .for_each(|(own, inherited)| *own = *inherited.max(own));
                waiting[effect] -= 1;
                ready.extend((waiting[effect] == 0).then_some(effect));
            }
        }
        waiting.iter().position(|causes| *causes > 0).map_or(Ok(pasts), Err)
    }
}
