//! End-to-end tests: networks of real `synod` processes, used through the command line and the HTTP
//! API.
//!
//! Each test creates a network in a temporary folder, on ports that the operating system chose, and
//! ends every process that it started. Tests do not sleep for a fixed time to reach a state: they
//! poll it until a timeout.

#[path = "system/accounts.rs"]
mod accounts;
#[path = "system/added_engines.rs"]
mod added_engines;
#[path = "system/adversaries.rs"]
mod adversaries;
#[path = "system/applications.rs"]
mod applications;
#[path = "system/arguments.rs"]
mod arguments;
#[path = "system/attack_search.rs"]
mod attack_search;
#[path = "system/attacker.rs"]
mod attacker;
#[path = "system/attacks.rs"]
mod attacks;
#[path = "system/bad_input.rs"]
mod bad_input;
#[path = "system/bad_overlays.rs"]
mod bad_overlays;
#[path = "system/bad_stakes.rs"]
mod bad_stakes;
#[path = "system/bad_votes.rs"]
mod bad_votes;
#[path = "system/calibration.rs"]
mod calibration;
#[path = "system/catching_up.rs"]
mod catching_up;
#[path = "system/censorship.rs"]
mod censorship;
#[path = "system/chains.rs"]
mod chains;
#[path = "system/changes.rs"]
mod changes;
#[path = "system/chaos.rs"]
mod chaos;
#[path = "system/chosen_blocks.rs"]
mod chosen_blocks;
#[path = "system/claims.rs"]
mod claims;
#[path = "system/classics.rs"]
mod classics;
#[path = "system/clocks.rs"]
mod clocks;
#[path = "system/command_line.rs"]
mod command_line;
#[path = "system/committees.rs"]
mod committees;
#[path = "system/conformance.rs"]
mod conformance;
#[path = "system/crash.rs"]
mod crash;
#[path = "system/damage.rs"]
mod damage;
#[path = "system/double_spends.rs"]
mod double_spends;
#[path = "system/eras.rs"]
mod eras;
#[path = "system/experiments.rs"]
mod experiments;
#[path = "system/explorer.rs"]
mod explorer;
#[path = "system/fairness.rs"]
mod fairness;
#[path = "system/gossip.rs"]
mod gossip;
#[path = "system/heads.rs"]
mod heads;
#[path = "system/hints.rs"]
mod hints;
#[path = "system/hostile_text.rs"]
mod hostile_text;
#[path = "system/hosts.rs"]
mod hosts;
#[path = "system/joining.rs"]
mod joining;
#[path = "system/json_fields.rs"]
mod json_fields;
#[path = "system/light.rs"]
mod light;
#[path = "system/limits.rs"]
mod limits;
#[path = "system/live_page.rs"]
mod live_page;
#[path = "system/loads.rs"]
mod loads;
#[path = "system/machines.rs"]
mod machines;
#[path = "system/membership.rs"]
mod membership;
#[path = "system/metrics.rs"]
mod metrics;
#[path = "system/node_costs.rs"]
mod node_costs;
#[path = "system/output.rs"]
mod output;
#[path = "system/outside.rs"]
mod outside;
#[path = "system/overlays.rs"]
mod overlays;
#[path = "system/overlays_tuned.rs"]
mod overlays_tuned;
#[path = "system/overwriting.rs"]
mod overwriting;
#[path = "system/paces.rs"]
mod paces;
#[path = "system/partition.rs"]
mod partition;
#[path = "system/payments.rs"]
mod payments;
#[path = "system/play.rs"]
mod play;
#[path = "system/play_with_faults.rs"]
mod play_with_faults;
#[path = "system/profits.rs"]
mod profits;
#[path = "system/readiness.rs"]
mod readiness;
#[path = "system/reading.rs"]
mod reading;
#[path = "system/released.rs"]
mod released;
#[path = "system/replacements.rs"]
mod replacements;
#[path = "system/searches.rs"]
mod searches;
#[path = "system/secrets.rs"]
mod secrets;
#[path = "system/selfish.rs"]
mod selfish;
#[path = "system/signals.rs"]
mod signals;
#[path = "system/sim.rs"]
mod sim;
#[path = "system/snapshots.rs"]
mod snapshots;
#[path = "system/spend_by_hand.rs"]
mod spend_by_hand;
#[path = "system/spreading.rs"]
mod spreading;
#[path = "system/stake_tables.rs"]
mod stake_tables;
#[path = "system/stalls.rs"]
mod stalls;
#[path = "system/states.rs"]
mod states;
#[path = "system/statistics.rs"]
mod statistics;
#[path = "system/statuses.rs"]
mod statuses;
#[path = "system/strained_overlays.rs"]
mod strained_overlays;
#[path = "system/supervisor.rs"]
mod supervisor;
#[path = "system/support.rs"]
mod support;
#[path = "system/text_files.rs"]
mod text_files;
#[path = "system/timelines.rs"]
mod timelines;
#[path = "system/topologies.rs"]
mod topologies;
#[path = "system/traces.rs"]
mod traces;
#[path = "system/tutorials.rs"]
mod tutorials;
#[path = "system/waits.rs"]
mod waits;
#[path = "system/wallets.rs"]
mod wallets;
#[path = "system/withholding.rs"]
mod withholding;
#[path = "system/witness.rs"]
mod witness;
