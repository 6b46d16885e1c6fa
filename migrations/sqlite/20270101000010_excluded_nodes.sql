-- When a leader last found the node dead or impaired, in milliseconds since 1970. A node that is cut off from the
-- others learns here that they go on without it.
ALTER TABLE code_search_indexer_shards ADD COLUMN excluded_at INTEGER NOT NULL DEFAULT 0;
