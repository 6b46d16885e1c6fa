// The pages of files. No page needs this script.

const $ = (selector, within = document) => within.querySelector(selector);
const $$ = (selector, within = document) => [...within.querySelectorAll(selector)];
const pageOf = (query) => `${$('.home').getAttribute('href')}search?q=${encodeURIComponent(query)}`;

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
