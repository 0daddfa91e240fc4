//! A response of the API. Its body is pulled, so a tab that reads slowly costs no memory here.

use std::rc::Rc;

use axum::{body::BodyDataStream, response::Response};
use futures_util::StreamExt;
use js_sys::{Promise, Uint8Array};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::future_to_promise;

use crate::error;

#[wasm_bindgen]
#[derive(Debug)]
pub struct Reply {
    status: u16,
    /// `None` once it is cancelled. Dropping the body closes a timeline or an event stream.
    body: Rc<Mutex<Option<BodyDataStream>>>,
    cancelled: CancellationToken,
}

impl Reply {
    pub(crate) fn new(response: Response) -> Self {
        Self {
            status: response.status().as_u16(),
            body: Rc::new(Mutex::new(Some(response.into_body().into_data_stream()))),
            cancelled: CancellationToken::new(),
        }
    }
}

#[wasm_bindgen]
impl Reply {
    /// The HTTP status.
    #[wasm_bindgen(getter)]
    pub fn status(&self) -> u16 {
        self.status
    }

    /// The body's next chunk, or `undefined` at its end.
    #[wasm_bindgen(js_name = next, unchecked_return_type = "Promise<Uint8Array | undefined>")]
    pub fn next_chunk(&self) -> Promise {
        let body = Rc::clone(&self.body);
        let cancelled = self.cancelled.clone();
        future_to_promise(async move {
            let mut body = body.lock().await;
            let Some(chunks) = body.as_mut() else {
                return Ok(JsValue::UNDEFINED);
            };
            match cancelled.run_until_cancelled(chunks.next()).await.flatten() {
                Some(Ok(chunk)) => Ok(Uint8Array::from(&chunk[..]).into()),
                Some(Err(cause)) => Err(error::failed(&cause.to_string()).into()),
                None => {
                    *body = None;
                    Ok(JsValue::UNDEFINED)
                }
            }
        })
    }

    /// Ends the body, and a call of `next` that waits.
    pub fn cancel(&self) {
        self.cancelled.cancel();
        // Otherwise that call has the body, and drops it.
        if let Ok(mut body) = self.body.try_lock() {
            *body = None;
        }
    }
}
