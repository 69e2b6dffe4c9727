// Saves what the page has in memory. A link to the node would lack the tab's login.
// SPDX-License-Identifier: Apache-2.0
import { h } from './dom.js';

export function download(name, blob) {
  const href = URL.createObjectURL(blob);
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}
