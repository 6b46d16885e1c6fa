//! The pages of search alerts: the list, the form, and an alert with its events and deliveries.

use aeterna_access::Action;
use aeterna_access::token::Secret;
use aeterna_node_api::alerts::{
    AlertChange, AlertDelivery, AlertDeliveryList, AlertEventList, AlertList, AlertRequest,
    CreatedAlert, SavedAlert,
};
use aeterna_node_api::summary::Summary;
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use askama::Template;
use axum::extract::Path;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;

use crate::draft::Draft;
use crate::forms::{Confirmation, Notice};
use crate::frame::Form;
use crate::visitor::Visitor;
use crate::{links, text};

/// The entry of the main menu that these pages belong to.
const MENU: &str = "/saved";
/// Number of events and of deliveries on an alert's page.
const LISTED: u32 = 20;

#[derive(Deserialize)]
pub(crate) struct ListParameters {
    #[serde(default)]
    all: bool,
}

#[derive(Template)]
#[template(path = "alerts.html")]
struct AlertsPage {
    alerts: Vec<SavedAlert>,
    all: bool,
    may_see_all: bool,
}

pub(crate) async fn list(
    visitor: Visitor,
    Parameters(ListParameters { all }): Parameters<ListParameters>,
) -> Result<Response, Problem> {
    let AlertList { alerts } = visitor.get(&format!("/api/v1/alerts?all={all}")).await?;
    let may_see_all = visitor.has_sign_in() && visitor.may(Action::ManageTokens);
    visitor.frame("Alerts").at(MENU).send(&AlertsPage { alerts, all, may_see_all })
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct NewParameters {
    q: String,
    name: String,
}

#[derive(Template)]
#[template(path = "alert_new.html")]
struct NewPage {
    given: NewParameters,
    /// The alert that the form changes.
    edited: Option<SavedAlert>,
    has_mail: bool,
    /// The name, label and channel of each URL field in the form.
    urls: [(&'static str, &'static str, &'static str); 3],
    draft: Draft,
}

impl NewPage {
    fn title(&self) -> &'static str {
        if self.edited.is_some() { "Edit alert" } else { "New alert" }
    }

    /// Returns the current destination of a kind; empty if there is none.
    fn target(&self, kind: &str) -> &str {
        let mut channels = self.edited.iter().flat_map(|alert| &alert.channels);
        channels.find(|channel| channel.kind == kind).map_or("", |channel| &channel.target)
    }

    fn has_feed(&self) -> bool {
        let stored = self.edited.as_ref().is_some_and(|alert| alert.feed);
        !self.draft.value("feed", if stored { "on" } else { "" }).is_empty()
    }
}

fn form(
    visitor: &Visitor,
    given: NewParameters,
    edited: Option<SavedAlert>,
    draft: Draft,
) -> Result<Response, Problem> {
    let urls = [
        ("slackUrl", "Slack webhook URL", "slack"),
        ("teamsUrl", "Teams workflow URL", "teams"),
        ("webhookUrl", "Webhook URL", "webhook"),
    ];
    let has_mail = visitor.state.config.smtp_host.0.is_some();
    let shown = NewPage { given, edited, has_mail, urls, draft };
    visitor.frame(shown.title()).at(MENU).with_status(shown.draft.status()).send(&shown)
}

async fn edit_form(visitor: &Visitor, id: &str, draft: Draft) -> Result<Response, Problem> {
    let alert: SavedAlert = visitor.get(&format!("/api/v1/alerts/{}", links::value(id))).await?;
    let given = NewParameters { q: alert.query.clone(), name: alert.name.clone() };
    form(visitor, given, Some(alert), draft)
}

pub(crate) async fn edit(visitor: Visitor, Path(id): Path<String>) -> Result<Response, Problem> {
    edit_form(&visitor, &id, Draft::default()).await
}

pub(crate) async fn new(
    visitor: Visitor,
    Parameters(given): Parameters<NewParameters>,
) -> Result<Response, Problem> {
    form(&visitor, given, None, Draft::default())
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct AlertForm {
    name: String,
    query: String,
    email: Option<String>,
    webhook_url: Option<Secret>,
    slack_url: Option<Secret>,
    teams_url: Option<Secret>,
    feed: Option<String>,
    webhook_url_removed: Option<String>,
    slack_url_removed: Option<String>,
    teams_url_removed: Option<String>,
}

impl AlertForm {
    fn request(&self) -> AlertRequest {
        let filled =
            |url: &Option<Secret>| url.clone().filter(|url| !url.expose().trim().is_empty());
        AlertRequest {
            name: self.name.clone(),
            query: self.query.clone(),
            email: self.email.clone().filter(|address| !address.trim().is_empty()),
            webhook_url: filled(&self.webhook_url),
            slack_url: filled(&self.slack_url),
            teams_url: filled(&self.teams_url),
            feed: self.feed.is_some(),
        }
    }
}

pub(crate) async fn create(
    visitor: Visitor,
    Form(sent): Form<AlertForm>,
) -> Result<Response, Problem> {
    let request = sent.request();
    match visitor.post("/api/v1/alerts", &request).await {
        Ok(created) => Ok(saved(created)),
        Err(problem) => form(&visitor, NewParameters::default(), None, refused(problem, &request)?),
    }
}

pub(crate) async fn save(
    visitor: Visitor,
    Path(id): Path<String>,
    Form(sent): Form<AlertForm>,
) -> Result<Response, Problem> {
    let request = sent.request();
    // The form cannot show a URL, so an empty field keeps it.
    let url = |new: &Option<Secret>, removed: Option<String>| {
        new.clone().or_else(|| removed.map(|_| Secret::new("")))
    };
    let path = format!("/api/v1/alerts/{}", links::value(&id));
    let before: SavedAlert = visitor.get(&path).await?;
    // The form repeats the address, which must not get the visitor's permissions merely by that.
    let is_new = |address: &String| before.channels.iter().all(|one| one.target != address.trim());
    let change = AlertChange {
        name: Some(sent.name),
        query: Some(sent.query),
        email: sent.email.filter(is_new),
        webhook_url: url(&request.webhook_url, sent.webhook_url_removed),
        slack_url: url(&request.slack_url, sent.slack_url_removed),
        teams_url: url(&request.teams_url, sent.teams_url_removed),
        feed: Some(request.feed),
    };
    match visitor.patch(&path, &change).await {
        Ok(changed) => Ok(saved(changed)),
        Err(problem) => edit_form(&visitor, &id, refused(problem, &request)?).await,
    }
}

/// Leads to the page of an alert, which shows its new secrets.
fn saved(created: CreatedAlert) -> Response {
    let mut notice = Notice::good("The alert was saved");
    if let Some(secret) = created.signing_secret {
        notice.add_secret("Signing secret", secret);
    }
    if let Some(url) = created.feed_url {
        notice.add_secret("Feed URL", url);
    }
    notice.show_at(&format!("/alerts/{}", created.alert.id))
}

fn refused(problem: Problem, request: &AlertRequest) -> Result<Draft, Problem> {
    // Query errors have the parser's error codes and name no form field.
    let is_of_query = problem.status() == StatusCode::BAD_REQUEST
        && problem.body().parameter.as_deref().is_none_or(|name| name == "q");
    let problem = if is_of_query {
        Problem::parameter("query", problem.body().detail.clone())
    } else {
        problem
    };
    let values = [
        ("name", &*request.name),
        ("query", &*request.query),
        ("email", request.email.as_deref().unwrap_or_default()),
        ("feed", if request.feed { "on" } else { "" }),
        ("webhookUrl", ""),
        ("slackUrl", ""),
        ("teamsUrl", ""),
    ];
    Draft::refused(problem, &values)
}

#[derive(Template)]
#[template(path = "alert.html")]
struct AlertPage {
    alert: SavedAlert,
    is_own: bool,
    /// Whether the alert is held, and the visitor is no administrator.
    is_locked: bool,
    /// Each event with its time.
    events: Vec<(String, Summary)>,
    deliveries: Vec<AlertDelivery>,
    stale: Option<String>,
}

pub(crate) async fn show(visitor: Visitor, Path(id): Path<String>) -> Result<Response, Problem> {
    let alert: SavedAlert = visitor.get(&format!("/api/v1/alerts/{}", links::value(&id))).await?;
    let frame = visitor.frame(&alert.name).at(MENU);
    let newest = |what: &str| format!("/api/v1/alerts/{}/{what}?limit={LISTED}", alert.id);
    let is_own = alert.owner == visitor.caller.principal;
    let mut events = Vec::new();
    let mut deliveries = Vec::new();
    let mut stale = None;
    if is_own {
        deliveries = visitor.get::<AlertDeliveryList>(&newest("deliveries")).await?.deliveries;
        let server = format!("{}/", visitor.state.url);
        let list: AlertEventList = visitor.get(&newest("events")).await?;
        stale = list.stale;
        for event in list.events {
            let mut summary = Summary::new(&event, usize::MAX);
            // The visitor may reach this server under another host name than its public URL.
            for item in &mut summary.items {
                if let Some(page) =
                    item.url.strip_prefix(&server).filter(|page| page.starts_with("r/"))
                {
                    item.url = format!("/{page}");
                }
            }
            events.push((text::time(&event.created_at), summary));
        }
    }
    let is_locked = alert.held && !visitor.may(Action::ManageTokens);
    frame.send(&AlertPage { alert, is_own, is_locked, events, deliveries, stale })
}

/// Asks whether to remove an alert.
pub(crate) async fn confirm(visitor: Visitor, Path(id): Path<String>) -> Result<Response, Problem> {
    let alert: SavedAlert = visitor.get(&format!("/api/v1/alerts/{}", links::value(&id))).await?;
    let mut consequences =
        vec!["Its events, and its messages that have not been sent yet, are deleted.".to_owned()];
    if alert.feed || !alert.channels.is_empty() {
        consequences
            .push(format!("These destinations get nothing more: {}.", alert.destinations()));
    }
    let page = format!("/alerts/{}", alert.id);
    let confirmation = Confirmation {
        question: format!("Remove the alert {}?", alert.name),
        consequences,
        button: "Remove the alert".to_owned(),
        action: page.clone(),
        field: Some(("do", "remove".to_owned())),
        back: page,
        ..Confirmation::default()
    };
    confirmation.send(&visitor, MENU)
}

#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "lowercase")]
pub(crate) enum Change {
    Test,
    Pause,
    Resume,
    Remove,
}

pub(crate) async fn change(
    visitor: Visitor,
    Path(id): Path<String>,
    Form(change): Form<Change>,
) -> Result<Response, Problem> {
    let page = format!("/alerts/{}", links::value(&id));
    let (method, action, next) = match change {
        Change::Test => (Method::POST, "/test", &*page),
        Change::Pause => (Method::POST, "/pause", &*page),
        Change::Resume => (Method::POST, "/resume", &*page),
        Change::Remove => (Method::DELETE, "", "/alerts"),
    };
    visitor.act(method, &format!("/api/v1{page}{action}")).await?;
    Ok(Redirect::to(next).into_response())
}
