-- When the entry was first listed, or last began to pass the filter; 0 if an earlier release has stored it.
ALTER TABLE codesearch_connected ADD COLUMN IF NOT EXISTS wanted_since BIGINT NOT NULL DEFAULT 0;
