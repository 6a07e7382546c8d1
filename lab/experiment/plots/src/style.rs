//! How series are told apart, also in grey and where they coincide: by colour, marker and dashes.

use plotters::style::{BLACK, RGBColor};

/// Those of Okabe and Ito come first, which people with colour blindness can tell apart. The light
/// ones are darkened, because labels are written in them.
const COLOURS: [RGBColor; 13] = [
    RGBColor(0, 114, 178),
    RGBColor(213, 94, 0),
    RGBColor(0, 140, 100),
    RGBColor(190, 90, 150),
    RGBColor(175, 120, 0),
    RGBColor(0, 0, 0),
    RGBColor(51, 34, 136),
    RGBColor(30, 145, 205),
    RGBColor(170, 30, 60),
    RGBColor(130, 75, 20),
    RGBColor(0, 125, 135),
    RGBColor(135, 75, 205),
    RGBColor(95, 120, 20),
];

/// The corners of the markers after the first, which is a disc: a square, a triangle, a diamond, a
/// triangle on its tip, an hourglass, a star, a plus, two triangles that point sideways, a bow tie
/// and two bars.
#[rustfmt::skip]
const SHAPES: [&[(i32, i32)]; 12] = [
    &[(-8, -8), (8, -8), (8, 8), (-8, 8)],
    &[(0, -12), (11, 8), (-11, 8)],
    &[(0, -12), (11, 0), (0, 12), (-11, 0)],
    &[(0, 12), (11, -8), (-11, -8)],
    &[(-9, -10), (9, -10), (2, 0), (9, 10), (-9, 10), (-2, 0)],
    &[(0, -14), (4, -5), (13, -4), (6, 2), (8, 11), (0, 6), (-8, 11), (-6, 2), (-13, -4), (-4, -5)],
    &[(-3, -12), (3, -12), (3, -3), (12, -3), (12, 3), (3, 3),
      (3, 12), (-3, 12), (-3, 3), (-12, 3), (-12, -3), (-3, -3)],
    &[(12, 0), (-8, 11), (-8, -11)],
    &[(-12, 0), (8, 11), (8, -11)],
    &[(-11, -9), (0, -2), (11, -9), (11, 9), (0, 2), (-11, 9)],
    &[(-4, -12), (4, -12), (4, 12), (-4, 12)],
    &[(-12, 6), (6, -12), (12, -6), (-6, 12)],
];

/// The lengths of dashes and gaps. Each has less ink than the one before, which therefore shows
/// through.
const DASHES: [Option<(u32, u32)>; 6] =
    [None, Some((30, 9)), Some((16, 8)), Some((8, 7)), Some((20, 20)), Some((4, 8))];

pub(super) const AXIS: Stroke = Stroke { colour: BLACK, width: 2, dashes: None };
pub(super) const GRID: Stroke = Stroke { colour: RGBColor(228, 228, 228), ..AXIS };
/// A vertical line that belongs to no curve.
pub(super) const VERTICAL: Stroke = Stroke { dashes: Some((6, 6)), ..AXIS };
pub(super) const UNMEASURED: RGBColor = RGBColor(210, 210, 210);
/// The second line of a heading.
pub(super) const QUIET: RGBColor = RGBColor(89, 99, 110);
/// The parts of a stacked bar. They differ in lightness, so that they can be told apart in grey.
pub(super) const PARTS: [RGBColor; 4] =
    [RGBColor(0, 0, 0), RGBColor(240, 190, 80), RGBColor(0, 90, 160), RGBColor(140, 200, 235)];
pub(super) const TAG: RGBColor = RGBColor(240, 240, 240);
/// Leads from the end of a curve to its label.
pub(super) const LEADER: Stroke =
    Stroke { colour: RGBColor(150, 150, 150), width: 2, dashes: Some((2, 5)) };

/// The look of a series. The first thirteen differ in both colour and marker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Style(pub(super) usize);

impl Style {
    pub(super) const fn colour(self) -> RGBColor {
        // After the thirteenth, markers come again in other colours.
        let count = COLOURS.len();
        COLOURS[(self.0 % count + self.0 / count) % count]
    }

    /// Lines are drawn in this order: those with the most ink first.
    pub(super) const fn layer(self) -> usize {
        self.0 % DASHES.len()
    }

    pub(super) const fn curve(self) -> Stroke {
        Stroke { colour: self.colour(), width: 4, dashes: DASHES[self.layer()] }
    }

    pub(super) const fn vertical(self) -> Stroke {
        Stroke { colour: self.colour(), ..VERTICAL }
    }

    pub(super) fn marker(self) -> Marker {
        Marker {
            colour: self.colour(),
            corners: (self.0 % (SHAPES.len() + 1)).checked_sub(1).map(|shape| SHAPES[shape]),
            size_percent: 100,
            is_hollow: false,
            is_crossed: false,
        }
    }

    /// The outline of the marker, large enough to hold the marker itself.
    pub(super) fn published(self, is_missed: bool) -> Marker {
        Marker { size_percent: 160, is_hollow: true, is_crossed: is_missed, ..self.marker() }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Stroke {
    pub(super) colour: RGBColor,
    pub(super) width: u32,
    pub(super) dashes: Option<(u32, u32)>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Marker {
    pub(super) colour: RGBColor,
    /// `None` is a disc.
    pub(super) corners: Option<&'static [(i32, i32)]>,
    pub(super) size_percent: i32,
    pub(super) is_hollow: bool,
    pub(super) is_crossed: bool,
}

impl Marker {
    pub(super) const fn scaled(self, length: i32) -> i32 {
        length * self.size_percent / 100
    }

    /// How far it reaches from its centre.
    pub(super) const fn reach(self) -> i32 {
        self.scaled(12)
    }
}
