-- Whether the accounts of a GitHub Enterprise Server are suspended. A tenant's connections to one server share the rows.
CREATE TABLE IF NOT EXISTS codesearch_account_states (
    tenant TEXT NOT NULL,
    server TEXT NOT NULL,
    login TEXT NOT NULL,
    is_suspended BOOLEAN NOT NULL,
    read_at BIGINT NOT NULL,
    PRIMARY KEY (tenant, server, login)
);
