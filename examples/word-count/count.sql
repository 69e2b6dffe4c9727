SELECT word, count(*)
FROM read_text('/word-count/texts'), regexp_split_to_table(lower(line), '[^a-z]+') AS word
WHERE word <> ''
GROUP BY word;
