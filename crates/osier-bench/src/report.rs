//! Collects measurements, prints their medians and checks their thresholds.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::args::Row;

/// The program that thresholds apply to.
pub(crate) const OSIER: &str = "osier";
/// The same program in a closed space. Thresholds apply to it too.
pub(crate) const CLOSED: &str = "closed";

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Threshold {
    AtLeast(f64),
    AtMost(f64),
    /// At least this multiple of the highest rate among the peers that ran.
    TimesBestPeer(f64),
}

/// One quantity, with the samples of each program.
#[derive(Debug)]
pub(crate) struct Measurement {
    row: String,
    size: u64,
    what: String,
    unit: &'static str,
    samples: BTreeMap<String, Vec<f64>>,
    threshold: Option<Threshold>,
}

impl Measurement {
    pub(crate) fn require(&mut self, threshold: impl Into<Option<Threshold>>) {
        self.threshold = threshold.into();
    }

    fn value(&self) -> f64 {
        self.samples.get(OSIER).cloned().map_or(f64::NAN, median)
    }

    fn peers(&self) -> impl Iterator<Item = (&str, f64)> {
        let peers = self.samples.iter().filter(|(name, _)| *name != OSIER);
        peers.map(|(name, samples)| (name.as_str(), median(samples.clone())))
    }

    fn is_missed(&self) -> bool {
        let mut peers = self.peers();
        self.is_missed_by(self.value())
            || peers.any(|(name, value)| name == CLOSED && self.is_missed_by(value))
    }

    fn is_missed_by(&self, value: f64) -> bool {
        let Some(threshold) = self.threshold else {
            return false;
        };
        // The value is NaN if Osier has no sample. NaN fails each comparison, so that is a miss.
        let is_met = match threshold {
            Threshold::AtLeast(bound) => value >= bound,
            Threshold::AtMost(bound) => value <= bound,
            Threshold::TimesBestPeer(factor) => {
                self.peers().all(|(_, peer)| value >= factor * peer)
            }
        };
        !is_met
    }

    fn print(&self) {
        let target = match self.threshold {
            Some(Threshold::AtLeast(bound)) => format!(">= {bound}"),
            Some(Threshold::AtMost(bound)) => format!("<= {bound}"),
            Some(Threshold::TimesBestPeer(factor)) => format!("{factor} x peers"),
            None => String::new(),
        };
        let Self {
            row,
            size,
            what,
            unit,
            ..
        } = self;
        let mark = if self.is_missed_by(self.value()) {
            "MISSED"
        } else {
            ""
        };
        let value = number(self.value());
        print!("{row:<18} {size:>8}  {what:<48} {value:>9} {unit:<9} {target:<11} {mark:<6}");
        for (name, peer) in self.peers() {
            print!("  {name} {}", number(peer));
            if peer > 0.0 {
                print!(" (x{:.2})", self.value() / peer);
            }
            if name == CLOSED && self.is_missed_by(peer) {
                print!(" MISSED");
            }
        }
        println!();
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
    /// Records a sample of Osier.
    pub(crate) fn add(
        &mut self,
        size: u64,
        what: impl Into<String>,
        value: f64,
        unit: &'static str,
    ) -> &mut Measurement {
        self.add_for(OSIER, size, what.into(), value, unit)
    }

    pub(crate) fn column(&mut self, name: &str, size: u64) -> Column<'_> {
        Column {
            report: self,
            name: name.to_owned(),
            size,
        }
    }

    /// Also prints the sample, because rows take minutes.
    fn add_for(
        &mut self,
        name: &str,
        size: u64,
        what: String,
        value: f64,
        unit: &'static str,
    ) -> &mut Measurement {
        let row = self.row.clone();
        eprintln!("{row} {size} {name}: {what} {} {unit}", number(value));
        let same = |line: &Measurement| line.row == row && line.size == size && line.what == what;
        let at = self.lines.iter().position(same).unwrap_or(self.lines.len());
        if at == self.lines.len() {
            self.lines.push(Measurement {
                row,
                size,
                what,
                unit,
                samples: BTreeMap::new(),
                threshold: None,
            });
        }
        let line = &mut self.lines[at];
        line.samples.entry(name.to_owned()).or_default().push(value);
        line
    }

    pub(crate) fn print(&self) {
        println!(
            "{:<18}     size  {:<48} {OSIER:>9} unit      {:<18}  peers (Osier / peer)",
            "row", "what", "target"
        );
        self.lines.iter().for_each(Measurement::print);
        self.print_growth();
    }

    /// Prints the exponent of a power law through each figure's first and last size.
    fn print_growth(&self) {
        let mut series: BTreeMap<(&str, &str), Vec<(f64, f64)>> = BTreeMap::new();
        for line in &self.lines {
            let point = (line.size as f64, line.value());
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
                println!("{row:<18} {what:<64} {slope:>6.2}");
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
            .map(|line| (name(line), line.value()))
            .collect()
    }

    pub(crate) fn compare(&self, path: &Path) -> Result<()> {
        let text = fs::read_to_string(path)
            .with_context(|| format!("cannot read the baseline {}", path.display()))?;
        let saved: Saved =
            serde_json::from_str(&text).context("the baseline was not written by --write")?;
        let saved: BTreeMap<String, f64> = saved
            .figures
            .into_iter()
            .map(|(key, value)| (with_row_name(&key), value))
            .collect();
        println!("\nagainst {}", path.display());
        for (name, value) in self.by_name() {
            if let Some(old) = saved.get(&name).filter(|old| **old != 0.0) {
                println!("{name:<80} x{:.2}", value / old);
            }
        }
        Ok(())
    }

    /// Fails if `strict` is set and a figure misses its target.
    pub(crate) fn check_targets(&self, strict: bool) -> Result<()> {
        let missed = self.lines.iter().filter(|line| line.is_missed()).count();
        ensure!(
            !strict || missed == 0,
            "{missed} figures miss their targets; they are marked MISSED above"
        );
        Ok(())
    }
}

/// Replaces a row's short id at the start of a saved figure's key by the row's name.
fn with_row_name(key: &str) -> String {
    let Some((row, rest)) = key.split_once(' ') else {
        return key.to_owned();
    };
    match Row::from_str(row, true) {
        Ok(row) => format!("{} {rest}", row.name()),
        Err(_) => key.to_owned(),
    }
}

/// Records the samples of one program at one size.
#[derive(Debug)]
pub(crate) struct Column<'r> {
    report: &'r mut Report,
    name: String,
    size: u64,
}

impl Column<'_> {
    pub(crate) fn add(
        &mut self,
        what: impl Into<String>,
        value: f64,
        unit: &'static str,
    ) -> &mut Measurement {
        self.report
            .add_for(&self.name, self.size, what.into(), value, unit)
    }
}

pub(crate) fn median(values: Vec<f64>) -> f64 {
    let [median] = percentiles(values, [50]);
    median
}

pub(crate) fn percentiles<const N: usize>(mut values: Vec<f64>, percents: [usize; N]) -> [f64; N] {
    values.sort_by(f64::total_cmp);
    percents.map(|percent| values[(values.len() - 1) * percent / 100])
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_judged_against_the_best_peer() {
        let mut report = Report::default();
        for (name, rate) in [(OSIER, 1.0), (OSIER, 90.0), (OSIER, 20.0), ("slow", 10.0)] {
            report
                .column(name, 1)
                .add("rate", rate, "1/s")
                .require(Threshold::TimesBestPeer(2.0));
        }
        assert!(report.check_targets(true).is_ok());
        report.column("fast", 1).add("rate", 11.0, "1/s");
        assert!(report.check_targets(true).is_err());
    }

    #[test]
    fn a_closed_space_has_the_same_target_and_a_peer_has_none() {
        let mut report = Report::default();
        for (name, seconds) in [(OSIER, 1.0), ("slow", 9.0)] {
            report
                .column(name, 1)
                .add("time", seconds, "s")
                .require(Threshold::AtMost(2.0));
        }
        assert!(report.check_targets(true).is_ok());
        report.column(CLOSED, 1).add("time", 3.0, "s");
        assert!(report.check_targets(true).is_err());
    }

    #[test]
    fn a_baseline_may_label_its_rows_by_short_id() {
        assert_eq!(
            with_row_name("P3 100 round trips"),
            "resume 100 round trips"
        );
        assert_eq!(with_row_name("resume 100 rate"), "resume 100 rate");
    }
}
