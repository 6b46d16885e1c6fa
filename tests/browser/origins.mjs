// Follows results from pull requests or submodules: `node origins.mjs CHROMIUM NODE_MODULES URL QUALIFIER`.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

import { findBarriers } from './axe.mjs';

const [executablePath, modules, url, qualifier] = process.argv.slice(2);
const { chromium } = createRequire(join(resolve(modules), 'index.js'))('playwright-core');

const browser = await chromium.launch({ executablePath, args: ['--no-sandbox', '--disable-gpu'] });
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(60_000);
  await page.goto(`${url}/search?q=${qualifier}+needle`);
  await page.click('button.expand');
  await page.waitForSelector('.hit:has-text("fn outer")');
  assert.deepEqual(await findBarriers(page, modules), []);

  await page.click('#pane-toggle');
  await page.waitForSelector('#pane mark:has-text("needle")');
  await page.click('#pane h2 a');
  await page.waitForSelector('#sheet mark:has-text("needle")');
  await page.waitForLoadState();
  assert.deepEqual(await findBarriers(page, modules), []);
} finally {
  await browser.close();
}
