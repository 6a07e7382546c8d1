//! Letters beyond ASCII for pdflatex, which stops at any that it does not know. No package is
//! needed.

/// Defines the command for letters that only XeLaTeX and LuaLaTeX read. Its arguments are the
/// letter, and what pdflatex prints instead.
pub const DEFINITION: &str = r"\providecommand{\synodletter}[2]{\ifdefined\Umathchar#1\else#2\fi}";
/// The name of that command.
pub const COMMAND: &str = r"\synodletter";

/// Whether pdflatex prints the letter itself, and not its code point.
pub fn is_printed(letter: char) -> bool {
    letter.is_ascii() || printed(letter).is_some()
}

/// The LaTeX for a letter beyond ASCII.
pub(super) fn escape(letter: char) -> String {
    let code = u32::from(letter);
    printed(letter).unwrap_or_else(|| format!("{{{COMMAND}{{{letter}}}{{[U+{code:04X}]}}}}"))
}

fn printed(letter: char) -> Option<String> {
    let plain = |[letters, plain]: [&str; 2]| {
        letters.chars().zip(plain.chars()).find(|(it, _)| *it == letter).map(|(_, plain)| plain)
    };
    if let Some(formula) = FORMULAS.split_whitespace().find_map(|it| it.strip_prefix(letter)) {
        Some(format!("${formula}$"))
    } else if let Some(raised) = plain(SUPERSCRIPTS) {
        Some(format!("$^{raised}$"))
    } else if let Some(lowered) = plain(SUBSCRIPTS) {
        Some(format!("$_{lowered}$"))
    } else if let Some(alike) = plain(LOOK_ALIKES) {
        Some(alike.to_string())
    } else if ONLY_IN_T1.contains(letter) {
        Some(format!(r"{{{COMMAND}{{{letter}}}{{\fontencoding{{T1}}\selectfont {letter}}}}}"))
    } else {
        let is_latin = ('\u{a0}'..='\u{17f}').contains(&letter) && !UNKNOWN_LATIN.contains(letter);
        (is_latin || KNOWN.contains(letter)).then(|| letter.to_string())
    }
}

/// Each word is a letter, followed by its formula.
const FORMULAS: &str = r"
    α\alpha β\beta γ\gamma δ\delta ε\varepsilon ϵ\epsilon ζ\zeta η\eta θ\theta ϑ\vartheta
    ι\iota κ\kappa λ\lambda μ\mu µ\mu ν\nu ξ\xi π\pi ϖ\varpi ρ\rho ϱ\varrho σ\sigma ς\varsigma
    τ\tau υ\upsilon φ\varphi ϕ\phi χ\chi ψ\psi ω\omega Γ\Gamma Δ\Delta ∆\Delta Θ\Theta
    Λ\Lambda Ξ\Xi Π\Pi Σ\Sigma Υ\Upsilon Φ\Phi Ψ\Psi Ω\Omega ±\pm ∓\mp ≤\leq ≥\geq ≠\neq
    ≈\approx ≃\simeq ≡\equiv ∼\sim ∝\propto ≪\ll ≫\gg ∞\infty ∂\partial ∇\nabla ∑\sum ∏\prod
    √\surd ∈\in ∉\notin ⊂\subset ⊆\subseteq ⊃\supset ⊇\supseteq ∩\cap ∪\cup ∅\emptyset ∧\wedge
    ∨\vee ∀\forall ∃\exists ⊥\bot ⊤\top ⊕\oplus ⊗\otimes ⋅\cdot ∘\circ ∗\ast ⇐\Leftarrow
    ⇒\Rightarrow ⇔\Leftrightarrow ↔\leftrightarrow ↦\mapsto ⌈\lceil ⌉\rceil ⌊\lfloor ⌋\rfloor
    ℓ\ell οo −- ′' ⅓\frac{1}{3} ⅔\frac{2}{3}";
/// Letters, and at the same positions their plain forms.
const SUPERSCRIPTS: [&str; 2] = ["⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻ⁿ", "0123456789+-n"];
const SUBSCRIPTS: [&str; 2] = ["₀₁₂₃₄₅₆₇₈₉₊₋ᵢₖₙ", "0123456789+-ikn"];
/// Greek capitals for which LaTeX has no command, and narrow spaces.
const LOOK_ALIKES: [&str; 2] = ["ΑΒΕΖΗΙΚΜΝΟΡΤΧ\u{2009}\u{202f}", "ABEZHIKMNOPTX ~"];
/// The letters of LaTeX's `utf8enc.dfu` that the font encoding T1 has, and the default one lacks.
const ONLY_IN_T1: &str = "«»ÐÞðþĄąĐđĘęĮįŊŋŲųǪǫ˛‚„‹›";
/// The letters up to U+017F that both lack.
const UNKNOWN_LATIN: &str = "ĦħĸĿŀŉŦŧſ";
/// The letters above U+017F that the default encoding has.
const KNOWN: &str = "ƒǄǅǆǇǈǉǊǋǌǍǎǏǐǑǒǓǔǢǣǦǧǨǩǰǴǵȘșȚțȲȳȷˆˇ˘˙˜˝฿ḂḃḍḞḟḠḡḥḰḱḷṃṅṇṛṣṭẎẏẐẑẞỲỳ\
    ‐‑‒—―‖‘’“”†‡•…‰‱※‽⁄⁎⁒₡₤₦₩₫€₱℃№℗℞℠™℧℮←↑→↓␢␣◦◯♪⟨⟩ﬀﬁﬂﬃﬄﬅﬆ\
    \u{200c}\u{2126}\u{2329}\u{232a}\u{3008}\u{3009}\u{feff}";
