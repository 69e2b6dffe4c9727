// Modal dialogs. They lie outside the page, so its updates leave them alone.
// SPDX-License-Identifier: Apache-2.0
import { fill, h, notice } from './dom.js';

function open(title, ...content) {
  const dialog = h('dialog', { 'aria-label': title, close: () => dialog.remove() }, h('div.stack', {}, h('h2', {}, title), content));
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

export function inform(title, ...content) {
  const dialog = open(title, content, h('div.row.end', {}, h('button.primary', { click: () => dialog.close() }, 'Done')));
  dialog.classList.add('wide');
}

/** `fields` maps labels to inputs. The dialog stays, with the error, until `act` succeeds. Resolves to its result, or to null. */
export function ask({ title, text, fields = {}, verb, isHarmful = false }, act) {
  return new Promise(resolve => {
    const outcome = h('div', { role: 'alert' }), button = h(isHarmful ? 'button.harmful' : 'button.primary', {}, verb);
    const cancel = h('button', { type: 'button', click: () => dialog.close() }, 'Cancel');
    async function submit(event) {
      event.preventDefault();
      button.disabled = cancel.disabled = true;
      fill(outcome, notice('plain', 'Working…'));
      try {
        resolve(await act());
        dialog.close();
      } catch (error) {
        fill(outcome, notice('bad', 'That failed.', error.message));
        button.disabled = cancel.disabled = false;
      }
    }
    const dialog = open(title, h('form.stack', { submit }, h('p.muted', {}, text),
      Object.entries(fields).map(([label, input]) => h('label.field', {}, label, input)), outcome, h('div.row.end', {}, cancel, button)));
    // An action that is under way goes on, and its result, such as a new password, must not be lost.
    dialog.addEventListener('cancel', event => button.disabled && event.preventDefault());
    dialog.addEventListener('close', () => button.disabled || resolve(null));
  });
}
