//! The memory that this process may use: the least of what the machine has, and of what its control
//! group and `ulimit` allow. What other programs use at the moment does not count.

use std::fmt;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
use sysinfo::System;

use super::size_text;

/// The environment variable that replaces the bound, in megabytes.
pub(super) const VARIABLE: &str = "SYNOD_MEMORY_MB";

/// An amount of memory that cannot be exceeded, and where it comes from.
#[derive(Clone, Copy, Debug)]
pub struct MemoryBound {
    bytes: f64,
    /// Completes "the 4.0 GB …".
    source: &'static str,
}

impl MemoryBound {
    /// The bound of this process. It is found once, so that runs in progress do not lower it.
    pub fn of_process() -> Self {
        static BOUND: LazyLock<MemoryBound> = LazyLock::new(MemoryBound::with_ulimits);
        *BOUND
    }

    /// The bound of several processes together, each of which has a `ulimit` of its own.
    pub fn of_processes() -> Self {
        Self::least(&[])
    }

    /// A bound that the user states.
    pub const fn stated(bytes: f64) -> Self {
        Self { bytes, source: "of SYNOD_MEMORY_MB" }
    }

    fn with_ulimits() -> Self {
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        // The address space would count a gigabyte that the allocator has only reserved.
        let used = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let used_kb = used.and_then(|text| text.trim_end_matches("kB").trim().parse().ok());
        let left = |resource, source| {
            let (limit, _) = getrlimit(resource).ok().filter(|(soft, _)| *soft != RLIM_INFINITY)?;
            let bytes = (limit as f64 - 1_024.0 * used_kb.unwrap_or(0.0)).max(0.0);
            Some(Self { bytes, source })
        };
        Self::least(&[
            left(Resource::RLIMIT_AS, "of memory that `ulimit -v` leaves"),
            left(Resource::RLIMIT_DATA, "of memory that `ulimit -d` leaves"),
        ])
    }

    pub(super) const fn bytes(&self) -> f64 {
        self.bytes
    }

    /// The least of these bounds, the machine's and the control group's, unless the user states
    /// one.
    fn least(bounds: &[Option<Self>]) -> Self {
        let stated = std::env::var(VARIABLE).ok().and_then(|text| text.trim().parse::<u64>().ok());
        if let Some(megabytes) = stated {
            return Self::stated(megabytes as f64 * 1e6);
        }
        let mut system = System::new();
        system.refresh_memory();
        let total = system.total_memory() + system.total_swap();
        let bytes = if total == 0 { f64::INFINITY } else { total as f64 };
        let machine = Self { bytes, source: "of memory and swap that this machine has" };
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let group = cgroup_limit(&groups, |path| fs::read_to_string(path).ok()).map(|bytes| Self {
            bytes: bytes as f64,
            source: "of memory that the cgroup (container or job) allows",
        });
        let others = bounds.iter().copied().chain([group]).flatten();
        others.fold(machine, |least, bound| if bound.bytes < least.bytes { bound } else { least })
    }
}

impl fmt::Display for MemoryBound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} {}", size_text(self.bytes), self.source)
    }
}

/// The lowest memory limit of the control groups in `groups`, the text of `/proc/self/cgroup`, and
/// of their ancestors. Slurm and systemd set their limits there; a container has its own at the
/// root.
fn cgroup_limit(groups: &str, read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let limit = |line: &str| {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let (root, file) = if controllers.is_empty() {
            ("/sys/fs/cgroup", "memory.max")
        } else if controllers.split(',').any(|name| name == "memory") {
            ("/sys/fs/cgroup/memory", "memory.limit_in_bytes")
        } else {
            return None;
        };
        let groups = Path::new(group.trim_start_matches('/')).ancestors();
        let texts = groups.filter_map(|group| read(&Path::new(root).join(group).join(file)));
        texts.filter_map(|text| text.trim().parse::<u64>().ok()).min()
    };
    groups.lines().filter_map(limit).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_limit_of_a_cgroup_and_its_ancestors_counts_in_both_versions() {
        let files = [
            ("/sys/fs/cgroup/slurm/job/step/memory.max", "max\n"),
            ("/sys/fs/cgroup/slurm/job/memory.max", "2000\n"),
            ("/sys/fs/cgroup/slurm/memory.max", "9000\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "3000\n"),
        ];
        let read = |path: &Path| {
            let found = files.iter().find(|(name, _)| Path::new(name) == path);
            found.map(|(_, text)| (*text).to_owned())
        };
        assert_eq!(cgroup_limit("0::/slurm/job/step\n", read), Some(2_000));
        assert_eq!(cgroup_limit("5:cpu:/slurm\n4:memory:/docker/1f\n", read), Some(3_000));
        assert_eq!(cgroup_limit("0::/user\n", read), None);
    }
}
