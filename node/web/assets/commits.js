// Unfolds the context of diffs, and shows them side by side on request.
/* global $, $$, around, home, latest, make, setting -- from app.js */
export {};

/** Number of lines that an arrow unfolds. */
const STEP = 20;
/** Maximum number of lines of one request. `excerpt.rs` has the same limit. */
const MAX_LINES = 300;

const tables = [...document.querySelectorAll('table')].filter((table) => table.closest('.change'));
const unified = tables.map((table) => ({ table, body: table.tBodies[0] }));
const toggle = Object.assign(document.createElement('button'), { id: 'split', className: 'tool-button', textContent: 'Side by side' });

/**
 * Adds the number and the text of one side to a row. Without a line, the cells are empty.
 * @param {HTMLTableRowElement} row
 * @param {HTMLTableRowElement | undefined} line
 * @param {number} column The column of the line's number.
 */
function addSide(row, line, column) {
  const className = line?.className ?? 'void';
  Object.assign(row.insertCell(), { className, textContent: line?.cells[column].textContent ?? '' });
  const text = Object.assign(row.insertCell(), { className: `${className} code-cell` });
  if (line) text.append(...line.cells[2].cloneNode(true).childNodes);
}

/** @param {HTMLTableSectionElement} body */
function sideBySide(body) {
  const result = document.createElement('tbody');
  /** @type {HTMLTableRowElement[][]} */
  const [removed, added] = [[], []];
  const endChange = () => {
    while (removed.length || added.length) {
      const row = result.insertRow();
      addSide(row, removed.shift(), 0);
      addSide(row, added.shift(), 1);
    }
  };
  for (const line of body.rows) {
    if (['del', 'ins'].includes(line.className)) {
      (line.className === 'del' ? removed : added).push(line);
      continue;
    }
    endChange();
    const row = result.insertRow();
    if (line.cells[0].textContent) {
      addSide(row, line, 0);
      addSide(row, line, 1);
    } else {
      row.className = line.className;
      row.insertCell();
      Object.assign(row.insertCell(), { colSpan: 3 }).append(...line.cells[2].cloneNode(true).childNodes);
    }
  }
  endChange();
  return result;
}

function arrange(diffs = unified) {
  const isSplit = setting('diff') === 'split' && toggle.checkVisibility();
  toggle.ariaPressed = String(isSplit);
  for (const { table, body } of diffs) {
    const columns = document.createElement('colgroup');
    columns.append(...Array.from({ length: 4 }, () => document.createElement('col')));
    table.classList.toggle('two-sides', isSplit);
    table.replaceChildren(...(isSplit ? [columns, sideBySide(body)] : [body]));
  }
}

/** Returns the old and the new number of the first line that a row hides, and the number of these lines. */
const foldOf = (row) => row.dataset.fold.split(' ').map(Number);

/** Puts the buttons into a row that hides lines. They name their row, because the view with two sides copies them. */
function offerLines(row) {
  const [, first, count] = foldOf(row);
  const button = (name, text, title) => make('button', { name, value: row.dataset.fold, title }, text);
  const buttons = [];
  if (count > STEP && first > 1) buttons.push(button('down', `↓ ${STEP}`, `Show the next ${STEP} lines`));
  if (count > STEP && $('a', row)) buttons.push(button('up', `↑ ${STEP}`, `Show the previous ${STEP} lines`));
  if (count <= MAX_LINES) buttons.push(button('all', `↕ ${count} ${count === 1 ? 'line' : 'lines'}`, 'Show all hidden lines'));
  $('.unfold', row)?.remove();
  row.cells[2].prepend(make('span', { className: 'unfold' }, ...buttons));
}

/** Shows the first, the last or all of the lines that a row hides. */
async function unfold(row, file, which) {
  const [old, first, count] = foldOf(row);
  const taken = which === 'all' ? count : STEP;
  const skipped = which === 'up' ? count - taken : 0;
  const range = `${first + skipped}-${first + skipped + taken - 1}`;
  const html = await latest()(`${home}excerpt/${file.getAttribute('href').slice(home.length)}&lines=${range}`);
  const lines = $$('code', new DOMParser().parseFromString(html, 'text/html')).map((code, at) => {
    const numbers = [old, first].map((start) => make('td', {}, String(start + skipped + at)));
    return make('tr', {}, ...numbers, make('td', {}, ...code.childNodes));
  });
  if (which === 'up') row.after(...lines);
  else row.before(...lines);
  const moved = which === 'up' ? 0 : taken;
  row.dataset.fold = `${old + moved} ${first + moved} ${count - taken}`;
  if (taken < count) offerLines(row);
  else row.remove();
  $('#said').textContent = `Lines ${range} are shown`;
}

for (const { table, body } of unified) {
  const file = $('h3 a', table.parentNode ?? table);
  if (!file) continue;
  $$('[data-fold]', body).forEach(offerLines);
  table.addEventListener('click', async (event) => {
    const button = around(event, '.unfold button');
    const row = button && $(`[data-fold="${button.value}"]`, body);
    if (!row || row.ariaBusy) return;
    row.ariaBusy = true;
    $('.error', row)?.remove();
    await unfold(row, file, button.name).catch((error) => {
      row.cells[2].append(make('p', { className: 'error', role: 'alert' }, `The lines cannot be loaded: ${error.message}`));
    });
    row.ariaBusy = null;
    if (table.matches('.two-sides')) arrange([{ table, body }]);
    const buttons = $$(`[value="${row.dataset.fold}"]`, table);
    (buttons.find(({ name }) => name === button.name) ?? buttons[0] ?? file).focus({ preventScroll: true });
  });
}

if (tables.length) {
  document.querySelector('#changed')?.append(toggle);
  toggle.addEventListener('click', () => {
    setting('diff', toggle.ariaPressed === 'true' ? 'unified' : 'split');
    arrange();
  });
  if (setting('diff') === 'split') arrange();
  else toggle.ariaPressed = 'false';
}
