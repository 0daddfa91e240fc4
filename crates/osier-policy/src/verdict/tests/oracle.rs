//! A slow reference verdict, written from the rules alone.
//!
//! It keeps no ranking or counters: each check scans all providers, and agreement tries every
//! subset.

use std::cmp::Ordering;

use osier_core::{Coverage, NodeId, OrderKey, Role, StateHash};

use crate::{
    Account, AgreementGroup, Contiguous, Convergence, Failure, Outcome, Proof, ProviderWait,
    Reason, Rule, Standing, Verdict, Voucher,
    testing::{Drain, TestFacts, TestProvider},
};

pub(crate) fn oracle(rule: Rule, facts: &TestFacts) -> Verdict<Drain> {
    let all: Vec<Row<'_>> = facts.providers.iter().filter_map(Row::of).collect();
    let still_pending = u32::try_from(all.iter().filter(|row| row.open()).count()).unwrap();
    let pending = |waiting| Verdict::Pending {
        waiting,
        still_pending,
    };
    let my_word_will_do = all.is_empty() || matches!(rule, Rule::StorageFirst | Rule::FirstTrusted);
    let voucher = satisfied_by(rule, &all, facts.me.held);
    if my_word_will_do && facts.me.has_everything {
        match own_word_waits_for(&all, facts) {
            Some(waiting) if !waiting.is_empty() || facts.me.is_checking_bucket => {
                return pending(waiting);
            }
            Some(_) if voucher.is_none_or(|row| row.says() != Some(Coverage::Complete)) => {
                return Verdict::Synced {
                    by: Voucher::Own,
                    coverage: Coverage::Complete,
                    convergence: my_convergence(&all, facts.me.state),
                    still_pending,
                };
            }
            _ => {}
        }
    }
    if voucher.is_some_and(|row| is_contradicted(rule, &all, row, facts)) {
        let may_send = |row: &&Row<'_>| row.provider.account == Account::Ahead && row.open();
        let ranked = best_first(&all);
        let waiting: Vec<_> = ranked.iter().filter(may_send).map(|row| row.node).collect();
        if waiting.is_empty() && facts.provider_wait == ProviderWait::Over {
            return failed(rule, &all, still_pending);
        }
        return pending(waiting);
    }
    if let Some(row) = voucher {
        return Verdict::Synced {
            by: Voucher::Provider {
                node: row.node,
                proof: *row.drained().unwrap(),
            },
            coverage: row.says().unwrap(),
            convergence: convergence(&all, row),
            still_pending,
        };
    }
    let waiting = waits_for(rule, &all);
    let elsewhere = all.iter().any(|row| !row.provider.connected);
    let somebody = all.iter().any(|row| row.provider.connected);
    let syncing = all.iter().any(Row::lacks_something);
    let may_come =
        facts.provider_wait == ProviderWait::Ongoing && (elsewhere || !somebody || syncing);
    if !waiting.is_empty() || may_come {
        return pending(waiting);
    }
    let counted = all.iter().filter(|row| row.counts(rule)).copied().collect();
    let camps = agreement_groups(&counted);
    let agreeing = matches!(rule, Rule::StrictMajority | Rule::Quorum { .. });
    if agreeing && camps.len() >= 2 {
        return Verdict::Diverged {
            camps,
            still_pending,
        };
    }
    failed(rule, &all, still_pending)
}

/// `POL-5`: whom an archive must hear before it vouches for itself. `None` if it cannot, because
/// the ledger has not settled every archive's stores, including its own earlier ones.
fn own_word_waits_for(all: &[Row<'_>], facts: &TestFacts) -> Option<Vec<NodeId>> {
    let mut archives = best_first(all);
    archives.retain(Row::is_archive);
    if archives.iter().any(Row::open) {
        archives.retain(Row::open);
        return Some(archives.iter().map(|row| row.node).collect());
    }
    let is_unsettled = |row: &Row<'_>| row.provider.account != Account::Settled;
    if archives.iter().any(is_unsettled) || facts.me.account != Account::Settled {
        return None;
    }
    let awaited = facts.providers.iter().filter(|(_, provider)| {
        let unfinished = matches!(
            provider.outcome,
            Outcome::Unasked | Outcome::Streaming { .. }
        );
        let has_cause = (provider.may_be_ahead && facts.provider_wait == ProviderWait::Ongoing)
            || (provider.trust.is_some() && facts.me.is_behind);
        provider.connected && unfinished && has_cause
    });
    Some(awaited.map(|(node, _)| *node).collect())
}

/// `POL-5`, `POL-206`: nothing is complete while announced entries are missing, unless the rule
/// goes by votes and more nodes agree with the voucher than have announced such entries.
/// Those have no vote, but this node may vote in the place of one. Its own announcement is never outvoted.
fn is_contradicted(rule: Rule, all: &[Row<'_>], voucher: Row<'_>, facts: &TestFacts) -> bool {
    let is_ahead = |row: &&Row<'_>| row.provider.account == Account::Ahead;
    let against =
        all.iter().filter(is_ahead).count() + usize::from(facts.me.account == Account::Ahead);
    let agrees = |row: &&Row<'_>| row.counts(rule) && row.state() == voucher.state();
    let (announcers, voters): (Vec<&Row<'_>>, Vec<_>) =
        all.iter().filter(agrees).partition(is_ahead);
    let i_agree = facts.me.has_everything && Some(facts.me.state) == voucher.state();
    let votes = voters.len() + usize::from(i_agree && !announcers.is_empty());
    let stands = match rule {
        Rule::StorageFirst | Rule::FirstTrusted => against == 0,
        Rule::StrictMajority | Rule::Quorum { .. } => {
            against == 0 || votes > against && facts.me.account != Account::Ahead
        }
    };
    voucher.says() == Some(Coverage::Complete) && !stands
}

fn failed(rule: Rule, all: &[Row<'_>], still_pending: u32) -> Verdict<Drain> {
    Verdict::Failed {
        failure: if all.iter().any(|row| row.provider.connected) {
            Failure::Exhausted
        } else {
            Failure::NoProvider
        },
        reasons: best_first(all)
            .iter()
            .map(|row| (row.node, row.reason(rule)))
            .collect(),
        still_pending,
    }
}

#[derive(Debug, Clone, Copy)]
struct Row<'a> {
    node: NodeId,
    standing: Standing,
    provider: &'a TestProvider,
}

impl<'a> Row<'a> {
    fn of((node, provider): (&NodeId, &'a TestProvider)) -> Option<Self> {
        let standing = provider.trust?;
        Some(Self {
            node: *node,
            standing,
            provider,
        })
    }

    fn open(&self) -> bool {
        let outcome = &self.provider.outcome;
        let unfinished = matches!(outcome, Outcome::Unasked | Outcome::Streaming { .. });
        self.provider.connected && unfinished
    }

    fn drained(&self) -> Option<&'a Drain> {
        match &self.provider.outcome {
            Outcome::Drained(proof) if self.provider.connected => Some(proof),
            _ => None,
        }
    }

    fn state(&self) -> Option<StateHash> {
        self.drained().map(Proof::state)
    }

    fn says(&self) -> Option<Coverage> {
        let proof = self.drained()?;
        let floor = OrderKey::MIN;
        match (self.standing.role, proof.coverage) {
            (Role::Archive, Coverage::Complete) if !proof.completeness.is_complete() => None,
            (Role::Archive, coverage) => Some(coverage),
            (_, Coverage::Complete) => Some(Coverage::From { floor }),
            (_, from) => Some(from),
        }
    }

    fn lacks_something(&self) -> bool {
        self.drained().is_some() && self.says().is_none()
    }

    /// The reported floor. `None` means complete and sorts lowest.
    fn floor(&self) -> Option<OrderKey> {
        match self.says().unwrap() {
            Coverage::Complete => None,
            Coverage::From { floor } => Some(floor),
        }
    }

    fn counts(&self, rule: Rule) -> bool {
        match rule {
            Rule::Quorum {
                role: Some(role), ..
            } => self.standing.role == role,
            _ => true,
        }
    }

    fn is_archive(&self) -> bool {
        self.standing.role == Role::Archive
    }

    fn reason(&self, rule: Rule) -> Reason {
        if !self.counts(rule) {
            return Reason::RoleNotCounted;
        }
        match self.provider.outcome {
            Outcome::Unasked | Outcome::Streaming { .. } => Reason::NotConnected,
            Outcome::Drained(_) => match self.says() {
                None if self.lacks_something() => Reason::Incomplete,
                None => Reason::NotConnected,
                Some(Coverage::From { floor }) if rule == Rule::StorageFirst => {
                    Reason::TooShallow { floor }
                }
                Some(Coverage::Complete)
                    if matches!(rule, Rule::StorageFirst | Rule::FirstTrusted) =>
                {
                    Reason::Outdone
                }
                Some(_) => Reason::NotEnough,
            },
            Outcome::Cut(reason) => Reason::Cut(reason),
            Outcome::Refused { reason, retry_at } => Reason::Refused { reason, retry_at },
            Outcome::Silent { phase } => Reason::Silent { phase },
            Outcome::Lost => Reason::Lost,
        }
    }
}

/// `POL-201`: rank, then archive before replay before peer, then node id.
fn compare(a: &Row<'_>, b: &Row<'_>) -> Ordering {
    let place = |role: Role| match role {
        Role::Archive => 1,
        Role::Replay => 2,
        Role::Peer => 3,
    };
    let by_rank = a.standing.rank.get().cmp(&b.standing.rank.get());
    by_rank
        .then(place(a.standing.role).cmp(&place(b.standing.role)))
        .then(a.node.cmp(&b.node))
}

fn best_first<'a>(rows: &[Row<'a>]) -> Vec<Row<'a>> {
    let mut rows = rows.to_vec();
    rows.sort_by(compare);
    rows
}

/// `POL-209`: the lowest floor, then the best.
fn deepest<'a>(rows: &[Row<'a>]) -> Option<Row<'a>> {
    let order = |a: &Row<'a>, b: &Row<'a>| a.floor().cmp(&b.floor()).then(compare(a, b));
    rows.iter().copied().min_by(order)
}

/// The voucher, if the rule is satisfied.
fn satisfied_by<'a>(rule: Rule, all: &[Row<'a>], held: Contiguous) -> Option<Row<'a>> {
    let drained: Vec<_> = all
        .iter()
        .filter(|r| r.drained().is_some())
        .copied()
        .collect();
    let vouching: Vec<_> = drained
        .iter()
        .filter(|r| r.says().is_some())
        .copied()
        .collect();
    match rule {
        Rule::StorageFirst => {
            if all.iter().any(|row| row.is_archive() && row.open()) {
                return None;
            }
            let whole = |row: &&Row<'a>| row.says() == Some(Coverage::Complete);
            let archives: Vec<_> = vouching.iter().filter(whole).copied().collect();
            if !archives.is_empty() {
                return best_first(&archives).first().copied();
            }
            let joins = |row: &&Row<'a>| match (row.floor(), held) {
                (None, _) | (_, Contiguous::Nothing) => true,
                (Some(floor), Contiguous::UpTo(place)) => floor == OrderKey::MIN || floor <= place,
            };
            let joining: Vec<_> = vouching.iter().filter(joins).copied().collect();
            deepest(&joining)
        }
        Rule::FirstTrusted => deepest(&vouching),
        Rule::StrictMajority => {
            let silent = |row: &Row<'_>| matches!(row.provider.outcome, Outcome::Silent { .. });
            let voting = |row: &&Row<'_>| row.provider.connected && !silent(row);
            let votes = all.iter().filter(voting).count();
            agreeing(&drained, |size| size > votes - size)
        }
        Rule::Quorum { n, .. } => {
            let counted: Vec<_> = drained.iter().filter(|r| r.counts(rule)).copied().collect();
            agreeing(&counted, |size| u32::try_from(size).unwrap() >= n.get())
        }
    }
}

/// Tries every subset of drained providers. Among large enough agreeing subsets, the one with the
/// best member wins, and any provider that agrees with it may vouch.
fn agreeing<'a>(drained: &[Row<'a>], enough: impl Fn(usize) -> bool) -> Option<Row<'a>> {
    let mut winners: Vec<Row<'a>> = Vec::new();
    for subset in 1_u32..1 << drained.len() {
        let is_in = |i: &usize| subset & (1 << i) != 0;
        let members: Vec<_> = (0..drained.len())
            .filter(is_in)
            .map(|i| drained[i])
            .collect();
        let alike = members.iter().all(|row| row.state() == members[0].state());
        if alike && enough(members.len()) {
            winners.extend(members);
        }
    }
    let best = best_first(&winners).first().copied()?;
    let with_it = |row: &&Row<'a>| row.state() == best.state() && row.says().is_some();
    let speakers: Vec<_> = drained.iter().filter(with_it).copied().collect();
    deepest(&speakers)
}

/// Unfinished providers that may still satisfy the rule.
fn waits_for(rule: Rule, all: &[Row<'_>]) -> Vec<NodeId> {
    let open: Vec<_> = all.iter().filter(|row| row.open()).copied().collect();
    let archives: Vec<_> = open
        .iter()
        .filter(|row| row.is_archive())
        .copied()
        .collect();
    let waiting = if rule == Rule::StorageFirst && !archives.is_empty() {
        archives
    } else {
        open.into_iter().filter(|row| row.counts(rule)).collect()
    };
    best_first(&waiting).iter().map(|row| row.node).collect()
}

fn agreement_groups(rows: &Vec<Row<'_>>) -> Vec<AgreementGroup> {
    let drained: Vec<_> = rows
        .iter()
        .filter(|r| r.drained().is_some())
        .copied()
        .collect();
    let ranked = best_first(&drained);
    let is_first = |i: &usize| ranked[..*i].iter().all(|r| r.state() != ranked[*i].state());
    let leaders = (0..ranked.len()).filter(is_first).map(|i| ranked[i]);
    leaders
        .map(|leader| AgreementGroup {
            state: leader.state().unwrap(),
            members: ranked
                .iter()
                .filter(|row| row.state() == leader.state())
                .map(|row| row.node)
                .collect(),
        })
        .collect()
}

fn convergence(all: &[Row<'_>], voucher: Row<'_>) -> Convergence {
    let drained: Vec<_> = all
        .iter()
        .filter(|r| r.drained().is_some())
        .copied()
        .collect();
    if drained.iter().any(|row| row.state() != voucher.state()) {
        return Convergence::Diverged {
            camps: agreement_groups(&drained),
        };
    }
    match u32::try_from(drained.len()).unwrap() {
        1 => Convergence::Unverified,
        with => Convergence::Converged { with },
    }
}

/// Agreement with the drained providers when this node vouches for itself.
fn my_convergence(all: &[Row<'_>], mine: StateHash) -> Convergence {
    let drained: Vec<_> = all
        .iter()
        .filter(|r| r.drained().is_some())
        .copied()
        .collect();
    let mut states: Vec<_> = drained.iter().filter_map(Row::state).collect();
    states.sort_unstable();
    states.dedup();
    match states[..] {
        [state] if state == mine => Convergence::Converged {
            with: u32::try_from(drained.len()).unwrap(),
        },
        [] | [_] => Convergence::Unverified,
        _ => Convergence::Diverged {
            camps: agreement_groups(&drained),
        },
    }
}
