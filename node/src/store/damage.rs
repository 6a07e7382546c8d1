//! Turns redb's panics and failures on damaged files into errors that name the damage.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Once, OnceLock};

use super::StoreError;

/// The reason of the first damage that was found in one store. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct FirstDamage(Arc<OnceLock<String>>);

impl FirstDamage {
    pub(super) fn get(&self) -> Option<StoreError> {
        self.0.get().cloned().map(StoreError::Corrupt)
    }

    pub(super) fn note(&self, reason: &str) {
        self.0.get_or_init(|| reason.to_owned());
    }

    /// Like [`catch_damage`], and notes the damage that `work` finds.
    pub(super) fn catch<T>(
        &self,
        work: impl FnOnce() -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        match catch_damage(work) {
            Err(StoreError::Corrupt(reason)) => {
                self.note(&reason);
                Err(StoreError::Corrupt(reason))
            }
            // After a failed read, which it may not have reported, redb refuses to use the file.
            Err(StoreError::Failed) => Err(self.get().unwrap_or(StoreError::Failed)),
            result => result,
        }
    }
}

thread_local! {
    /// Whether a panic on this thread is expected and must not be printed.
    static IS_EXPECTED: Cell<bool> = const { Cell::new(false) };
}

/// Runs `work` and returns [`StoreError::Corrupt`] if it panics: redb trusts the pages of a file,
/// and panics if one makes no sense.
///
/// After a panic, nothing that `work` has changed may be used again, except a
/// [`Database`](redb::Database), which stays consistent.
pub(crate) fn catch_damage<T>(
    work: impl FnOnce() -> Result<T, StoreError>,
) -> Result<T, StoreError> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if !IS_EXPECTED.get() {
                print(panic);
            }
        }));
    });
    let was_expected = IS_EXPECTED.replace(true);
    let result = catch_unwind(AssertUnwindSafe(work));
    IS_EXPECTED.set(was_expected);
    result.unwrap_or_else(|panic| {
        let reason = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref().copied());
        Err(StoreError::Corrupt(format!(
            "its pages are inconsistent ({})",
            reason.unwrap_or("no details")
        )))
    })
}
