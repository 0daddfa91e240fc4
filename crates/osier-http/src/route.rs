//! The routing table. Each handler's annotation has its method and its path.

mod entry;
mod ephemeral;
mod event;
mod grant;
mod leftover;
mod link;
mod message;
mod node;
mod provider;
mod roster;
mod server;
mod space;
mod timeline;
mod topic;
mod trust;
mod undelivered;
mod unread;
mod value;

pub(crate) use self::timeline::Pagers;
use crate::shared::Shared;

/// The routes with their descriptions, so that `/openapi.json` lists them all.
#[cfg(not(target_family = "wasm"))]
pub type Routes = utoipa_axum::router::OpenApiRouter<Shared>;

#[cfg(not(target_family = "wasm"))]
macro_rules! table {
    ($([$($module:ident::$handler:ident),+])+) => {
        Routes::new()$(.routes(utoipa_axum::routes!($($module::$handler),+)))+
    };
}

/// The routes without their descriptions, which every visitor would have to download.
#[cfg(target_family = "wasm")]
pub type Routes = axum::Router<Shared>;

#[cfg(target_family = "wasm")]
macro_rules! table {
    ($([$($module:ident::$handler:ident),+])+) => {{
        let mut routes = Routes::new();
        $($(
            let (path, method) = annotation::<pastey::paste!($module::[<__path_ $handler>])>();
            routes = routes.route(&path, axum::routing::on(method, $module::$handler));
        )+)+
        routes
    }};
}

/// Each row has the handlers of one path.
pub fn routes() -> Routes {
    table! {
        [node::show]
        [topic::list, topic::add]
        [topic::show, topic::leave]
        [leftover::list]
        [leftover::discard]
        [topic::ticket]
        [topic::rule]
        [topic::declare_complete]
        [topic::dismiss_loss]
        [entry::page, entry::publish]
        [event::stream]
        [message::page]
        [message::entry]
        [message::retract]
        [message::retract_all]
        [undelivered::list, undelivered::discard]
        [timeline::stream]
        [timeline::older]
        [timeline::newer]
        [value::page, value::set]
        [value::stream]
        [unread::in_topic]
        [unread::in_space]
        [unread::stream]
        [unread::mark_read]
        [trust::list]
        [trust::add, trust::show, trust::remove]
        [grant::grant, grant::revoke]
        [grant::grant_in_space, grant::revoke_in_space]
        [ephemeral::send, ephemeral::stream]
        [space::list, space::add]
        [space::show, space::leave]
        [space::ticket]
        [space::share_grants]
        [space::create_topic]
        [space::put, space::remove]
        [space::stream]
        [roster::show, roster::update]
        [roster::stream]
        [link::add]
        [link::preview]
        [link::recovery, link::forget_recovery]
        [server::tokens, server::token]
        [server::limit_token, server::withdraw_token]
        [server::replace]
        [provider::providers]
        [provider::sessions]
    }
}

#[cfg(target_family = "wasm")]
fn annotation<Handler: utoipa::Path>() -> (String, axum::routing::MethodFilter) {
    use axum::routing::MethodFilter;
    use utoipa::openapi::HttpMethod;

    let method = match Handler::methods()[..] {
        [HttpMethod::Get] => MethodFilter::GET,
        [HttpMethod::Post] => MethodFilter::POST,
        [HttpMethod::Put] => MethodFilter::PUT,
        [HttpMethod::Delete] => MethodFilter::DELETE,
        _ => unreachable!("each handler has one of these methods"),
    };
    (Handler::path(), method)
}
