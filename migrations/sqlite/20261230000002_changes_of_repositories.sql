-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE TRIGGER codesearch_repositories_inserted AFTER INSERT ON codesearch_repositories BEGIN
    INSERT INTO codesearch_reader_changes (repository_id) VALUES (NEW.id);
END;

CREATE TRIGGER codesearch_repositories_deleted AFTER DELETE ON codesearch_repositories BEGIN
    INSERT INTO codesearch_reader_changes (repository_id) VALUES (OLD.id);
END;

CREATE TRIGGER codesearch_repositories_updated AFTER UPDATE ON codesearch_repositories
WHEN OLD.tenant IS NOT NEW.tenant
    OR OLD.url IS NOT NEW.url
    OR OLD.name IS NOT NEW.name
    OR OLD.public IS NOT NEW.public
    OR OLD.fork IS NOT NEW.fork
    OR OLD.archived IS NOT NEW.archived
    OR OLD.topics IS NOT NEW.topics
    OR OLD.description IS NOT NEW.description
    OR OLD.default_branch IS NOT NEW.default_branch
    OR OLD.created_at IS NOT NEW.created_at
    OR OLD.removed_at IS NOT NEW.removed_at
    OR OLD.part_of IS NOT NEW.part_of
    OR OLD.part IS NOT NEW.part
BEGIN
    INSERT INTO codesearch_reader_changes (repository_id) VALUES (NEW.id);
END;
