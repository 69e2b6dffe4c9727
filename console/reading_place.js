// Keeps the reader's place while the elements of a page are replaced: the focus, the scrolling, opened texts and the selection.
// SPDX-License-Identifier: Apache-2.0

const SCROLLING = '.scroll, pre, .plan, .pipeline';

function textsOf(parent) {
  const walker = document.createTreeWalker(parent, NodeFilter.SHOW_TEXT), texts = [];
  while (walker.nextNode()) texts.push(walker.currentNode);
  return texts;
}

/** A text is found again by its content, and by how many equal ones precede it. So it may have moved to another row. */
function noteSelection(parent) {
  const selection = getSelection();
  if (selection.isCollapsed || !parent.contains(selection.anchorNode)) return null;
  const range = selection.getRangeAt(0), texts = textsOf(parent), selected = texts.filter(text => range.intersectsNode(text));
  if (selected.length === 0) return null;
  const point = (text, offset) => ({ data: text.data, offset, rank: texts.filter(each => each.data === text.data).indexOf(text) });
  const [first, last] = [selected[0], selected.at(-1)];
  const points = [point(first, first === range.startContainer ? range.startOffset : 0), point(last, last === range.endContainer ? range.endOffset : last.length)];
  return () => {
    const now = textsOf(parent), [start, end] = points.map(({ data, rank }) => now.filter(each => each.data === data)[rank]);
    if (start && end) selection.setBaseAndExtent(start, points[0].offset, end, points[1].offset);
  };
}

/** Returns a function that restores the place in the parent's new children. The focus stays only on an element that has an id. */
export function notePlace(parent) {
  const focused = parent.contains(document.activeElement) ? document.activeElement.id : '';
  const scrolled = [...parent.querySelectorAll(SCROLLING)].map(element => [element.scrollLeft, element.scrollTop]);
  const opened = new Set([...parent.querySelectorAll('details[open] > summary')].map(summary => summary.textContent));
  const restoreSelection = noteSelection(parent);
  return () => {
    for (const summary of parent.querySelectorAll('summary')) if (opened.has(summary.textContent)) summary.parentElement.open = true;
    parent.querySelectorAll(SCROLLING).forEach((element, index) => element.scrollTo(...scrolled[index] ?? [0, 0]));
    if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
    restoreSelection?.();
  };
}

// A click is lost if its element is replaced between the press and the release, and so is a selection that is being dragged.
const PRESS_MS_MAX = 5000; // some releases never reach the page, as that of a menu
let released = Promise.resolve(), release;
addEventListener('pointerdown', () => {
  release?.();
  released = new Promise(resolve => {
    release = resolve;
    setTimeout(resolve, PRESS_MS_MAX);
  });
});
for (const name of ['pointerup', 'pointercancel', 'change']) addEventListener(name, () => release && setTimeout(release));

export const pointerReleased = () => released;
