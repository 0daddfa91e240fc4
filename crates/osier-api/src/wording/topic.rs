//! Describes a topic's state.

use osier::{
    BucketOutcome, BucketState, Convergence, Coverage, NodeId, ProviderOutcome as Outcome,
    ProviderState, Role, Synced, TopicId, TopicPhase, TopicState,
};

use super::{behind, completion, entries, join, network, provider, time};
use crate::{Badge, BadgeKind, Progress, Status, TopicContext};

impl Status {
    pub fn new(context: &TopicContext, state: &TopicState) -> Self {
        let (badge, mut brief, mut reasons) = match (state.phase, &state.synced) {
            (TopicPhase::Synced, Some(confirmed)) => synced(state, confirmed),
            (TopicPhase::Synced | TopicPhase::Syncing | TopicPhase::Behind, _) => waiting(state),
            (TopicPhase::Diverged, _) => diverged(state),
            (TopicPhase::Failed, _) => failed(state),
        };
        let complete = badge.kind == BadgeKind::Synced;
        let mut sentences = Vec::new();
        if !complete {
            sentences.extend(completion::proof(context));
            reasons.extend(state.buckets.iter().filter_map(bucket_problem));
        }
        sentences.extend(reasons);
        sentences.extend(advice(context, state));
        let completion = context.completion();
        if completion.duplicate_key {
            "another process runs with this key".clone_into(&mut brief);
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
            text: sentences.join(" "),
            progress,
            missing: (complete || missing > 0).then_some(missing),
            pending: context.detail.pending_entries,
        }
    }

    pub(crate) fn offline(context: &TopicContext) -> Self {
        Self {
            pending: context.detail.pending_entries,
            badge: BadgeKind::Offline.badge("offline"),
            brief: "not syncing".to_owned(),
            text: "The node is offline. It syncs once `osier run` starts it.".to_owned(),
            ..Self::default()
        }
    }
}

/// What follows the reasons in the text of a failure event.
pub(crate) fn after_failure(context: &TopicContext, state: &TopicState) -> Option<String> {
    let proof = completion::proof(context).into_iter();
    let text = join(proof.chain(advice(context, state)), " ");
    (!text.is_empty()).then_some(text)
}

fn advice(context: &TopicContext, state: &TopicState) -> impl Iterator<Item = String> {
    let warnings = context.completion().warnings().map(|(_, text)| text);
    let mut commands = Vec::new();
    // The visitor of a web page has no `osier` command.
    if !cfg!(target_family = "wasm") {
        commands.extend(completion::next_step(context));
        commands.extend(trust_advice(context.topic, state));
    }
    warnings
        .chain(commands)
        .chain(network_advice(context, state))
}

/// The likely obstacle for a node that reaches no provider.
fn network_advice(context: &TopicContext, state: &TopicState) -> Option<String> {
    if state.phase != TopicPhase::Failed || trusted(state).any(|provider| provider.connected) {
        return None;
    }
    let is_newcomer = context.detail.complete_until.is_none();
    trusted(state)
        .find_map(|provider| network::obstacle(&provider.addresses, &context.relays, is_newcomer))
}

/// A status's badge, brief and sentences.
type Wording = (Badge, String, Vec<String>);

fn synced(state: &TopicState, synced: &Synced) -> Wording {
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
    let (badge, brief, mut sentences) = match synced.coverage {
        Coverage::Complete => {
            let text = format!("All of it is here: {held}, confirmed by {source}.");
            (BadgeKind::Synced.badge("synced"), held, vec![text])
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
                _ if state.role == Role::Replay => "A replay node keeps nothing older.".to_owned(),
                Some(archive) => format!("The rest depends on {}.", report(state, archive)),
                None => "No trusted archive can be reached for the rest.".to_owned(),
            };
            let badge = BadgeKind::Floor.badge("recent history only");
            (badge, brief, vec![text, rest])
        }
    };
    if synced.convergence == Convergence::Diverged {
        sentences.push("Another trusted provider holds a different history.".to_owned());
    }
    if synced.dangling > 0 {
        let dangling = entries(synced.dangling);
        sentences.push(format!("It refers to {dangling} that no provider had."));
    }
    sentences.extend(synced.away.iter().map(completion::absence));
    (badge, brief, sentences)
}

fn waiting(state: &TopicState) -> Wording {
    if let Some(bucket) = reading(state) {
        let writer = name(state, bucket.writer);
        let text = format!("Reading the bucket of {writer} at {}.", bucket.url);
        let badge = BadgeKind::Syncing.badge("syncing");
        return (badge, format!("reading the bucket of {writer}"), vec![text]);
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
    let mut sentences = Vec::new();
    if let Some(lag) = state.behind {
        let cause = behind(lag.cause, lag.lag_entries);
        sentences.push(format!("It was synced, but {cause}."));
    }
    let first = state.waiting.first().and_then(|node| find(state, *node));
    let first = first.map_or_else(|| awaited.clone(), |provider| report(state, provider));
    sentences.push(match state.waiting.len() {
        0 | 1 => format!("Waiting for {first}."),
        all => format!("Waiting for {first}; and for {} more.", all - 1),
    });
    (badge, format!("waiting for {awaited}"), sentences)
}

fn diverged(state: &TopicState) -> Wording {
    let groups = state
        .camps
        .iter()
        .map(|(_, nodes)| join(nodes.iter().map(NodeId::short), " and "));
    let brief = join(groups, " against ");
    let text = format!("Trusted providers hold different histories: {brief}.");
    (BadgeKind::Diverged.badge("diverged"), brief, vec![text])
}

fn failed(state: &TopicState) -> Wording {
    let reasons = join(trusted(state).map(|provider| clause(state, provider)), "; ");
    let mut sentences = vec![if reasons.is_empty() {
        "No trusted provider is known, so nobody can vouch for this history.".to_owned()
    } else {
        format!("No trusted provider could complete it: {reasons}.")
    }];
    if let Some(lag) = state.behind {
        sentences.push(format!("Also, {}.", behind(lag.cause, lag.lag_entries)));
    }
    if state.holes > 0 {
        let missing = entries(state.holes);
        sentences.push(format!(
            "It has gaps: it refers to {missing} that it lacks."
        ));
    }
    if matches!(
        state.rule,
        osier::Rule::Quorum { .. } | osier::Rule::StrictMajority
    ) {
        sentences.push(format!("Too few agree for the rule `{}`.", state.rule));
    }
    let brief = if trusted(state).any(|provider| provider.connected) {
        "no provider can confirm all of it"
    } else {
        "no trusted provider can be reached"
    };
    (BadgeKind::Failed.badge("failed"), brief.into(), sentences)
}

/// The way forward for someone who joined through a replay node and reaches nobody they trust.
fn trust_advice(topic: TopicId, state: &TopicState) -> Option<String> {
    if state.phase == TopicPhase::Synced || trusted(state).any(|provider| provider.connected) {
        return None;
    }
    let replay = state
        .providers
        .iter()
        .find(|provider| provider.connected && provider.role == Role::Replay)?;
    // The id, not the name: a name comes from the ticket and is not safe to paste into a shell.
    let topic = topic.short();
    let node = replay.node;
    Some(format!(
        "A replay node is connected but not trusted. To rely on it for recent history, run \
         `osier trust add {topic} {node} --role replay`."
    ))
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

fn bucket_problem(bucket: &BucketState) -> Option<String> {
    let writer = bucket.writer.short();
    let problem = bucket.problem.as_ref()?;
    Some(format!("{writer} archives to {}: {problem}.", bucket.url))
}

fn has_failed(provider: &ProviderState) -> bool {
    use Outcome::{Cut, Lost, Refused, Silent};
    matches!(provider.outcome_kind, Cut | Refused | Silent | Lost)
}

fn trusted(state: &TopicState) -> impl Iterator<Item = &ProviderState> {
    state.providers.iter().filter(|provider| provider.trusted)
}

fn find(state: &TopicState, node: NodeId) -> Option<&ProviderState> {
    state
        .providers
        .iter()
        .find(|provider| provider.node == node)
}

fn name(state: &TopicState, node: NodeId) -> String {
    find(state, node).map_or_else(|| node.short(), provider::name)
}

fn report(state: &TopicState, provider: &ProviderState) -> String {
    let (_, why) = provider::describe(provider, state.phase);
    format!("{}: {why}", provider::name(provider))
}

/// Like [`report`], for a place after a colon.
fn clause(state: &TopicState, provider: &ProviderState) -> String {
    let (_, why) = provider::describe(provider, state.phase);
    why.replacen("it", &provider::name(provider), 1)
}
