//! Tells how much of a connection's rate limit is used, how late changes may be noticed, and what would help.

use std::time::Duration;

use aeterna_forge::{CORE, Kind, Priority};
use aeterna_node_api::connections::{ConnectionBudget, span};
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::forge_budgets::{Spending, time_until};
use aeterna_repo::catalog::readings::ACCOUNTS;
use aeterna_repo::catalog::{Connection, now, time_of};
use time::OffsetDateTime;

use super::pace::{HOUR, Pace, hourly, shortest_rounds};
use super::{Accounts, Share};
use crate::feeds::{FEW_REPOSITORIES, FeedStates, PAGE};
use crate::{Forges, filter_of, from_stored};

fn seconds_since(at: OffsetDateTime) -> u64 {
    u64::try_from((OffsetDateTime::now_utc() - at).whole_seconds()).unwrap_or(0)
}

/// Returns the seconds for which the requests of a priority still wait.
fn wait(spent: &Spending, priority: Priority) -> u64 {
    super::delay(spent, CORE, priority, now()).unwrap_or_default().as_secs()
}

/// Says which work waits for the limit now.
fn shortage(spent: &Spending, has_credential: bool, has_other_work: bool) -> Option<String> {
    let quota = spent.quotas.get(CORE);
    let is_used_up = |priority| quota.is_some_and(|quota| Share::of(priority).is_used_up(quota));
    let who = match time_until(spent.paused_until, now()) {
        Some(_) => "the forge has refused a request, so all requests and fetches",
        None if is_used_up(Priority::Pushes) => "the limit is nearly used up, so polls",
        None if is_used_up(Priority::Other) && has_other_work => {
            "the rest of the limit is kept for permissions and pushes, so issues and pull requests"
        }
        None => return None,
    };
    let advice = match quota {
        _ if !has_credential => "a credential has a higher limit: `aeterna credential add`",
        Some(quota) if quota.own < quota.limit.saturating_sub(quota.remaining) / 2 => {
            "others have used most of it, so give this server an account or an app of its own"
        }
        _ => {
            "if this recurs after the first reading, leave out repositories or `--issues`, or raise `forges.interval_seconds`"
        }
    };
    Some(format!("{who} wait for {}; {advice}", span(wait(spent, Priority::Other))))
}

impl Forges {
    /// Returns `None` if the connection's address or credential is unusable, which its polls report.
    pub async fn budget(
        &self,
        connection: &Connection,
    ) -> Result<Option<ConnectionBudget>, ManagerError> {
        let Ok(address) = self.address_of(connection) else { return Ok(None) };
        let may_use = self.connection_may_use_credential(connection).await?;
        let accounts = self.accounts(&connection.tenant, &address, may_use).await;
        let Ok(Accounts { signed, anonymous }) = accounts else { return Ok(None) };
        let catalog = self.manager.catalog();
        let account = signed.as_ref().unwrap_or(&anonymous);
        let spent = self.manager.budgets().read(catalog, account, Duration::ZERO).await;
        let quota = spent.quotas.get(CORE);
        let text = |at| aeterna_node_api::time_of(time_of(at));
        let repositories = catalog.count_connected(connection.id).await?.wanted;

        let mut budget = ConnectionBudget {
            requests_last_hour: spent.requests.values().sum(),
            limit: quota.map(|quota| quota.limit),
            remaining: quota.map(|quota| quota.remaining),
            resets_at: quota.map(|quota| text(quota.resets_at)),
            paused_until: (spent.paused_until > 0).then(|| text(spent.paused_until)),
            ..ConnectionBudget::default()
        };
        let has_other_work =
            filter_of(connection).issues || catalog.indexes_pull_requests(connection.id).await?;
        budget.warnings.extend(shortage(&spent, signed.is_some(), has_other_work));
        if let (Kind::Github, Some(quota)) = (address.kind, quota) {
            budget.warnings.extend(self.listing_shortage(repositories, quota.limit));
        }
        let wait = wait(&spent, Priority::Pushes);
        self.describe_changes(connection, address.kind, repositories, wait, &mut budget).await?;
        if connection.by_forge && address.kind.reveals_readers() {
            let pace = self.pace(connection, address.kind, account).await;
            self.describe_permissions(connection, address.kind, &pace, wait, &mut budget).await?;
        }
        Ok(Some(budget))
    }

    /// Warns if listing the repositories may take more than half of an hourly limit.
    fn listing_shortage(&self, repositories: u64, limit: u64) -> Option<String> {
        let pages = repositories.div_ceil(PAGE);
        let needed = (pages * HOUR * 2).div_ceil(limit.max(1));
        (needed > self.interval.as_secs()).then(|| {
            format!(
                "polls may need more than half of the limit; add a webhook, and set `forges.interval_seconds` to {needed} or more"
            )
        })
    }

    /// Returns how old the result of a poll may get, if the last one began `at` and the next waits for `wait` seconds.
    fn age(&self, at: OffsetDateTime, wait: u64) -> u64 {
        self.interval.as_secs().max(seconds_since(at) + wait)
    }

    async fn describe_changes(
        &self,
        connection: &Connection,
        kind: Kind,
        repositories: u64,
        wait: u64,
        budget: &mut ConnectionBudget,
    ) -> Result<(), ManagerError> {
        let stored = self.manager.catalog().feeds(connection.id).await?;
        let FeedStates { pushes, tickets, slices, .. } = from_stored(&stored.state);
        let noticed_at = match kind {
            Kind::Github | Kind::Gitea | Kind::Bitbucket => {
                Some(connection.listed_at.unwrap_or(connection.created_at))
            }
            _ => pushes.works().then(|| time_of(pushes.read_at)),
        };
        let by_git = self.longest_poll.map(|longest| longest.as_secs() + wait);
        budget.pushes_seconds = noticed_at.map(|at| self.age(at, wait)).or(by_git);
        let checks = stored.ticket_check_seconds.or(stored.code_check_seconds);
        budget.checks_seconds = checks
            .map(i64::unsigned_abs)
            .zip(self.longest_poll)
            .map(|(checks, poll)| checks + poll.as_secs());
        if repositories > FEW_REPOSITORIES {
            for (feed, what) in [(&pushes, "pushes"), (&tickets, "issues and pull requests")] {
                let warning =
                    |problem| format!("each repository is polled for {what}, because {problem}");
                budget.warnings.extend(feed.problem.as_ref().map(warning));
            }
        }
        if slices.has_failed {
            budget.warnings.push(
                "GitHub's search for changed issues covers only 4,000 repositories, and searching the others by name has \
                 failed, so some comments need a webhook or wait for a check; a member's token has no such limit".to_owned()
            );
        }
        Ok(())
    }

    async fn describe_permissions(
        &self,
        connection: &Connection,
        kind: Kind,
        pace: &Pace,
        wait: u64,
        budget: &mut ConnectionBudget,
    ) -> Result<(), ManagerError> {
        let polled = self.age(connection.listed_at.unwrap_or(connection.created_at), wait);
        budget.permissions_seconds = Some(polled);
        let accounts = self.manager.catalog().stored_set(connection.id, ACCOUNTS).await?;
        if accounts.is_some_and(|accounts| accounts.is_unconfirmed) {
            budget.warnings.push(
                "the forge does not say which accounts are active, so an internal repository is found only by its members; \
                 use a credential that may list its users, on Gitea an administrator's (`aeterna docs forges`)"
                    .to_owned(),
            );
        }
        if !matches!(kind, Kind::Github | Kind::Gitlab) {
            return Ok(());
        }
        let times = self.manager.catalog().reading_times(connection.id).await?;
        let [of_sets, shortest] = shortest_rounds(kind);
        let sets = hourly(times.set_requests, of_sets.max(self.scan_period()));
        let round = pace.time_for(times.repository_requests, sets).max(shortest).as_secs();
        let oldest = times.oldest.map_or(0, |at| self.age(at, wait));
        budget.permissions_seconds = Some(polled.max(round).max(oldest));
        if times.expired > 0 && !connection.has_outdated_readers {
            budget.warnings.push(format!(
                "the permissions had expired; repositories that are hidden until polls have read them again: {}",
                times.expired
            ));
        }
        if round > HOUR && !connection.has_webhook {
            let teams = if times.is_by_repository && kind == Kind::Github {
                ", or let the credential read the organisation's teams (`aeterna docs forge-permissions`)"
            } else {
                ""
            };
            budget.warnings.push(format!(
                "at {} requests an hour, reading all permissions takes {} or more, so a removed person may keep \
                 access for that long; add a webhook, leave out repositories, or raise `forges.requests_per_hour` if the \
                 limit has room{teams}",
pace.allowance().unwrap_or_default(), span(round)
            ));
        }
        Ok(())
    }
}
