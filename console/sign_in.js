// The page that asks for a name and a password, in place of the whole console.
// SPDX-License-Identifier: Apache-2.0
import { loginRefusal, signIn, signOut, signedInAs } from './api.js';
import { fill, h, notice } from './dom.js';

const sentence = text => `${text[0].toUpperCase()}${text.slice(1)}${text.endsWith('.') ? '' : '.'}`;
const isExposed = () => !isSecureContext; // neither HTTPS nor this machine

export function showSignIn() {
  const user = h('input', { value: signedInAs, required: true, autocomplete: 'username', autocapitalize: 'none', spellcheck: 'false' });
  const password = h('input', { type: 'password', required: true, autocomplete: 'current-password' });
  const button = h('button.primary', {}, 'Sign in');
  const outcome = h('div', { role: 'alert' }, signedInAs && loginRefusal && notice('warn', 'Sign in again.', sentence(loginRefusal.message)));

  async function submit(event) {
    event.preventDefault();
    if (button.ariaDisabled) return;
    button.ariaDisabled = 'true';
    await signIn({ user: user.value.trim(), password: password.value }, location.hash).catch(error => {
      fill(outcome, notice('bad', 'You are not signed in.', sentence(error.message)));
      button.ariaDisabled = null;
      password.select();
    });
  }

  document.title = 'Sign in · Cairn';
  document.body.className = 'signed-out';
  document.body.replaceChildren(h('main', {}, h('form.card', { submit },
    h('h1.brand', {}, h('img', { src: 'logo.svg', alt: '', width: 26, height: 26 }), 'Sign in to Cairn'),
    h('label.field', {}, 'User', user), h('label.field', {}, 'Password', password), outcome, button,
    !loginRefusal && h('button', { type: 'button', click: signOut }, 'Cancel'),
    h('small.muted', {}, 'A project’s user has a name such as app~shop. ', isExposed() && 'This connection is not encrypted.'))));
  (signedInAs ? password : user).focus();
}
