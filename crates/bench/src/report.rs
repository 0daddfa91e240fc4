//! Collects measurements, prints them and checks their thresholds.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Threshold {
    AtLeast(f64),
    AtMost(f64),
}

#[derive(Debug)]
pub(crate) struct Measurement {
    row: String,
    size: u64,
    what: String,
    value: f64,
    unit: &'static str,
    threshold: Option<Threshold>,
}

impl Measurement {
    pub(crate) fn require(&mut self, threshold: impl Into<Option<Threshold>>) {
        self.threshold = threshold.into();
    }

    fn is_missed(&self) -> bool {
        !self.threshold.is_none_or(|threshold| match threshold {
            Threshold::AtLeast(bound) => self.value >= bound,
            Threshold::AtMost(bound) => self.value <= bound,
        })
    }
}

#[derive(Debug, Serialize, Deserialize)]
struct Saved {
    figures: BTreeMap<String, f64>,
}

#[derive(Debug, Default)]
pub(crate) struct Report {
    /// The row that new measurements belong to.
    pub(crate) row: String,
    lines: Vec<Measurement>,
}

impl Report {
    /// Records a measurement and prints it immediately, because rows take minutes.
    pub(crate) fn add(
        &mut self,
        size: u64,
        what: impl Into<String>,
        value: f64,
        unit: &'static str,
    ) -> &mut Measurement {
        let (row, what) = (self.row.clone(), what.into());
        eprintln!("{row} {size}: {what} {} {unit}", number(value));
        self.lines.push(Measurement {
            row,
            size,
            what,
            value,
            unit,
            threshold: None,
        });
        self.lines.last_mut().expect("just pushed")
    }

    pub(crate) fn print(&self) {
        println!(
            "{:<4} {:>10}  {:<52} {:>12} {:<10} target",
            "row", "size", "what", "value", "unit"
        );
        for line in &self.lines {
            let mark = if line.is_missed() { "  MISSED" } else { "" };
            let threshold = match line.threshold {
                Some(Threshold::AtLeast(bound)) => format!(">= {}", number(bound)),
                Some(Threshold::AtMost(bound)) => format!("<= {}", number(bound)),
                None => String::new(),
            };
            println!(
                "{:<4} {:>10}  {:<52} {:>12} {:<10} {}{mark}",
                line.row,
                line.size,
                line.what,
                number(line.value),
                line.unit,
                threshold,
            );
        }
        self.print_growth();
    }

    /// Prints the exponent of a power law through each figure's first and last size.
    fn print_growth(&self) {
        let mut series: BTreeMap<(&str, &str), Vec<(f64, f64)>> = BTreeMap::new();
        for line in &self.lines {
            let point = (line.size as f64, line.value);
            series
                .entry((&line.row, &line.what))
                .or_default()
                .push(point);
        }
        println!("\ngrowth (0 is flat, 1 is linear)");
        for ((row, what), points) in series {
            let (Some(first), Some(last)) = (points.first(), points.last()) else {
                continue;
            };
            if last.0 > first.0 && first.1 > 0.0 && last.1 > 0.0 {
                let slope = (last.1 / first.1).ln() / (last.0 / first.0).ln();
                println!("{row:<4} {what:<64} {slope:>6.2}");
            }
        }
    }

    pub(crate) fn write(&self, path: &Path) -> Result<()> {
        let text = serde_json::to_string_pretty(&Saved {
            figures: self.by_name(),
        })?;
        fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
    }

    fn by_name(&self) -> BTreeMap<String, f64> {
        let name = |line: &Measurement| format!("{} {} {}", line.row, line.size, line.what);
        self.lines
            .iter()
            .map(|line| (name(line), line.value))
            .collect()
    }

    pub(crate) fn compare(&self, path: &Path) -> Result<()> {
        let text = fs::read_to_string(path)
            .with_context(|| format!("cannot read the baseline {}", path.display()))?;
        let saved: Saved = serde_json::from_str(&text).context("the baseline is not ours")?;
        println!("\nagainst {}", path.display());
        for (name, value) in self.by_name() {
            if let Some(old) = saved.figures.get(&name).filter(|old| **old != 0.0) {
                println!("{name:<80} x{:.2}", value / old);
            }
        }
        Ok(())
    }

    pub(crate) fn verdict(&self, strict: bool) -> Result<()> {
        let missed = self.lines.iter().filter(|line| line.is_missed()).count();
        if strict && missed > 0 {
            bail!("{missed} figures miss their targets; they are marked MISSED above");
        }
        Ok(())
    }
}

/// Rounds to four significant digits.
fn number(value: f64) -> String {
    if value == 0.0 {
        return "0".to_owned();
    }
    let digits = 3 - value.abs().log10().floor() as i32;
    let decimals = usize::try_from(digits.clamp(0, 6)).unwrap_or(0);
    format!("{value:.decimals$}")
}
