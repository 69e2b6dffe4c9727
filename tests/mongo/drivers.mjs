// The Node.js driver and mongoose against the hosts that the argument lists, and the replica set that the second names.
// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import process from 'node:process';
import { MongoClient } from 'mongodb';
import mongoose from 'mongoose';

const replicaSet = process.argv[3] ? `&replicaSet=${process.argv[3]}` : '';
const url = `mongodb://${process.argv[2]}/shop?serverSelectionTimeoutMS=120000&connectTimeoutMS=120000${replicaSet}`;

const client = await MongoClient.connect(url);
const stock = client.db().collection('stock');
await stock.insertMany(Array.from({ length: 150 }, (_, i) => ({ _id: i, count: 10 })));

// Concurrent cursors and transactions move between the pool's connections, and so between shards.
const lists = await Promise.all([1, 2, 3, 4, 5, 6].map(() => stock.find().batchSize(40).toArray()));
assert.deepEqual(lists.map((list) => list.length), [150, 150, 150, 150, 150, 150]);
await Promise.all([1, 2, 3, 4].map((to) => client.withSession((session) => session.withTransaction(async () => {
  await stock.updateOne({ _id: 0 }, { $inc: { count: -1 } }, { session });
  await stock.updateOne({ _id: to }, { $inc: { count: 1 } }, { session });
}))));
assert.deepEqual(await stock.find().limit(6).map((item) => item.count).toArray(), [6, 11, 11, 11, 11, 10]);
assert.equal((await stock.deleteMany({ count: 10 })).deletedCount, 145);
await client.close();

await mongoose.connect(url);
const Author = mongoose.model('Author', new mongoose.Schema({ email: { type: String, unique: true }, tags: [String] }));
const Post = mongoose.model('Post', new mongoose.Schema({ author: { type: 'ObjectId', ref: 'Author' } }, { timestamps: true }));
await Promise.all([Author.init(), Post.init()]);
const author = await Author.create({ email: 'a@example.com' });
await assert.rejects(Author.create({ email: 'a@example.com' }), { code: 11000, keyPattern: { email: 1 } });
author.tags.push('new');
await author.save();
await Post.create({ author });
assert.deepEqual([...(await Post.findOne().populate('author')).author.tags], ['new']);
assert.equal(await Author.countDocuments({ tags: 'new' }), 1);
const Login = mongoose.model('Login', new mongoose.Schema({ at: { type: Date, expires: '1h' }, author: 'ObjectId' }));
await Login.init();
assert.equal((await Login.listIndexes())[1].expireAfterSeconds, 3600);
assert.deepEqual(await Login.syncIndexes(), []);
await mongoose.connection.transaction(async (session) => {
  await Login.create([{ at: new Date(), author }], { session });
  await Author.findByIdAndUpdate(author, { $addToSet: { tags: 'active' } }, { session });
});
const joined = await Author.aggregate().lookup({ from: 'logins', localField: '_id', foreignField: 'author', as: 'logins' })
  .project({ _id: 0, tags: 1, logins: { $size: '$logins' } });
assert.deepEqual(joined, [{ tags: ['new', 'active'], logins: 1 }]);
await mongoose.disconnect();
