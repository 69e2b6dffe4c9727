CREATE TABLE extension_rounds (round text);
SELECT pg_extension_config_dump('extension_rounds', 'WHERE true');
