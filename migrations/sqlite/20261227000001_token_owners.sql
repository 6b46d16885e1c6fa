-- What tokens depend on, and the order of sign-ins. Times are milliseconds since 1970 in UTC.
-- Each table has the same columns in PostgreSQL.

-- The API token with which this one was created.
ALTER TABLE codesearch_tokens ADD COLUMN made_with BLOB;
-- JSON object: whether the token acts as its creator. Nodes of earlier releases leave both columns NULL, and they are
-- filled in when the token is first used.
ALTER TABLE codesearch_tokens ADD COLUMN ownership TEXT;

CREATE INDEX IF NOT EXISTS codesearch_tokens_made_with ON codesearch_tokens (made_with);

-- When the identity provider issued the claims. Older claims do not replace them.
ALTER TABLE codesearch_people ADD COLUMN issued_at BIGINT;

-- When an administrator last signed a principal out.
CREATE TABLE IF NOT EXISTS codesearch_sign_outs (
    tenant TEXT NOT NULL,
    principal TEXT NOT NULL,
    signed_out_at BIGINT NOT NULL,
    PRIMARY KEY (tenant, principal)
);
