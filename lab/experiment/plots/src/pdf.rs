//! Draws plots into a PDF file. The letters that it uses are embedded, as publishers require.

mod subset;

use std::convert::Infallible;

use pdf_writer::{Content, Name, Pdf, Rect, Ref, Str};
use plotters_backend::text_anchor::{HPos, VPos};
use plotters_backend::{
    BackendColor, BackendCoord, BackendStyle, BackendTextStyle, DrawingBackend, DrawingErrorKind,
    FontTransform,
};

use self::subset::Subset;
use super::font::{self, SIZE_PER_EM};

const FONT: Name<'_> = Name(b"F1");
const POINTS_PER_MM: f64 = 72.0 / 25.4;

type Drawn = Result<(), DrawingErrorKind<Infallible>>;

/// A page, which is written to `out` when it is presented.
pub(super) struct PdfBackend<'a> {
    out: &'a mut Vec<u8>,
    content: Content,
    subset: Subset,
    size: (u32, u32),
    /// The points in a unit of drawing.
    scale: f32,
}

impl<'a> PdfBackend<'a> {
    pub(super) fn new(out: &'a mut Vec<u8>, size: (u32, u32), width_mm: f64) -> Self {
        let mut content = Content::new();
        let scale = (width_mm * POINTS_PER_MM / f64::from(size.0)) as f32;
        // The vertical axis of a drawing points down, and that of a page up.
        content.transform([scale, 0.0, 0.0, -scale, 0.0, scale * size.1 as f32]);
        Self { out, content, subset: Subset::default(), size, scale }
    }

    fn paint(
        &mut self,
        points: impl IntoIterator<Item = (f32, f32)>,
        style: &impl BackendStyle,
        is_filled: bool,
    ) -> Drawn {
        let mut points = points.into_iter();
        let Some((x, y)) = points.next().filter(|_| style.color().alpha > 0.0) else {
            return Ok(());
        };
        let [red, green, blue] = on_white(style.color());
        self.content.set_fill_rgb(red, green, blue).set_stroke_rgb(red, green, blue);
        self.content.set_line_width(style.stroke_width() as f32).move_to(x, y);
        points.for_each(|(x, y)| _ = self.content.line_to(x, y));
        let _ = if is_filled { self.content.fill_nonzero() } else { self.content.stroke() };
        Ok(())
    }
}

impl DrawingBackend for PdfBackend<'_> {
    type ErrorType = Infallible;

    fn get_size(&self) -> (u32, u32) {
        self.size
    }

    fn ensure_prepared(&mut self) -> Drawn {
        Ok(())
    }

    fn present(&mut self) -> Drawn {
        let [catalog, pages, page_id, content, font] = [1, 2, 3, 4, 5].map(Ref::new);
        let mut pdf = Pdf::new();
        pdf.catalog(catalog).pages(pages);
        pdf.pages(pages).kids([page_id]).count(1);
        let [width, height] = [self.size.0, self.size.1].map(|units| units as f32 * self.scale);
        let mut page = pdf.page(page_id);
        page.parent(pages).media_box(Rect::new(0.0, 0.0, width, height)).contents(content);
        page.resources().fonts().pair(FONT, font);
        drop(page);
        self.subset.write(&mut pdf, font);
        pdf.stream(content, &std::mem::replace(&mut self.content, Content::new()).finish());
        *self.out = pdf.finish();
        Ok(())
    }

    fn draw_pixel(&mut self, (x, y): BackendCoord, color: BackendColor) -> Drawn {
        self.draw_rect((x, y), (x + 1, y + 1), &color, true)
    }

    fn draw_line<S: BackendStyle>(
        &mut self,
        from: BackendCoord,
        to: BackendCoord,
        style: &S,
    ) -> Drawn {
        self.draw_path([from, to], style)
    }

    fn draw_rect<S: BackendStyle>(
        &mut self,
        from: BackendCoord,
        to: BackendCoord,
        style: &S,
        fill: bool,
    ) -> Drawn {
        self.paint([from, (to.0, from.1), to, (from.0, to.1), from].map(point), style, fill)
    }

    fn draw_path<S: BackendStyle, I: IntoIterator<Item = BackendCoord>>(
        &mut self,
        path: I,
        style: &S,
    ) -> Drawn {
        self.paint(path.into_iter().map(point), style, false)
    }

    fn draw_circle<S: BackendStyle>(
        &mut self,
        centre: BackendCoord,
        radius: u32,
        style: &S,
        fill: bool,
    ) -> Drawn {
        let (x, y) = point(centre);
        let radius = radius as f32;
        let corners =
            (0..=24_u8).map(|step| (f32::from(step) * std::f32::consts::TAU / 24.0).sin_cos());
        self.paint(corners.map(|(sin, cos)| (x + radius * cos, y + radius * sin)), style, fill)
    }

    fn fill_polygon<S: BackendStyle, I: IntoIterator<Item = BackendCoord>>(
        &mut self,
        corners: I,
        style: &S,
    ) -> Drawn {
        self.paint(corners.into_iter().map(point), style, true)
    }

    fn draw_text<S: BackendTextStyle>(&mut self, text: &str, style: &S, at: BackendCoord) -> Drawn {
        let em = (style.size() / SIZE_PER_EM) as f32;
        let back = text.chars().map(font::width_in_ems).sum::<f64>() as f32
            * em
            * match style.anchor().h_pos {
                HPos::Left => 0.0,
                HPos::Center => 0.5,
                HPos::Right => 1.0,
            };
        let down = em
            * match style.anchor().v_pos {
                VPos::Top => 0.76,
                VPos::Center => 0.3,
                VPos::Bottom => -0.26,
            };
        // The direction in which the text runs.
        let (dx, dy) = match style.transform() {
            FontTransform::None => (1.0, 0.0),
            FontTransform::Rotate90 => (0.0, 1.0),
            FontTransform::Rotate180 => (-1.0, 0.0),
            FontTransform::Rotate270 => (0.0, -1.0),
        };
        let (x, y) = point(at);
        let [red, green, blue] = on_white(style.color());
        let bytes = self.subset.encode(text);
        self.content.set_fill_rgb(red, green, blue).begin_text().set_font(FONT, em);
        self.content.set_text_matrix([
            dx,
            dy,
            dy,
            -dx,
            x - back * dx - down * dy,
            y - back * dy + down * dx,
        ]);
        self.content.show(Str(&bytes)).end_text();
        Ok(())
    }
}

const fn point((x, y): BackendCoord) -> (f32, f32) {
    (x as f32, y as f32)
}

fn on_white(BackendColor { alpha, rgb }: BackendColor) -> [f32; 3] {
    [rgb.0, rgb.1, rgb.2].map(|part| (1.0 - alpha * (1.0 - f64::from(part) / 255.0)) as f32)
}
