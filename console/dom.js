// Builds elements. Text only ever becomes text nodes: nothing here parses HTML.
// SPDX-License-Identifier: Apache-2.0
import { notePlace, pointerReleased } from './reading_place.js';

function complete(element, properties, children) {
  for (const [name, value] of Object.entries(properties)) {
    if (typeof value === 'function') element.addEventListener(name, value);
    else if (name === 'style') Object.assign(element.style, value);
    else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...present(children));
  return element;
}

const present = children => children.flat(Infinity).filter(child => child != null && child !== false && child !== '');

/** `tag` may carry classes, as in 'div.card'. A property that is a function listens for the event of that name. */
export function h(tag, properties = {}, ...children) {
  const [name, ...classes] = tag.split('.');
  return complete(document.createElement(name), { class: classes.join(' ') || null, ...properties }, children);
}

export const svg = (name, properties, ...children) =>
  complete(document.createElementNS('http://www.w3.org/2000/svg', name), properties, children);

/** Replaces the children unless they are the same, and keeps the reader's place. */
export function fill(parent, ...children) {
  const next = complete(parent.cloneNode(false), {}, children);
  if (next.isEqualNode(parent)) return;
  const restorePlace = notePlace(parent);
  parent.replaceChildren(...next.childNodes);
  restorePlace();
}

export const card = (title, remark, ...children) =>
  h('section.card', {}, h('header', {}, h('h2', {}, title), h('span.muted', {}, remark)), children);

export const figure = (label, value, remark, tone) =>
  h('div.card', {}, h('span.muted', {}, label), h('strong', { class: tone }, value), h('small', {}, remark));

/** A tone is 'good', 'warn', 'bad' or 'plain'. */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, text);
export const notice = (tone, title, ...text) => h(`p.notice.${tone}`, {}, h('strong', {}, title), ' ', text);
export const empty = text => h('p.empty', {}, text);
export const isRefusal = error => error.status === 403 || error.code === '42501';
export const failure = error => isRefusal(error) ? notice('warn', 'A right is missing.', error.message) : notice('bad', 'Not available.', error.message);

/** For what queryEachDatabase gives. */
export const leftOut = databases => databases.filter(each => each.error)
  .map(({ name, error }) => failure({ ...error, message: `The database ${name} is left out: ${error.message}` }));

export const remarks = texts => texts.map(text => h('p.muted', {}, text));

export const nullValue = () => h('i.muted', {}, 'null');

/** A long text shows its beginning, and opens on a click. */
export const folded = (text, length) => text.length <= length ? text
  : h('details', {}, h('summary', {}, h('span', {}, text.slice(0, length), '…')), text);

/** The parts of a page's argument, each of which was encoded by encodeURIComponent. A malformed one is taken as it is. */
export const partsOf = argument => argument.split('/').map(part => new URLSearchParams(`part=${part}`).get('part'));

export const numbers = (...titles) => titles.map(title => [title, 'number']);

/** Only a cell with a long word may break anywhere. Otherwise the browser would squeeze the short words of other columns too. */
function tableCell(content, kind) {
  const cell = h('td', { class: kind }, content);
  if (/\S{24}/.test(cell.textContent)) cell.classList.add('long');
  else if (kind === 'mono' && cell.textContent.length < 30) cell.classList.add('short');
  return cell;
}

/** A column is its title, or [title, class]. */
export function table(columns, rows, whenEmpty = 'Nothing to show.') {
  if (rows.length === 0) return empty(whenEmpty);
  const parts = columns.map(column => [column].flat());
  return h('div.scroll', {}, h('table', {},
    h('thead', {}, h('tr', {}, parts.map(([title, kind]) => h('th', { scope: 'col', class: kind === 'number' && kind }, title)))),
    h('tbody', {}, rows.map(row => h('tr', {}, row.map((cell, index) => tableCell(cell, parts[index][1])))))));
}

export const seriesColor = index => `var(--series-${index % 6})`;
export const swatch = index => h('span.swatch', { style: { background: seriesColor(index) } });

/** Each part is [share of the whole, index of its color]. */
export const bar = (label, parts) => h('div.bar', { role: 'img', 'aria-label': label, title: label },
  parts.map(([share, color]) => h('span', { style: { width: `${100 * share}%`, background: seriesColor(color) } })));

export function shareBar(share) {
  const percent = `${Math.round(100 * share)} %`;
  return h('div.row', {}, bar(percent, [[share, 1]]), percent);
}

/** Options are [value, text]. Keeps the choice. */
export function setOptions(select, options) {
  const chosen = select.value;
  fill(select, options.map(([value, text]) => h('option', { value }, text)));
  const index = Math.max(options.findIndex(([value]) => String(value) === chosen), 0);
  if (select.selectedIndex !== index) select.selectedIndex = index;
}

/** Returns a function that shows what its argument produces, or its error, unless a later call has overtaken it. */
export function loader(parent) {
  let latest = 0, shown = 0;
  return async produce => {
    const own = ++latest;
    const content = await produce().catch(failure);
    await pointerReleased();
    if (own < shown) return;
    shown = own;
    fill(parent, content);
  };
}

/** Returns a function that starts the task, unless it still runs or ended less than a second ago. */
export function oneAtATime(task) {
  let idleSince = -Infinity;
  return () => {
    if (performance.now() < idleSince + 1000) return;
    idleSince = Infinity;
    task().finally(() => { idleSince = performance.now(); });
  };
}
