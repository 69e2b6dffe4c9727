// A browser for buckets and files. It only reads. A directory is a prefix of keys that ends with '/', so its name may be empty.
// SPDX-License-Identifier: Apache-2.0
import { post, postForResponse } from './api.js';
import { inform } from './dialog.js';
import { card, empty, fill, h, loader, partsOf, table } from './dom.js';
import { download } from './download.js';
import { bytes, moment } from './format.js';
import { limitedToReadable } from './rights.js';

const PREVIEW_BYTES = 16384;

const link = (names, text) => h('a', { href: `#files/${names.map(encodeURIComponent).join('/')}` }, text);
const shownName = name => name || '(no name)';

async function preview(file, name, size) {
  const text = await (await postForResponse('file', { ...file, length: PREVIEW_BYTES })).text();
  async function save({ target: button }) {
    if (button.ariaDisabled) return;
    [button.ariaDisabled, button.textContent] = ['true', 'Downloading…'];
    await postForResponse('file', file).then(async response => download(name, await response.blob()))
      .catch(error => inform('The download failed', error.message));
    [button.ariaDisabled, button.textContent] = [null, 'Download'];
  }
  return card(shownName(name), [size > PREVIEW_BYTES && `the first ${bytes(PREVIEW_BYTES)} of `, bytes(size), ' · ', h('button.link', { click: save }, 'Download')],
    text.includes('\0') ? empty('This file is not text.') : h('pre', {}, text));
}

/** The argument is the bucket, and the names of the directories. */
export function filesPage(root, path) {
  const names = path ? partsOf(path) : [], [bucket = '', ...directories] = names, prefix = directories.map(name => `${name}/`).join('');
  const [listing, shown] = [h('div'), h('div', { 'aria-live': 'polite' })];
  const [loadListing, loadPreview] = [loader(listing), loader(shown)];
  const trail = () => [h('a', { href: '#files' }, 'Buckets'), names.map((name, index) => [' / ', link(names.slice(0, index + 1), shownName(name))])];
  fill(root, !bucket && limitedToReadable('buckets'), listing, shown);

  function row({ key, size, modified_ms: modified }) {
    const name = key.slice(prefix.length).replace(/\/$/, ''), changed = modified > 0 && moment(modified);
    if (size === undefined) return [link([...names, name], `${shownName(name)}/`), '', changed];
    const open = () => loadPreview(() => preview({ bucket, key }, name, size)).then(() => shown.scrollIntoView({ block: 'nearest' }));
    return [h('button.link', { click: open }, shownName(name)), bytes(size), changed];
  }

  const marksDirectory = ({ key, size }) => key === prefix && size === 0;

  /** `earlier` has the key before each page up to this one. */
  function list(earlier) {
    loadListing(async () => {
      const { entries, more } = await post('files', { bucket, prefix, after: earlier.at(-1) });
      const turn = (label, keys) => h('button', { id: `${label}-files`, click: () => list(keys) }, label);
      return card(trail(), '', table(['Name', ['Size', 'number'], 'Modified'], entries.filter(each => !marksDirectory(each)).map(row),
        bucket ? 'This directory is empty.' : 'There is no bucket to show. cairn bucket create makes one.'),
      h('div.row', {}, earlier.length > 0 && turn('Previous', earlier.slice(0, -1)), more && turn('Next', [...earlier, entries.at(-1).key])));
    });
  }

  list([]);
}
