//! What a person should know of a topic beside its state, for programs.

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
    pub(crate) fn all(context: &TopicContext) -> Vec<Self> {
        let detail = &context.detail;
        let conditions = [
            (Self::Undelivered, context.undelivered > 0),
            (Self::Refused, detail.refused_by.is_some()),
            (Self::Lost, context.lost_before.is_some()),
            (Self::Away, !detail.away.is_empty()),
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
