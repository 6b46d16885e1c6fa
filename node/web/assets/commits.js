// Shows diffs side by side on request. It uses the functions of app.js.

const tables = $$('.change table');
const unified = new Map(tables.map((table) => [table, table.tBodies[0]]));
const toggle = make('button', { type: 'button', id: 'split', className: 'tool-button' }, 'Side by side');

/** Returns the cells of one side of a row: its number and its text. */
function side(row, column) {
  if (!row) return [make('td', { className: 'void' }), make('td', { className: 'void code-cell' })];
  const [number, text] = [row.cells[column], row.cells[2]].map((cell) => cell.cloneNode(true));
  number.className = row.className;
  text.className = `${row.className} code-cell`;
  return [number, text];
}

function sideBySide(body) {
  const result = make('tbody');
  let [removed, added] = [[], []];
  const addRow = (left, right) => result.append(make('tr', {}, ...side(left, 0), ...side(right, 1)));
  const endChange = () => {
    for (let at = 0; at < Math.max(removed.length, added.length); at += 1) addRow(removed[at], added[at]);
    [removed, added] = [[], []];
  };
  for (const row of body.rows) {
    if (row.matches('.del')) removed.push(row);
    else if (row.matches('.ins')) added.push(row);
    else {
      endChange();
      if (row.cells[0].textContent) addRow(row, row);
      else result.append(make('tr', { className: row.className }, make('td'), Object.assign(row.cells[2].cloneNode(true), { colSpan: 3 })));
    }
  }
  endChange();
  return result;
}

function arrange() {
  const isSplit = setting('diff') === 'split' && toggle.checkVisibility();
  toggle.ariaPressed = String(isSplit);
  for (const table of tables) {
    const columns = make('colgroup', {}, ...[0, 1, 2, 3].map(() => make('col')));
    table.classList.toggle('two-sides', isSplit);
    table.replaceChildren(...(isSplit ? [columns, sideBySide(unified.get(table))] : [unified.get(table)]));
  }
}

if (tables.length) {
  $('#changed').append(toggle);
  toggle.addEventListener('click', () => {
    setting('diff', toggle.ariaPressed === 'true' ? 'unified' : 'split');
    arrange();
  });
  if (setting('diff') === 'split') arrange();
  else toggle.ariaPressed = 'false';
}
