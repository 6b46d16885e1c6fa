// What pages gain where scripts run: results while typing, completion, keys, ranges of lines. No page needs it.
'use strict';

const $ = (selector, within = document) => within.querySelector(selector);
const $$ = (selector, within = document) => [...within.querySelectorAll(selector)];
const box = $('#q');
// The server may be below a path of its host.
const home = $('.home')?.getAttribute('href') ?? '/';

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
    return signal.aborted ? Promise.reject(new DOMException('', 'AbortError')) : body;
  };
}

/** What ends a request that is no longer wanted is no failure. */
const quietly = (promise) => promise.catch((error) => {
  if (error.name !== 'AbortError') console.warn(error);
});

// Results while typing.

const fetchResults = latest();
const fetchFacets = latest();
const pageOf = (query) => (query.trim() ? `${home}search?q=${encodeURIComponent(query)}` : home);

const showFacets = after(400, (query, counted) => quietly((async () => {
  const facets = await fetchFacets(`${home}search?part=facets&q=${encodeURIComponent(counted)}`);
  const place = $('#facets');
  if (place && box.value === query) place.innerHTML = facets;
  showAll();
})()));

/** A first page knows only that there are more files than it has; the counts beside it know how many. */
function showAll() {
  const [total, documents] = [$('#total'), $('#facets [data-documents]')];
  if (total && documents) total.textContent = total.textContent.replace(/^.*\+ .*(?= in )/, documents.dataset.documents);
}

async function showResults(query) {
  const results = await fetchResults(`${home}search?part=results&q=${encodeURIComponent(query)}`);
  $('#main').innerHTML = results;
  $('#said').textContent = $('#total')?.textContent ?? $('#main h1')?.textContent ?? '';
  document.title = query.trim() ? `${query} · Search · Aeterna` : 'Search · Aeterna';
  // The results may be those of the words as one phrase.
  const counted = $('#facets')?.dataset.query;
  if (counted) showFacets(query, counted);
}

const typed = atMostEvery(60, () => {
  const query = box.value;
  // The first page stays where it is in the history; each further key changes the same entry.
  const change = location.pathname === home && query.trim() ? 'pushState' : 'replaceState';
  history[change](null, '', pageOf(query));
  quietly(showResults(query));
});

if (box && 'search' in document.body.dataset) {
  showAll();
  box.addEventListener('input', typed);
  addEventListener('popstate', () => {
    box.value = new URLSearchParams(location.search).get('q') ?? '';
    quietly(showResults(box.value));
  });
}

// Completion of the word at the caret.

const list = $('#suggestions');
const fetchSuggestions = latest();
let chosen = -1;

function word() {
  const before = box.value.slice(0, box.selectionStart);
  return before.slice(before.search(/\S*$/));
}

function close() {
  list.hidden = true;
  chosen = -1;
  box.setAttribute('aria-expanded', 'false');
  box.removeAttribute('aria-activedescendant');
}

function choose(number) {
  const options = $$('li', list);
  chosen = (number + options.length + 1) % (options.length + 1);
  if (chosen === options.length) chosen = -1;
  options.forEach((option, at) => option.setAttribute('aria-selected', String(at === chosen)));
  if (chosen < 0) box.removeAttribute('aria-activedescendant');
  else box.setAttribute('aria-activedescendant', options[chosen].id);
}

/** Shows options. The chosen one stays chosen while it is among them. */
function show(options) {
  const text = $$('li', list)[chosen]?.dataset.text;
  list.replaceChildren(...options);
  list.hidden = options.length === 0;
  box.setAttribute('aria-expanded', String(options.length > 0));
  choose(options.findIndex((option) => option.dataset.text === text));
}

/** Until those of a new word come, shows what fits it of those of the word before. */
function narrow() {
  const typed = word().toLowerCase();
  const fits = (option) => typed && option.dataset.text.toLowerCase().includes(typed);
  if (!list.hidden) show($$('li', list).filter(fits));
}

function take(option) {
  const end = box.selectionStart;
  const text = option.dataset.text + (option.dataset.text.endsWith(':') ? '' : ' ');
  box.setRangeText(text, end - word().length, end, 'end');
  close();
  box.focus();
  box.dispatchEvent(new Event('input'));
}

const suggest = after(90, () => quietly((async () => {
  const current = word();
  if (!/^[-(]*[a-z]/i.test(current)) return close();
  const query = new URLSearchParams({ word: current, q: box.value });
  const found = JSON.parse(await fetchSuggestions(`${home}suggest?${query}`));
  if (current !== word() || document.activeElement !== box) return close();
  show(found.map(({ text, about }, at) => {
    const option = document.createElement('li');
    option.id = `suggestion-${at}`;
    option.setAttribute('role', 'option');
    option.dataset.text = text;
    const [name, more] = [document.createElement('code'), document.createElement('span')];
    [name.textContent, more.textContent] = [text, about];
    option.append(name, more);
    return option;
  }));
  return undefined;
})()));

if (box && list) {
  for (const [name, value] of Object.entries({
    role: 'combobox', 'aria-autocomplete': 'list', 'aria-controls': 'suggestions', 'aria-expanded': 'false',
  })) box.setAttribute(name, value);
  box.addEventListener('input', narrow);
  box.addEventListener('input', suggest);
  box.addEventListener('blur', close);
  // The box keeps the focus.
  list.addEventListener('mousedown', (event) => event.preventDefault());
  list.addEventListener('click', (event) => take(event.target.closest('li')));
  box.addEventListener('keydown', (event) => {
    if (list.hidden) return;
    if (event.key === 'ArrowDown') choose(chosen + 1);
    else if (event.key === 'ArrowUp') choose(chosen - 1);
    else if (event.key === 'Escape') close();
    else if (event.key === 'Tab' && !event.shiftKey) take($$('li', list)[Math.max(chosen, 0)]);
    else if (event.key === 'Enter' && chosen >= 0) take($$('li', list)[chosen]);
    else return;
    event.preventDefault();
  });
}

// Keys.

function step(by) {
  const links = $$('.hit h3 a');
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

// A click on a line of a result opens it there; who selects text does not want to leave.
addEventListener('click', (event) => {
  const line = event.target.closest?.('.lines code');
  if (line && getSelection().isCollapsed) line.previousElementSibling.click();
});

// All matches of a file replace the first ones, where the file stands.
addEventListener('click', (event) => {
  const link = event.target.closest?.('.cut a');
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  (async () => {
    const response = await fetch(`${link.href}&part=results`);
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    const [file, ...others] = $$('.hit', page);
    if (!file || others.length) throw new Error(`no single file: ${link.href}`);
    const place = link.closest('.hit');
    place.replaceChildren($('h3', place), ...[...file.children].slice(1));
    $('h3 a', place).focus({ preventScroll: true });
  })().catch(() => location.assign(link.href));
});

// Ranges of lines: #L10-L20.

function mark() {
  $$('.numbers a.on').forEach((link) => link.classList.remove('on'));
  const [, first, last] = /^#L(\d+)(?:-L(\d+))?$/.exec(location.hash) ?? [];
  const start = first && document.getElementById(`L${first}`);
  if (!start) return;
  for (let line = Number(first); line <= Number(last ?? first); line += 1) {
    const link = document.getElementById(`L${line}`);
    if (!link) break;
    link.classList.add('on');
  }
  if (last) start.scrollIntoView();
  const permalink = $('[data-permalink]');
  if (permalink) permalink.hash = location.hash;
}

if ($('.numbers')) {
  addEventListener('hashchange', mark);
  mark();
  $('.code').addEventListener('click', (event) => {
    const [, from] = /^#L(\d+)/.exec(location.hash) ?? [];
    const link = event.target.closest('.numbers a');
    if (!link || !event.shiftKey || !from) return;
    event.preventDefault();
    const lines = [Number(from), Number(link.textContent)].sort((a, b) => a - b);
    history.replaceState(null, '', `#L${lines[0]}-L${lines[1]}`);
    mark();
  });
}

// A double click on a name offers where it is defined and used, by that name and not by what it refers to.

const names = document.createElement('div');
names.id = 'names';

addEventListener('dblclick', (event) => {
  const name = getSelection().toString().trim();
  if (!event.target.closest?.('.text') || !/^[\p{L}_$][\p{L}\p{N}_$]*$/u.test(name)) return;
  const within = ($('#q')?.defaultValue ?? '').trim();
  const link = (title, query) => {
    const made = document.createElement('a');
    made.href = pageOf(query);
    made.textContent = title;
    return made;
  };
  const word = `/\\b${name.replace(/\$/g, '\\$')}\\b/`;
  names.replaceChildren(
    'By name:',
    link('Definitions', `sym:/^${name.replace(/\$/g, '\\$')}$/ case:yes`),
    link('Uses', `${word} case:yes`),
    link('Uses in this repository', `${within} ${word} case:yes`),
  );
  document.body.append(names);
  const place = getSelection().getRangeAt(0).getBoundingClientRect();
  names.style.left = `${Math.min(place.left + scrollX, innerWidth - names.offsetWidth - 8)}px`;
  names.style.top = `${place.bottom + scrollY + 4}px`;
});
addEventListener('mousedown', (event) => {
  if (!names.contains(event.target)) names.remove();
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
