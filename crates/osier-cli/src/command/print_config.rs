//! `osier run --print-config`: the effective settings with the origin of each.

use osier_daemon::config::Layers;
use serde_json::json;

use super::Context;
use crate::failure::Result;

pub(crate) fn run(context: &Context, layers: &Layers) -> Result {
    let mut json = json!({});
    for setting in &layers.settings {
        for key in setting.keys() {
            json[key] = json!({ "value": setting.value, "origin": setting.origin.to_string() });
        }
    }
    context.out.print(&json, render(layers))
}

/// The output is itself a valid `osier.toml`. A setting appears under each of its keys, because programs read
/// those of earlier releases.
fn render(layers: &Layers) -> String {
    let mut sections: Vec<(&str, Vec<String>)> = Vec::new();
    for setting in &layers.settings {
        for key in setting.keys() {
            let (table, name) = key.split_once('.').unwrap_or(("", key));
            let line = format!("{name} = {} # {}", setting.value, setting.origin);
            match sections.iter_mut().find(|(known, _)| *known == table) {
                Some((_, lines)) => lines.push(line),
                None => sections.push((table, vec![line])),
            }
        }
    }
    let mut all = Vec::new();
    for (table, lines) in sections {
        if !table.is_empty() {
            all.push(format!("\n[{table}]"));
        }
        all.extend(lines);
    }
    all.join("\n")
}

#[cfg(test)]
mod tests {
    use osier_daemon::config::Flags;

    use super::*;

    #[test]
    fn the_printed_config_can_be_loaded_again() {
        let flags = Flags {
            file: None,
            values: vec![
                ("listen_api", "127.0.0.1:9".into()),
                ("data_dir", "d".into()),
            ],
        };
        let layers = Layers::merge(&flags, |_| None, None).unwrap();
        let text = render(&layers);
        insta::assert_snapshot!(text);
        let file = Some((text.as_str(), "printed.toml"));
        let again = Layers::merge(&Flags::default(), |_| None, file).unwrap();
        let values = |layers: &Layers| -> Vec<String> {
            layers
                .settings
                .iter()
                .map(|setting| setting.value.to_string())
                .collect()
        };
        assert_eq!(values(&again), values(&layers));
    }
}
