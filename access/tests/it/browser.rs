//! A minimal browser for tests: it follows redirects, keeps cookies, fills in forms and accepts everything.

use aeterna_access::http_client::{self, Route, Trust};
use reqwest::header::{COOKIE, LOCATION, SET_COOKIE};
use reqwest::{Client, RequestBuilder, Response};
use url::Url;

/// Maximum number of requests in one sign-in; a guard against redirect loops.
const MAX_STEPS: usize = 20;

pub(crate) struct Browser {
    client: Client,
    cookies: Vec<Cookie>,
    /// Redirect URL, at which nothing listens. Tests read the provider's answer from its query string.
    callback: Url,
}

struct Cookie {
    name: String,
    value: String,
    path: String,
}

struct Form {
    action: Url,
    fields: Vec<(String, String)>,
}

impl Browser {
    pub(crate) fn new(callback: &Url) -> Self {
        let client =
            http_client::builder(Route::Direct, Trust::Default, None).unwrap().build().unwrap();
        Self { client, cookies: Vec::new(), callback: callback.clone() }
    }

    /// Opens a page and signs in as this person. Returns the last URL.
    pub(crate) async fn sign_in(&mut self, start: Url, name: &str) -> Url {
        let mut url = start;
        let mut request = self.client.get(url.clone());
        for _ in 0..MAX_STEPS {
            let response = self.send(&url, request).await;
            if let Some(location) = response.headers().get(LOCATION) {
                url = url.join(location.to_str().unwrap()).unwrap();
                if url.path() == self.callback.path() {
                    return url;
                }
                request = self.client.get(url.clone());
                continue;
            }
            let status = response.status();
            let page = response.text().await.unwrap();
            assert!(status.is_success(), "{url} answers {status}:\n{page}");
            let Some(form) = Form::first(&url, &page, name) else { return url };
            url = form.action;
            request = self.client.post(url.clone()).form(&form.fields);
        }
        panic!("no end after {MAX_STEPS} steps, at {url}");
    }

    async fn send(&mut self, url: &Url, request: RequestBuilder) -> Response {
        let wanted = self.cookies.iter().filter(|cookie| url.path().starts_with(&cookie.path));
        let cookies: Vec<_> =
            wanted.map(|cookie| format!("{}={}", cookie.name, cookie.value)).collect();
        let response = request.header(COOKIE, cookies.join("; ")).send().await.unwrap();
        for set in response.headers().get_all(SET_COOKIE) {
            self.keep(set.to_str().unwrap());
        }
        response
    }

    fn keep(&mut self, set: &str) {
        let mut parts = set.split("; ");
        let (name, value) = parts.next().unwrap().split_once('=').unwrap();
        let path = parts.find_map(|part| part.strip_prefix("path=")).unwrap_or("/");
        self.cookies.retain(|cookie| cookie.name != name || cookie.path != path);
        // Servers delete a cookie by setting it with a date long ago.
        if !set.contains("01 Jan 1970") {
            let [name, value, path] = [name, value, path].map(str::to_owned);
            self.cookies.push(Cookie { name, value, path });
        }
    }
}

impl Form {
    /// Fills in the first form of a page: hidden fields keep their values, and the others get the person's name.
    fn first(page_url: &Url, page: &str, name: &str) -> Option<Self> {
        let (_, form) = page.split_once("<form")?;
        let (form, _) = form.split_once("</form>")?;
        let action = page_url.join(attribute(form, "action")?).unwrap();
        let fields = form.split("<input").skip(1).filter_map(|input| {
            let (input, _) = input.split_once('>')?;
            let value = attribute(input, "value").unwrap_or(name);
            Some((attribute(input, "name")?.to_owned(), value.to_owned()))
        });
        Some(Self { action, fields: fields.collect() })
    }
}

fn attribute<'a>(tag: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = tag.split_once(&format!(" {name}=\""))?;
    Some(rest.split_once('"')?.0)
}
