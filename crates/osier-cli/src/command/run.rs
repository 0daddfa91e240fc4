//! `osier run`: runs the node, its local API and its relay until interrupted.

mod banner;
mod report;
mod running;

use std::future::pending;
use std::process;
use std::sync::Arc;

use osier::Osier;
use osier::RunFile;
use osier_api::Refused;
use osier_api::RelayNumbers;
use osier_daemon::Console;
use osier_daemon::ConsoleError;
use osier_daemon::RelayFigures;
use osier_daemon::Settings;
use osier_relay::Bridge;
use osier_relay::Refusals;
use osier_relay::Server;
use tokio::task::JoinSet;

use self::running::Running;
use super::Context;
use crate::bridge;
use crate::config::Config;
use crate::config::Layers;
use crate::config::Mdns;
use crate::destination::FIRST_TOPIC;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::failure::Result;

pub(crate) fn run(context: &Context, layers: Layers) -> Result {
    let context = &Context {
        out: context.out,
        config: Config::for_node(context.out, &layers)?,
    };
    super::doctor::warn_of_low_disk(context);
    let runtime = super::runtime()?;
    let ended = runtime.block_on(serve(context, layers));
    // Do not wait for a long check or backup whose caller is gone.
    runtime.shutdown_background();
    ended
}

async fn serve(context: &Context, layers: Layers) -> Result {
    let config = &context.config;
    let bridge = bridge::prepare(config);
    let osier = open(config, &bridge).await?;
    let ended = serve_opened(context, layers, &osier, bridge).await;
    osier.shutdown().await;
    osier.home().remove_run();
    ended
}

async fn serve_opened(context: &Context, layers: Layers, osier: &Osier, bridge: Bridge) -> Result {
    let config = &context.config;
    if osier.topics()?.is_empty() {
        osier.create_topic(FIRST_TOPIC).await?;
    }
    for space in osier.spaces()? {
        space.follow().await?;
    }
    let attached = bridge::attach(context.out, bridge, osier)?;
    let mut topic_changes = osier.topic_changes();
    let target = bridge::target(context.out, osier, config)?;
    if config.listen_relay.is_none()
        && let Err(error) = attached.remove_search_index()
    {
        tracing::warn!(%error, "the unused search index was not deleted");
    }
    let mut relay = match config.listen_relay {
        Some(_) => {
            Some(bridge::serve(context.out, config, attached.clone(), target.clone()).await?)
        }
        None => None,
    };
    // A node without a relay must erase removed events too.
    let mut tasks = JoinSet::new();
    tasks.spawn(attached.moderator().run());
    let handle = relay.as_ref().map(Server::handle);
    let running = Running::start(context.out, osier, layers, attached, target, handle)?;
    let hangups = reload_on_hangup(&running);
    let token = osier.new_token()?;
    let figures = relay.as_ref().map(figures);
    let mut console = start_console(context, osier, token, &running, figures).await?;
    let p2p = osier.listens_on();
    let run = RunFile {
        pid: process::id(),
        node: osier.id(),
        addresses: osier.addresses(),
        p2p,
        api: Some(console.address()),
        relay: relay.as_ref().map(Server::address),
    };
    // Whoever sees that the node runs may stop it at once.
    let interruption = interrupted();
    osier.home().write_run(&run)?;
    let link = console.link()?;
    banner::print(context.out, osier, run, link)?;
    context.out.note("running; Ctrl-C stops it");
    tasks.spawn(report::follow_all(context.out, osier.clone()));
    let follow_names = async {
        while topic_changes.changed().await.is_ok() {
            running.follow_names();
        }
    };
    let ended = tokio::select! {
        () = interruption => Ok(()),
        () = hangups => Ok(()),
        () = follow_names => Ok(()),
        error = osier.failed() => Err(error.into()),
        cause = console.failed() => Err(stopped("the local API", cause)),
        cause = relay_failed(relay.as_mut()) => Err(stopped("the Nostr relay", cause)),
        cause = panicked(&mut tasks) => Err(stopped("a background task", cause)),
    };
    context.out.note("stopping; Ctrl-C again ends it at once");
    tokio::spawn(async {
        interrupted().await;
        process::exit(Exit::Failure as i32);
    });
    // They hold the store, which must close cleanly.
    tasks.shutdown().await;
    running.stop_mirrors().await;
    if let Some(relay) = relay {
        relay.shutdown().await;
    }
    console.shutdown().await;
    ended
}

async fn relay_failed(relay: Option<&mut Server>) -> String {
    match relay {
        Some(relay) => relay.failed().await,
        None => pending().await,
    }
}

async fn panicked(tasks: &mut JoinSet<()>) -> String {
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended {
            return error.to_string();
        }
    }
    pending().await
}

/// The node exits, so that its service manager starts it again.
fn stopped(part: &str, cause: String) -> Failure {
    Failure::other(format!("{part} has stopped"))
        .because(cause)
        .hint("Start the node again, and report this with its log")
}

async fn open(config: &Config, bridge: &Bridge) -> osier::Result<Osier> {
    let mut builder = Osier::builder()
        .data_dir(&config.data_dir)
        .listen(config.listen_p2p)
        .keep_port(true)
        .announce(config.announce_p2p.iter().copied())
        .relays(config.discovery.relays.clone())
        .dns(config.discovery.dns)
        .port_mapping(config.discovery.port_mapping)
        .buckets(config.bucket.settings())
        .replay_entries(config.limits.replay_entries.get());
    if config.discovery.mdns != Mdns::Auto {
        builder = builder.mdns(config.discovery.mdns == Mdns::On);
    }
    builder.projection(bridge.projection()).open().await
}

/// The relay's counters, for the dashboard and the metrics.
fn figures(relay: &Server) -> RelayFigures {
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
            refused_total: Some(refused.iter().map(|it| it.total).sum()),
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

async fn start_console(
    context: &Context,
    osier: &Osier,
    token: String,
    running: &Arc<Running>,
    relay: Option<RelayFigures>,
) -> Result<Console> {
    let config = &context.config;
    let mut settings = Settings::new(config.listen_api, token);
    settings.request_bytes_max = config.limits.request_bytes_max;
    settings.streams_max = config.limits.streams_max.get();
    settings.origins.clone_from(&config.api_origins);
    settings.nostr = Some(Arc::clone(&running.intake) as _);
    settings.control = Some(Arc::clone(running) as _);
    settings.relay = relay;
    let mut started = Console::start(osier.clone(), settings.clone()).await;
    if let Err(ConsoleError::Bind { listen, cause }) = &started
        && config.listen_api_is_default
    {
        let note = format!("{listen} is taken ({cause}): the API takes a free port");
        context.out.note(note);
        settings.listen.set_port(0);
        started = Console::start(osier.clone(), settings).await;
    }
    started.map_err(|error| Failure::other("the local API cannot be served").because(error))
}

/// Handles SIGHUP from now on. Ends if the signal came from a terminal that was closed.
#[cfg(unix)]
fn reload_on_hangup(running: &Running) -> impl Future<Output = ()> {
    use std::io::IsTerminal;
    use std::io::stderr;

    use osier_daemon::Control;
    use tokio::signal::unix::SignalKind;
    use tokio::signal::unix::signal;

    let had_terminal = stderr().is_terminal();
    let hangups = signal(SignalKind::hangup());
    async move {
        let Ok(mut hangups) = hangups else {
            return pending().await;
        };
        while hangups.recv().await.is_some() && had_terminal == stderr().is_terminal() {
            // The outcome is printed.
            let _ = running.reload();
        }
    }
}

#[cfg(not(unix))]
fn reload_on_hangup(_: &Running) -> impl Future<Output = ()> {
    pending()
}

/// Waits for Ctrl-C or SIGTERM. They are caught from the call on, not only once it is awaited.
#[cfg(unix)]
fn interrupted() -> impl Future<Output = ()> {
    use tokio::signal::unix::SignalKind;
    use tokio::signal::unix::signal;
    let handlers = [SignalKind::interrupt(), SignalKind::terminate()].map(signal);
    async {
        let [Ok(mut interrupt), Ok(mut terminate)] = handlers else {
            // Without a handler the process ends at once, which the store survives.
            let _ = tokio::signal::ctrl_c().await;
            return;
        };
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
        }
    }
}

#[cfg(not(unix))]
async fn interrupted() {
    let _ = tokio::signal::ctrl_c().await;
}
