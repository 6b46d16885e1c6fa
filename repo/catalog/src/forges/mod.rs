//! Connections to forges, with their repositories, rate limits and webhooks.

pub(crate) mod accounts;
pub(crate) mod clone_urls;
mod configured;
pub(crate) mod connected_status;
pub(crate) mod connection_branches;
pub(crate) mod connections;
pub mod deliveries;
pub(crate) mod descriptions;
pub(crate) mod excluded;
pub mod forge_budgets;
pub mod forge_feeds;
pub(crate) mod forge_repositories;
mod issue_notifications;
mod permission_choice;
mod poll_pauses;
mod pull_requests;
pub mod resolver;
pub(crate) mod unsearched;
