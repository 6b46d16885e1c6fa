-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE TRIGGER codesearch_restrictions_inserted AFTER INSERT ON codesearch_restrictions BEGIN
    INSERT INTO codesearch_reader_changes (tenant, place) VALUES (NEW.tenant, NEW.place);
END;

CREATE TRIGGER codesearch_restrictions_deleted AFTER DELETE ON codesearch_restrictions BEGIN
    INSERT INTO codesearch_reader_changes (tenant, place) VALUES (OLD.tenant, OLD.place);
END;

CREATE TRIGGER codesearch_restrictions_updated AFTER UPDATE ON codesearch_restrictions
WHEN OLD.identity IS NOT NEW.identity
    OR OLD.forge IS NOT NEW.forge
BEGIN
    INSERT INTO codesearch_reader_changes (tenant, place) VALUES (NEW.tenant, NEW.place);
END;
