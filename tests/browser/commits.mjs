// A journey from blame to commits and comparisons: `node commits.mjs CHROMIUM NODE_MODULES URL`.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

import { findBarriers } from './axe.mjs';

const [executablePath, modules, url] = process.argv.slice(2);
const require = createRequire(join(resolve(modules), 'index.js'));
const { chromium } = require('playwright-core');
const TIMEOUT = 120_000;
const PHONE = { width: 390, height: 800 };
const DESKTOP = { width: 1280, height: 800 };
const repository = `${url}/r/owner/shop`;

/** Checks the accessibility of the current page: dark on a phone, and light on a desktop. */
async function assertNoBarriers(page) {
  await page.waitForLoadState();
  for (const [colorScheme, size] of [['dark', PHONE], ['light', DESKTOP]]) {
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.setViewportSize(size);
    assert.deepEqual(await findBarriers(page, modules), [], `${page.url()} (${colorScheme})`);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${page.url()} is too wide`);
  }
}

async function journey(page) {
  // Each step back shows the line as it was before, also under the file's former name.
  const before = (summary) => page.locator(`.code a[title="Before this change"]:has(+ a[title$="${summary}"])`).first();
  await page.goto(`${repository}/-/blame/src/basket.rs`);
  await before('Allow high prices').click();
  await page.waitForURL(/blame\/src\/basket\.rs\?rev=[0-9a-f]{40}#L4$/);
  assert.match(await page.innerText('main'), /cart_3\(price: u32\)/);
  await before('Add prices').click();
  await page.waitForURL(/blame\/cart\.rs\?rev=[0-9a-f]{40}#L4$/);
  await page.click('.code a[title$="Open the shop"]');
  await page.waitForSelector('h1:text-is("Open the shop")');

  await page.goto(`${repository}/-/file/src/basket.rs#L4-L5`);
  await page.click('[popovertarget="open"]');
  await page.click('#lines-log');
  await page.waitForSelector('h2:text-is("Commits that changed lines 4-5")');
  await assertNoBarriers(page);
  await page.click('.choose button');
  await page.waitForSelector('h3:has-text("cart.rs → src/basket.rs")');

  await page.goto(`${repository}/-/history/src/basket.rs`);
  assert.deepEqual(await page.locator('.commits small').allTextContents(), ['renamed from src/cart.rs', 'renamed from cart.rs']);
  await page.click('.commits a:text-is("Add prices")');
  await page.waitForSelector('.commit pre:has-text("Carts need <b>them</b>.")');
  await assertNoBarriers(page);
  assert.deepEqual(await page.locator('#f0 del').allTextContents(), ['fn cart_3() {}', 'fn cart_10() {}', 'fn cart_30() {}']);
  assert.deepEqual(await page.locator('#f0 ins mark').allTextContents(), ['price: u32', 'tax: u32']);
  assert.equal(await page.locator('#f0 ins .k').first().textContent(), 'fn');
  const cells = async (text) => {
    const row = await page.waitForSelector(`#f0 tr:not(.hunk):has-text("${text}")`);
    return row.$$eval('td', (all) => all.map((cell) => cell.textContent));
  };
  await page.click('#f0 button:has-text("13 lines")');
  assert.deepEqual(await cells('cart_14()'), ['15', '14', 'fn cart_14() {}']);
  await page.click('#split');
  await page.click('#f0 button:has-text("6 lines")');
  assert.deepEqual(await cells('cart_39()'), ['40', 'fn cart_39() {}', '39', 'fn cart_39() {}']);
  await page.waitForSelector('#f0 tr:has(del:has-text("fn cart_3() {}")):has(ins:has-text("price: u32"))');
  await assertNoBarriers(page);

  await page.click('a:text-is("Changes since")');
  await page.waitForSelector('h2:text-is("6 commits")');
  await page.fill('#base', 'v2');
  await page.keyboard.press('Enter');
  await page.waitForSelector('#base-error:has-text("v2")');
  assert.equal(await page.inputValue('#base'), 'v2');
  await page.fill('#base', 'main~5');
  await page.keyboard.press('Enter');
  await page.waitForSelector('h3:has-text("cart.rs → src/basket.rs")');
  await assertNoBarriers(page);
  await page.click('.change:has(h3:has-text("till.rs")) .hunk a');
  await page.waitForURL(/file\/till\.rs\?rev=[0-9a-f]{40}#L17$/);
}

const browser = await chromium.launch({
  executablePath,
  args: [
    '--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
    '--disable-component-update', '--disable-sync',
  ],
});
try {
  const page = await browser.newPage({ viewport: DESKTOP });
  page.setDefaultTimeout(TIMEOUT);
  const errors = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  // Console errors include violations of the content security policy.
  page.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource')) errors.push(message.text());
  });
  await journey(page);
  assert.deepEqual(errors, []);
} finally {
  await browser.close();
}
