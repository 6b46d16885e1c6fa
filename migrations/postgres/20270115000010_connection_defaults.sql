-- False for a connection that was made without access control and without a choice of permissions. It gets those of its
-- forge when access control is turned on. Null if an earlier release has made it.
ALTER TABLE codesearch_connections ADD COLUMN IF NOT EXISTS has_chosen_permissions BOOLEAN;

-- The end of the lease that nodes renew while their configuration has the connection. Null if it is not from there.
ALTER TABLE codesearch_connections ADD COLUMN IF NOT EXISTS configured_until BIGINT;
UPDATE codesearch_connections SET configured_until = 0
WHERE created_by = 'configuration' AND (owner IS NULL OR owner = '{"kind":"server"}');
