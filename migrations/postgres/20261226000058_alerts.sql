-- Search alerts, their events, and the deliveries of these. Times are milliseconds since 1970 in UTC.
-- Each table has the same columns in SQLite.

CREATE TABLE IF NOT EXISTS codesearch_alerts (
    id UUID PRIMARY KEY NOT NULL,
    tenant TEXT NOT NULL,
    owner TEXT NOT NULL,
    -- The owner's sign-in, from which a node derives the owner's permissions. It is no secret.
    credential TEXT NOT NULL,
    name TEXT NOT NULL,
    query TEXT NOT NULL,
    paused BOOLEAN NOT NULL DEFAULT FALSE,
    -- The reason, if the server paused the alert.
    problem TEXT,
    -- SHA-256 of the feed's token, in hex; NULL without a feed.
    feed_hash TEXT,
    created_at BIGINT NOT NULL,
    -- When it was created or last resumed.
    since BIGINT NOT NULL,
    last_event_at BIGINT
);

CREATE UNIQUE INDEX IF NOT EXISTS codesearch_alerts_name ON codesearch_alerts (tenant, owner, name);

CREATE TABLE IF NOT EXISTS codesearch_alert_channels (
    id UUID PRIMARY KEY NOT NULL,
    alert_id UUID NOT NULL REFERENCES codesearch_alerts (id) ON DELETE CASCADE,
    -- webhook, email, slack or teams.
    kind TEXT NOT NULL,
    -- An e-mail address, or the scheme, host and port of a URL.
    target TEXT NOT NULL,
    -- The URL and the signing secret, encrypted with the key of the credentials.
    sealed TEXT
);

CREATE INDEX IF NOT EXISTS codesearch_alert_channels_alert ON codesearch_alert_channels (alert_id);

CREATE TABLE IF NOT EXISTS codesearch_alert_events (
    id UUID PRIMARY KEY NOT NULL,
    alert_id UUID NOT NULL REFERENCES codesearch_alerts (id) ON DELETE CASCADE,
    -- NULL for a test message.
    repository_id UUID REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    -- Identifies the change, so that a repeated evaluation adds no second event.
    change_key TEXT NOT NULL,
    -- JSON object: the new matches.
    content TEXT NOT NULL,
    created_at BIGINT NOT NULL
);

CREATE UNIQUE INDEX IF NOT EXISTS codesearch_alert_events_key ON codesearch_alert_events (alert_id, change_key);
CREATE INDEX IF NOT EXISTS codesearch_alert_events_alert ON codesearch_alert_events (alert_id, id);
CREATE INDEX IF NOT EXISTS codesearch_alert_events_repository ON codesearch_alert_events (repository_id);

CREATE TABLE IF NOT EXISTS codesearch_alert_deliveries (
    -- Receivers see this id, which is the same in every attempt.
    id UUID PRIMARY KEY NOT NULL,
    event_id UUID NOT NULL REFERENCES codesearch_alert_events (id) ON DELETE CASCADE,
    channel_id UUID NOT NULL REFERENCES codesearch_alert_channels (id) ON DELETE CASCADE,
    -- pending, delivered, failed or cancelled.
    state TEXT NOT NULL,
    attempts BIGINT NOT NULL DEFAULT 0,
    -- NULL unless pending. During an attempt, this is the end of the node's lease.
    next_attempt_at BIGINT,
    last_attempt_at BIGINT,
    last_error TEXT
);

CREATE INDEX IF NOT EXISTS codesearch_alert_deliveries_due
    ON codesearch_alert_deliveries (next_attempt_at) WHERE next_attempt_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS codesearch_alert_deliveries_event ON codesearch_alert_deliveries (event_id);
CREATE INDEX IF NOT EXISTS codesearch_alert_deliveries_channel ON codesearch_alert_deliveries (channel_id);
