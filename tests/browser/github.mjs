// Signs in with GitHub in a real browser: `node github.mjs CHROMIUM NODE_MODULES URL`.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

const [executablePath, modules, url] = process.argv.slice(2);
const require = createRequire(join(resolve(modules), 'index.js'));
const { chromium } = require('playwright-core');
const TIMEOUT = 120_000;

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
  page.on('console', (message) => message.text().includes('Content Security Policy') && errors.push(message.text()));

  await page.goto(`${url}/search?q=needle`);
  await page.click('a:has-text("Continue with GitHub")');
  await page.click('a:text-is("Cancel")');
  await page.waitForSelector('[role=alert]:has-text("access_denied")');

  await page.click('a:has-text("Continue with GitHub")');
  await page.click('a:text-is("Authorize")');
  await page.waitForURL(`${url}/search?q=needle`);
  await page.waitForSelector('.who:text-is("github:ann")');
  // Only the team of leads may open this page.
  assert.equal((await page.goto(`${url}/forges`)).status(), 200);

  await page.click('.who');
  await page.click('button:has-text("Sign out")');
  await page.waitForSelector('a:has-text("Continue with GitHub")');
  await page.goto(`${url}/forges`);
  assert.equal(new URL(page.url()).pathname, '/sign-in');
  assert.deepEqual(errors, []);
} finally {
  await browser.close();
}
