-- Each package passes 85 % of its rank on to its dependencies, in equal shares. The links stay in memory between rounds.
WITH ranks AS (SELECT * FROM read_parquet('PREVIOUS')),
received AS (
    SELECT target AS package, sum(rank / degree)::bigint AS shares
    FROM read_parquet('/pagerank/links.parquet', cache => true) JOIN ranks ON package = source
    GROUP BY target
)
SELECT package, 150000000 + coalesce(shares, 0) * 85 / 100 AS rank
FROM ranks LEFT JOIN received USING (package);
