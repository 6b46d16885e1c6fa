-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE TRIGGER codesearch_accounts_inserted AFTER INSERT ON codesearch_accounts BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (NEW.connection_id, NEW.forge_id);
END;

CREATE TRIGGER codesearch_accounts_deleted AFTER DELETE ON codesearch_accounts BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (OLD.connection_id, OLD.forge_id);
END;
