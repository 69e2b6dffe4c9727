-- Bit strings.
SELECT B'101', X'aF', B'', '101'::bit(5), '101'::bit, '10101'::varbit(2), 'x1'::varbit, 5::bit(8), (-2)::bit(70), 5::int8::bit(2), B'101'::int, X'FFFFFFFF'::int, X'FFFFFFFF'::int8;
SELECT B'102';
SELECT X'1FFFFFFFF'::int;
SELECT B'1100' & B'1010', B'1100' | B'1010', B'1100' # B'1010', ~B'10', B'1101' << 1, B'1101' >> 2, B'1101' << -9, B'1' || B'01';
SELECT B'1' & B'10';
SELECT length(B'101'), octet_length(X'abc'), bit_count(X'abc'), get_bit(B'010', 1), set_bit(B'010', 0, 1), position(B'01' IN B'1101'), position(B'' IN B''),
  substring(B'110101' FROM 2 FOR 3), substring(B'110101' FROM 5), overlay(B'0000' PLACING B'11' FROM 2);
SELECT get_bit(B'010', 3);
CREATE TABLE flags (fixed bit(3) DEFAULT B'001', loose varbit(9) PRIMARY KEY, many bit(2)[], CHECK (fixed <> B'111'));
INSERT INTO flags (loose) VALUES (B''), (B'0'), (B'00'), ('1'), (B'100000001'), (B'10'), (B'01');
INSERT INTO flags VALUES (B'10', B'11');
INSERT INTO flags VALUES (B'100', B'1111111111');
INSERT INTO flags VALUES (B'111', B'11');
INSERT INTO flags VALUES ('110', B'11', '{01,10}');
SELECT fixed, loose, many::text FROM flags WHERE loose >= B'00' ORDER BY loose;
SELECT bit_and(fixed), bit_or(fixed), bit_xor(fixed) FROM flags;
SELECT format_type(atttypid, atttypmod), pg_get_expr(adbin, adrelid) FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
  WHERE attrelid = 'flags'::regclass AND attnum > 0 ORDER BY attnum;
CREATE VIEW shown AS SELECT B'101' AS a, '1'::bit(2) AS b, fixed & '011' AS c FROM flags;
SELECT * FROM shown ORDER BY c;
