//! Applies the limits of callers. A request counts as in progress until its response has been sent.

use std::pin::Pin;
use std::task::{Context, Poll};

use axum::body::{Body, Bytes, HttpBody};
use axum::http::StatusCode;
use axum::response::Response;
use hyper::body::{Frame, SizeHint};

use super::problem::Problem;
use crate::access::{Exceeded, InProgress};

impl From<Exceeded> for Problem {
    fn from(exceeded: Exceeded) -> Self {
        let seconds = exceeded.retry_after.as_millis().div_ceil(1000);
        Self::new(StatusCode::TOO_MANY_REQUESTS, exceeded.code(), exceeded.to_string())
            .retry_after(u64::try_from(seconds).unwrap_or(u64::MAX))
    }
}

pub fn counted(response: Response, request: Option<InProgress>) -> Response {
    match request {
        Some(request) => response.map(|body| Body::new(Counted { body, _request: request })),
        None => response,
    }
}

struct Counted {
    body: Body,
    _request: InProgress,
}

impl HttpBody for Counted {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use aeterna_access::Caller;
    use axum::body::to_bytes;
    use axum::http::{Request, header};
    use serde_json::{Value, json};
    use tower::ServiceExt;

    use super::*;
    use crate::config::Config;
    use crate::http::forward::Forwarded;
    use crate::http::{router, tests::open};

    const ADMINISTRATOR: &str = "0123456789abcdef0123456789abcdef";

    async fn json_of(response: Response) -> Value {
        let body = to_bytes(response.into_body(), 1 << 20).await.unwrap();
        serde_json::from_slice(&body).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_request_counts_until_its_answer_is_sent_and_once_in_a_cluster() {
        let data = tempfile::tempdir().unwrap();
        let file = data.path().join("administrator-token");
        std::fs::write(&file, ADMINISTRATOR).unwrap();
        let mut config = Config { data: data.path().to_owned(), ..Config::default() };
        config.administrator_token_file.0 = Some(file.display().to_string());
        config.principal_concurrent_requests = 1;
        let state = open(config).await;
        let router = router(Arc::clone(&state), |_| axum::Router::new());
        let ask = async |request: Request<Body>| router.clone().oneshot(request).await.unwrap();

        let new = json!({"description": "for a test", "principal": "ann", "roles": ["developer"]});
        let create = Request::post("/api/v1/tokens")
            .header(header::AUTHORIZATION, format!("Bearer {ADMINISTRATOR}"))
            .header(header::CONTENT_TYPE, "application/json")
            .body(Body::from(new.to_string()));
        let created = json_of(ask(create.unwrap()).await).await;
        let token = format!("Bearer {}", created["secret"].as_str().unwrap());
        let who = || {
            let request = Request::get("/api/v1/me").header(header::AUTHORIZATION, &token);
            request.body(Body::empty()).unwrap()
        };

        let unread = ask(who()).await;
        assert_eq!(unread.status(), StatusCode::OK);
        let refused = ask(who()).await;
        assert_eq!(refused.status(), StatusCode::TOO_MANY_REQUESTS);
        assert_eq!(refused.headers()[header::RETRY_AFTER], "1");
        let problem = json_of(refused).await;
        assert_eq!(problem["code"], "concurrency-limit-exceeded");
        let detail = problem["detail"].as_str().unwrap();
        assert!(detail.contains("`access.principal_concurrent_requests`"), "{detail}");

        let mut forwarded = who();
        forwarded.extensions_mut().insert(Forwarded(Arc::new(Caller::local())));
        assert_eq!(ask(forwarded).await.status(), StatusCode::OK);
        assert_eq!(json_of(unread).await["principal"], "ann");
        assert_eq!(ask(who()).await.status(), StatusCode::OK);
        state.manager.shutdown().await;
    }
}
