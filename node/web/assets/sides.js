// Lets the columns beside the code be resized, with the pointer or the arrow keys.
/* global $, make, setting -- from app.js */
export {};

/** The smallest width of a column and the step of an arrow key, in pixels. */
const MIN_WIDTH = 160;
const STEP = 24;
/** The largest share of the window that a column takes. reader.css has the same limit. */
const MAX_SHARE = 0.4;

const reader = $('.reader');

/** Adds the handle of a column. `direction` is 1 if the column grows to the right, and otherwise -1. */
function addHandle(id, label, direction) {
  const handle = make('div', { id: `${id}-handle`, className: 'handle', role: 'separator', tabIndex: 0 });
  Object.assign(handle, { ariaLabel: label, ariaOrientation: 'vertical', ariaValueMin: MIN_WIDTH, title: 'Drag to resize; double-click to reset' });
  const width = () => $(`#${id}`)?.offsetWidth || MIN_WIDTH;
  const widest = () => Math.floor(innerWidth * MAX_SHARE);
  const report = () => Object.assign(handle, { ariaValueNow: width(), ariaValueMax: widest() });
  const apply = (value) => {
    reader.style.setProperty(`--${id}`, setting(`${id}.width`, value) ?? '');
    report();
  };
  const resize = (pixels) => apply(`${Math.round(Math.min(Math.max(pixels, MIN_WIDTH), widest()))}px`);
  let origin = 0;
  handle.addEventListener('pointerdown', (event) => {
    origin = width() - event.clientX * direction;
    handle.setPointerCapture(event.pointerId);
    event.preventDefault();
  });
  handle.addEventListener('pointermove', (event) => {
    if (handle.hasPointerCapture(event.pointerId)) resize(origin + event.clientX * direction);
  });
  handle.addEventListener('dblclick', () => apply(''));
  handle.addEventListener('focus', report);
  handle.addEventListener('keydown', (event) => {
    const by = { ArrowRight: STEP * direction, ArrowLeft: -STEP * direction, Home: -Infinity, End: Infinity }[event.key];
    if (event.key === 'Enter') apply('');
    else if (by && !event.altKey && !event.metaKey) resize(width() + by);
    else return;
    event.preventDefault();
  });
  $('#sheet').insertAdjacentElement(direction > 0 ? 'beforebegin' : 'afterend', handle);
  apply(undefined);
}

if (reader) {
  addHandle('tree', 'Width of the tree', 1);
  addHandle('panel', 'Width of the definitions and uses', -1);
  if ($('#outline')) addHandle('outline', 'Width of the definitions', -1);
  reader.addEventListener('pointerover', ({ target }) => {
    const link = target.closest('#tree a, #panel a');
    if (link) link.title = link.scrollWidth > link.clientWidth ? link.textContent : '';
  });
}
