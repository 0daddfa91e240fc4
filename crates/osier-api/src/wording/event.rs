//! Describes the events of a topic's stream.

use std::fmt::{Display, Formatter, Result};

use super::{behind, entries, join, time};
use crate::{Away, Convergence, Coverage, Event, Fork, Mode, Synced, Tone};

impl Event {
    pub fn tone(&self) -> Tone {
        match self {
            Self::State(state) => state.status.badge.kind.tone(),
            Self::HistorySynced { synced, .. } if synced.coverage != Coverage::Complete => {
                Tone::Warn
            }
            Self::HistorySynced { .. } | Self::CaughtUp { .. } => Tone::Good,
            Self::HistorySyncDegraded { .. }
            | Self::HistoryTruncated { .. }
            | Self::Behind { .. }
            | Self::Withdrawn { .. }
            | Self::Gap
            | Self::Lagged { .. } => Tone::Warn,
            Self::HistorySyncFailed { .. }
            | Self::Diverged { .. }
            | Self::AuthorForked { .. }
            | Self::Broken { .. } => Tone::Bad,
            _ => Tone::Neutral,
        }
    }
}

impl Display for Event {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Entry { .. } | Self::Appended { .. } => Ok(()),
            // An older node sends no status.
            Self::State(state) if state.status.text.is_empty() => match &state.synced {
                Some(synced) => write!(f, "{}: {synced}", state.phase),
                None => state.phase.fmt(f),
            },
            Self::State(state) => write!(
                f,
                "{}: {}",
                state.status.badge.text,
                state.status.for_operator()
            ),
            Self::SyncStarted { provider, mode, .. } => {
                let how = match mode {
                    Mode::Equal => "both hold the same",
                    Mode::Empty => "fetching everything",
                    Mode::Resume => "resuming the last session",
                    Mode::Heads => "comparing the newest entries",
                    Mode::Ranges => "comparing histories",
                };
                write!(f, "syncing with {provider:.8}: {how}")
            }
            Self::Progress {
                provider,
                received,
                expected,
                ..
            } => match expected {
                Some(expected) => write!(f, "{received} of {expected} from {provider:.8}"),
                None => write!(f, "{received} from {provider:.8}"),
            },
            Self::SyncEnded { provider, .. } => write!(f, "the session with {provider:.8} ended"),
            Self::HistorySynced { synced, .. } => synced.fmt(f),
            Self::HistorySyncDegraded {
                provider, reason, ..
            } => write!(f, "{provider:.8}: {reason}"),
            Self::HistorySyncFailed { reasons, .. } if reasons.is_empty() => {
                f.write_str("no trusted provider was found")
            }
            Self::HistorySyncFailed { reasons, .. } => {
                let each = reasons
                    .iter()
                    .map(|(node, why)| format!("{node:.8}: {why}"));
                write!(f, "nobody confirmed the history ({})", join(each, "; "))
            }
            Self::HistoryTruncated { provider, coverage } => {
                write!(f, "{provider:.8} holds history only {coverage}")
            }
            Self::Diverged { .. } => f.write_str("trusted providers disagree"),
            Self::Behind {
                cause, lag_entries, ..
            } => f.write_str(&behind(*cause, *lag_entries)),
            Self::CaughtUp { .. } => f.write_str("up to date again"),
            Self::AuthorForked { author, .. } => {
                write!(f, "author {author:.8} signed two entries at one position")
            }
            Self::Withdrawn { entries: n } => write!(f, "a revocation removed {}", entries(*n)),
            Self::Retracted { hash } => write!(f, "an admin has retracted {hash}"),
            Self::ProviderUp { provider } => write!(f, "{provider:.8} can be reached"),
            Self::ProviderDown { provider } => write!(f, "{provider:.8} cannot be reached"),
            Self::Gap => f.write_str(
                "entries may have been skipped, because this node keeps only recent ones",
            ),
            Self::Lagged { missed } => write!(f, "{missed} events were skipped"),
            Self::Broken { error } => write!(f, "the stream failed: {error}"),
        }
    }
}

impl Display for Synced {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{}, {}", self.coverage, entries(self.entries))?;
        match self.session {
            Some(_) => write!(f, ", confirmed by {:.8}", self.provider)?,
            None => f.write_str(", confirmed by this node")?,
        }
        if let Some(as_of) = self.as_of {
            write!(f, "'s bucket as of {}", time(as_of))?;
        }
        match self.convergence {
            Convergence::Converged { with: n @ 2.. } => write!(f, ", {n} providers agree")?,
            Convergence::Diverged => f.write_str(", providers differed when last asked")?,
            // `Unverified` only means that there was no equal state to compare with.
            Convergence::Converged { .. } | Convergence::Unverified => {}
        }
        if self.dangling > 0 {
            write!(f, ", refers to {} that nobody had", entries(self.dangling))?;
        }
        self.away
            .iter()
            .try_for_each(|away| write!(f, ", away: {away}"))
    }
}

impl Display for Coverage {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self {
            Self::Complete => f.write_str("complete"),
            Self::From { floor } if floor.time == 0 => f.write_str("from an unconfirmed start"),
            Self::From { floor } => write!(f, "from {}", time(floor.time)),
        }
    }
}

impl Display for Away {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        match self.since {
            0 => write!(f, "{:.8} (no checkpoint of it is known)", self.node),
            since => write!(f, "{:.8} since {}", self.node, time(since)),
        }
    }
}

impl Display for Fork {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        write!(f, "{:.8} at entry {}", self.author, self.seq)
    }
}
