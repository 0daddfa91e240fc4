//! `osier man`: one manual page for all commands.

use clap::{Command, CommandFactory};
use clap_mangen::Man;

use crate::{
    args::Cli,
    failure::{Failure, Result},
    output::Output,
};

pub(crate) fn run(out: Output) -> Result {
    let mut page = Vec::new();
    let failed = |error| Failure::other("cannot write the manual page").because(error);
    render(&mut page).map_err(failed)?;
    out.bytes(&page)?;
    out.flush()
}

/// Renders the main page, then a section for each subcommand.
fn render(page: &mut Vec<u8>) -> std::io::Result<()> {
    let mut osier = Cli::command();
    osier.build();
    Man::new(osier.clone()).render(page)?;
    commands(&osier, "osier", page)
}

fn commands(parent: &Command, name: &str, page: &mut Vec<u8>) -> std::io::Result<()> {
    for command in parent
        .get_subcommands()
        .filter(|subcommand| subcommand.get_name() != "help")
    {
        let name = format!("{name} {}", command.get_name());
        page.extend_from_slice(format!(".SH {}\n", name.to_uppercase()).as_bytes());
        let man = Man::new(command.clone());
        man.render_synopsis_section(page)?;
        man.render_description_section(page)?;
        man.render_options_section(page)?;
        commands(command, &name, page)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_man_page_has_sections_for_commands_and_subcommands() {
        let mut page = Vec::new();
        render(&mut page).unwrap();
        let page = String::from_utf8(page).unwrap();
        for name in ["OSIER RESTORE", "OSIER TOPIC NEW", "OSIER NOSTR PULL"] {
            assert!(page.contains(&format!(".SH {name}\n")), "{name}");
        }
    }
}
