//! What a person should know of a topic beside its state, for programs.

use osier::{NodeId, TopicState};

use crate::TopicContext;

/// The codes are documented, and keep their meaning in every release. The most important comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum Warning {
    Undelivered,
    Refused,
    Lost,
    Away,
    Withheld,
    Clock,
}

impl Warning {
    pub(crate) fn all(context: &TopicContext, state: Option<&TopicState>) -> Vec<Self> {
        let detail = &context.detail;
        let conditions = [
            (Self::Undelivered, context.undelivered > 0),
            (Self::Refused, detail.refused_by.is_some()),
            (Self::Lost, context.lost_before.is_some()),
            (Self::Away, away(context, state).next().is_some()),
            (Self::Withheld, detail.withheld_items > 0),
            (Self::Clock, detail.clock_error_ms != 0),
        ];
        let holding = conditions.into_iter().filter(|(_, holds)| *holds);
        holding.map(|(warning, _)| warning).collect()
    }

    pub(crate) fn code(self) -> String {
        <&str>::from(self).to_owned()
    }
}

/// The archives that are out of reach. A node that is never complete has them only in its verdict.
pub(crate) fn away<'a>(
    context: &'a TopicContext,
    state: Option<&'a TopicState>,
) -> impl Iterator<Item = NodeId> + 'a {
    let synced = state.and_then(|state| state.synced.as_ref());
    let in_verdict = synced.into_iter().flat_map(|synced| &synced.away);
    let all = context.detail.away.iter().chain(in_verdict);
    all.map(|away| away.node)
}
