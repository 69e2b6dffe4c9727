// A card with a filter, a page of what passes it, and the buttons that turn the pages.
// SPDX-License-Identifier: Apache-2.0
import { query } from './api.js';
import { card, empty, failure, h } from './dom.js';
import { count } from './format.js';

const PAGE_ROWS = 50;

/** `begin` takes the fields' values, and returns a function that reads the page at a position, which is undefined for the first.
 * A page has its `content`, its `length`, and unless it is the last the `next` position. With `waiting`, that text is shown
 * and nothing is read until the user asks. */
export function pagerCard({ title, remark, fields, begin, waiting }) {
  const [content, state] = [h('div', {}, waiting && empty(waiting)), h('span.muted', { role: 'status' })];
  const turn = (label, step) => h('button', { 'aria-disabled': 'true', click: event => event.target.ariaDisabled || show(shown + step) }, label);
  const [previous, next] = [turn('Previous', -1), turn('Next', 1)];
  let read, pages, shown, latest = 0;

  async function show(index) {
    const own = ++latest, { position, before } = pages[index];
    previous.ariaDisabled = next.ariaDisabled = 'true'; // not `disabled`, which would lose the keyboard's focus
    state.textContent = 'Reading';
    const page = await read(position).catch(error => ({ content: failure(error) }));
    if (own !== latest) return;
    shown = index;
    pages[index + 1] = { position: page.next, before: before + page.length };
    content.replaceChildren(page.content);
    state.textContent = page.length ? `${count(before + 1)}–${count(before + page.length)}` : '';
    if (index > 0) previous.ariaDisabled = null;
    if (page.next) next.ariaDisabled = null;
  }

  function submit(event) {
    event?.preventDefault();
    [read, pages] = [begin(), [{ before: 0 }]];
    show(0);
  }

  if (!waiting) submit();
  return card(title, remark, h('form.row', { submit }, fields, h('button.primary', {}, 'Show')), content, h('div.row', {}, previous, next, state));
}

/** Reads the pages of a SELECT. The node sends fewer rows than it counts if they are large. */
export const queryPages = (sql, database, draw) => async (offset = 0) => {
  const { rows, total } = await query(`${sql} LIMIT ${PAGE_ROWS + 1} OFFSET ${offset}`, database, { read_only: true });
  const shown = rows.slice(0, PAGE_ROWS);
  return { content: draw(shown), length: shown.length, next: total > shown.length && offset + shown.length };
};
