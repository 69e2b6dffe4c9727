// node-postgres: parameters, named statements, transactions and errors.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import pg from 'pg';

const pool = new pg.Pool({ max: 4 });
await pool.query('CREATE TABLE event (id serial PRIMARY KEY, at timestamptz, tags text[], body jsonb, hits int DEFAULT 0)');
const event = { at: new Date('2024-05-06T07:08:09.123Z'), tags: ['a', 'b c'], body: { n: 1 } };
const insert = { name: 'insert', text: 'INSERT INTO event (at, tags, body) VALUES ($1, $2, $3) RETURNING id' };
for (const id of [1, 2, 3]) assert.deepEqual((await pool.query(insert, Object.values(event))).rows, [{ id }]);
assert.deepEqual((await pool.query('SELECT at, tags, body FROM event WHERE id = ANY($1)', [[2, 9]])).rows, [event]);
assert.deepEqual((await pool.query('SELECT $1 AS bare', ['x'])).rows, [{ bare: 'x' }]);

await Promise.all(Array.from({ length: 20 }, () => pool.query('UPDATE event SET hits = hits + 1 WHERE id = $1', [1])));
const client = await pool.connect();
await client.query('BEGIN');
assert.equal((await client.query('DELETE FROM event')).rowCount, 3);
await assert.rejects(client.query('INSERT INTO event (id) VALUES ($1)', ['x']), { code: '22P02' });
assert.equal((await client.query('COMMIT')).command, 'ROLLBACK');
client.release();
assert.deepEqual((await pool.query('SELECT sum(hits)::int AS hits FROM event')).rows, [{ hits: 20 }]);
await pool.end();
