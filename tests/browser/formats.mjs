// Reads documents and corrects a form in a real browser: `node formats.mjs CHROMIUM NODE_MODULES URL TOKEN`.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

import { findBarriers } from './axe.mjs';

const [executablePath, modules, url, token] = process.argv.slice(2);
const require = createRequire(join(resolve(modules), 'index.js'));
const { chromium } = require('playwright-core');
const TIMEOUT = 120_000;
const shop = `${url}/r/owner/shop`;

/** Checks the accessibility of the current page: light on a desktop, and dark on a phone. */
async function assertNoBarriers(page) {
  for (const [colorScheme, width] of [['dark', 390], ['light', 1280]]) {
    // Reduced motion keeps axe from measuring colours during a transition.
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.setViewportSize({ width, height: 800 });
    assert.deepEqual(await findBarriers(page, modules), [], `${page.url()} (${colorScheme})`);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), page.url());
  }
}

async function waitForImage(page, selector) {
  await page.locator(selector).scrollIntoViewIfNeeded();
  await page.waitForFunction((image) => document.querySelector(image).naturalWidth > 0, selector);
}

async function readDocuments(page) {
  await page.goto(shop);
  await waitForImage(page, '.readme img');
  await assertNoBarriers(page);
  await page.locator('.readme a:has-text("the guide")').press('Enter');
  await page.waitForSelector('h2:target:has-text("First steps")');
  await waitForImage(page, '.document img');
  await page.click('#source');
  await page.waitForSelector('.k:has-text("## First steps")');

  await page.goto(`${shop}/-/file/README.md#L3`, { waitUntil: 'commit' });
  await page.waitForSelector('.k:has-text("# Shop")');
  assert.ok(page.url().endsWith('?plain=1#L3'), page.url());

  await page.goto(`${shop}/-/file/sales.ipynb`);
  await waitForImage(page, '.plot');
  await assertNoBarriers(page);
  await page.goto(`${shop}/-/file/docs/hostile.md`);
  await page.goto(`${shop}/-/file/docs/logo.svg`);
  await waitForImage(page, '.picture img');
}

async function correctForm(page) {
  await page.goto(`${url}/requests`);
  await page.fill('#url', 'gopher://localhost/a/b');
  await page.fill('#reason', 'For the till');
  await page.keyboard.press('Enter');
  await page.waitForSelector('#url[aria-invalid="true"]:focus + #wrong');
  await page.waitForLoadState();
  assert.equal(await page.inputValue('#reason'), 'For the till');
  await assertNoBarriers(page);
}

const browser = await chromium.launch({
  executablePath,
  timeout: TIMEOUT,
  args: ['--no-sandbox', '--disable-gpu', '--disable-quic', '--disable-background-networking'],
});
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT);
  const errors = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  page.on('dialog', (dialog) => errors.push(`a script showed ${dialog.message()}`) && dialog.dismiss());
  page.on('request', (request) => request.url().startsWith(url) || errors.push(`a request to ${request.url()}`));
  page.on('console', (message) => message.text().includes('Content Security Policy') && errors.push(message.text()));
  await page.goto(`${url}/sign-in`);
  await page.fill('#token', token);
  await page.keyboard.press('Enter');
  await page.waitForURL(`${url}/`);
  await readDocuments(page);
  await correctForm(page);
  assert.deepEqual(errors, []);

  await page.goto(`${shop}/-/image/docs/logo.svg`);
  assert.equal(await page.evaluate(() => document.documentElement.outerHTML.includes('id="ran"')), false);
} finally {
  await browser.close();
}
