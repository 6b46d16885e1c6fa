-- Releases up to 0.3.0 record most migrations in codesearch_migrations, and `sqlx migrate run` records all of them in
-- _sqlx_migrations. Each table gets the rows of the other. Later migrations are recorded only in _sqlx_migrations.

CREATE TABLE IF NOT EXISTS codesearch_migrations (LIKE _sqlx_migrations INCLUDING ALL);

INSERT INTO _sqlx_migrations
SELECT * FROM codesearch_migrations WHERE version NOT IN (SELECT version FROM _sqlx_migrations);

INSERT INTO codesearch_migrations
SELECT * FROM _sqlx_migrations WHERE version NOT IN (SELECT version FROM codesearch_migrations);
