// A page of another site uses a bucket. full/bucket_test.py prepares it, and gives the links as JSON.
// SPDX-License-Identifier: Apache-2.0
/* global document, Image */
import assert from 'node:assert/strict';
import { launch } from './browser.mjs';

const given = JSON.parse(process.argv[2]);
const browser = await launch();
const page = await browser.newPage();

/** The status and the body, or 'blocked' if the browser shows the page neither. */
const send = (url, options) => page.evaluate(
  ([target, init]) => fetch(target, init).then(async (answer) => [answer.status, await answer.text()], () => 'blocked'),
  [url, options]);
const shows = (url) => page.evaluate((source) => {
  const image = new Image();
  image.src = source;
  return image.decode().then(() => true, () => false);
}, url);

await page.goto(given.app);
assert.equal(await shows(given.public), true);
assert.equal(await shows(given.image), given.hasUsers);
assert.equal(await shows(given.image.split('?')[0]), false);
assert.deepEqual(await send(given.put, { method: 'PUT', body: 'from a page' }), [200, '']);
assert.deepEqual(await send(given.get), [200, 'from a page']);
assert.equal((await send(given.get.split('?')[0]))[0], 403);
assert.equal(await send(`${given.node}/status.json`), 'blocked');
assert.equal(await page.evaluate(async ({ url, fields }) => {
  const form = new FormData();
  Object.entries(fields).forEach(([name, value]) => form.append(name, value));
  form.append('file', new Blob(['x'.repeat(3000000)]), 'é; x.txt');
  return (await fetch(url, { method: 'POST', body: form })).status;
}, given.form), 204);

await page.goto(given.other);
assert.equal(await send(given.get), 'blocked');
assert.equal(await send(given.put, { method: 'PUT', body: 'from another page' }), 'blocked');

await page.goto(given.stored);
assert.equal(await page.evaluate(() => document.title), 'no script ran');
await browser.close();
