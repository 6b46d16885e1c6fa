// Shows diffs side by side on request.
/* global setting -- from app.js */
export {};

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

function arrange() {
  const isSplit = setting('diff') === 'split' && toggle.checkVisibility();
  toggle.ariaPressed = String(isSplit);
  for (const { table, body } of unified) {
    const columns = document.createElement('colgroup');
    columns.append(...Array.from({ length: 4 }, () => document.createElement('col')));
    table.classList.toggle('two-sides', isSplit);
    table.replaceChildren(...(isSplit ? [columns, sideBySide(body)] : [body]));
  }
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
