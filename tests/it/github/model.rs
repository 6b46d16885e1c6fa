//! A model of GitHub Enterprise Server's sign-in, as "Authorizing OAuth apps", "Refreshing user access tokens" and the
//! REST API's description document it.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use aeterna_testkit::server::{Request, Response, serve};
use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};

pub(super) const CLIENT_ID: &str = "Iv1.aeterna";
pub(super) const CLIENT_SECRET: &str = "the-secret-of-the-app";
/// Part of every code and token, to find them where they must not be.
pub(super) const SECRET_MARK: &str = "Issued";
pub(super) const USER_CODE: &str = "WDJB-MJHT";
/// The organisations; each one's id is its position.
const ORGANIZATIONS: [&str; 2] = ["Acme", "Other"];

type Fields = HashMap<String, String>;

#[derive(Clone, Default)]
struct Person {
    login: String,
    /// Organisations and teams, such as `Acme` and `Acme/leads`. `Acme?` is an invitation.
    groups: Vec<String>,
}

#[derive(Default)]
pub(super) struct State {
    people: HashMap<u64, Person>,
    /// The account that is signed in to GitHub in the browser.
    pub in_browser: u64,
    /// Whether the client is a GitHub App, whose tokens have no scopes and are always about to expire.
    pub is_app: bool,
    /// The account that has entered the code of the device flow.
    pub on_device: Option<u64>,
    pub device_polls: u32,
    /// Accounts by their access and refresh tokens.
    pub tokens: HashMap<String, u64>,
    /// The account and the authorisation's parameters, by code.
    codes: HashMap<String, (u64, Fields)>,
    device_scope: String,
    issued: u32,
    /// Answers that replace the model's, by path.
    answers: HashMap<String, Response>,
}

pub(super) struct Model {
    pub address: SocketAddr,
    state: Arc<Mutex<State>>,
}

struct Call {
    is_post: bool,
    path: String,
    /// The parameters of the URL and of the form.
    fields: Fields,
    headers: Fields,
}

impl Model {
    pub(super) fn start() -> Self {
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        let address = serve(move |request| {
            let call = call_of(request)?;
            Some(shared.lock().unwrap().answer(&call))
        });
        Self { address: address.unwrap(), state }
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Creates or changes an account, and signs it in to GitHub in the browser.
    pub(super) fn set_person(&self, id: u64, login: &str, groups: &[&str]) {
        let groups = groups.iter().map(|&group| group.to_owned()).collect();
        let mut state = self.state();
        state.people.insert(id, Person { login: login.to_owned(), groups });
        state.in_browser = id;
    }

    pub(super) fn set_answer(&self, path: &str, status: u16, header: &str, body: &Value) {
        self.state().answers.insert(path.to_owned(), answer(status, body).headers(header));
    }

    pub(super) fn remove_answer(&self, path: &str) {
        self.state().answers.remove(path);
    }
}

fn call_of(request: Request) -> Option<Call> {
    let pairs = format!("{}&{}", request.query(), std::str::from_utf8(&request.body).ok()?);
    let pairs = pairs.split('&').filter_map(|pair| pair.split_once('='));
    let fields = pairs.map(|(name, value)| (name.to_owned(), decoded(value))).collect();
    let is_post = request.method == "POST";
    let path = request.path().to_owned();
    Some(Call { is_post, path, fields, headers: request.headers })
}

/// Decodes a form's value that consists of ASCII characters.
fn decoded(value: &str) -> String {
    let value = value.replace('+', " ");
    let mut parts = value.split('%');
    let mut text = parts.next().unwrap().to_owned();
    for part in parts {
        text.push(char::from(u8::from_str_radix(&part[..2], 16).unwrap()));
        text.push_str(&part[2..]);
    }
    text
}

fn field<'f>(fields: &'f Fields, name: &str) -> &'f str {
    fields.get(name).map_or("", String::as_str)
}

fn answer(status: u16, body: &Value) -> Response {
    Response::new(status, body.to_string())
}

fn organization(name: &str) -> Value {
    json!({"id": ORGANIZATIONS.iter().position(|one| *one == name).unwrap(), "login": name})
}

/// Returns one entry for each page, whatever size was asked for.
fn page_of(all: &[Value], call: &Call) -> Response {
    let page: usize = field(&call.fields, "page").parse().unwrap_or(1);
    let next = format!("Link: <https://github.test{}?page={}>; rel=\"next\"", call.path, page + 1);
    let header = if page < all.len() { next } else { String::new() };
    answer(200, &json!(all.get(page - 1..page).unwrap_or_default())).headers(&header)
}

impl State {
    fn answer(&mut self, call: &Call) -> Response {
        if let Some(replaced) = self.answers.get(&call.path) {
            return replaced.clone();
        }
        if let Some(path) = call.path.strip_prefix("/api/v3/") {
            return self.answer_api(path, call);
        }
        let body = match (call.is_post, call.path.as_str()) {
            _ if field(&call.fields, "client_id") != CLIENT_ID => None,
            (false, "/login/oauth/authorize") => return self.authorization_page(&call.fields),
            (true, "/login/device/code") => Some(self.device_codes(&call.fields)),
            (true, "/login/oauth/access_token") => {
                Some(self.grant(&call.fields).unwrap_or_else(|error| json!({"error": error})))
            }
            _ => None,
        };
        match body {
            None => answer(404, &json!({"message": "Not Found"})),
            // Errors have status 200 too.
            Some(body) if field(&call.headers, "accept") == "application/json" => {
                answer(200, &body)
            }
            Some(_) => Response::new(200, "access_token=in-a-form"),
        }
    }

    fn issue(&mut self, prefix: &str) -> String {
        self.issued += 1;
        format!("{prefix}{SECRET_MARK}{}", self.issued)
    }

    fn authorization_page(&mut self, fields: &Fields) -> Response {
        let code = self.issue("code");
        let back = format!("{}?state={}", fields["redirect_uri"], fields["state"]);
        let page = format!(
            "<!doctype html><title>Authorize</title><a href=\"{back}&code={code}\">Authorize</a> \
             <a href=\"{back}&error=access_denied&error_uri=x\">Cancel</a>"
        );
        self.codes.insert(code, (self.in_browser, fields.clone()));
        Response::new(200, page).headers("Content-Type: text/html")
    }

    fn device_codes(&mut self, fields: &Fields) -> Value {
        field(fields, "scope").clone_into(&mut self.device_scope);
        json!({
            "device_code": format!("device{SECRET_MARK}"), "user_code": USER_CODE,
            "verification_uri": "https://github.test/login/device", "expires_in": 900, "interval": 1,
        })
    }

    fn grant(&mut self, fields: &Fields) -> Result<Value, &'static str> {
        let (id, scope) = match field(fields, "grant_type") {
            "urn:ietf:params:oauth:grant-type:device_code" => {
                if field(fields, "device_code") != format!("device{SECRET_MARK}") {
                    return Err("incorrect_device_code");
                }
                self.device_polls += 1;
                (self.on_device.take().ok_or("authorization_pending")?, self.device_scope.clone())
            }
            _ if field(fields, "client_secret") != CLIENT_SECRET => {
                return Err("incorrect_client_credentials");
            }
            "refresh_token" => {
                let token = field(fields, "refresh_token");
                let id = self.tokens.remove(token).ok_or("bad_refresh_token")?;
                self.tokens.remove(&token.replace("ghr_", "ghu_"));
                (id, String::new())
            }
            _ => {
                let code = self.codes.remove(field(fields, "code"));
                let (id, asked) = code.ok_or("bad_verification_code")?;
                let verifier = digest(&SHA256, field(fields, "code_verifier").as_bytes());
                if URL_SAFE_NO_PAD.encode(verifier) != field(&asked, "code_challenge") {
                    return Err("bad_verification_code");
                }
                if field(fields, "redirect_uri") != asked["redirect_uri"] {
                    return Err("redirect_uri_mismatch");
                }
                (id, field(&asked, "scope").to_owned())
            }
        };
        let token = self.issue(if self.is_app { "ghu_" } else { "gho_" });
        self.tokens.insert(token.clone(), id);
        if !self.is_app {
            return Ok(json!({"access_token": token, "scope": scope, "token_type": "bearer"}));
        }
        let refresh_token = token.replace("ghu_", "ghr_");
        self.tokens.insert(refresh_token.clone(), id);
        Ok(json!({
            "access_token": token, "expires_in": 1, "refresh_token": refresh_token,
            "refresh_token_expires_in": 15_897_600, "scope": "", "token_type": "bearer",
        }))
    }

    fn answer_api(&self, path: &str, call: &Call) -> Response {
        let token = field(&call.headers, "authorization").trim_start_matches("Bearer ");
        let id = match self.tokens.get(token) {
            Some(id) if !token.starts_with("ghr_") => id,
            _ => return answer(401, &json!({"message": "Bad credentials"})),
        };
        let Person { login, groups } = &self.people[id];
        let membership = |name: &String| {
            let state = if name.ends_with('?') { "pending" } else { "active" };
            let organization = organization(name.trim_end_matches('?'));
            json!({"state": state, "role": "member", "organization": organization})
        };
        let memberships = groups.iter().filter(|group| !group.contains('/')).map(membership);
        let memberships: Vec<Value> = memberships.collect();
        let team = |(of, slug): (&str, &str)| json!({"slug": slug, "parent": null, "organization": organization(of)});
        let teams = groups.iter().filter_map(|group| group.split_once('/')).map(team);
        match path {
            "user" => answer(200, &json!({"id": id, "login": login, "type": "User"})),
            "user/memberships/orgs" => page_of(&memberships, call),
            "user/teams" => page_of(&teams.collect::<Vec<_>>(), call),
            _ => {
                let name = path.strip_prefix("user/memberships/orgs/").unwrap_or_default();
                let is_named = |one: &&Value| {
                    one["organization"]["login"].as_str().unwrap().eq_ignore_ascii_case(name)
                };
                match memberships.iter().find(is_named) {
                    Some(found) => answer(200, found),
                    None => answer(404, &json!({"message": "Not Found"})),
                }
            }
        }
    }
}
