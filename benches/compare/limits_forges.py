"""Models of GitHub and GitLab, with the rate limits in their documentation. Objects lack most unused fields.

https://docs.github.com/en/rest/using-the-rest-api/rate-limits-for-the-rest-api
https://docs.gitlab.com/rate_limits/api/projects/
"""

import base64
import hashlib
import hmac
import json
import math
import re
import time
import uuid
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cache, cached_property
from typing import Any
from urllib.parse import unquote, urlencode

from limits_organisation import HOUR, Organisation, Repository, Team, Ticket

Json = dict[str, Any]
Headers = dict[str, str]
TOKEN = "token-of-the-model"
ORGANISATION_ID = 9
# GitHub does not say which ones.
MAX_SEARCHED_REPOSITORIES = 4000


@dataclass
class Request:
    at: float
    path: str
    query: dict[str, str]
    # The names are in lower case.
    headers: Headers
    body: bytes

    @property
    def is_git(self) -> bool:
        return ".git/" in self.path

    @cached_property
    def route(self) -> str:
        return re.sub(r"\d+", "N", unquote(re.sub(r"^/api/(v\d/)?", "", self.path)))

    @property
    def token(self) -> str:
        scheme, _, value = self.headers.get("authorization", "").partition(" ")
        if scheme == "Basic":
            return base64.b64decode(value).decode().partition(":")[2]
        return value or self.headers.get("private-token", "")

    def time_of(self, parameter: str) -> float:
        return datetime.fromisoformat(self.query[parameter]).timestamp() if parameter in self.query else 0


@dataclass
class Response:
    status: int
    body: bytes = b""
    headers: Headers = field(default_factory=dict)
    cost: int = 0
    # Set if a rate limit refuses the request.
    refused_until: float = 0


@dataclass
class Listing:
    entries: Sequence[Any]
    render: Callable[[Any], Json] = dict


@dataclass
class Limit:
    """A window that begins with its first request."""

    size: int
    seconds: int
    used: int = 0
    reset: int = 0

    def left(self, now: float) -> int:
        if now >= self.reset:
            self.used, self.reset = 0, int(now) + self.seconds
        return max(0, self.size - self.used)

    def headers(self, prefix: str, now: float) -> Headers:
        values = {"Remaining": self.left(now), "Limit": self.size, "Reset": self.reset}
        return {prefix + name: str(value) for name, value in values.items()}


@cache
def stamp(at: float) -> str:
    return time.strftime("%FT%TZ", time.gmtime(at))


def as_json(status: int, value: object) -> Response:
    return Response(status, json.dumps(value).encode(), {"Content-Type": "application/json"})


def refusal(status: int, message: str, now: float, until: float) -> Response:
    response = as_json(status, {"message": message})
    response.headers["Retry-After"], response.refused_until = str(math.ceil(until - now)), until
    return response


def by_time(tickets: Iterable[Ticket], since: float, order: str, direction: str | None) -> list[Ticket]:
    found = (one for one in tickets if int(one.updated) >= since)
    return sorted(found, key=lambda one: one.updated if "updated" in order else one.created, reverse=direction != "asc")


class Forge(ABC):
    kind: str
    pull_refs: str
    page_size: int

    def __init__(self, organisation: Organisation, url: str) -> None:
        self.organisation = organisation
        self.url = url
        self.tokens = {TOKEN: math.inf}
        self.unknown_routes: Counter[str] = Counter()
        # The benchmark learns from these what has been read.
        self.on_fetch: Callable[[Repository], None] = lambda _: None
        self.on_ticket: Callable[[Ticket], None] = lambda _: None

    @abstractmethod
    def name(self, repository: Repository) -> str: ...

    @abstractmethod
    def answer(self, request: Request) -> Response: ...

    @abstractmethod
    def find(self, path: list[str], request: Request) -> Json | Listing | Response | None: ...

    @abstractmethod
    def throttle(self, now: float, seconds: int) -> None:
        """Refuses requests, as if another user of the credential had reached a limit."""

    @abstractmethod
    def removal(self, person: int, team: Team, secret: str) -> tuple[Headers, Json]:
        """Returns the webhook's message that a person has left a team."""

    def repository(self, name: str) -> Repository:
        return self.organisation.repositories[int(re.findall(r"\d+", name)[-1]) - 1]

    def team(self, name: str) -> Team:
        return next(one for one in self.organisation.teams if name.removeprefix("acme/") in (one.name, str(one.id)))

    def is_signed_in(self, request: Request) -> bool:
        return request.at < self.tokens.get(request.token, 0)

    def git(self, request: Request) -> Response:
        name = request.path.partition(".git/")[0]
        if name.endswith(".wiki"):
            return Response(404)
        repository = self.repository(name)
        if f"want {repository.head}".encode() in request.body:
            self.on_fetch(repository)
        kind = "application/x-git-upload-pack-" + ("result" if request.body else "advertisement")
        return Response(200, repository.upload_pack(request.body, self.pull_refs), {"Content-Type": kind})

    def unlimited(self, request: Request) -> Response:
        if not self.is_signed_in(request):
            return Response(401, b"{}", {"WWW-Authenticate": 'Basic realm="forge"'})
        if request.is_git:
            return self.git(request)
        found = self.find([unquote(part) for part in request.path.split("/")[3:]], request)
        if found is None:
            self.unknown_routes[request.route] += 1
            return as_json(404, {"message": "Not Found"})
        if isinstance(found, Response):
            return found
        response = self.page(found, request) if isinstance(found, Listing) else as_json(200, found)
        tag = f'W/"{hashlib.sha1(response.body + request.token.encode()).hexdigest()}"'
        if request.headers.get("if-none-match") == tag:
            response = Response(304)
        response.headers["ETag"] = tag
        return response

    def page(self, listing: Listing, request: Request, wrap: Callable[[list[Json]], object] = list) -> Response:
        size, page = min(100, int(request.query.get("per_page", self.page_size))), int(request.query.get("page", 1))
        last = max(1, math.ceil(len(listing.entries) / size))
        response = as_json(200, wrap([listing.render(one) for one in listing.entries[(page - 1) * size : page * size]]))
        links = {"next": page + 1, "last": last} if page < last else {}
        if page > 1 or self.kind == "gitlab":
            links["first"] = 1
        if links:
            response.headers["Link"] = ", ".join(
                f'<{self.url}{request.path}?{urlencode(request.query | {"page": str(number)})}>; rel="{relation}"'
                for relation, number in links.items()
            )
        if self.kind == "gitlab" and len(listing.entries) <= 10_000:
            response.headers["X-Total"] = str(len(listing.entries))
        return response

    def comments(self, ticket: Ticket) -> Listing:
        return Listing([{"id": n, "body": "Agreed.", "created_at": stamp(ticket.created)} for n in range(ticket.comments)])


class Github(Forge):
    """Git is not limited. An answer 304 counts only for the secondary limit."""

    kind, pull_refs, page_size = "github", "pull", 30

    def __init__(self, organisation: Organisation, url: str) -> None:
        super().__init__(organisation, url)
        self.limits = {"core": Limit(5000, HOUR), "search": Limit(30, 60)}
        self.secondary = Limit(900, 60)

    def name(self, repository: Repository) -> str:
        return f"acme/r{repository.id}"

    def throttle(self, now: float, seconds: int) -> None:
        self.secondary.used, self.secondary.reset = self.secondary.size, int(now) + seconds

    def answer(self, request: Request) -> Response:
        if request.is_git or not self.is_signed_in(request):
            return self.unlimited(request)
        resource = "search" if request.route.startswith("search/") else "core"
        limit = self.limits[resource]
        if not limit.left(request.at):
            response = refusal(403, "API rate limit exceeded", request.at, limit.reset)
            del response.headers["Retry-After"]
        elif not self.secondary.left(request.at):
            response = refusal(403, "You have exceeded a secondary rate limit", request.at, self.secondary.reset)
        else:
            response = self.unlimited(request)
            response.cost = int(response.status != 304)
            limit.used += response.cost
            self.secondary.used += 1
        response.headers |= limit.headers("X-RateLimit-", request.at)
        response.headers |= {"X-RateLimit-Used": str(limit.used), "X-RateLimit-Resource": resource}
        return response

    def find(self, path: list[str], request: Request) -> Json | Listing | Response | None:
        organisation, query = self.organisation, request.query
        match path:
            case ["users" | "orgs", "acme"]:
                return {"id": ORGANISATION_ID, "login": "acme", "type": "Organization", "default_repository_permission": "none"}
            case ["orgs", "acme", "organization-roles"]:
                return {"total_count": 0, "roles": []}
            case ["orgs", "acme", "members"]:
                return Listing([] if query.get("role") == "admin" else sorted(organisation.everyone.members), self.person)
            case ["orgs", "acme", "teams"]:
                return Listing(organisation.teams, self.group)
            case ["orgs", "acme", "teams", name]:
                return self.group(self.team(name))
            case ["orgs", "acme", "teams", name, "members"]:
                return Listing(sorted(self.team(name).members), self.person)
            case ["orgs", "acme", "teams", name, "repos"]:
                team = self.team(name)
                return Listing([one for one in organisation.repositories if team in one.teams], self.described)
            case ["search", "issues"]:
                return self.search(request)
            case ["users", login]:
                return self.person(int(login[1:]))
            case ["orgs", "acme", "repos"]:
                found = organisation.repositories
                if query.get("sort") == "pushed":
                    found = sorted(found, key=lambda one: one.pushed)
                return Listing(found if query.get("direction") == "asc" else found[::-1], self.described)
            case ["orgs", "acme", "issues"]:
                return self.issues(organisation.tickets if query.get("filter") == "all" else [], request, self.located)
            case ["repositories", name, *rest] | ["repos", "acme", name, *rest]:
                return self.find_in(self.repository(name), rest, request)
        return None

    def find_in(self, repository: Repository, path: list[str], request: Request) -> Json | Listing | None:
        match path:
            case []:
                return self.described(repository)
            case ["collaborators"]:
                is_all = request.query.get("affiliation", "all") == "all"
                return Listing(sorted(repository.readers() if is_all else repository.collaborators), self.person)
            case ["issues"]:
                return self.issues(repository.tickets, request, self.read)
            case ["issues", "comments"]:
                # Nobody edits a comment here, and the program ignores the others.
                return Listing([])
            case ["issues", number]:
                return self.read(repository.tickets[int(number) - 1])
            case ["issues", number, "comments"]:
                return self.comments(repository.tickets[int(number) - 1])
            case ["pulls"]:
                return Listing([one for one in reversed(repository.tickets) if one.head], self.pull)
            case ["labels" | "milestones"]:
                return Listing([])
        return None

    def issues(self, tickets: list[Ticket], request: Request, render: Callable[[Ticket], Json]) -> Listing:
        query = request.query
        return Listing(by_time(tickets, request.time_of("since"), query.get("sort", ""), query.get("direction")), render)

    def search(self, request: Request) -> Response:
        query = request.query
        terms = dict(term.split(":", 1) for term in query["q"].split() if term != "OR")
        since = datetime.fromisoformat(terms["updated"].lstrip(">=")).timestamp()
        named = [self.repository(name) for name in re.findall(r"repo:(\S+)", query["q"])]
        if len(named) > 1 + query["q"].count(" OR "):
            # In the advanced syntax, a space means AND.
            return as_json(200, {"total_count": 0, "incomplete_results": False, "items": []})
        searched = (ticket for one in (named or self.organisation.repositories)[:MAX_SEARCHED_REPOSITORIES] for ticket in one.tickets)
        tickets = (one for one in searched if bool(one.head) != (terms["is"] == "issue"))
        found = by_time(tickets, since, query.get("sort", ""), query.get("order"))
        summary: Json = {"total_count": len(found), "incomplete_results": False}
        return self.page(Listing(found[:1000], self.issue), request, lambda items: summary | {"items": items})

    def group(self, team: Team) -> Json:
        return {"id": team.id, "name": team.name, "slug": team.name, "parent": None}

    def person(self, number: int) -> Json:
        return {"id": 1000 + number, "login": f"p{number}", "type": "User"}

    def described(self, repository: Repository) -> Json:
        return {
            "id": repository.id,
            "name": f"r{repository.id}",
            "full_name": self.name(repository),
            "clone_url": f"{self.url}/{self.name(repository)}.git",
            "private": True,
            "visibility": "private",
            "fork": False,
            "pushed_at": stamp(repository.pushed),
            # The default, even if nobody has written a page.
            "has_wiki": True,
            "has_issues": True,
            "open_issues_count": len(repository.tickets),
        }

    def issue(self, ticket: Ticket) -> Json:
        return {
            "id": ticket.repository.id << 16 | ticket.number,
            "number": ticket.number,
            "title": "A wish",
            "state": "open",
            "user": self.person(ticket.author),
            "comments": ticket.comments,
            "created_at": stamp(ticket.created),
            "updated_at": stamp(ticket.updated),
            "repository_url": f"{self.url}/api/v3/repos/{self.name(ticket.repository)}",
            **({"pull_request": {"merged_at": None}} if ticket.head else {}),
        }

    def read(self, ticket: Ticket) -> Json:
        self.on_ticket(ticket)
        return self.issue(ticket)

    def located(self, ticket: Ticket) -> Json:
        return self.issue(ticket) | {"repository": self.described(ticket.repository)}

    def pull(self, ticket: Ticket) -> Json:
        base = {"ref": "main", "repo": self.described(ticket.repository)}
        return self.issue(ticket) | {"head": {"sha": ticket.head}, "base": base}

    def removal(self, person: int, team: Team, secret: str) -> tuple[Headers, Json]:
        body = {
            "action": "removed",
            "scope": "team",
            "member": self.person(person),
            "team": self.group(team),
            "organization": {"id": ORGANISATION_ID, "login": "acme"},
        }
        signature = "sha256=" + hmac.new(secret.encode(), json.dumps(body).encode(), "sha256").hexdigest()
        return {"X-GitHub-Event": "membership", "X-GitHub-Delivery": str(uuid.uuid4()), "X-Hub-Signature-256": signature}, body


class GithubApp(Github):
    """An installation's limit grows with the organisation. Its tokens last an hour, and so do their ETags."""

    def __init__(self, organisation: Organisation, url: str) -> None:
        super().__init__(organisation, url)
        sizes = (len(organisation.repositories), len(organisation.everyone.members))
        self.limits["core"].size = min(12_500, 5000 + sum(50 * size for size in sizes if size > 20))

    def answer(self, request: Request) -> Response:
        if request.path.endswith("/installation"):
            return as_json(200, {"id": 1})
        if request.path.endswith("/access_tokens"):
            token = f"ghs_{uuid.uuid4().hex}"
            self.tokens[token] = request.at + HOUR
            return as_json(201, {"token": token, "expires_at": stamp(request.at + HOUR)})
        return super().answer(request)

    def find(self, path: list[str], request: Request) -> Json | Listing | Response | None:
        if path[:1] == ["user"] or path == ["orgs", "acme", "issues"]:
            return as_json(403, {"message": "Resource not accessible by integration"})
        return super().find(path, request)


class Gitlab(Forge):
    """Teams are subgroups. Every request counts, including git's and those that are answered with 304."""

    kind, pull_refs, page_size = "gitlab", "merge-requests", 20
    # The default of a self-managed server, in requests and seconds.
    rate = (7200, HOUR)

    def __init__(self, organisation: Organisation, url: str) -> None:
        super().__init__(organisation, url)
        self.limit = Limit(*self.rate)
        sizes = {"projects/N": 400, "projects/N/members/all": 200, "groups/acme/projects": 600, "groups/N": 400}
        self.route_limits = {route: Limit(size, 60) for route, size in sizes.items()}

    def name(self, repository: Repository) -> str:
        return f"acme/{repository.teams[0].name}/r{repository.id}"

    def throttle(self, now: float, seconds: int) -> None:
        self.limit.used, self.limit.reset = self.limit.size, int(now) + seconds

    def answer(self, request: Request) -> Response:
        limits = [one for one in (self.limit, self.route_limits.get(request.route)) if one]
        if reached := [one for one in limits if not one.left(request.at)]:
            response = refusal(429, "Retry later", request.at, reached[0].reset)
        else:
            response = self.unlimited(request)
            response.cost = 1
            for limit in limits:
                limit.used += 1
        # The headers do not reflect the limits of single routes.
        response.headers |= self.limit.headers("RateLimit-", request.at)
        # Only the limit is converted to a minute.
        per_minute = math.ceil(self.limit.size * 60 / self.limit.seconds)
        response.headers |= {"RateLimit-Limit": str(per_minute), "RateLimit-Observed": str(self.limit.used)}
        return response

    def find(self, path: list[str], request: Request) -> Json | Listing | Response | None:
        organisation, query = self.organisation, request.query
        match path:
            case ["version"]:
                return {"version": "18.7.0"}
            case ["users"]:
                return Listing([int(number) for number in re.findall(r"^p(\d+)$", query["username"])], self.person)
            case ["users", number]:
                return self.person(int(number) - 1000)
            case ["events"]:
                events = organisation.events if query.get("scope") == "all" else []
                numbers = [n for n, event in enumerate(events) if query.get("action") != "pushed" or not event[2]]
                return Listing(numbers if query.get("sort") == "asc" else numbers[::-1], self.event)
            case ["groups", "acme" | "9", "projects"]:
                found = organisation.repositories
                if query.get("order_by") == "last_activity_at":
                    found = sorted(found, key=lambda one: one.active)
                return Listing(found if query.get("sort") == "asc" else found[::-1], self.described)
            case ["groups", "acme" | "9", "issues" | "merge_requests" as kind]:
                return self.issues(organisation.tickets, kind, request, self.issue)
            case ["groups", "acme" | "9"]:
                return {"id": ORGANISATION_ID, "name": "acme", "full_path": "acme", "web_url": self.url}
            case ["groups", name, "members", "all"]:
                return Listing([] if name in ("acme", "9") else sorted(self.team(name).members), self.person)
            case ["groups", name]:
                return self.group(self.team(name))
            case ["projects", name, *rest]:
                return self.find_in(self.repository(name), rest, request)
        return None

    def find_in(self, repository: Repository, path: list[str], request: Request) -> Json | Listing | None:
        match path:
            case []:
                return self.described(repository)
            case ["members"]:
                return Listing(sorted(repository.collaborators), self.person)
            case ["members", "all"]:
                return Listing(sorted(repository.readers()), self.person)
            case ["issues" | "merge_requests" as kind]:
                return self.issues(repository.tickets, kind, request, self.read)
            case ["issues" | "merge_requests", number]:
                return self.read(repository.tickets[int(number) - 1])
            case ["issues" | "merge_requests", number, "notes"]:
                return self.comments(repository.tickets[int(number) - 1])
            case ["labels" | "milestones"]:
                return Listing([])
        return None

    def issues(self, tickets: list[Ticket], kind: str, request: Request, render: Callable[[Ticket], Json]) -> Listing:
        found, query = (one for one in tickets if bool(one.head) == (kind == "merge_requests")), request.query
        return Listing(by_time(found, request.time_of("updated_after"), query.get("order_by", ""), query.get("sort")), render)

    def person(self, number: int) -> Json:
        login = f"p{number}"
        return {"id": 1000 + number, "username": login, "name": login, "state": "active", "access_level": 30, "web_url": ""}

    def group(self, team: Team) -> Json:
        return {"id": team.id, "name": team.name, "full_path": f"acme/{team.name}", "parent_id": ORGANISATION_ID, "web_url": ""}

    def described(self, repository: Repository) -> Json:
        return {
            "id": repository.id,
            "path_with_namespace": self.name(repository),
            "http_url_to_repo": f"{self.url}/{self.name(repository)}.git",
            "visibility": "private",
            **{f"{part}_access_level": "enabled" for part in ("repository", "issues", "merge_requests")},
            "open_issues_count": sum(not one.head for one in repository.tickets),
            "last_activity_at": stamp(repository.active),
            "namespace": self.group(repository.teams[0]) | {"kind": "group"},
            "shared_with_groups": [
                {"group_id": team.id, "group_full_path": f"acme/{team.name}", "group_access_level": 30}
                for team in repository.teams[1:]
            ],
        }

    def event(self, number: int) -> Json:
        at, repository, ticket = self.organisation.events[number]
        event = {"id": number + 1, "project_id": repository.id, "created_at": stamp(at)}
        if not ticket:
            return event | {"action_name": "pushed to", "target_type": None, "push_data": {"ref": "main"}}
        if at > ticket.created:
            return event | {"action_name": "commented on", "target_type": "Note"}
        return event | {"action_name": "opened", "target_type": "MergeRequest" if ticket.head else "Issue"}

    def issue(self, ticket: Ticket) -> Json:
        return {
            "id": ticket.repository.id << 16 | ticket.number,
            "iid": ticket.number,
            "project_id": ticket.repository.id,
            "title": "A wish",
            "state": "opened",
            "author": self.person(ticket.author),
            "user_notes_count": ticket.comments,
            "created_at": stamp(ticket.created),
            "updated_at": stamp(ticket.updated),
            **({"sha": ticket.head, "target_branch": "main"} if ticket.head else {}),
        }

    def read(self, ticket: Ticket) -> Json:
        self.on_ticket(ticket)
        return self.issue(ticket)

    def removal(self, person: int, team: Team, secret: str) -> tuple[Headers, Json]:
        body = {
            "event_name": "user_remove_from_group",
            "group_id": team.id,
            "group_name": team.name,
            "group_path": team.name,
            "group_access": "Developer",
            "user_id": 1000 + person,
            "user_username": f"p{person}",
        }
        return {"X-Gitlab-Event": "Member Hook", "X-Gitlab-Event-UUID": str(uuid.uuid4()), "X-Gitlab-Token": secret}, body


class GitlabCom(Gitlab):
    rate = (2000, 60)
