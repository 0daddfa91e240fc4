//! The commands that wait for a page of a chain, which only a refresh can bring (`LGT-21`).

use std::collections::VecDeque;

use osier_session::{ChainListing, ChainPage};

use crate::{context::Context, input::CommandId, output::Reply};

/// The driver's queue limits them.
#[derive(Debug, Default)]
pub(crate) struct Listings(VecDeque<(CommandId, ChainPage)>);

impl Listings {
    pub(crate) fn push(&mut self, command: CommandId, page: ChainPage) {
        self.0.push_back((command, page));
    }

    pub(crate) fn next_page(&self) -> Option<ChainPage> {
        self.0.front().map(|(_, page)| *page)
    }

    pub(crate) fn answer(
        &mut self,
        page: ChainPage,
        listing: Option<ChainListing>,
        cx: &mut Context<'_>,
    ) {
        if let Some((command, _)) = self.0.pop_front_if(|(_, wanted)| *wanted == page) {
            cx.reply(command, Ok(Reply::Listed(listing)));
        }
    }

    pub(crate) fn give_up(&mut self, cx: &mut Context<'_>) {
        for (command, _) in self.0.drain(..) {
            cx.reply(command, Ok(Reply::Listed(None)));
        }
    }
}
