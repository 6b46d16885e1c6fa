// Policies of a new installation.
//
// What no policy permits is denied, and a `forbid` beats every `permit`. Decisions name policies by their
// `@id`. `schema.cedarschema` lists what policies can name.

// A principal of one tenant never reaches into another.
@id("tenants-are-separate")
forbid (principal, action, resource)
when { resource has tenant && resource.tenant != principal.tenant };

// Developers search and read the repositories of their tenant, and request others.
@id("developer")
permit (
    principal in Aeterna::Role::"developer",
    action in [
        CodeSearch::Action::"SearchRepository",
        CodeSearch::Action::"ReadRepository",
        CodeSearch::Action::"RequestRepository",
        CodeSearch::Action::"ManageOwnTokens"
    ],
    resource
);

// They see their own requests.
@id("developer-own-requests")
permit (
    principal in Aeterna::Role::"developer",
    action == CodeSearch::Action::"ViewRequest",
    resource
)
when { resource.requestedBy == principal.name };

// Visitors, who have not signed in, search and read if `access.visitors` is on. No policy can allow them more, or
// show them a private repository.
@id("visitor")
permit (
    principal == Aeterna::User::"(visitor)",
    action in [
        CodeSearch::Action::"SearchRepository",
        CodeSearch::Action::"ReadRepository"
    ],
    resource
);

// Leads do the same as developers, see every request, and manage repositories.
@id("lead")
permit (
    principal in Aeterna::Role::"lead",
    action in [
        CodeSearch::Action::"SearchRepository",
        CodeSearch::Action::"ReadRepository",
        CodeSearch::Action::"RequestRepository",
        CodeSearch::Action::"ViewRequest",
        CodeSearch::Action::"RejectRepository",
        CodeSearch::Action::"AddRepository",
        CodeSearch::Action::"SyncRepository",
        CodeSearch::Action::"ReindexRepository",
        CodeSearch::Action::"RemoveRepository",
        CodeSearch::Action::"ArchiveRepository",
        CodeSearch::Action::"ManageConnections",
        CodeSearch::Action::"ViewUsage",
        CodeSearch::Action::"ManageOwnTokens"
    ],
    resource
);

// Only users with 'lead' role can approve repository requests
@id("lead-approves")
permit (
    principal in Aeterna::Role::"lead",
    action == CodeSearch::Action::"ApproveRepository",
    resource is CodeSearch::Request
);

// Administrators manage identities and policies. Policies hold for all tenants: where tenants do not trust
// each other, give this role only to those who run the installation.
@id("administrator")
permit (
    principal in Aeterna::Role::"administrator",
    action in [
        CodeSearch::Action::"ManageOwnTokens",
        CodeSearch::Action::"ManageTokens",
        CodeSearch::Action::"ManageCredentials",
        CodeSearch::Action::"ViewUsage",
        CodeSearch::Action::"ViewAudit",
        CodeSearch::Action::"ViewPolicies",
        CodeSearch::Action::"ChangePolicies"
    ],
    resource
);

// Operators run the cluster. Nothing here lets them find or read a repository.
@id("operator")
permit (
    principal in Aeterna::Role::"operator",
    action in [
        CodeSearch::Action::"ManageOwnTokens",
        CodeSearch::Action::"ViewCluster",
        CodeSearch::Action::"OperateCluster",
        CodeSearch::Action::"ViewMetrics"
    ],
    resource
);
