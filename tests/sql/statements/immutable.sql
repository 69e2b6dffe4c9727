-- What an index or a generated column may compute.
CREATE TABLE vv (at timestamptz, t text, b bytea, i int, d date, ts timestamp, tt time, iv interval, e int[], j jsonb);
CREATE INDEX ON vv ((at + iv));
CREATE INDEX ON vv ((iv + at));
CREATE INDEX ON vv ((at - iv));
CREATE INDEX ON vv ((t @@ t));
CREATE INDEX ON vv ((t @@ 'a'::tsquery));
CREATE INDEX ON vv (quote_literal(i));
CREATE INDEX ON vv (quote_literal(at));
CREATE INDEX ON vv (quote_nullable(d));
CREATE INDEX ON vv ((t || i));
CREATE INDEX ON vv ((t || d));
CREATE INDEX ON vv ((at < d));
CREATE INDEX ON vv ((at < ts));
CREATE INDEX ON vv ((e::text));
CREATE INDEX ON vv ((t::int[]));
CREATE INDEX ON vv ((iv::text));
CREATE INDEX ON vv ((at::time));
CREATE INDEX ON vv ((at::timestamptz(0)));
CREATE INDEX ON vv ((tt::timetz));
CREATE INDEX ON vv ((t::regclass));
CREATE INDEX ON vv (((at, at) overlaps (at, iv)));
CREATE INDEX ON vv (concat(variadic e));
CREATE INDEX ON vv (extract(year FROM at));
CREATE INDEX ON vv ((ROW(i)::text));
-- accepted
-- With UTF-8 as the only encoding, these depend on no setting.
CREATE INDEX ON vv (convert_from(b,'utf8'));
CREATE INDEX ON vv (convert_to(t,'utf8'));
CREATE INDEX ON vv (i) WHERE convert_to(t,'utf8') = b;
ALTER TABLE vv ADD g bytea GENERATED ALWAYS AS (convert_to(t,'utf8')) STORED;
