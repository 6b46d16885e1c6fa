-- Fills codesearch_caller_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_sign_in_grants_changed AFTER INSERT OR UPDATE OR DELETE ON codesearch_sign_in_grants
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_caller_change();
