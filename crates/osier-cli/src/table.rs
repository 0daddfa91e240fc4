//! Borderless tables.

use comfy_table::{Table, presets};

use crate::{
    output::{Output, Tone},
    text,
};

pub(crate) fn render<const N: usize>(
    out: Output,
    headings: [&str; N],
    rows: impl IntoIterator<Item = (Tone, [String; N])>,
) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(headings.map(str::to_uppercase));
    let mut tones = vec![Tone::Plain];
    for (tone, cells) in rows {
        table.add_row(cells.map(|cell| text::one_line(&cell)));
        tones.push(tone);
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    // Colour comes after layout, which would count escape codes as width.
    table
        .lines()
        .zip(tones)
        .map(|(line, tone)| out.paint(tone, line.trim_end()))
        .collect::<Vec<_>>()
        .join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up_despite_colour_and_control_characters() {
        let out = Output {
            json: false,
            colour: true,
        };
        let rows = [
            (Tone::Good, ["lobby", "synced", "12"].map(String::from)),
            (
                Tone::Plain,
                ["a-long\nname", "behind", "3"].map(String::from),
            ),
        ];
        assert_eq!(
            render(out, ["topic", "phase", "entries"], rows),
            "TOPIC        PHASE   ENTRIES\n\
             \u{1b}[32mlobby        synced  12\u{1b}[0m\n\
             a-long name  behind  3"
        );
    }
}
