//! Merges defaults, file, environment and flags, in rising precedence, and tracks each origin.

use std::{
    fs,
    path::{Path, PathBuf, is_separator},
};

use serde::{
    Deserialize,
    de::{DeserializeOwned, IntoDeserializer},
};
use toml::{Value, de::DeTable};

use crate::config::{ConfigError, error::Result, iroh_relay};

/// Defines the keys, their order and their defaults, so the reference cannot go stale.
pub(super) const REFERENCE: &str = include_str!("../../../../docs/reference/osier.toml");

const DEFAULT_FILE: &str = "osier.toml";

/// Variables that the program or an SDK reads besides those of the settings.
const OTHER_VARIABLES: [&str; 3] = ["OSIER_BIN", "OSIER_CONFIG", "OSIER_NOSTR_KEY"];

/// Settings from the command line.
#[derive(Debug, Clone, Default)]
pub struct Flags {
    pub file: Option<PathBuf>,
    pub values: Vec<(&'static str, String)>,
}

/// The effective value of every setting.
#[derive(Debug)]
pub struct Layers {
    pub settings: Vec<Setting>,
    /// Names the file that was read, so that a reload fails if it is gone.
    pub(super) flags: Flags,
}

#[derive(Debug)]
pub struct Setting {
    /// Dotted, as in `relay.topic`.
    pub key: String,
    /// A key of an earlier release that sets it too.
    pub alias: Option<String>,
    /// Whether the value was given under that key.
    is_given_by_alias: bool,
    pub value: Value,
    pub origin: Origin,
    default: Value,
}

#[derive(Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Origin {
    Default,
    #[strum(to_string = "file, {path}")]
    File {
        path: String,
        line: usize,
    },
    #[strum(to_string = "environment, {0}")]
    Environment(String),
    Flag,
}

impl Layers {
    pub fn load(flags: &Flags) -> Result<Self> {
        let var = |name: &str| std::env::var(name).ok();
        let named = flags.file.clone().or(var("OSIER_CONFIG").map(Into::into));
        let path = named.as_deref().unwrap_or(Path::new(DEFAULT_FILE));
        if named.is_none() && !path.exists() {
            return Self::merge(flags, var, None);
        }
        let name = path.display().to_string();
        let text = fs::read_to_string(path).map_err(|error| {
            ConfigError::new(format!("cannot read the settings file {name}")).because(error)
        })?;
        Self::merge(flags, var, Some((&text, &name)))
    }

    /// `file` is the text of the settings file and its path.
    pub fn merge(
        flags: &Flags,
        var: impl Fn(&str) -> Option<String>,
        file: Option<(&str, &str)>,
    ) -> Result<Self> {
        let mut settings = Vec::new();
        for (key, mut default, _) in parse(REFERENCE).expect("the reference is valid TOML") {
            if key == "data_dir" {
                default = default_data_dir(std::env::consts::OS, &var).into();
            }
            settings.push(Setting {
                alias: iroh_relay::alias(&key),
                is_given_by_alias: false,
                key,
                value: default.clone(),
                origin: Origin::Default,
                default,
            });
        }
        let mut layers = Self {
            settings,
            flags: flags.clone(),
        };
        if let Some((text, path)) = file {
            layers.flags.file.get_or_insert_with(|| path.into());
            layers.add_file(text, path)?;
        }
        for setting in &mut layers.settings {
            if let Some(text) = var(&setting.variable()) {
                setting.is_given_by_alias = false;
                setting.set_text(&text, Origin::Environment(setting.variable()))?;
            } else if let Some(variable) = setting.alias_variable()
                && let Some(text) = var(&variable)
            {
                setting.is_given_by_alias = true;
                setting.set_text(&text, Origin::Environment(variable))?;
            }
            if let Some((_, text)) = flags.values.iter().find(|(key, _)| *key == setting.key) {
                setting.set_text(text, Origin::Flag)?;
            }
            if setting.key == "data_dir" {
                setting.expand_home(&var)?;
            }
        }
        Ok(layers)
    }

    fn add_file(&mut self, text: &str, path: &str) -> Result {
        let line_at = |offset| 1 + text.bytes().take(offset).filter(|b| *b == b'\n').count();
        let assignments = parse(text).map_err(|error| {
            let line = line_at(error.span().map_or(0, |span| span.start));
            ConfigError::new(format!("line {line} of {path} is not valid TOML"))
                .because(error.message())
        })?;
        for (key, value, offset) in assignments {
            let path = path.to_owned();
            let line = line_at(offset);
            let is_named = |setting: &&mut Setting| setting.keys().any(|known| known == key);
            let Some(setting) = self.settings.iter_mut().find(is_named) else {
                return Err(
                    ConfigError::new(format!("line {line} of {path} sets {key}"))
                        .because("there is no such key")
                        .with_hint(suggest(
                            &key,
                            self.settings.iter().map(|setting| setting.key.clone()),
                        )),
                );
            };
            // `--print-config` prints both keys, with one value.
            if let Origin::File { line: earlier, .. } = setting.origin
                && setting.value != value
            {
                let other = setting.given_key();
                return Err(
                    ConfigError::new(format!("line {line} of {path} sets {key}"))
                        .because(format!("line {earlier} has set it as {other}"))
                        .with_hint("Remove one of them"),
                );
            }
            setting.is_given_by_alias = setting.key != key;
            setting.value = value;
            setting.origin = Origin::File { path, line };
        }
        Ok(())
    }

    /// These are warnings and not errors, because other programs share the environment.
    pub fn unknown_variables(&self) -> impl Iterator<Item = ConfigError> {
        let known = || {
            self.settings
                .iter()
                .map(Setting::variable)
                .chain(self.settings.iter().filter_map(Setting::alias_variable))
                .chain(OTHER_VARIABLES.map(String::from))
        };
        std::env::vars_os()
            .filter_map(|(name, _)| name.into_string().ok())
            .filter(move |name| {
                name.starts_with("OSIER_") && known().all(|variable| variable != *name)
            })
            .map(move |name| {
                ConfigError::new(format!("ignoring the unknown variable {name}"))
                    .with_hint(suggest(&name, known()))
            })
    }

    pub(super) fn extract<T: DeserializeOwned>(&self) -> Result<T> {
        let mut tree = serde_json::Value::Null;
        for Setting { key, value, .. } in &self.settings {
            let leaf = key.split('.').fold(&mut tree, |node, name| &mut node[name]);
            *leaf = serde_json::json!(value);
        }
        serde_path_to_error::deserialize(tree).map_err(|error| {
            // An error inside a list has a path such as `relay.route[0].filter`.
            let path = error.path().to_string();
            let key = path.split('[').next().unwrap_or_default();
            let Setting { value, default, .. } = self.get(key);
            if value.same_type(default) {
                return self.invalid(key, &error.inner().to_string());
            }
            let expected = default.type_str();
            let found = value.type_str();
            self.invalid(key, &format!("expected {expected}, found {found}"))
        })
    }

    pub(super) fn get(&self, key: &str) -> &Setting {
        let setting = self.settings.iter().find(|setting| setting.key == key);
        setting.expect("every field of `Config` is in the reference")
    }

    pub fn is_default(&self, key: &str) -> bool {
        self.get(key).origin == Origin::Default
    }

    pub(super) fn invalid(&self, key: &str, why: &str) -> ConfigError {
        let setting = self.get(key);
        let hint = format!("The default is {}", setting.default);
        setting.invalid(why).with_hint(hint)
    }
}

impl Setting {
    /// Its key, and the one of earlier releases if that differs.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.key.as_str()).chain(self.alias.as_deref())
    }

    /// The key by which the operator knows it.
    pub(super) fn given_key(&self) -> &str {
        match &self.alias {
            Some(alias) if self.is_given_by_alias => alias,
            _ => &self.key,
        }
    }

    pub(super) fn variable(&self) -> String {
        variable_of(&self.key)
    }

    fn alias_variable(&self) -> Option<String> {
        self.alias.as_deref().map(variable_of)
    }

    /// A shell expands a leading `~`, but not in a file, a quoted word or `--flag=~/dir`.
    fn expand_home(&mut self, var: impl Fn(&str) -> Option<String>) -> Result {
        let rest = self.value.as_str().and_then(|text| text.strip_prefix('~'));
        let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with(is_separator))
        else {
            return Ok(());
        };
        let name = if cfg!(windows) { "USERPROFILE" } else { "HOME" };
        let home = var(name).filter(|home| !home.is_empty());
        let home =
            home.ok_or_else(|| self.invalid(&format!("`~` stands for {name}, which is not set")))?;
        self.value = (home + rest).into();
        Ok(())
    }

    /// Flags and variables are untyped, so they are parsed as the type of the default.
    fn set_text(&mut self, text: &str, origin: Origin) -> Result {
        self.value = text.into();
        self.origin = origin;
        let (parsed, expected) = match self.default {
            Value::Boolean(_) => (text.parse().ok().map(Value::Boolean), "true or false"),
            Value::Integer(_) => (text.parse().ok().map(Value::Integer), "a whole number"),
            Value::Array(_) => (parse_list(text.trim()), "a comma-separated or TOML list"),
            _ => return Ok(()),
        };
        self.value = parsed.ok_or_else(|| self.invalid(&format!("expected {expected}")))?;
        Ok(())
    }

    fn invalid(&self, why: &str) -> ConfigError {
        let origin = match &self.origin {
            Origin::File { path, line } => format!("line {line} of {path}"),
            other => other.to_string(),
        };
        ConfigError::new(format!("{} ({origin}) is {}", self.given_key(), self.value)).because(why)
    }
}

fn variable_of(key: &str) -> String {
    format!("OSIER_{}", key.replace('.', "_").to_uppercase())
}

/// Returns the dotted key, value and byte offset of every assignment, in file order.
fn parse(text: &str) -> Result<Vec<(String, Value, usize)>, toml::de::Error> {
    let mut assignments = Vec::new();
    let mut tables = vec![(String::new(), DeTable::parse(text)?.into_inner())];
    while let Some((prefix, table)) = tables.pop() {
        for (name, value) in table {
            let key = format!("{prefix}{}", name.get_ref());
            if let Some(inner) = value.get_ref().as_table() {
                tables.push((key + ".", inner.clone()));
            } else {
                let value = Value::deserialize(value.into_deserializer())?;
                assignments.push((key, value, name.span().start));
            }
        }
    }
    assignments.sort_by_key(|(.., offset)| *offset);
    Ok(assignments)
}

fn parse_list(text: &str) -> Option<Value> {
    if text.starts_with('[') {
        return text.parse().ok();
    }
    let items = text
        .split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty());
    Some(items.collect::<Vec<_>>().into())
}

/// `os` is a value of [`std::env::consts::OS`].
pub(super) fn default_data_dir(os: &str, var: impl Fn(&str) -> Option<String>) -> String {
    let places = match os {
        // Not `HOME`, which only some shells set, nor `APPDATA`, which roams: a key that is copied
        // to a second machine forks its chain.
        "windows" => [
            ("LOCALAPPDATA", r"\osier"),
            ("USERPROFILE", r"\AppData\Local\osier"),
        ],
        _ => [("XDG_DATA_HOME", "/osier"), ("HOME", "/.local/share/osier")],
    };
    for (variable, below) in places {
        if let Some(base) = var(variable).filter(|value| !value.is_empty()) {
            return base + below;
        }
    }
    "osier-data".to_owned()
}

fn suggest(typed: &str, known: impl Iterator<Item = String>) -> String {
    // The shared prefix would make all variables look alike.
    let stem = |name: &str| name.replace("OSIER_", "");
    let scored = known.map(|name| (strsim::jaro_winkler(&stem(typed), &stem(&name)), name));
    match scored.max_by(|a, b| a.0.total_cmp(&b.0)) {
        Some((score, name)) if score > 0.75 => format!("Did you mean {name}?"),
        _ => "`osier run --print-config` prints every key".to_owned(),
    }
}
