//! A node's traffic against the load, with the lines on which the answer's crossovers lie.

use synod_experiment::format::PAYMENTS_PER_SECOND;
use synod_experiment::summary::{Metric, Summary};
use synod_plots::{CURVES_MAX, Plot};
use synod_scenario::metrics::ChainMetric;

/// A straight line is bent on logarithmic axes, so it is drawn in this many pieces.
const PIECES: u32 = 12;

/// If a plot shows the costs of the answer, gives it their lines. Where its rivals need several
/// panels, the featured ones first get a plot of their own, in which their lines cross.
pub(super) fn by_load(
    summary: &Summary,
    metric: &Metric,
    axis: usize,
    mut plot: Plot,
) -> Vec<Plot> {
    let is_traffic = metric.id == Some(ChainMetric::BytesPerPeerSecond.into())
        && summary.axes[axis].unit == PAYMENTS_PER_SECOND;
    if !is_traffic {
        return vec![plot];
    }
    let Some(costs) = &summary.answer.opening.costs else {
        return vec![plot];
    };
    for series in &mut plot.series {
        if let Some(curve) = costs.curves.get(&series.name).filter(|curve| curve.len() > 1) {
            series.line = in_pieces(curve);
        }
    }
    let featured = &summary.answer.featured;
    if featured.is_empty() || plot.series.len() <= CURVES_MAX {
        return vec![plot];
    }
    let mut few = plot.clone();
    for series in few.series.iter_mut().filter(|series| !featured.contains(&series.name)) {
        series.points.clear();
        series.line.clear();
    }
    vec![few, plot]
}

fn in_pieces(curve: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let between = |(&(x0, y0), &(x1, y1)): (&(f64, f64), &(f64, f64))| {
        (0..PIECES).map(move |piece| {
            let x = x0 * (x1 / x0).powf(f64::from(piece) / f64::from(PIECES));
            (x, y0 + (y1 - y0) * (x - x0) / (x1 - x0))
        })
    };
    curve.iter().zip(&curve[1..]).flat_map(between).chain(curve.last().copied()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_cross_on_logarithmic_axes_where_the_straight_ones_do() {
        let [steep, flat] = [[(20.0, 35.0), (100.0, 175.0)], [(20.0, 62.0), (100.0, 87.0)]];
        let pieces = in_pieces(&steep).into_iter().zip(in_pieces(&flat));
        let loads = Vec::from_iter(pieces.map(|(steep, flat)| (steep.0, steep.1 > flat.1)));
        // They meet at 38.8 tx/s.
        let first_above = loads.iter().position(|(_, is_above)| *is_above).expect("they cross");
        assert!(loads[first_above - 1].0 < 38.8 && loads[first_above].0 < 40.0, "{loads:?}");
    }
}
