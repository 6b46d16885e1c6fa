-- The end of each shard's last complete upkeep, in milliseconds since 1970.
CREATE TABLE IF NOT EXISTS codesearch_upkeep (
    shard BIGINT PRIMARY KEY NOT NULL,
    ended_at BIGINT NOT NULL
);

-- Recently removed repositories, of which a former owner may still upload a mirror or an archive.
CREATE TABLE IF NOT EXISTS codesearch_removals (
    shard BIGINT NOT NULL,
    repository_id BLOB NOT NULL,
    removed_at BIGINT NOT NULL,
    PRIMARY KEY (shard, repository_id)
);
