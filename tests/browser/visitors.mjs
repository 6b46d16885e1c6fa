// A visitor searches and reads, and signs in for a change: `node visitors.mjs CHROMIUM NODE_MODULES URL TOKEN`.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

const [executablePath, modules, url, token] = process.argv.slice(2);
const require = createRequire(join(resolve(modules), 'index.js'));
const { chromium } = require('playwright-core');
const TIMEOUT = 120_000;

/** Checks that the page offers the sign-in and no form that changes something, and that its visible links lead somewhere. */
async function assertForVisitors(page) {
  await page.waitForSelector('header a:text-is("Sign in")');
  assert.equal(await page.locator('form[method="post"]').count(), 0, page.url());
  const links = await page.locator('a[href^="/"]:visible').evaluateAll((all) => all.map((link) => link.href));
  for (const link of new Set(links)) {
    const response = await page.request.get(link);
    assert.equal(response.status(), 200, link);
    assert.equal(response.url().includes('/sign-in'), link.includes('/sign-in'), link);
  }
}

async function journey(page) {
  await page.goto(url);
  await assertForVisitors(page);
  await page.goto(`${url}/r/owner/shop`);
  await assertForVisitors(page);
  await page.goto(`${url}/search?q=plan`);
  await page.goto(new URL(await page.locator('main a[href*="/-/file/plan.txt"]').first().getAttribute('href'), url).href);
  assert.match(await page.innerText('main'), /an open plan/);
  await assertForVisitors(page);

  await page.goto(`${url}/search?q=plan`);
  await page.click('button:text-is("Actions")');
  await page.click('a:text-is("Save this search")');
  await page.fill('#token', token);
  await page.click('form[action="/sign-in"] button');
  await page.waitForURL(/\/saved\/new\?q=plan$/);
  assert.equal(await page.locator('#sign-in').count(), 0);

  await page.click('button[popovertarget="more"]');
  await page.click('button:text-is("Sign out")');
  await page.waitForURL(/\/sign-in/);
  await page.goto(`${url}/repositories`);
  await page.waitForSelector('main a:text-is("owner/shop")');
  await page.click('#sign-in');
  await page.waitForURL(/\/sign-in\?to=%2Frepositories$/);
}

const browser = await chromium.launch({
  executablePath,
  args: [
    '--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking',
    '--disable-component-update', '--disable-sync',
  ],
});
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT);
  await journey(page);
} finally {
  await browser.close();
}
