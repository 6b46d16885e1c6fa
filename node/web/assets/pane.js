// The pane beside the results that shows the chosen file.
/* global $, $$, after, around, isPlain, latest, make, setting -- from app.js */
export {};

/** Narrower windows have no room for the pane. */
const isWide = matchMedia('(min-width: 60.01rem)');
const fetchFile = latest();
const pane = make('aside', { id: 'pane', ariaLabel: 'Preview' });
const toggle = make('button', { type: 'button', id: 'pane-toggle', className: 'tool-button', title: 'Show files beside the results (p)' }, 'Preview');
const close = make('button', { type: 'button', className: 'plain', ariaLabel: 'Close the preview', title: 'Close (Esc)' }, '×');
/** The address of the file in the pane, without a line. */
let shown;

const isOpen = () => pane.isConnected && isWide.matches;
const fileLinkOf = (element) => element?.closest?.('.hit[data-commit]')?.querySelector('h3 a');

function showNote(text) {
  shown = undefined;
  pane.replaceChildren(make('p', { className: 'dim' }, text), close);
}

/** Fills the pane from a file's own page, so that both show the same. */
async function load(address, hit) {
  const page = new DOMParser().parseFromString(await fetchFile(address), 'text/html');
  const [style, code] = [$('main link[rel=stylesheet]', page), $('.code', page)];
  if (style && !$('#pane-style')) {
    const link = make('link', { id: 'pane-style', rel: 'stylesheet', href: style.getAttribute('href') });
    await new Promise((done) => document.head.append(Object.assign(link, { onload: done, onerror: done })));
  }
  const name = `${$('.repository', hit).textContent}: ${$('h3 a', hit).textContent}`;
  const heading = make('h2', {}, make('a', { href: address, title: 'Open the file' }, name));
  pane.replaceChildren(heading, close, code ?? make('p', { className: 'dim' }, 'This file has no preview. Open it to see more.'));
  $$('.numbers a', pane).forEach((number) => { number.href = `${address}#${number.id}`; });
  shown = address;
}

/** Shows the file and the line of a link in a result. */
async function show(link) {
  const [address, line] = link.href.split('#');
  try {
    if (address !== shown) {
      shown = undefined;
      await load(address, link.closest('.hit'));
    }
  } catch (/** @type {any} */ error) {
    if (error.name !== 'AbortError') showNote(`Cannot show the file: ${error.message}`);
    return;
  }
  $('.numbers .on', pane)?.classList.remove('on');
  const number = line && document.getElementById(line);
  if (!number) return;
  number.classList.add('on');
  // `scrollIntoView` would move the results too.
  const code = $('.code', pane);
  code.scrollTop += number.getBoundingClientRect().top - code.getBoundingClientRect().top - code.clientHeight / 3;
}

function showChosen() {
  if (!isOpen()) return;
  const link = fileLinkOf(document.activeElement) ?? fileLinkOf($('.hit[data-commit]'));
  if (link) show(link);
  else showNote('These results have no file to show.');
}

/** Puts the button and the pane into a page of results; the start page has neither. */
function arrange() {
  const [tools, isWanted] = [$('.toolbar'), setting('preview') === 'on'];
  toggle.ariaPressed = String(isWanted);
  if (tools && !tools.contains(toggle)) tools.append(toggle);
  if (!tools || !isWanted) pane.remove();
  else if (!pane.isConnected) $('#main').after(pane);
}

toggle.addEventListener('click', () => {
  setting('preview', pane.isConnected ? 'off' : 'on');
  arrange();
  showChosen();
});

close.addEventListener('click', () => {
  toggle.click();
  toggle.focus({ preventScroll: true });
});

addEventListener('keydown', (event) => {
  if (around(event, 'input, textarea, select, dialog') || event.ctrlKey || event.metaKey || event.altKey) return;
  // app.js has moved the focus already.
  if (event.key === 'j' || event.key === 'k') showChosen();
  else if (event.key === 'p' && toggle.checkVisibility()) toggle.click();
  else if (event.key === 'Escape' && isOpen() && !$(':popover-open')) (pane.contains(document.activeElement) ? close : toggle).click();
});

// Enter and clicks with a modifier still open the file.
addEventListener('click', (event) => {
  const link = around(event, '.hit[data-commit] :is(h3 a:first-child, .number)');
  const isEnter = event.isTrusted && event.detail === 0;
  if (!link || !isOpen() || isEnter || !isPlain(event)) return;
  event.preventDefault();
  fileLinkOf(link).focus({ preventScroll: true });
  show(link);
});

const showChosenSoon = after(400, showChosen);
addEventListener('results', () => {
  arrange();
  showChosenSoon();
});
isWide.addEventListener('change', showChosen);
arrange();
showChosen();
