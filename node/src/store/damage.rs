//! Turns redb's panics on damaged files into errors.

use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::sync::Once;

use super::StoreError;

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
