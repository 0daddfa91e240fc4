//! The relay's counters, for the dashboard and the metrics.

use osier_api::{Refused, RelayNumbers};
use osier_relay::{Refusals, Server};

use crate::http::server::RelayFigures;

pub(crate) fn figures(relay: &Server) -> RelayFigures {
    let url = format!("ws://{}", relay.address());
    let figures = relay.figures();
    RelayFigures::new(move || {
        let refused: Vec<_> = refused("event", figures.events_refused())
            .chain(refused("request", figures.requests_refused()))
            .collect();
        RelayNumbers {
            url: url.clone(),
            connections: figures.connections() as u64,
            subscriptions: Some(figures.subscriptions() as u64),
            events_in_total: Some(figures.events_taken()),
            events_known_total: Some(figures.events_known()),
            events_out_total: Some(figures.events_sent()),
            refused_total: Some(refused.iter().map(|refused| refused.total).sum()),
            refused,
        }
    })
}

fn refused(what: &str, counts: Refusals) -> impl Iterator<Item = Refused> {
    counts.into_iter().map(|(reason, total)| Refused {
        what: what.to_owned(),
        reason: reason.to_owned(),
        total,
    })
}
