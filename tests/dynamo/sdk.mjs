// The AWS SDK for JavaScript against the endpoints in the arguments. clients_test.py runs it.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { DynamoDB, paginateQuery, waitUntilTableExists } from '@aws-sdk/client-dynamodb';

const [first, second, third] = process.argv.slice(2).map((endpoint) => new DynamoDB({ endpoint, maxAttempts: 10 }));
const TableName = 'javascript';
const key = (at) => ({ room: { S: 'hall ü' }, at: { N: `${at}` } });

await first.createTable({
  TableName,
  BillingMode: 'PAY_PER_REQUEST',
  KeySchema: [{ AttributeName: 'room', KeyType: 'HASH' }, { AttributeName: 'at', KeyType: 'RANGE' }],
  AttributeDefinitions: [{ AttributeName: 'room', AttributeType: 'S' }, { AttributeName: 'at', AttributeType: 'N' }],
});
await waitUntilTableExists({ client: second, maxWaitTime: 120 }, { TableName });

const items = [-5, 2, 10, 33, 100].map((at) => ({ ...key(at), data: { B: Uint8Array.from([0, 255, at]) } }));
await second.batchWriteItem({ RequestItems: { [TableName]: items.map((Item) => ({ PutRequest: { Item } })) } });
const pages = paginateQuery({ client: third, pageSize: 2 }, {
  TableName,
  ConsistentRead: true,
  KeyConditionExpression: 'room = :room',
  ExpressionAttributeValues: { ':room': key(0).room },
});
const found = [];
for await (const page of pages) found.push(...page.Items);
assert.deepEqual(found, items);

const create = (at) => ({ TableName, Item: key(at), ConditionExpression: 'attribute_not_exists(room)' });
await assert.rejects(third.putItem({ ...create(2), ReturnValuesOnConditionCheckFailure: 'ALL_OLD' }),
  { name: 'ConditionalCheckFailedException', Item: items[1] });
await assert.rejects(first.transactWriteItems({ TransactItems: [{ Put: create(7) }, { Put: create(2) }] }), (error) => {
  assert.deepEqual(error.CancellationReasons.map(({ Code }) => Code), ['None', 'ConditionalCheckFailed']);
  return error.name === 'TransactionCanceledException';
});
assert.equal((await second.getItem({ TableName, Key: key(7), ConsistentRead: true })).Item, undefined);

await third.deleteTable({ TableName });
await assert.rejects(first.describeTable({ TableName }), { name: 'ResourceNotFoundException' });
