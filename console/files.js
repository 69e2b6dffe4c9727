// A browser for buckets and files, through WebHDFS. It only reads.
// SPDX-License-Identifier: Apache-2.0
import { get, request, visited } from './api.js';
import { inform } from './dialog.js';
import { card, empty, h, loader, table } from './dom.js';
import { bytes, moment } from './format.js';

const PREVIEW_BYTES = 16384;

const encoded = names => names.map(encodeURIComponent).join('/');
const url = (names, query) => `/webhdfs/v1/${encoded(names)}?${new URLSearchParams(query)}`;
// A browser resolves these in a URL, and would ask for another path.
const isAddressable = name => !['', '.', '..'].includes(name);

/** A link would be followed with the browser's own login. */
async function downloadAsVisitor(names) {
  const href = URL.createObjectURL(await (await request(url(names, { op: 'OPEN' }), {})).blob());
  h('a', { href, download: names.at(-1) }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

async function preview(names, size) {
  const data = await (await request(url(names, { op: 'OPEN', length: PREVIEW_BYTES }))).arrayBuffer();
  const text = new TextDecoder().decode(data);
  const download = visited ? h('button.link', { click: () => downloadAsVisitor(names).catch(error => inform('The download failed', error.message)) }, 'Download')
    : h('a', { href: url(names, { op: 'OPEN' }), download: names.at(-1) }, 'Download');
  return card(names.at(-1), [size > PREVIEW_BYTES && `the first ${bytes(PREVIEW_BYTES)} of `, bytes(size), ' · ', download],
    text.includes('\0') ? empty('This file is not text.') : h('pre', {}, text));
}

function namesOf(path) {
  try {
    return path.split('/').map(decodeURIComponent).filter(isAddressable);
  } catch {
    return [];
  }
}

export function filesPage(root, path) {
  const names = namesOf(path);
  const [listing, shown] = [h('div'), h('div', { 'aria-live': 'polite' })];
  const [loadListing, loadPreview] = [loader(listing), loader(shown)];
  const trail = [h('a', { href: '#files' }, 'Buckets'),
    names.map((name, index) => [' / ', h('a', { href: `#files/${encoded(names.slice(0, index + 1))}` }, name)])];
  root.append(listing, shown);

  function row({ pathSuffix: name, type, length, modificationTime }) {
    const own = [...names, name], changed = modificationTime > 0 && moment(modificationTime);
    if (!isAddressable(name)) return [name, '', changed];
    if (type === 'DIRECTORY') return [h('a', { href: `#files/${encoded(own)}` }, `${name}/`), '', changed];
    const open = () => loadPreview(() => preview(own, length)).then(() => shown.scrollIntoView({ block: 'nearest' }));
    return [h('button.link', { click: open }, name), bytes(length), changed];
  }

  function list(startAfter) {
    loadListing(async () => {
      const { DirectoryListing: page } = await get(url(names, { op: 'LISTSTATUS_BATCH', ...startAfter && { startAfter } }));
      const entries = page.partialListing.FileStatuses.FileStatus;
      const further = page.remainingEntries > 0 && h('button', { id: 'more-files', click: () => list(entries.at(-1).pathSuffix) }, 'More');
      return card(trail, '', table(['Name', ['Size', 'number'], 'Modified'], entries.map(row),
        names.length ? 'This directory is empty.' : 'There are no buckets. cairn bucket create makes one.'), h('div.row', {}, further));
    });
  }

  list();
}
