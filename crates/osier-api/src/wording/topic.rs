//! Describes a topic's state.

use osier::{
    BucketOutcome, BucketState, Convergence, Coverage, NextStep, NodeId,
    ProviderOutcome as Outcome, ProviderState, Role, Synced, TopicPhase, TopicState,
};

use super::{
    NAMES_MAX, behind, completion, end_user, entries, join, network, next_step,
    provider::{self, find},
    sentence, short_list, status_text, time,
};
use crate::{
    Badge, BadgeKind, DUPLICATE_KEY, Progress, Status, TopicContext, state_code::StateCode,
    warning::Warning,
};

impl Status {
    pub fn new(context: &TopicContext, state: &TopicState) -> Self {
        let Wording {
            mut badge,
            mut brief,
            headline,
            causes,
        } = match (state.phase, &state.synced) {
            (TopicPhase::Synced, Some(confirmed)) => synced(context, state, confirmed),
            (TopicPhase::Synced | TopicPhase::Syncing | TopicPhase::Behind, _) => {
                waiting(context, state)
            }
            (TopicPhase::Diverged, _) => diverged(context, state),
            (TopicPhase::Failed, _) => failed(context, state),
        };
        if context.no_access.is_some() {
            badge = BadgeKind::Failed.badge("no access");
        }
        let complete = badge.kind == BadgeKind::Synced;
        let completion = context.completion();
        if context.no_access.is_some() {
            "no access".clone_into(&mut brief);
        } else if completion.duplicate_key {
            "another process runs with this key".clone_into(&mut brief);
        } else if context.detail.refusal.is_some() {
            "no room for new entries".clone_into(&mut brief);
        } else if completion.recovering {
            "recovering; writes are held back".clone_into(&mut brief);
        } else if let (BadgeKind::Failed, Some(until)) = (badge.kind, completion.complete_until) {
            brief = format!("proven up to {}", time(until));
        }
        let progress = if complete { None } else { progress(state) };
        let mut missing = state.behind.map_or(0, |behind| behind.lag_entries);
        if let Some(Progress { received, expected }) = progress {
            missing = missing.max(expected - received);
            brief = format!("{received} of {} received", entries(expected));
        }
        Self {
            complete,
            completion,
            away: context.away(),
            badge,
            brief,
            details: details(context, state, headline, causes),
            progress,
            missing: (complete || missing > 0).then_some(missing),
            ..Self::of_state(context, Some(state))
        }
    }

    pub(crate) fn offline(context: &TopicContext) -> Self {
        Self {
            badge: BadgeKind::Offline.badge("offline"),
            brief: "not syncing".to_owned(),
            details: "The node is offline. It syncs once `osier run` starts it.".to_owned(),
            ..Self::of_state(context, None)
        }
    }

    /// The fields for programs and end users. A node that is not running has no state.
    fn of_state(context: &TopicContext, state: Option<&TopicState>) -> Self {
        let code = state.map_or(StateCode::NotRunning, |state| {
            StateCode::of_topic(context, state)
        });
        let warnings = Warning::all(context, state);
        Self {
            code: code.as_str().to_owned(),
            text: end_user::topic_text(code, &warnings),
            warnings: warnings.into_iter().map(Warning::code).collect(),
            pending: context.detail.pending_entries,
            undelivered: context.undelivered,
            lost_before: context.lost_before.map(osier::Timestamp::as_millis),
            ..Self::default()
        }
    }
}

/// What a phase contributes to a status.
struct Wording {
    badge: Badge,
    brief: String,
    /// The state, in one sentence.
    headline: String,
    /// One sentence each, the most important first.
    causes: Vec<String>,
}

fn details(
    context: &TopicContext,
    state: &TopicState,
    mut headline: String,
    mut causes: Vec<String>,
) -> String {
    // No archive can help, so the usual causes and steps would mislead.
    if let Some(access) = context.no_access {
        return super::roster::no_access(access).to_owned();
    }
    if let Some(space) = context.space_without_roster {
        return super::roster::hosted_without_roster(space);
    }
    if context.detail.is_recovering {
        headline = format!(
            "{}; writes are held back during recovery.",
            headline.trim_end_matches('.')
        );
    }
    if let Some(before) = context.detail.entries_before_loss
        && context.detail.next_step == Some(NextStep::DeclareComplete)
    {
        let before = entries(before);
        let cause = format!(
            "Another copy of this node's data had {before}, and not all of it is here; restore that copy if you still have it."
        );
        causes.insert(0, cause);
    }
    // This warning has its own next step, and no other helps while it lasts.
    if context.detail.has_duplicate {
        return format!("{headline} {DUPLICATE_KEY}");
    }
    if let Some(cause) = &context.detail.refusal {
        return format!(
            "This node refuses entries, because {cause}. Make room, or retract messages."
        );
    }
    if context.detail.is_reconnecting {
        return format!(
            "{headline} Its archive is back, and this topic waits for its turn to reconnect. \
             Opening it or writing in it ends the wait."
        );
    }
    if context.detail.clock_error_ms != 0 {
        causes.insert(
            causes.len().min(1),
            clock_error(context.detail.clock_error_ms),
        );
    }
    if let Some(archive) = context.detail.refused_by {
        let archive = name(state, archive);
        let cause = format!(
            "Your messages stay pending, because {archive} does not take them: it is full, cannot write, or \
             lacks your grant."
        );
        causes.insert(0, cause);
    }
    if context.undelivered > 0 {
        let lost = entries(context.undelivered);
        causes.insert(
            0,
            format!("This node lost write access before an archive had {lost} that it wrote."),
        );
    }
    causes.extend(completion::withheld(context.detail.withheld_items));
    status_text(headline, causes, next_step::describe(context, state))
}

fn clock_error(lead_ms: i64) -> String {
    let way = if lead_ms > 0 { "ahead of" } else { "behind" };
    let span = match lead_ms.unsigned_abs().div_ceil(60_000) {
        minutes @ ..180 => format!("{minutes} minutes"),
        minutes @ ..4_320 => format!("{} hours", (minutes + 30) / 60),
        minutes => format!("{} days", (minutes + 720) / 1_440),
    };
    format!(
        "This node's clock is about {span} {way} an archive's, so messages may be out of order."
    )
}

/// What follows the reasons in the text of a failure event.
pub(crate) fn after_failure(context: &TopicContext, state: &TopicState) -> Option<String> {
    if context.detail.has_duplicate {
        return Some(DUPLICATE_KEY.to_owned());
    }
    let first = network_obstacle(context, state).or_else(|| completion::proof(context));
    let text = join(
        first.into_iter().chain(next_step::describe(context, state)),
        " ",
    );
    (!text.is_empty()).then_some(text)
}

/// The likely obstacle for a node that reaches no provider.
fn network_obstacle(context: &TopicContext, state: &TopicState) -> Option<String> {
    let has_answered =
        |provider: &ProviderState| provider.connected || provider::has_left(provider);
    if state.phase != TopicPhase::Failed || trusted(state).any(has_answered) {
        return None;
    }
    let is_newcomer = context.detail.complete_until.is_none();
    trusted(state).find_map(|provider| {
        let name = subject(context, provider);
        network::obstacle(&name, &provider.addresses, &context.relays, is_newcomer)
    })
}

fn synced(context: &TopicContext, state: &TopicState, synced: &Synced) -> Wording {
    let held = entries(state.entries);
    let source = match (synced.as_of, synced.session) {
        (Some(as_of), _) => {
            let writer = name(state, synced.provider);
            let as_of = time(as_of.as_millis());
            format!("the bucket of {writer}, as of {as_of}")
        }
        (None, Some(_)) => name(state, synced.provider),
        (None, None) => "this node".to_owned(),
    };
    let mut causes = Vec::new();
    causes.extend(context.lost_before.map(super::roster::loss));
    if context.set_aside > 0 {
        causes.push(format!(
            "An admin has yet to decide about {} of removed devices.",
            entries(context.set_aside)
        ));
    }
    if synced.convergence == Convergence::Diverged {
        // A write between two sessions looks the same as a real difference (`POL-211`).
        causes.push(
            "Trusted providers held different entries when they were last asked, as happens just after a write."
                .to_owned(),
        );
    }
    let (badge, brief, headline) = match synced.coverage {
        Coverage::Complete => {
            let all = if context.lost_before.is_some() {
                "All that is left"
            } else {
                "All of it"
            };
            let text = format!("{all} is here: {held}, confirmed by {source}.");
            (BadgeKind::Synced.badge("synced"), held, text)
        }
        Coverage::From { floor } => {
            let (part, brief) = match completion::known(floor.time) {
                Some(since) => (format!("History since {since}"), format!("since {since}")),
                None => ("Recent history".into(), "its start is not confirmed".into()),
            };
            let text = format!("{part} is here, confirmed by {source}.");
            let rest = match trusted(state)
                .find(|provider| provider.connected && provider.role == Role::Archive)
            {
                _ if context.is_light && !context.is_cache => {
"Until its next start this light node works as a replay node, because it is a provider, or no archive could serve it.".to_owned()
}
                _ if context.is_light => {
                    "A light node fetches older messages when they are shown.".to_owned()
                }
                _ if state.role == Role::Replay => "A replay node keeps nothing older.".to_owned(),
                Some(archive) => format!("The rest depends on {}.", report(state, archive)),
                None => "No trusted archive can be reached for the rest.".to_owned(),
            };
            causes.push(rest);
            causes.extend(bucket_problem(state));
            causes.extend(completion::proof(context));
            (BadgeKind::Floor.badge("recent history only"), brief, text)
        }
    };
    causes.extend(completion::absence(&synced.away));
    if synced.dangling > 0 {
        let dangling = entries(synced.dangling);
        causes.push(format!("It refers to {dangling} that no provider had."));
    }
    Wording {
        badge,
        brief,
        headline,
        causes,
    }
}

fn waiting(context: &TopicContext, state: &TopicState) -> Wording {
    let mut causes = Vec::from_iter(bucket_problem(state));
    causes.extend(completion::proof(context));
    if let Some(bucket) = reading(state) {
        let writer = name(state, bucket.writer);
        return Wording {
            badge: BadgeKind::Syncing.badge("syncing"),
            brief: format!("reading the bucket of {writer}"),
            headline: format!("Reading the bucket of {writer} at {}.", bucket.url),
            causes,
        };
    }
    let badge = if state.phase == TopicPhase::Behind {
        BadgeKind::Behind.badge("behind")
    } else if trusted(state).any(has_failed) {
        BadgeKind::Degraded.badge("degraded")
    } else {
        BadgeKind::Syncing.badge("syncing")
    };
    let awaited = match state.waiting.first() {
        Some(node) => name(state, *node),
        None if state.search_ms.is_some() => "a trusted provider to come online".to_owned(),
        None => "the next attempt to sync".to_owned(),
    };
    let first = state.waiting.first().and_then(|node| find(state, *node));
    if first.is_some_and(|provider| !provider.trusted) {
        causes.push("Any node of the topic may have entries that this one lacks.".to_owned());
    }
    let first = first.map_or_else(|| awaited.clone(), |provider| report(state, provider));
    let mut headline = match state.waiting.len() {
        0 | 1 => format!("Waiting for {first}."),
        all => format!("Waiting for {awaited} and {} more.", all - 1),
    };
    if let Some(lag) = state.behind {
        causes.insert(0, headline);
        headline = format!("It was synced, but {}.", behind(lag.cause, lag.lag_entries));
    }
    let brief = format!("waiting for {awaited}");
    Wording {
        badge,
        brief,
        headline,
        causes,
    }
}

fn diverged(context: &TopicContext, state: &TopicState) -> Wording {
    let groups = state
        .camps
        .iter()
        .map(|(_, nodes)| short_list(nodes.iter().map(NodeId::short)));
    let brief = match state.camps.len() {
        ..=NAMES_MAX => join(groups, " against "),
        all => format!("{all} versions"),
    };
    Wording {
        badge: BadgeKind::Diverged.badge("diverged"),
        headline: format!("Trusted providers hold different histories: {brief}."),
        brief,
        causes: Vec::from_iter(completion::proof(context)),
    }
}

fn failed(context: &TopicContext, state: &TopicState) -> Wording {
    let headline = match completion::proof(context) {
        Some(proof) => proof,
        None if trusted(state).next().is_none() => "The history is not confirmed.".to_owned(),
        None => "No trusted provider could complete it.".to_owned(),
    };
    let brief = if trusted(state).any(|provider| provider.connected) {
        "no provider can confirm all of it"
    } else {
        "no trusted provider can be reached"
    };
    Wording {
        badge: BadgeKind::Failed.badge("failed"),
        brief: brief.to_owned(),
        headline,
        causes: failure_causes(context, state),
    }
}

fn failure_causes(context: &TopicContext, state: &TopicState) -> Vec<String> {
    let step = context.detail.next_step.as_ref();
    let mut causes = Vec::new();
    // The other steps do not depend on reaching a provider.
    if matches!(step, None | Some(NextStep::ReachArchives(_))) {
        causes.extend(network_obstacle(context, state));
    }
    causes.extend(bucket_problem(state));
    let mut providers = providers_by_blame(state, step).into_iter();
    causes.push(match (step, providers.next()) {
        (Some(NextStep::ReachMembers(_)), _) if context.detail.is_recovering => {
            "Other nodes may hold entries that this one has lost.".to_owned()
        }
        (Some(NextStep::ReachMembers(_)), _) => {
            "Other nodes may hold entries that an archive has lost.".to_owned()
        }
        (Some(NextStep::RepairBucket), _) => "This node cannot read its bucket.".to_owned(),
        (Some(NextStep::DeclareComplete), first)
            if first.is_none_or(|provider| !provider.connected) =>
        {
            "No known node can add to this history.".to_owned()
        }
        (_, Some(provider)) => failure_of(context, state, provider),
        (_, None) => "No trusted provider is known, so nobody can vouch for it.".to_owned(),
    });
    if matches!(
        state.rule,
        osier::Rule::Quorum { .. } | osier::Rule::StrictMajority
    ) {
        causes.push(format!("Too few agree for the rule `{}`.", state.rule));
    }
    causes.extend(
        providers
            .next()
            .map(|provider| failure_of(context, state, provider)),
    );
    if let Some(lag) = state.behind {
        causes.push(format!("Also, {}.", behind(lag.cause, lag.lag_entries)));
    }
    if state.holes > 0 {
        let missing = entries(state.holes);
        causes.push(format!(
            "It has gaps: it refers to {missing} that it lacks."
        ));
    }
    causes
}

/// The trusted providers, starting with the one that best explains the failure and its next step.
fn providers_by_blame<'a>(
    state: &'a TopicState,
    step: Option<&NextStep>,
) -> Vec<&'a ProviderState> {
    let named = match step {
        Some(NextStep::ReachArchives(nodes)) => &nodes[..],
        Some(NextStep::AskArchive(node)) => std::slice::from_ref(node),
        _ => &[],
    };
    let mut providers: Vec<_> = trusted(state).collect();
    providers.sort_by_key(|provider| {
        let is_blameless = provider.outcome_kind == Outcome::Drained && provider.caveat.is_none();
        (
            !named.contains(&provider.node),
            is_blameless,
            provider.role != Role::Archive,
            provider::has_left(provider),
            !provider.connected,
        )
    });
    providers
}

fn progress(state: &TopicState) -> Option<Progress> {
    let sessions = state
        .providers
        .iter()
        .filter(|provider| provider.outcome_kind == Outcome::Streaming);
    let (expected, received) = sessions
        .map(|provider| (provider.expected, provider.received))
        .chain(reading(state).map(|bucket| (bucket.expected, bucket.received)))
        .max()?;
    let expected = expected.filter(|expected| *expected > 0)?;
    let received = received.min(expected);
    Some(Progress { received, expected })
}

fn reading(state: &TopicState) -> Option<&BucketState> {
    state
        .buckets
        .iter()
        .find(|bucket| bucket.outcome == BucketOutcome::Reading)
}

fn bucket_problem(state: &TopicState) -> Option<String> {
    state.buckets.iter().find_map(|bucket| {
        let writer = bucket.writer.short();
        let problem = bucket.problem.as_ref()?;
        Some(sentence(&format!(
            "the node {writer} archives to {}: {problem}",
            bucket.url
        )))
    })
}

fn has_failed(provider: &ProviderState) -> bool {
    use Outcome::{Cut, Lost, Refused, Silent};
    matches!(provider.outcome_kind, Cut | Refused | Silent | Lost)
}

fn trusted(state: &TopicState) -> impl Iterator<Item = &ProviderState> {
    state.providers.iter().filter(|provider| provider.trusted)
}

fn name(state: &TopicState, node: NodeId) -> String {
    find(state, node).map_or_else(|| node.short(), provider::name)
}

fn report(state: &TopicState, provider: &ProviderState) -> String {
    let (_, why) = provider::describe(provider, state.phase);
    format!("{}: {why}", provider::name(provider))
}

fn failure_of(context: &TopicContext, state: &TopicState, provider: &ProviderState) -> String {
    let subject = subject(context, provider);
    if provider::has_left(provider) {
        return sentence(&format!(
            "{subject} is running, but does not serve this topic"
        ));
    }
    let (_, why) = provider::describe(provider, state.phase);
    sentence(&why.replacen("it", &subject, 1))
}

/// Calls the owner what the next step calls it.
fn subject(context: &TopicContext, provider: &ProviderState) -> String {
    if provider.node == context.owner {
        format!("the owner {}", provider.node.short())
    } else {
        provider::name(provider)
    }
}
