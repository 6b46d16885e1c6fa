-- Incremented whenever `pending` is set, so that a node does not clear a request that is newer than its work.
ALTER TABLE codesearch_connected ADD COLUMN IF NOT EXISTS request BIGINT NOT NULL DEFAULT 0;
