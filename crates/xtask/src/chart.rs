//! The chart in `docs/performance.md`. It is drawn from that page's tables, so the two agree.

use std::{fmt::Write, fs};

use anyhow::{Context, Result, ensure};

const PAGE: &str = "docs/performance.md";
const CHART: &str = "docs/performance.svg";

const PANELS_ACROSS: usize = 2;
const PANEL_WIDTH: usize = 440;
const PANEL_HEIGHT: usize = 120;
const MARGIN: usize = 16;
const LINE_HEIGHT: usize = 20;
const NAME_WIDTH: f64 = 80.0;
const BAR_WIDTH_MAX: f64 = 250.0;

pub(crate) fn write() -> Result<()> {
    Ok(fs::write(CHART, of_page()?)?)
}

pub(crate) fn check() -> Result<()> {
    ensure!(
        fs::read_to_string(CHART)? == of_page()?,
        "{CHART} differs from the tables in {PAGE}; run `cargo xtask chart`"
    );
    Ok(())
}

fn of_page() -> Result<String> {
    let page = fs::read_to_string(PAGE)?;
    draw(&headlines(&page)?)
}

/// A line of a table whose first cell is bold.
#[derive(Debug)]
struct Headline<'a> {
    title: &'a str,
    bars: Vec<Bar<'a>>,
}

#[derive(Debug)]
struct Bar<'a> {
    program: &'a str,
    figure: &'a str,
    value: f64,
}

fn headlines(page: &str) -> Result<Vec<Headline<'_>>> {
    let mut headlines = Vec::new();
    let mut headings = Vec::new();
    for line in page.lines() {
        if !line.starts_with('|') {
            headings.clear();
            continue;
        }
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        if headings.is_empty() {
            headings = cells;
        } else if cells[0].starts_with("**") {
            headlines.push(Headline {
                title: cells[0].trim_matches('*'),
                bars: bars(&headings[1..], &cells[1..])?,
            });
        }
    }
    Ok(headlines)
}

fn bars<'a>(programs: &[&'a str], figures: &[&'a str]) -> Result<Vec<Bar<'a>>> {
    let mut bars = Vec::new();
    for (program, figure) in programs.iter().zip(figures) {
        if figure.is_empty() {
            continue;
        }
        let value = figure.replace(',', "").parse().with_context(|| {
            format!("{PAGE}: cannot draw {figure:?}; a bold line has its unit in the first cell")
        })?;
        bars.push(Bar {
            program,
            figure,
            value,
        });
    }
    Ok(bars)
}

fn draw(headlines: &[Headline<'_>]) -> Result<String> {
    let width = MARGIN + PANELS_ACROSS * PANEL_WIDTH;
    let height = MARGIN + headlines.len().div_ceil(PANELS_ACROSS) * PANEL_HEIGHT;
    let mut svg = String::new();
    writeln!(
        svg,
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="12">"#
    )?;
    // The page around it may be dark.
    writeln!(svg, r#"<rect width="100%" height="100%" fill="white"/>"#)?;
    for (index, headline) in headlines.iter().enumerate() {
        let x = MARGIN + index % PANELS_ACROSS * PANEL_WIDTH;
        let y = MARGIN + index / PANELS_ACROSS * PANEL_HEIGHT;
        writeln!(svg, r#"<g transform="translate({x} {y})">"#)?;
        draw_panel(&mut svg, headline)?;
        writeln!(svg, "</g>")?;
    }
    writeln!(svg, "</svg>")?;
    Ok(svg)
}

/// Each panel has its own linear scale, which starts at zero.
fn draw_panel(svg: &mut String, headline: &Headline<'_>) -> Result<()> {
    let title = headline.title.replace('`', "");
    let better = if title.ends_with("/s") {
        "more"
    } else {
        "less"
    };
    writeln!(svg, r#"<text y="12" font-weight="bold">{title}</text>"#)?;
    writeln!(
        svg,
        r#"<text y="28" fill="dimgray">{better} is better</text>"#
    )?;
    let greatest = headline
        .bars
        .iter()
        .map(|bar| bar.value)
        .fold(0.0, f64::max);
    for (index, bar) in headline.bars.iter().enumerate() {
        let y = (index + 2) * LINE_HEIGHT;
        let width = (BAR_WIDTH_MAX * bar.value / greatest).max(1.0);
        let end = NAME_WIDTH + width;
        let fill = if bar.program == "Osier" {
            "seagreen"
        } else {
            "darkgray"
        };
        writeln!(svg, r#"<text y="{y}" dy="11">{}</text>"#, bar.program)?;
        writeln!(
            svg,
            r#"<rect x="{NAME_WIDTH}" y="{y}" width="{width:.0}" height="14" fill="{fill}"/>"#
        )?;
        writeln!(
            svg,
            r#"<text x="{end:.0}" y="{y}" dx="6" dy="11">{}</text>"#,
            bar.figure
        )?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bold_lines_are_drawn_and_to_scale() {
        let page = "| work | earlier |\n| --- | --- |\n| plain, ms | 1 |\n\n\
            | work | Osier | absent | other |\n| --- | --- | --- | --- |\n\
            | **bulk, events/s** | 5,000 | | 1,000 |\n";
        let svg = draw(&headlines(page).unwrap()).unwrap();
        assert!(svg.contains(r#"width="250" height="14" fill="seagreen""#));
        assert!(svg.contains(r#"width="50" height="14" fill="darkgray""#));
        assert!(svg.contains("more is better") && svg.contains(">other<"));
        assert!(!svg.contains("plain") && !svg.contains("absent"));
    }

    #[test]
    fn a_figure_with_a_unit_is_refused() {
        let error = headlines("| work | Osier |\n| **delay** | 8 s |\n").unwrap_err();
        assert!(error.to_string().contains("\"8 s\""));
    }
}
