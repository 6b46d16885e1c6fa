// What pages gain where scripts run: results while typing, completion, keys, ranges of lines. No page needs it.
'use strict';

const $ = (selector, within = document) => within.querySelector(selector);
const $$ = (selector, within = document) => [...within.querySelectorAll(selector)];
const box = $('#q');
// The server may be below a path of its host.
const home = $('.home')?.getAttribute('href') ?? '/';
const pageOf = (query) => (query.trim() ? `${home}search?q=${encodeURIComponent(query)}` : home);
const isPlain = (click) => !(click.ctrlKey || click.metaKey || click.shiftKey || click.altKey);

/** Makes an element. Strings among its children become text. */
function make(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/** Browsers may refuse to store anything; settings then last as long as the page. */
const settings = new Map();

/** Returns a setting of this browser, after changing it if a value is given. */
function setting(name, value) {
  if (value !== undefined) settings.set(name, value);
  try {
    if (value !== undefined) localStorage.setItem(`reader.${name}`, value);
    return localStorage.getItem(`reader.${name}`);
  } catch {
    return settings.get(name);
  }
}

/** Runs a function once nothing has called for it for so many milliseconds. */
function after(delay, run) {
  let timer;
  return (...values) => {
    clearTimeout(timer);
    timer = setTimeout(run, delay, ...values);
  };
}

/** Runs a function at once, and again after so many milliseconds if it was called for since: the last call counts. */
function atMostEvery(delay, run) {
  let timer;
  let last;
  const start = (values) => {
    timer = setTimeout(() => {
      const values = last;
      [timer, last] = [undefined, undefined];
      if (values) start(values);
    }, delay);
    run(...values);
  };
  return (...values) => {
    if (timer) last = values;
    else start(values);
  };
}

/** Fetches a part of a page. A later call ends an earlier one, so an old answer never replaces a newer one. */
function latest() {
  let running = new AbortController();
  return async (url) => {
    running.abort();
    running = new AbortController();
    const { signal } = running;
    const response = await fetch(url, { signal });
    // The session has ended.
    if (response.redirected) location.reload();
    const body = await response.text();
    signal.throwIfAborted();
    const type = response.headers.get('content-type') ?? '';
    if (type.includes('problem+json')) throw new Error(JSON.parse(body).detail);
    // A wrong query has the status 400 and a page that explains it.
    if (response.status >= 500 || (!response.ok && !type.includes('html'))) throw new Error(`the server answered ${response.status}`);
    return body;
  };
}

/** What ends a request that is no longer wanted is no failure. */
const quietly = (promise) => promise.catch((error) => {
  if (error.name !== 'AbortError') console.warn(error);
});

// Keys.

function step(by) {
  const links = $$('.hit h3 a:first-child').filter((link) => !link.closest('details:not([open])'));
  if (!links.length) return;
  const now = links.findIndex((link) => link.closest('.hit').contains(document.activeElement));
  const next = links[Math.min(Math.max(now + by, 0), links.length - 1)];
  next.focus({ preventScroll: true });
  next.closest('.hit').scrollIntoView({ block: 'nearest' });
}

addEventListener('keydown', (event) => {
  const isTyping = event.target.closest?.('input, textarea, select, dialog');
  if (isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === '/' && box) {
    box.focus();
    box.setSelectionRange(box.value.length, box.value.length);
  } else if (event.key === 'j') step(1);
  else if (event.key === 'k') step(-1);
  else if (event.key === '?') $('#keys')?.showModal();
  else return;
  event.preventDefault();
});

// Buttons that only a script can make work.
for (const button of $$('[data-copy]')) {
  button.hidden = !navigator.clipboard;
  button.addEventListener('click', async () => {
    await navigator.clipboard.writeText(button.dataset.copy);
    $('#said').textContent = 'Copied';
    const { textContent } = button;
    button.textContent = 'Copied';
    setTimeout(() => { button.textContent = textContent; }, 1500);
  });
}

// Pages about what changes are kept up to date, unless somebody is at a form in them.
if ('live' in document.body.dataset) {
  const fetchPage = latest();
  const isInUse = () => $('#main :is(input, select):focus') || $('#main details[open]');
  const refresh = async () => {
    const page = new DOMParser().parseFromString(await fetchPage(location.href), 'text/html');
    if (isInUse()) return;
    $('#main').replaceChildren(...$('#main', page).childNodes);
    if (!('live' in page.body.dataset)) clearInterval(timer);
  };
  const timer = setInterval(() => {
    if (!document.hidden && !isInUse()) quietly(refresh());
  }, 2000);
}
