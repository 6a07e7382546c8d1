//! Checks that the simulated receivers of a message share.

use alloc::boxed::Box;
use core::fmt;

use once_cell::race::OnceBox;
use synod_ledger::ChainId;
use synod_machine::Reject;

use crate::contract::Context;
use crate::costs::Costs;

/// Remembers that a part of a message has passed [`Context::verify_once`]. Keep it beside that part
/// in an `Arc`, and let serde skip it.
pub struct Verified<S = ()>(OnceBox<Passed<S>>);

struct Passed<S> {
    chain: ChainId,
    subject: S,
    costs: Costs,
}

impl Context<'_> {
    /// Runs `check`, unless it has passed for another simulated receiver of the same message. The
    /// simulated processor does the work in both cases.
    ///
    /// `check` may only read and verify signatures. What it does must depend on nothing but the
    /// chain, the part of the message beside `verified`, and the `subject`, such as the sender.
    pub fn verify_once<S: PartialEq>(
        &mut self,
        verified: &Verified<S>,
        subject: S,
        check: impl FnOnce(&mut Self) -> Result<(), Reject>,
    ) -> Result<(), Reject> {
        let chain = self.tip().header().chain;
        let passed = verified.0.get().filter(|it| it.chain == chain && it.subject == subject);
        if let Some(passed) = passed {
            *self.costs += passed.costs;
            return Ok(());
        }
        let earlier = core::mem::take(self.costs);
        let result = check(self);
        let costs = *self.costs;
        *self.costs += earlier;
        if result.is_ok() {
            verified.0.get_or_init(|| Box::new(Passed { chain, subject, costs }));
        }
        result
    }
}

impl<S> Default for Verified<S> {
    fn default() -> Self {
        Self(OnceBox::new())
    }
}

impl<S> fmt::Debug for Verified<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Verified").field(&self.0.get().is_some()).finish()
    }
}
