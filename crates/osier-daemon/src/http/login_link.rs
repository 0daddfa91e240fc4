//! One-time dashboard links, whose code the page exchanges for the token.
//!
//! The code is in the URL fragment, which browsers never send. The page keeps the token per tab: a
//! cookie would also go to every other port on this machine.

use std::{collections::VecDeque, net::SocketAddr, sync::Arc, time::Duration};

use osier::Osier;
use parking_lot::Mutex;
use subtle::ConstantTimeEq;
use tokio::time::Instant;

use crate::http::limit;

/// The links that have not been used yet.
#[derive(Clone)]
pub(crate) struct LoginLinks {
    address: SocketAddr,
    token: Arc<str>,
    codes: Arc<Mutex<VecDeque<Code>>>,
}

struct Code {
    text: String,
    until: Instant,
}

impl std::fmt::Debug for LoginLinks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "LoginLinks({})", self.address)
    }
}

impl LoginLinks {
    pub(crate) fn new(address: SocketAddr, token: &str) -> Self {
        Self {
            address,
            token: token.into(),
            codes: Arc::default(),
        }
    }

    pub(crate) fn token(&self) -> &str {
        &self.token
    }

    /// Creates a link, evicting the oldest at [`limit::LINKS_MAX`].
    pub(crate) fn link(&self) -> osier::Result<String> {
        let text = Osier::random_text()?;
        let link = format!("http://{}/#{text}", self.address);
        let until = Instant::now() + Duration::from_secs(limit::LINK_LIFETIME_S);
        let mut codes = self.codes.lock();
        if codes.len() >= limit::LINKS_MAX {
            codes.pop_front();
        }
        codes.push_back(Code { text, until });
        Ok(link)
    }

    /// Consumes a code. Returns whether it was valid.
    pub(crate) fn redeem(&self, given: &str) -> bool {
        let now = Instant::now();
        let mut codes = self.codes.lock();
        codes.retain(|code| now < code.until);
        let before = codes.len();
        codes.retain(|code| !bool::from(code.text.as_bytes().ct_eq(given.as_bytes())));
        codes.len() < before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login_links() -> LoginLinks {
        LoginLinks::new("127.0.0.1:1".parse().unwrap(), "secret")
    }

    fn code(link: &str) -> &str {
        link.split_once("/#").unwrap().1
    }

    #[test]
    fn a_code_opens_once() {
        let login_links = login_links();
        let link = login_links.link().unwrap();
        assert!(!login_links.redeem("") && !login_links.redeem("0"));
        assert!(login_links.redeem(code(&link)));
        assert!(!login_links.redeem(code(&link)));
        assert!(!format!("{login_links:?}").contains("secret"));
    }

    #[test]
    fn expired_and_evicted_codes_are_refused() {
        let login_links = login_links();
        let first = login_links.link().unwrap();
        for _ in 0..limit::LINKS_MAX {
            login_links.link().unwrap();
        }
        assert!(!login_links.redeem(code(&first)));
        let link = login_links.link().unwrap();
        login_links.codes.lock().back_mut().unwrap().until = Instant::now();
        assert!(!login_links.redeem(code(&link)));
    }
}
