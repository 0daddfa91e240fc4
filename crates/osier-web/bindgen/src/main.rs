//! `osier-bindgen MODULE DIR` does what `wasm-bindgen --target web` does. That program takes several
//! times as long to compile. It then reorders the module for a smaller download.

mod likeness;
mod order;

use std::{env, fs, path::Path};

use anyhow::{Result, bail};
use wasm_bindgen_cli_support::Bindgen;

fn main() -> Result<()> {
    let args: Vec<String> = env::args().skip(1).collect();
    let [module, dir] = &args[..] else {
        bail!("usage: osier-bindgen MODULE DIR");
    };
    Bindgen::new()
        .input_path(module)
        .web(true)?
        .typescript(true)
        .remove_name_section(true)
        .remove_producers_section(true)
        .generate(dir)?;
    let path = Path::new(dir).join("osier_web_bg.wasm");
    Ok(fs::write(
        &path,
        order::merge_and_sort_functions(&fs::read(&path)?)?,
    )?)
}
