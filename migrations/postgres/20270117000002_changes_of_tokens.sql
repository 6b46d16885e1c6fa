-- Fills codesearch_caller_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_tokens_inserted_or_deleted AFTER INSERT OR DELETE ON codesearch_tokens
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_caller_change();

CREATE CONSTRAINT TRIGGER codesearch_tokens_updated AFTER UPDATE ON codesearch_tokens
INITIALLY DEFERRED FOR EACH ROW
WHEN (to_jsonb(OLD) - 'last_used_at' <> to_jsonb(NEW) - 'last_used_at')
EXECUTE FUNCTION codesearch_log_caller_change();
