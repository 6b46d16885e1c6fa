-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_accounts_inserted_or_deleted AFTER INSERT OR DELETE ON codesearch_accounts
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_reader_change();
