//! The peak of this process's resident memory.

use nix::sys::resource::{UsageWho, getrusage};

/// The peak in bytes. Every system has `getrusage`, but Linux's also counts what the parent had
/// before `exec`, which for a notebook can be gigabytes. So `/proc` is asked first.
pub(crate) fn bytes() -> Option<u64> {
    from_proc().or_else(from_rusage)
}

fn from_proc() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1_024)
}

fn from_rusage() -> Option<u64> {
    let unit_bytes = if cfg!(target_os = "macos") { 1 } else { 1_024 };
    let peak = getrusage(UsageWho::RUSAGE_SELF).ok()?.max_rss();
    Some(u64::try_from(peak).ok()? * unit_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_peak_counts_the_bytes_of_memory_that_was_freed_again() {
        drop(std::hint::black_box(vec![1_u8; 50_000_000]));
        for peak in [bytes(), from_rusage()] {
            assert!(peak.is_some_and(|it| (40_000_000..40_000_000_000).contains(&it)), "{peak:?}");
        }
    }
}
