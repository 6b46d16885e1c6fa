-- The end of each shard's last complete upkeep, in milliseconds since 1970.
CREATE TABLE IF NOT EXISTS codesearch_upkeep (
    shard BIGINT PRIMARY KEY NOT NULL,
    ended_at BIGINT NOT NULL
);
