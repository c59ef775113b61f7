-- The tables of millrace-jdbc. Copy this file into a migration, or call Schema.create.

-- Records that the broker has not acknowledged yet.
CREATE TABLE IF NOT EXISTS millrace_outbox (
  id               bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  key_hash         bigint NOT NULL, -- Rows with the same hash are sent in id order.
  size_bytes       integer NOT NULL,
  topic            text NOT NULL,
  partition        integer,
  key              bytea,
  value            bytea,
  header_keys      text[] NOT NULL,
  header_values    bytea[] NOT NULL,
  timestamp_millis bigint NOT NULL,
  created_at       timestamptz NOT NULL DEFAULT clock_timestamp(),
  attempts         integer NOT NULL DEFAULT 0,
  next_attempt_at  timestamptz NOT NULL DEFAULT '-infinity', -- The end of a lease or a backoff.
  last_error       text
);
CREATE INDEX IF NOT EXISTS millrace_outbox_key ON millrace_outbox (key_hash, id);

-- The message ids that each IdempotentHandler has processed.
CREATE TABLE IF NOT EXISTS millrace_processed (
  name       text,
  message_id text,
  expires_at timestamptz NOT NULL,
  PRIMARY KEY (name, message_id)
);
CREATE INDEX IF NOT EXISTS millrace_processed_expiry ON millrace_processed (expires_at);

-- The highest version of each entity that a VersionGuard has accepted.
CREATE TABLE IF NOT EXISTS millrace_versions (
  name    text,
  entity  text,
  version bigint NOT NULL,
  PRIMARY KEY (name, entity)
);
