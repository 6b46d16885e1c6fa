-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_restrictions_inserted_or_deleted AFTER INSERT OR DELETE ON codesearch_restrictions
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_reader_change();

CREATE CONSTRAINT TRIGGER codesearch_restrictions_updated AFTER UPDATE ON codesearch_restrictions
INITIALLY DEFERRED FOR EACH ROW
WHEN (OLD.identity IS DISTINCT FROM NEW.identity
    OR OLD.forge IS DISTINCT FROM NEW.forge)
EXECUTE FUNCTION codesearch_log_reader_change();
