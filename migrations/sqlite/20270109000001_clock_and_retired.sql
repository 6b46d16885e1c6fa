-- The last reading of the database's clock and the time by which rows expire, both in milliseconds since 1970, and the
-- milliseconds that the clock has advanced without jumps.
CREATE TABLE IF NOT EXISTS codesearch_clock (
    only_row BIGINT PRIMARY KEY NOT NULL,
    read_at BIGINT NOT NULL,
    trusted_at BIGINT NOT NULL,
    steady BIGINT NOT NULL
);

-- Folders of cold storage that the upkeep deletes after a grace period. `since` is a value of `codesearch_clock.steady`.
-- A single server writes -1 as the shard, because an import into a cluster changes the shards.
CREATE TABLE IF NOT EXISTS codesearch_retired (
    folder TEXT PRIMARY KEY NOT NULL,
    repository_id BLOB NOT NULL,
    shard BIGINT NOT NULL,
    since BIGINT NOT NULL
);
CREATE INDEX IF NOT EXISTS codesearch_retired_by_shard ON codesearch_retired (shard, since);
