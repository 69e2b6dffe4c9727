-- Each dependency once, with the number of dependencies of its source.
COPY (
    SELECT source, target, count(*) OVER (PARTITION BY source) AS degree
    FROM (SELECT DISTINCT * FROM read_csv('/pagerank/edges.csv') AS t (source text, target text)) AS edges
) TO '/pagerank/links.parquet';

-- Ranks are whole billionths, so that their sums do not depend on the order of the rows.
COPY (
    SELECT DISTINCT package, 1000000000::bigint AS rank
    FROM read_csv('/pagerank/edges.csv') AS t (source text, target text), unnest(ARRAY[source, target]) AS package
) TO '/pagerank/round-0.parquet';
