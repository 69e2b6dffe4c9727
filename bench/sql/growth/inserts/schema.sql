-- Events, whose primary key and one of whose two indexes rise.
CREATE TABLE events (id bigserial PRIMARY KEY, device int NOT NULL, at timestamptz NOT NULL DEFAULT now(), payload text NOT NULL);
INSERT INTO events (device, payload) SELECT 1 + n * 7 % 10000, md5(n::text) FROM generate_series(1, 20000) n;
CREATE INDEX ON events (device);
CREATE INDEX ON events (at);
ANALYZE;
