// The client of oidc_test.py.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { MongoClient } from 'mongodb';

const [address, issuer, valid, expired] = process.argv.slice(2);

async function insert(database, authMechanismProperties) {
  const client = new MongoClient(`mongodb://${address}/?authMechanism=MONGODB-OIDC`, { authMechanismProperties });
  try {
    await client.db(database).collection('items').insertOne({});
  } finally {
    await client.close();
  }
}

const giving = accessToken => ({ OIDC_CALLBACK: async () => ({ accessToken }) });

await insert('shop', giving(valid));
await assert.rejects(insert('other', giving(valid)), /user 'app' lacks the grant/);
await assert.rejects(insert('shop', giving(expired)), /the token has expired/);
await insert('shop', {
  OIDC_HUMAN_CALLBACK: async ({ idpInfo }) => {
    assert.equal(idpInfo.issuer, issuer);
    return { accessToken: valid };
  },
});
